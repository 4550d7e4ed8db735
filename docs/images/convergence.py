"""Draw the figure at the end of docs/chain.md with that page's own commands: ``python -m docs.images.convergence``."""

import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import yaml

from tests.plugins import page_blocks


def run(commands: str, folder: Path) -> None:
    """Run each line in a folder, with the programs of this environment."""
    for line in commands.splitlines():
        subprocess.run([sys.executable, "-m", *shlex.split(line)], cwd=folder, check=True)


def draw(folder: Path) -> Path:
    """Follow the last section of the page in an empty folder, and return the figure as SVG."""
    *_, preparation, drawing = page_blocks("sh", "chain.md")
    run(preparation, folder)
    config = folder / "workflow_config.yaml"
    keys = yaml.safe_load(config.read_text("utf-8")) | yaml.safe_load(page_blocks("yaml", "chain.md")[-1])
    config.write_text(yaml.safe_dump(keys), "utf-8")
    run(drawing, folder)
    return folder / Path(drawing.split()[-1]).with_suffix(".svg")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        shutil.copyfile(draw(Path(temporary)), Path(__file__).with_suffix(".svg"))
