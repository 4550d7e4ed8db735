"""The command line: ``everypoint <command>`` or ``python -m everypoint <command>``.

A module of :data:`MODULES` adds its commands through one function::

    def register(subparsers) -> None:
        parser = subparsers.add_parser("name", help="one sentence")
        parser.set_defaults(run=function)  # function(arguments: argparse.Namespace) -> int | None

The command's function does its own imports, so that ``--help`` stays fast.
"""

from __future__ import annotations

import sys

if __name__ == "__main__" and not sys.flags.safe_path:
    del sys.path[0]  # the working directory, where files of others may have the names of modules

import argparse
import importlib
import os
from collections.abc import Sequence

from everypoint import __version__
from everypoint.base.host import system
from everypoint.config.reading.addresses import is_address, refuse_address
from everypoint.errors import EXIT_INTERRUPTED, EverypointError

MODULES = (  # in the order of the help page
    "interfaces.commands.run.cli",
    "interfaces.commands.run.init",
    "interfaces.commands.check.cli",
    "interfaces.viewer.cli",
    "interfaces.viewer.live.cli",
    "data.assets.cli",
    "evaluate.cli",
    "interfaces.commands.propagate",
    "interfaces.commands.export",
    "interfaces.commands.importing",
    "pips_training.cli",
    "data.scenes.cli",
)
EVERYDAY = {  # with an example of each
    "run": "everypoint run clip.mp4",
    "init": "everypoint init videos --chain raft",
    "view": "everypoint view clip.mp4",
    "export": "everypoint export results/clip/tracks/quick/tracks.npz clip-nuke --format nuke",
    "evaluate": "everypoint evaluate results/clip/tracks/quick/tracks.npz clip.annotations.npz",
    "demo": "everypoint demo",
}
FOR_DEVELOPERS = ("stage", "convert-omnimotion", "evaluate-checkpoints", "demo-pips", "render-")  # beginnings of names


class Parser(argparse.ArgumentParser):
    """A parser whose help shows everyday commands with an example, then the presets, and then other commands."""

    def __init__(self) -> None:
        super().__init__(prog="everypoint", usage="everypoint COMMAND ...")
        self.add_argument("--version", action="version", version=f"everypoint {__version__}")
        self.commands = self.add_subparsers(
            prog="everypoint", metavar="COMMAND", required=True, parser_class=argparse.ArgumentParser
        )

    def format_help(self) -> str:
        """The page that ``everypoint`` shows without arguments."""
        from everypoint.config.presets import built_in_names, load_preset

        lines = {command.dest: command.help for command in self.commands._get_subactions()}
        everyday = [f"  {name:<10}{lines[name]}\n            {EVERYDAY[name]}\n" for name in EVERYDAY]
        others = {name: line for name, line in lines.items() if name not in EVERYDAY}
        tools = {name: others.pop(name) for name in list(others) if name.startswith(FOR_DEVELOPERS)}
        presets = {name: load_preset(name).description.partition(". ")[0].rstrip(".") for name in built_in_names()}
        sections = {"Presets, for --methods": presets, "Other commands": others, "For developers": tools}
        listed = (
            f"\n{heading}:\n" + "".join(f"  {name:<22}{line}\n" for name, line in section.items())
            for heading, section in sections.items()
        )
        return (
            f"everypoint {__version__} tracks every point in your videos.\n\n{''.join([*everyday, *listed])}\n"
            "For all options of a command: everypoint COMMAND --help\n"
        )


def parser() -> argparse.ArgumentParser:
    """The parser with the commands of every package."""
    root = Parser()
    for module in MODULES:
        importlib.import_module(f"everypoint.{module}").register(root.commands)
    root.commands.add_parser("stage", help="run one job of the workflow, as `snakemake -n -p` prints it")
    return root


def _protect_addresses(words: Sequence[str]) -> None:
    """Keep the password in a camera's address out of all messages, files and lists of processes."""
    for number, word in enumerate(words):
        if words[0] != "live":
            refuse_address(word, "an argument")
        elif is_address(word):
            system.hide_argument(word, f"EVERYPOINT_ADDRESS_{number}")


def main(arguments: Sequence[str] | None = None) -> int:
    """Run one command and return the exit code: 0, 1 for an expected failure, 2 for wrong usage, 130 for Ctrl-C."""
    if arguments is None:
        os.environ["PYTHONSAFEPATH"] = "1"  # else spawned workers import modules from the working directory
        system.speak_utf8()
    words = sys.argv[1:] or ["--help"] if arguments is None else arguments
    try:
        if words[0] == "stage":  # whose flags depend on the stage
            importlib.import_module("everypoint.pipeline.jobs.startup")
            importlib.import_module("everypoint.interfaces.commands.stage").main(words[1:])
            return 0
        _protect_addresses(words)
        options = parser().parse_args(words)
        code = options.run(options)
        sys.stdout.flush()  # raises BrokenPipeError here; at exit it could no longer be caught
    except EverypointError as error:
        print(f"everypoint: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("everypoint: interrupted", file=sys.stderr)
        return EXIT_INTERRUPTED
    except BrokenPipeError:  # the reader closed the pipe, as in `everypoint assets list | head`
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0
    return code or 0


if __name__ == "__main__":
    sys.exit(main())
