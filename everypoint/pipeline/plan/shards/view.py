"""What ``everypoint run`` shows of a run with shards: one bar for all clips, and a summary."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from rich.console import Console
from rich.progress_bar import ProgressBar
from rich.table import Table

from everypoint.base.host.progress import duration
from everypoint.pipeline.plan.display.view import BAR, SILENCE, View
from everypoint.pipeline.plan.shards.progress import progress_line


class ShardView(View):
    """A live line on a terminal, and one line per minute elsewhere."""

    def __init__(self, console: Console, started: float) -> None:
        super().__init__(console, started)
        self._totals: dict[str, int] = {}
        self._clips: Mapping[str, Any] | None = None

    def take(self, event: Mapping[str, Any]) -> None:
        if event["event"] == "shards":
            self.status.results, self._totals = event["results"], event["totals"]
            self.say(event["text"], event["time"])
        elif event["event"] == "clips":
            self._clips = event
        else:
            super().take(event)

    def refresh(self, now: float) -> None:
        if self._clips is None:
            return
        if self._live is not None:
            line, bar = Table.grid(padding=(0, 2)), ProgressBar(self._clips["total"], self._clips["done"], width=BAR)
            line.add_row(bar, f"{progress_line(self._clips)}. Ctrl-C stops; finished clips are kept.")
            self._live.update(line, refresh=True)
        elif now - self._said >= SILENCE:
            self.say(progress_line(self._clips), now)

    def summarise(self, now: float) -> None:
        from everypoint.dataset.summary import summary_lines  # which runs without shards do not load

        self.say(f"\nDone in {duration(now - self._started)}." if self._clips else "Nothing to do.")
        for line in summary_lines(Path(self.status.results), self._totals):
            self.say(line)
