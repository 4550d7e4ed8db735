"""Draw the rule graph of ``everypoint init --chain raft``: ``python -m docs.images.rules``. It needs Graphviz."""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.workflow.conftest import add_scene

LEFT_OUT = {"default", "overlay", "pseudo_depth"}  # which only serve the report
METHODS = {"flow": "RAFT", "features": "DINOv2", "filter": "cycle, appearance", "optimize": "OmniMotion"}
METHODS |= {"evaluate": "TAP-Vid"}
STYLE = """rankdir=LR; bgcolor=transparent; ranksep=0.22; nodesep=0.15; pad=0.05
node [shape=box, style="rounded,filled", color="#8c959f", fillcolor="#f6f8fa", fontname=Helvetica, fontsize=12]
edge [color="#8c959f", arrowsize=0.6]"""


def edges_in(project: Path) -> set[tuple[str, str]]:
    """The edges of ``snakemake --rulegraph`` in a project's folder, by the names of their rules."""
    command = [sys.executable, "-m", "snakemake", "--rulegraph"]
    graph = subprocess.run(command, cwd=project, capture_output=True, text=True, check=True).stdout
    names = dict(re.findall(r'(\d+)\[label = "(\w+)"', graph.replace("publish_file", "report")))  # its first step
    edges = {(names[tail], names[head]) for tail, head in re.findall(r"(\d+) -> (\d+)", graph)}
    return {edge for edge in edges if LEFT_OUT.isdisjoint(edge) and edge[0] != edge[1]}


def draw(edges: set[tuple[str, str]]) -> str:
    """The graph as SVG, without the edges that a longer path implies."""
    label = '{} [fillcolor="#ddf4ff", label=<{}<br/><font point-size="10">{}</font>>]'
    nodes = [label.format(rule, rule, method) for rule, method in METHODS.items()]
    text = "\n".join(["digraph rules {", STYLE, *nodes, *(f"{tail} -> {head}" for tail, head in sorted(edges)), "}"])
    for command in (["tred"], ["dot", "-Tsvg"]):
        text = subprocess.run(command, input=text, capture_output=True, text=True, check=True).stdout
    return text[text.index("<svg") :]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        add_scene(Path(folder, "videos"), "clip")
        subprocess.run([sys.executable, "-m", "everypoint", "init", "--chain", "raft"], cwd=folder, check=True)
        Path(__file__).with_suffix(".svg").write_text(draw(edges_in(Path(folder))), "utf-8")
