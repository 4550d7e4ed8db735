"""``python -m everypoint assets list | fetch | verify | kinetics``."""

from __future__ import annotations

import argparse
import json
import logging
import sys
from pathlib import Path

from everypoint.errors import AssetError, EverypointError

BUNDLED = (  # the learned files in the package
    "trackers/selection/weights.safetensors",
    "trackers/live/descriptors.safetensors",
    "trackers/live/choice.safetensors",
    "trackers/confidence/weights.json",
)


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command ``assets``; each action is ``run(arguments) -> exit code``."""
    parser = subparsers.add_parser("assets", help="weights, clips and data sets: list, fetch, verify")
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument("--folder", type=Path, help="cache folder (default: $EVERYPOINT_ASSETS or your cache folder)")
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")

    listing = actions.add_parser("list", parents=[common], help="all assets, their licences, and which are cached")
    listing.set_defaults(run=run_list)

    fetching = actions.add_parser("fetch", parents=[common], help="download assets into the cache")
    fetching.add_argument("names", nargs="+", metavar="NAME")
    fetching.add_argument("--accept-licence", action="store_true", help="agree to licences that limit the use")
    fetching.set_defaults(run=run_fetch)

    verifying = actions.add_parser("verify", parents=[common], help="hash cached assets again; fails if one is damaged")
    verifying.add_argument("names", nargs="*", metavar="NAME", help="default: all that are cached")
    verifying.set_defaults(run=run_verify)

    kinetics = actions.add_parser(
        "kinetics", parents=[common], help="a folder of TAP-Vid-Kinetics clips as annotated videos"
    )
    kinetics.add_argument("clips", type=Path, metavar="CLIPS", help="folder of {id}_{start:06}_{end:06}.mp4")
    kinetics.add_argument("output", type=Path, metavar="OUTPUT", help="folder to fill, for `videos: OUTPUT`")
    kinetics.add_argument("--csv", type=Path, help="the official table (default: fetched)")
    kinetics.set_defaults(run=run_kinetics)


def run_list(arguments: argparse.Namespace) -> None:
    """Print the table of assets."""
    from everypoint.data.assets.cache import cache_folder, cached_file
    from everypoint.data.assets.registry import registry

    rows = [("NAME", "KIND", "MB", "LICENCE", "CACHED")]
    for item in registry().values():
        path = cached_file(item, arguments.folder)
        size = path.stat().st_size if path else item.bytes
        licence = item.licence + (" (ask)" if item.needs_acceptance else "")
        megabytes = f"{size / 1e6:.1f}" if size else "?"
        rows.append((item.name, item.kind, megabytes, licence, "yes" if path else "no"))
    widths = [max(len(row[column]) for row in rows) for column in range(4)]
    for row in rows:
        name, kind, size, licence, state = row
        print(f"{name:{widths[0]}}  {kind:{widths[1]}}  {size:>{widths[2]}}  {licence:{widths[3]}}  {state}")
    print(f"\nThe cache is {cache_folder(arguments.folder)}.")
    if any(item.needs_acceptance for item in registry().values()):
        print("(ask): the licence limits the use; fetched only with --accept-licence.")
    _list_bundled()


def _list_bundled() -> None:
    """Print the learned files, and the media that their training has recorded."""
    print("\nBundled (see docs/weights.md):")
    for name in BUNDLED:
        print(f"  everypoint/{name}")
    print("These have learned from rendered videos, and from:")
    record = json.loads((Path(__file__).parents[2] / BUNDLED[-1]).read_text(encoding="utf-8"))["training"]
    for name, terms in record["sources"].items():
        print(f"  {name}: {terms}")


def run_fetch(arguments: argparse.Namespace) -> int:
    """Fetch each name. If one fails, the others are still fetched, and the exit code is 1."""
    from everypoint.data.assets.fetch import fetch_asset
    from everypoint.data.assets.registry import asset

    _show_progress()
    failed = 0
    for name in arguments.names:
        try:
            item = asset(name)
            path = fetch_asset(item, arguments.folder, accept_licence=arguments.accept_licence)
        except EverypointError as error:
            print(error, file=sys.stderr)
            failed += 1
            continue
        print(f"{name}: {path} ({path.stat().st_size / 1e6:.1f} MB, {item.licence})")
    return 1 if failed else 0


def run_verify(arguments: argparse.Namespace) -> int:
    """Hash cached assets again: all of them, or those named, which must then be present."""
    from everypoint.data.assets.cache import cache_folder, cache_path, cached_file, check_cached
    from everypoint.data.assets.registry import asset, registry

    items = [asset(name) for name in arguments.names] or list(registry().values())
    right, wrong = 0, 0
    for named in items:
        item = named
        if arguments.names and (found := cached_file(named, arguments.folder)):
            item = asset(found.parent.name)  # it may be a substitute
        path = cache_path(item, arguments.folder)
        try:
            if path.is_file():
                check_cached(item, path)
                print(f"{item.name}: right")
                right += 1
            elif arguments.names:
                raise AssetError(f"{item.name} is not in the cache ({path})")
        except AssetError as error:
            print(error, file=sys.stderr)
            wrong += 1
    print(f"{right} right, {wrong} missing or damaged, in {cache_folder(arguments.folder)}.")
    return 1 if wrong else 0


def run_kinetics(arguments: argparse.Namespace) -> int:
    """Build the folder of annotated Kinetics clips."""
    from everypoint.data.assets.datasets import kinetics_csv
    from everypoint.data.assets.kinetics import build_kinetics

    _show_progress()
    table = arguments.csv or kinetics_csv(arguments.folder)
    index = build_kinetics(table, arguments.clips, arguments.output)
    print(f"{index.summary()}. Use `videos: {arguments.output}`.")
    return 1 if index.failed else 0


def _show_progress() -> None:
    """Show the library's progress and licence messages on the terminal."""
    logging.basicConfig(format="%(message)s")
    logging.getLogger("everypoint.data.assets").setLevel(logging.INFO)
