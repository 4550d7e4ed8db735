"""``everypoint init``: makes the working directory a Snakemake project that imports our workflow."""

import argparse
import re
import shutil
from pathlib import Path
from typing import Any

from everypoint.errors import ConfigError
from everypoint.pipeline.plan.files import ready_experiments, workflow_folder

CONFIG = Path("workflow_config.yaml")
SNAKEFILE = Path("Snakefile")
PROFILE = re.compile(r"(profile|config)(\.v\d+\+)?\.yaml")  # the names that Snakemake reads
IMPORT = 'include: workflow_folder() / "Snakefile"'
CHAINS: dict[str, dict[str, Any]] = {  # the keys of each choice of --chain
    "raft": {"methods": ["omnimotion-raft"]},
    "cotracker": {
        "methods": ["omnimotion-cotracker"],
        "variants": {"omnimotion-cotracker": {"preset": "omnimotion-raft", "source": "cotracker"}},
    },
}
SMALL_MODEL = "omnimotion-raft is a small OmniMotion that learns from long tracks, with other losses than the paper's."
PAPERS = ("omnimotion", "cadex")  # presets whose ready experiment of the same name has the recipe of their paper
THRESHOLDS = {  # the filter's options in each chain, as an example of a change
    "raft": "matches: {cycle_threshold: 2, appearance_threshold: 0.6}",
    "cotracker": "sparse: {cotracker: {cycle_threshold: 2}, appearance_threshold: 0.6}",
}


def register(subparsers: Any) -> None:
    """Add the command ``init``."""
    parser = subparsers.add_parser(
        "init",
        help="write a Snakefile and a short configuration, so that snakemake runs in this folder",
        description=f"Writes {SNAKEFILE}, {CONFIG} and Snakemake's profiles. It overwrites no file.",
    )
    source = parser.add_mutually_exclusive_group()
    source.add_argument(
        "videos",
        nargs="?",
        metavar="VIDEOS",
        help="a folder of videos (default: videos, or this folder if it has some)",
    )
    source.add_argument("--dataset", metavar="NAME", help="instead of VIDEOS: tapvid-davis, or a data set's folder")
    method = parser.add_mutually_exclusive_group()
    method.add_argument(
        "--chain",
        nargs="?",
        const="raft",
        choices=list(CHAINS),
        help="RAFT or CoTracker, then the filter by cycle consistency and DINOv2, then a small OmniMotion "
        "with losses of its own; for the published one, which needs a GPU, pass --methods omnimotion",
    )
    method.add_argument("--methods", nargs="+", metavar="PRESET", help="other presets (default: quick)")
    method.add_argument(
        "--experiment",
        choices=list(ready_experiments()),
        metavar="NAME",
        help="a ready experiment; omnimotion and cadex repeat their papers' tables. One of: %(choices)s",
    )
    parser.set_defaults(run=init)


def init(arguments: argparse.Namespace) -> None:
    """Write those files of a project that the working directory lacks."""
    import yaml
    from snakemake.common import SNAKEFILE_CHOICES

    from everypoint.base.artifacts import atomic
    from everypoint.config.load import parse_config

    snakefile = next((path for path in SNAKEFILE_CHOICES if path.exists()), SNAKEFILE)  # a new one would hide it
    if snakefile.exists() and IMPORT not in snakefile.read_text("utf-8", "replace"):
        what = f"this folder has another Snakefile, {snakefile.as_posix()}"
        raise ConfigError(what, cure="import ours as a module, see docs/snakemake.md")
    config = CONFIG
    if CONFIG.exists() and arguments.experiment:
        config = Path("experiments", f"{arguments.experiment}.yaml")
    if config.exists() and (arguments.videos or arguments.dataset or arguments.chain or arguments.methods):
        raise ConfigError(f"this folder has a {config} already", cure="edit it, or delete it and repeat the command")
    text = _experiment_text(arguments) if arguments.experiment else _config_text(arguments)
    methods = parse_config(yaml.safe_load(text), "the command line").methods
    files = {config: text, snakefile: _snakefile_text(methods[0])}
    for folder in sorted(workflow_folder().glob("profiles/*/")):
        files |= _profile_files(folder, snakefile)
    for path, text in files.items():
        if path.exists():
            print(f"kept {path}")
        else:
            atomic.write_text(path, text)
            print(f"wrote {path}")
    if arguments.chain:
        print(SMALL_MODEL, _way_to_the_published_model(), sep="\n")
    command = "snakemake" if config == CONFIG else f"snakemake --configfile {config.as_posix()}"
    print(f"Next, `{command} -n` shows the jobs, and `{command}` runs them.")


def _way_to_the_published_model() -> str:
    """A sentence that recommends ``omnimotion`` if this machine has a GPU or can submit jobs, or else mentions it."""
    from everypoint.pipeline.jobs.devices import present

    change = f"replace omnimotion-raft by omnimotion in {CONFIG}"
    if present():
        return f"This machine has a GPU, so fit OmniMotion as published: {change}."
    if shutil.which("sbatch"):
        return f"If this cluster has GPUs, fit OmniMotion as published: {change}."
    return f"OmniMotion as published needs a GPU, here or through the profile slurm. To fit it, {change}."


def _profile_files(folder: Path, snakefile: Path) -> dict[Path, str]:
    """The texts of one of our profiles by path; none if the project has its own, which these would hide."""
    relative = folder.relative_to(workflow_folder())
    ours = {relative / file.name: file for file in sorted(folder.glob("*.yaml"))}
    places = dict.fromkeys((relative, snakefile.parent / relative))  # where Snakemake looks, in this order
    own = [path for place in places for path in sorted(place.glob("*.yaml")) if PROFILE.fullmatch(path.name)]
    if own and not ours.keys() & own:
        print(f"kept {own[0].as_posix()}, which is your own profile; copy the settings that it lacks from {folder}")
        return {}
    # Keys decide for our rules. The user's own rules keep Snakemake's default triggers.
    return {path: re.sub(r"(?m)^rerun-triggers:.*\n", "", file.read_text("utf-8")) for path, file in ours.items()}


