"""``everypoint run``, ``everypoint demo`` and ``everypoint config``: the workflow from the command line."""

from __future__ import annotations

import argparse
import itertools
import os
import sys
import tempfile
from pathlib import Path
from typing import Any

from everypoint.pipeline.plan.files import workflow_folder

DEFAULTS = "workflow_config.yaml"
VIDEOS = "video files, folders of videos or images, or text or CSV files that list them (default: as configured)"
FRAMES = ("start", "stride", "max_frames")  # keys of the section frames that have an argument


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the commands ``run``, ``demo`` and ``config``."""
    run = subparsers.add_parser(
        "run",
        help="track a video, or every video in a folder",
        description="Arguments replace keys of the configuration; the result is kept as RESULTS/config.yaml, "
        "which is hidden in a data set. "
        "The default preset is quick.",
    )
    run.add_argument("videos", nargs="*", metavar="VIDEOS", help=VIDEOS)
    _add_keys(run)
    run.add_argument("--cores", type=core_count, metavar="N", help="CPU cores to use (default: all)")
    run.add_argument("-n", "--dry-run", action="store_true", help="only show what would be done")
    run.add_argument("-v", "--verbose", action="store_true", help="show everything that Snakemake prints")
    run.set_defaults(run=run_folder)

    demo = subparsers.add_parser("demo", help="track a sample clip, fit two models to it, and score a rendered scene")
    demo.add_argument("--all", action="store_true", help="also a cut-out, paint, cameras, and full fits of both videos")
    demo.add_argument("--cores", type=core_count, metavar="N", help="CPU cores to use (default: all)")
    demo.add_argument("-v", "--verbose", action="store_true", help="show everything that Snakemake prints")
    demo.set_defaults(run=run_demo)
    status = subparsers.add_parser("status", help="list the jobs that are running, failed, waiting and done")
    status.add_argument("results", nargs="?", metavar="RESULTS", help="the folder of results (default: as configured)")
    status.add_argument("--all", action="store_true", help="list every job, however many there are")
    status.set_defaults(run=run_status)
    clean = subparsers.add_parser("clean", help="list and delete stored results that no results folder uses")
    clean.add_argument("results", nargs="?", metavar="RESULTS", help="results, or a store (default: as configured)")
    clean.add_argument("-n", "--dry-run", action="store_true", help="only list them")
    clean.add_argument("--earlier", action="store_true", help="also the replaced models of earlier releases")
    clean.add_argument(
        "--frames", action="store_true", help="also the decoded frames, which runs decode again if needed"
    )
    clean.set_defaults(run=run_clean)
    _register_estimate(subparsers)
    _register_config(subparsers)
    workflow = subparsers.add_parser("workflow", help="print the path of the Snakefile, for Snakemake's own command")
    workflow.set_defaults(run=lambda _: print(workflow_folder() / "Snakefile"))


def _add_keys(parser: argparse.ArgumentParser) -> None:
    """The arguments that :func:`keys_of` reads besides the videos."""
    parser.add_argument("--dataset", metavar="NAME", help="instead of VIDEOS: tapvid-davis, or a data set's folder")
    parser.add_argument(
        "--join", nargs="+", action="append", metavar="FILE", help="track these files as one recording (docs/clips.md)"
    )
    parser.add_argument("--methods", nargs="+", metavar="PRESET", help="presets to run, instead of those configured")
    parser.add_argument("--results", metavar="FOLDER", help="where results go (default: as configured)")
    parser.add_argument("--store", metavar="FOLDER", help="a store of expensive results to share (docs/reruns.md)")
    parser.add_argument("--config", type=Path, metavar="FILE", help="a configuration to start from")
    parser.add_argument("--device", choices=["auto", "cpu", "cuda"], help="where networks and optimisers run")
    parser.add_argument("--geometry", action="store_true", help="also solve cameras and depth (docs/geometry.md)")
    parser.add_argument("--start", type=int, metavar="N", help="the first frame to use, counted from 0")
    parser.add_argument("--stride", type=int, metavar="N", help="use every Nth frame")
    parser.add_argument("--max-frames", type=int, metavar="N", help="use at most N frames of each video")
    parser.add_argument(
        "--shard-size", type=core_count, metavar="N", help="track N clips per job, such as 200, into Parquet files"
    )


def _register_estimate(subparsers: argparse._SubParsersAction) -> None:
    parser = subparsers.add_parser(
        "estimate",
        help="estimate the time and disk space of a run",
        description="Estimates come from the videos' headers; nothing is decoded or written. If your machine is faster "
        "or slower than they assume, set jobs.speed.",
    )
    parser.add_argument("videos", nargs="*", metavar="VIDEOS", help=VIDEOS)
    _add_keys(parser)
    parser.set_defaults(run=run_estimate)


def core_count(text: str) -> int:
    """A number of cores from 1 on."""
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"must be a positive integer, not {text!r}")
    return int(text)


def _register_config(subparsers: argparse._SubParsersAction) -> None:
    parser = subparsers.add_parser("config", help="check a configuration, or write the default one and its reference")
    actions = parser.add_subparsers(title="actions", metavar="<action>", required=True)
    write = actions.add_parser("write", help="write workflow_config.yaml with all defaults into this folder")
    write.set_defaults(run=config_write)
    check = actions.add_parser("check", help="check a configuration")
    check.add_argument("file", type=Path, nargs="?", help="a configuration (default: workflow_config.yaml)")
    check.set_defaults(run=config_check)
    reference = actions.add_parser("reference", help="print every key with its type, default and meaning")
    reference.set_defaults(run=config_reference)


# --------------------------------------------------------------------------------------------- the workflow


def snakemake(
    config: Path,
    *,
    cores: int | None = None,
    extra: tuple[str, ...] = (),
    verbose: bool = False,
    sharded: bool = False,
) -> int:
    """Run the workflow with one configuration file; returns its exit code.

    ``verbose`` shows what Snakemake prints.
    """
    from everypoint.config.load import read_yaml
    from everypoint.interfaces.commands.run.watch import STOPPED, run, watch
    from everypoint.pipeline.jobs.devices import jobs_at_once
    from everypoint.pipeline.plan.display.view import View
    from everypoint.pipeline.plan.shards.view import ShardView

    files = workflow_folder()
    command = [sys.executable, "-m", "snakemake", "--snakefile", str(files / "Snakefile"), "--configfile", str(config)]
    if (gpu_jobs := jobs_at_once(int((read_yaml(config).get("jobs") or {}).get("per_gpu", 1)))) > 1:
        command += ["--resources", f"gpu={gpu_jobs}"]
    # The working directory may hold files of others: neither a profile nor a module of theirs may run.
    command += ["--workflow-profile", str(files / "profiles" / "default"), "--cores", str(cores or "all"), *extra]
    environment = _environment_of_local_run()
    view = ShardView if sharded else View
    code = run(command, env=environment) if verbose else watch(command, environment, view)
    if code >= STOPPED:
        print("Stopped. Finished work is kept; repeat the command to resume.", file=sys.stderr)
    return code


def _environment_of_local_run() -> dict[str, str]:
    """Our variables without those of Snakemake and its plug-ins, with which a site sends workflows to its cluster."""
    if os.environ.get("SNAKEMAKE_PROFILE"):
        print("This command runs on this machine and ignores SNAKEMAKE_PROFILE; see docs/slurm.md.", file=sys.stderr)
    variables = {name: value for name, value in os.environ.items() if not name.startswith("SNAKEMAKE_")}
    return variables | {"PYTHONSAFEPATH": "1"}


def run_folder(arguments: argparse.Namespace) -> int:
    """Run the workflow on a folder of videos."""
    return run_keys(keys_of(arguments), cores=arguments.cores, dry_run=arguments.dry_run, verbose=arguments.verbose)


def run_keys(keys: dict[str, Any], *, cores: int | None = None, dry_run: bool = False, verbose: bool = False) -> int:
    """Run the workflow with the keys of a configuration."""
    from everypoint.base.artifacts import atomic
    from everypoint.config.load import parse_config
    from everypoint.config.reference.generate import dump_yaml
    from everypoint.config.shards import has_shards
    from everypoint.pipeline.plan.results import HEADER, check_free, check_results, config_file

    results, sharded = Path(parse_config(keys, "the command line").results).expanduser(), has_shards(keys)
    with tempfile.TemporaryDirectory() as elsewhere:  # for a dry run, which leaves results as they are
        check_results(results, "config.yaml", sharded=sharded)
        if not dry_run:
            check_free(results)  # before its configuration is replaced
        file = Path(elsewhere, "config.yaml") if dry_run else config_file(results, sharded=sharded)
        atomic.write_text(file, HEADER + dump_yaml(keys))
        extra = ("--dry-run", *(() if verbose else ("--quiet", "rules", "host", "reason"))) if dry_run else ()
        return snakemake(file, cores=cores, extra=extra, verbose=verbose or dry_run, sharded=sharded)


def run_status(arguments: argparse.Namespace) -> None:
    """Print the state of the jobs in a folder of results."""
    from everypoint.interfaces.commands.run.status import status

    print(status(_results_folder(arguments), everything=arguments.all))


def _results_folder(arguments: argparse.Namespace) -> Path:
    """The named or configured folder. Other options are not validated, since a plug-in may be missing on this host."""
    from everypoint.config.reading.yaml_file import read_yaml

    keys = read_yaml(DEFAULTS) if not arguments.results and os.path.exists(DEFAULTS) else {}
    return Path(str(arguments.results or keys.get("results", "results"))).expanduser()


def run_clean(arguments: argparse.Namespace) -> None:
    """Delete what is unused in a folder of results and its store."""
    from everypoint.interfaces.commands.run.clean import clean

    choices = {"dry_run": arguments.dry_run, "earlier": arguments.earlier, "frames": arguments.frames}
    print(clean(_results_folder(arguments), **choices))


def run_estimate(arguments: argparse.Namespace) -> None:
    """Print what a run will take."""
    from everypoint.config.shards import has_shards
    from everypoint.data.assets.datasets import downloads_allowed
    from everypoint.pipeline.plan.advice import too_many_videos
    from everypoint.pipeline.plan.make import CACHE, make_plan
    from everypoint.pipeline.plan.resources.estimate import estimate
    from everypoint.pipeline.plan.weights import downloads, every_stage

    keys, source = keys_of(arguments), "the configuration"
    if has_shards(keys):
        with downloads_allowed(False):
            print(*_estimate_of_shards(keys, source), sep="\n")
        return
    with downloads_allowed(False):
        plan = make_plan(keys, source, CACHE)
    print(*estimate(plan).lines, *too_many_videos(plan), *downloads(plan, every_stage(plan)), sep="\n")


def _estimate_of_shards(keys: dict[str, Any], source: str) -> list[str]:
    from everypoint.pipeline.plan.shards.estimate import Estimator
    from everypoint.pipeline.plan.shards.planner import plan_shards
    from everypoint.pipeline.plan.shards.workflow import forecast, plan_without_videos

    plan = plan_without_videos(keys, source)
    return forecast(plan, Estimator(plan_shards(plan.config, source), here=lambda: True))


def keys_of(arguments: argparse.Namespace) -> dict[str, Any]:
    """The keys of a run: those of the configuration, changed by the command line."""
    asked = {key: getattr(arguments, key) for key in ("videos", "dataset", "methods", "results", "device")}
    asked["store"] = getattr(arguments, "store", None)
    if recordings := getattr(arguments, "join", None):
        from everypoint.data.video.sources.recording import rows_to_join

        asked["videos"] = [*(asked["videos"] or ()), *rows_to_join(recordings)]
    elif isinstance(paths := asked["videos"], list) and len(paths) < 2:
        asked["videos"] = paths[0] if paths else None
    given = {key: value for key, value in asked.items() if value is not None}
    if "dataset" in given:
        given.setdefault("videos", None)  # not those of the configuration as well
    base = _base(arguments.config)
    if frames := {key: value for key in FRAMES if (value := getattr(arguments, key, None)) is not None}:
        given["frames"] = base.get("frames", {}) | frames
    if getattr(arguments, "geometry", False):
        given["geometry"] = base.get("geometry", {}) | {"enabled": True}
    if size := getattr(arguments, "shard_size", None):
        given["shards"] = base.get("shards", {}) | {"size": size}
    return base | given


def _base(config: Path | None) -> dict[str, Any]:
    """The keys to start from, checked: those of the given file, or of the working directory's if it has one."""
    from everypoint.config.load import load_config, read_yaml

    file = config or Path(DEFAULTS)
    if config is None and not file.exists():
        return {}
    if not file.exists() and file.parent == Path("experiments") and (workflow_folder() / file).exists():
        file = workflow_folder() / file  # a ready experiment, outside of a checkout
    load_config(file)
    return read_yaml(file)


