"""What a user does to the files among the results, and the contents that nothing may destroy."""

import re
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq

from tests.workflow.conftest import sha256

OF_JOBS = re.compile(r"/(\.work|unfinished-\w+|\.[^/]+\.partial|edited)(/|$)")


class Editor:
    """Changes files as a user would, and remembers what it has written."""

    PATTERNS = (
        *("*/tracks/*/tracks.*", "*/optimize/*/model.pt", "*/queries/queries.npz", "*/frames/frames.npy"),
        *("*/matches/*/matches.npz", "*/flow/*/*/0*.npy", "metrics.csv", "report.html"),
    )

    def __init__(self, chance):
        self._chance, self._contents = chance, set()

    def act(self):
        """Edit, replace, remove or rename one result."""
        paths = [path for pattern in self.PATTERNS for path in sorted(Path("results").glob(pattern))]
        if not (paths := [path for path in paths if sha256(path) not in self._contents]):
            return "nothing is published"
        path, action = self._chance.choice(paths), self._chance.choice(["edit", "save", "remove", "rename"])
        content = path.read_bytes() + self._chance.randbytes(8)
        if action != "edit":  # which writes into the file, and so into its hard link
            path.unlink()
        if action != "remove":
            self.write(
                path.with_name(f"my-{len(self._contents)}{path.suffix}") if action == "rename" else path, content
            )
        return f"{action} {path}"

    def add_a_column(self):
        """Save a table of clips with a further column."""
        tables = sorted(Path("results/clips").glob("*/[0-9]*.parquet"))
        if not (tables := [path for path in tables if "mine" not in pq.read_schema(path).names]):
            return "there is no table"
        table = pq.read_table(path := self._chance.choice(tables))
        pq.write_table(table.append_column("mine", pa.array([self._chance.random()] * len(table))), path)
        self._contents.add(sha256(path))
        return f"add a column to {path}"

    def leave_notes(self):
        """Save a note in every folder that has none, also in hidden ones and in the store."""
        for folder in sorted(Path("results").glob("**/")):
            if not (OF_JOBS.search(folder.as_posix()) or (folder / "notes.txt").exists()):
                self.write(folder / "notes.txt", self._chance.randbytes(16))

    def write(self, path, content):
        path.write_bytes(content)
        self._contents.add(sha256(path))

    def lost(self):
        """The hashes of the contents that no file has any more."""
        paths = (path for top in ("results", "trials") for path in Path(top).glob("**/*", recurse_symlinks=True))
        return self._contents - {sha256(path) for path in paths if path.is_file()}

    def forget_lost(self):
        """Call this after the user has deleted files."""
        self._contents -= self.lost()