def _source(arguments: argparse.Namespace) -> dict[str, Any]:
    """The keys that name the videos."""
    if arguments.dataset:
        return {"videos": None, "dataset": arguments.dataset}
    return {"videos": arguments.videos or _default_videos()}


def _experiment_text(arguments: argparse.Namespace) -> str:
    """A ready experiment with its comments. It runs on the named videos, its own data set, or the project's videos."""
    from everypoint.config.load import read_yaml

    text = ready_experiments()[arguments.experiment].read_text("utf-8")
    text = re.sub(r"(?m)^#   everypoint .*\n", "", text)  # the command that has just run
    is_named = arguments.videos or arguments.dataset
    if "\ndataset:" in text and not is_named:
        return text
    project = {} if is_named or not CONFIG.exists() else read_yaml(CONFIG)
    source = {key: project[key] for key in ("videos", "dataset") if key in project} or _source(arguments)
    text = re.sub(r"(?m)^(videos|dataset):.*\n", "", text)
    first_key = r"(?m)^(?!#)"  # after the comments at the top
    return re.sub(first_key, lambda _: "".join(map(_yaml, source.items())), text, count=1)


def _tapvid_protocol(dataset: str, methods: list[str]) -> dict[str, Any]:
    """The papers' frame size, query modes, recipes and scores for one of TAP-Vid's data sets; empty for others."""
    from everypoint.config.load import read_yaml

    name = Path(dataset).stem.replace("_", "-")
    if not (name.startswith(("tapvid", "robotap")) or _has_pickles(dataset)):
        return {}
    ready = {of: read_yaml(ready_experiments()[of]) for of in ("tapvid", *PAPERS)}
    tables = ready["tapvid"]["table"]["published"]
    if any(method.startswith("cadex") for method in methods):
        tables += ready["cadex"]["table"]["published"]
    published = [scores for scores in tables if scores["dataset"] == name]
    is_one_paper = len(methods) == 1 and methods[0] in PAPERS and ready[methods[0]]["dataset"] == name
    keys = {
        "frames": ready[methods[0] if is_one_paper else "tapvid"]["frames"],
        "evaluate": ready["tapvid"]["evaluate"],
    }
    for method in (method for method in methods if method in PAPERS):
        recipe = {key: value for key, value in ready[method]["variants"]["full"].items() if key != "preset"}
        keys.setdefault("overrides", {})[method] = recipe
    return keys | {"table": {"name": "tapvid", "published": published}}


def _has_pickles(dataset: str) -> bool:
    """Whether a data set is in TAP-Vid's format, whatever it is called."""
    path = Path(dataset).expanduser()
    return bool(dataset) and (path.suffix.lower() == ".pkl" or any(path.glob("*.pkl")))


def _default_videos() -> str:
    """The folder ``videos``, unless that is missing and the working directory itself has video files."""
    from everypoint.data.video.paths import VIDEO_SUFFIXES

    has_videos = any(path.suffix.lower() in VIDEO_SUFFIXES for path in Path().iterdir())
    return "." if has_videos and not Path("videos").exists() else "videos"


def _yaml(item: tuple[str, Any]) -> str:
    """One key of a configuration."""
    import yaml

    style = None if isinstance(item[1], dict | list) else False  # None would put a lone scalar into braces
    return yaml.safe_dump(dict([item]), sort_keys=False, allow_unicode=True, default_flow_style=style, width=120)


def _config_text(arguments: argparse.Namespace) -> str:
    chain = arguments.chain
    keys = _source(arguments) | (CHAINS.get(chain) or {"methods": arguments.methods or ["quick"]})
    keys |= _tapvid_protocol(arguments.dataset or "", keys["methods"])
    text = "# `everypoint config reference` lists all keys. A video with NAME.annotations.npz beside it is scored.\n"
    for item in keys.items():
        if chain and item[0] == "methods":
            text += f"# {SMALL_MODEL}\n# With a GPU, replace it by omnimotion, which is the published method.\n"
        text += "# The recipes behind the papers' rows:\n" * (item[0] == "overrides") + _yaml(item)
    if chain:
        text += "\n# The filter's thresholds, and the length of a fit:\n"
        text += f"# overrides:\n#   {keys['methods'][0]}:\n#     {THRESHOLDS[chain]}\n#     optimize: {{steps: 2600}}\n"
    return text


def _snakefile_text(method: str) -> str:
    return f"""\
# snakemake -n                         shows the jobs, their time and their disk space
# snakemake                            runs them on this machine, with the options in {CONFIG}
# snakemake --workflow-profile slurm   submits them, to the partitions in profiles/slurm/partitions.yaml

from everypoint.pipeline.plan.files import workflow_folder


{IMPORT}


rule default:
    default_target: True
    input:
        rules.all.input,


# Add your own rules here. VIDEOS has the names of the videos. This example runs with `snakemake visibility`:
#
# rule visibility:
#     input:
#         expand("<results>/{{video}}/tracks/{method}/tracks.npz", video=VIDEOS),
#     output:
#         "visibility.txt",
#     run:
#         import everypoint
#         shares = [f"{{path}} {{everypoint.load_tracks(path).visible.mean():.2f}}\\n" for path in input]
#         Path(output[0]).write_text("".join(shares))
"""