def run_demo(arguments: argparse.Namespace) -> int:
    """Make the demo's videos in ``demo/videos`` of the working directory, and run the workflow on them."""
    from everypoint.interfaces.commands.run.demo import (
        draw_first_tracks,
        has_full_demo,
        prepare_demo,
    )

    videos, first_tracks = Path("demo/videos"), Path("demo/first-tracks.mp4")
    full = arguments.all or has_full_demo(videos)
    if full and not arguments.all:
        print(f"Continuing the full demo (--all). For the short one, delete {videos}.")
    config = workflow_folder() / "demo" / ("all.yaml" if full else "config.yaml")
    prepare_demo(videos, full=full)
    draw_first_tracks(videos, config, first_tracks)
    print(f"First tracks, by the preset draft: {first_tracks.absolute()}")
    print("Watch them while quick, OmniMotion and CaDeX++ compute better ones.", flush=True)
    return snakemake(config, cores=arguments.cores, verbose=arguments.verbose)


# ---------------------------------------------------------------------------------------- the configuration


def config_write(_: argparse.Namespace) -> None:
    """Write the default configuration; in a checkout also the other files that are made from the option models.

    A configuration with other values is kept under another name.
    """
    import yaml

    from everypoint.base.artifacts import atomic
    from everypoint.config.load import read_yaml
    from everypoint.config.reference.generate import stale

    for name, text in stale(Path(), *(() if _in_checkout() else (DEFAULTS,))).items():
        path = Path(name)
        if path.suffix == ".yaml" and path.exists() and read_yaml(path) != yaml.safe_load(text):
            old = next(kept for n in itertools.count(1) if not (kept := Path(f"{name}.{n}.old")).exists())
            atomic.write_bytes(old, path.read_bytes())
            print(f"{name} had other values, which are now in {old}")
        atomic.write_text(path, text)
        print(f"wrote {name}")


def _in_checkout() -> bool:
    return Path.cwd() == workflow_folder()


def config_check(arguments: argparse.Namespace) -> int:
    """Check one configuration; in a checkout also whether the generated files have drifted."""
    from everypoint.config.load import load_config
    from everypoint.config.reference.generate import CURE, drift

    file = arguments.file or Path(DEFAULTS)
    print(f"{file}: presets {', '.join(load_config(file).methods)}")
    difference = drift(Path()) if arguments.file is None and _in_checkout() else ""
    if difference:
        print(f"{difference}\nthe generated files have drifted from the option models; run: {CURE}", file=sys.stderr)
    return 1 if difference else 0


def config_reference(arguments: argparse.Namespace) -> None:
    """Print the reference page."""
    from everypoint.config.reference.generate import reference_markdown

    print(reference_markdown())
