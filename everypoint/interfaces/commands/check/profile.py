"""The user's profile for SLURM, as Snakemake itself reads it."""

import contextlib
import importlib.util
import io
import os
import sys
from dataclasses import dataclass
from pathlib import Path

from everypoint.errors import ConfigError, MissingPackageError
from everypoint.pipeline.plan.cluster.messages import one_line
from everypoint.pipeline.plan.cluster.partitions import Partitions
from everypoint.pipeline.plan.cluster.plugin import PLUG_IN
from everypoint.pipeline.plan.files import workflow_folder


@dataclass(frozen=True)
class Profile:
    """What the check must know of a profile. All its other settings reach the jobs through Snakemake."""

    folder: Path
    partitions_file: str | None
    max_gpus: dict[str, int]  # of each partition in that file
    config_file: Path | None
    uses_conda: bool

    @classmethod
    def read(cls, name: Path | None) -> Profile:
        """The profile that ``--workflow-profile`` finds by this name, or by ``slurm``."""
        from snakemake.cli import parse_args
        from snakemake.exceptions import WorkflowError

        if importlib.util.find_spec(PLUG_IN) is None:
            cure = "install everypoint with the extra [slurm], as in `pip install '.[all,slurm]'`"
            raise MissingPackageError("Snakemake's plug-in for SLURM is not installed", cure=cure)
        name = name or Path("slurm")
        places = [name, "profiles" / name, workflow_folder() / "profiles" / name]
        folder = next(filter(Path.exists, places), name)
        try:
            with contextlib.redirect_stderr(output := io.StringIO()):
                _, options = parse_args(["-s", str(workflow_folder() / "Snakefile"), "--workflow-profile", str(folder)])
            given = options.slurm_partition_config  # a sentinel if the profile has none
            file = str(given) if isinstance(given, str | Path) else os.environ.get("SNAKEMAKE_SLURM_PARTITIONS")
            max_gpus = {one.name: one.limits.max_gpu for one in Partitions(file).listed if not one.partition_cluster}
        except SystemExit:
            why = one_line(output.getvalue().rpartition("rror: ")[2])
            raise ConfigError(f"Snakemake cannot read the profile {folder}", why) from None
        except (WorkflowError, ConfigError) as error:
            raise ConfigError(f"the profile {folder} or its partitions are invalid", one_line(str(error))) from error
        if options.executor != "slurm":
            raise ConfigError(f"{folder} is no profile for SLURM", cure="give --profile a copy of profiles/slurm")
        methods = {str(method) for method in options.software_deployment_method}
        config_file = Path(options.configfile[0]) if options.configfile else None
        return cls(folder, file, max_gpus, config_file, options.use_conda or "conda" in methods)

    def snakemake(self, snakefile: str) -> list[str]:
        """The command that runs one of this package's workflows with the profile."""
        path = Path(__file__).with_name(snakefile)
        return [sys.executable, "-m", "snakemake", "-s", str(path), "--workflow-profile", str(self.folder), "--nocolor"]


def environment_with(variables: dict[str, Path]) -> dict[str, str]:
    """The environment for that command, in which Python imports nothing from the working directory."""
    return os.environ | {"PYTHONSAFEPATH": "1"} | {name: str(path) for name, path in variables.items()}


def error_in(output: str) -> str:
    """The cause at the end of the output of a Snakemake that has failed."""
    lines = [line for line in output.splitlines() if line.strip()]
    ours = [line.removeprefix("everypoint: ") for line in lines if line.startswith("everypoint: ")]
    return one_line("\n".join(ours[-1:] or lines[-4:]))
