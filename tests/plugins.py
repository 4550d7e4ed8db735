"""Installs plug-ins for a test, among them those that the manual prints, and runs the manual's scripts."""

import os
import pickle
import re
import subprocess
import sys
import tomllib

from tests.shared import ROOT


def install(folder, module, entries=None, group="everypoint"):
    """Register a module of this folder as a plug-in; returns the environment that finds it."""
    metadata = folder / f"{module}-1.0.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {module}\nVersion: 1.0\n")
    lines = [f"{name} = {value}\n" for name, value in (entries or {module: module}).items()]
    (metadata / "entry_points.txt").write_text(f"[{group}]\n" + "".join(lines))
    return {"PYTHONPATH": os.pathsep.join([str(folder), os.environ.get("PYTHONPATH", "")])}


def page_blocks(language, page="plugins.md"):
    """The code blocks of a page of the manual."""
    return re.findall(rf"```{language}\n(.*?)```", (ROOT / "docs" / page).read_text(encoding="utf-8"), re.DOTALL)


def run_script(code, folder, *names):
    """Run ``python example.py`` in a folder, as a reader would; returns its output and the variables of these names.

    Only in a new interpreter is the script the main module, which the workers of a data loader import.
    """
    report = f"pickle.dump([{', '.join(names)}], open('variables.pickle', 'wb'))"
    (folder / "example.py").write_text(f"{code}\nif __name__ == '__main__':\n    import pickle\n    {report}\n")
    done = subprocess.run([sys.executable, "example.py"], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout, *pickle.loads((folder / "variables.pickle").read_bytes())


def install_page(folder):
    """Install the page's tracker and loss; returns the environment that finds them."""
    for module, code in zip(("my_tracker", "my_stateful", "my_loss"), page_blocks("python"), strict=True):
        (folder / f"{module}.py").write_text(code)
    install(folder, "my_tracker", tomllib.loads(page_blocks("toml")[0])["project"]["entry-points"]["everypoint"])
    return install(folder, "my_loss")
