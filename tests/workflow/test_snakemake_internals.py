"""The private parts of Snakemake that ``pipeline/plan/patches`` depends on, so that a new release fails here first."""

import ast
import functools
import importlib.util
from pathlib import Path

import pytest

from tests.workflow.conftest import add_scene

# What every run replaces, with the parameters that the replacement expects.
REPLACED = {
    "snakemake.dag:DAG.check_output_mtime": "async self, job, expanded_output",
    "snakemake.dag:DAG.cleanup": "self",
    "snakemake.dag:DAG.in_omitfrom": "self, job",
    "snakemake.dag:DAG.in_until": "self, job",
    "snakemake.dag:DAG.until_jobs": "self",
    "snakemake.jobs:GroupJob.get_wait_for_files": "self",
    "snakemake.jobs:Job.cleanup": "async self, skip_outputs",
    "snakemake.jobs:Job.get_wait_for_files": "self, skip_input_files",
    "snakemake.jobs:Job.prepare": "async self",
    "snakemake.jobs:Job.remove_existing_output": "async self",
    "snakemake.persistence:PersistenceBase._code_changed": "self, job, file",
    "snakemake.persistence:PersistenceBase._input_changed": "self, job, file",
    "snakemake.persistence:PersistenceBase._software_stack_changed": "self, job, file",
    "snakemake.persistence:PersistenceBase.params_changed": "self, job, file",
    "snakemake.rules:Rule.expand_resources": "self, wildcards, input, attempt, skip_evaluation",
    "snakemake.scheduling.job_scheduler:JobScheduler.schedule": "self",
}
# Imports of Snakemake's modules that every run replaces, and a function that must call them by this name.
REPLACED_IMPORTS = {
    "snakemake.jobs:wait_for_files": ("snakemake.jobs:Job.prepare", "wait_for_files"),
    "snakemake.shell:sp": ("snakemake.shell:shell.__new__", "sp.Popen"),
}
# What is replaced only on a cluster, or in single objects.
SOMETIMES_REPLACED = {
    "snakemake.jobs:AbstractJob._get_scheduler_resources": "self",
    "snakemake.resources:GroupResources.basic_layered": (
        "cls, toposorted_jobs, constraints, run_local, additive_resources, sortby"
    ),
    "snakemake.scheduling.job_scheduler:JobScheduler.exit_gracefully": "self, *args",
    "snakemake.rules:Rule.register_wildcards": "self, item",
    "snakemake.workflow:Workflow.check": "self",
}
# Variables and attributes that the patches read or set, by a function or class that has them.
VARIABLES = {
    "snakemake.api:WorkflowApi": "self._workdir_handler self.resource_settings",
    "snakemake.cli:args_to_api": "args parser executor_settings workflow_api",
    "snakemake.dag:DAG": "self._len self._finished self._needrun self.untilrules self.omitrules",
    "snakemake.rules:Rule": "self.run_func self.shellcmd self.log_modifier self.benchmark_modifier self.container_img",
    "snakemake.workflow:Workflow": "self.default_target self.modifier",
}
LIST_REPLACED = """
import atexit, importlib, sys
for name in ("snakemake.api", "snakemake.persistence", "snakemake.scheduling.job_scheduler"):
    importlib.import_module(name)

def members():
    for name, module in list(sys.modules.items()):
        for key, value in vars(module).items() if name.partition(".")[0] == "snakemake" else ():
            if callable(value) or key == "sp":
                yield f"{name}:{key}", value
            if isinstance(value, type) and value.__module__ == name:
                yield from ((f"{name}:{key}.{of}", method) for of, method in vars(value).items() if callable(method))

before = dict(members())
atexit.register(lambda: print("replaced", *(name for name, now in members() if before.get(name, now) is not now)))
"""


@functools.cache
def source_of(module: str) -> ast.Module:
    """The source, since other tests of this process may have patched the module itself."""
    return ast.parse(Path(importlib.util.find_spec(module).origin).read_text("utf-8"))


def definition(name: str) -> ast.AST:
    module, _, path = name.partition(":")
    node = source_of(module)
    for part in path.split("."):
        found = [child for child in node.body if getattr(child, "name", None) == part]
        assert found, f"Snakemake no longer has {name}"
        node = found[-1]
    return node


def names_in(node: ast.AST) -> set[str]:
    names = {ast.unparse(child) for child in ast.walk(node) if isinstance(child, ast.Name | ast.Attribute)}
    return names | {child.arg for child in ast.walk(node) if isinstance(child, ast.arg)}


@pytest.mark.parametrize(("name", "parameters"), (REPLACED | SOMETIMES_REPLACED).items())
def test_a_replaced_method_has_the_expected_parameters(name, parameters):
    method = definition(name)
    names = [argument.arg for argument in method.args.args]
    names += [f"*{method.args.vararg.arg}"] if method.args.vararg else []
    assert "async " * isinstance(method, ast.AsyncFunctionDef) + ", ".join(names) == parameters


@pytest.mark.parametrize(("caller", "call"), REPLACED_IMPORTS.values())
def test_a_replaced_import_is_still_called(caller, call):
    assert call in names_in(definition(caller))


@pytest.mark.slow
@pytest.mark.parametrize(("owner", "variables"), VARIABLES.items())
def test_the_variables_that_the_patches_use_exist(owner, variables):
    assert set(variables.split()) - names_in(definition(owner)) == set()


@pytest.mark.slow
def test_a_run_replaces_nothing_else(workspace):
    folder = workspace()
    add_scene(folder.videos, "clip", frames=3, truth=False)
    folder.prelude = LIST_REPLACED
    (line,) = (
        line for line in folder.finished("--until", "frames").output.splitlines() if line.startswith("replaced ")
    )
    assert set(line.split()[1:]) == REPLACED.keys() | REPLACED_IMPORTS.keys()
