"""Sphinx's settings for `make docs`. The source folder is the checkout, so links are the same as on GitHub."""

from pathlib import Path

from pygments.lexers.special import TextLexer
from sphinx.application import Sphinx

from everypoint import __version__

ROOT = Path(__file__).parents[1]

project = "everypoint"
release = __version__
html_title = f"everypoint {__version__}"
html_theme = "furo"
html_show_copyright = False
html_copy_source = False
html_use_index = False

extensions = ["myst_parser"]
root_doc = "docs/index"
include_patterns = ["README.md", "CONTRIBUTING.md", "docs", "docs/**", "benchmarks", "benchmarks/*.md"]
# Sphinx walks every folder that is not excluded, and follows links. Wine's environment has one to the root folder.
exclude_patterns = [path.name for path in ROOT.iterdir() if path.is_dir() and path.name not in include_patterns]
exclude_patterns += [".*", "benchmarks/out"]
myst_enable_extensions = ["dollarmath"]
myst_heading_anchors = 4
highlight_language = "none"


def setup(app: Sphinx) -> None:
    """Pygments has no lexer for CSV."""
    app.add_lexer("csv", TextLexer)
