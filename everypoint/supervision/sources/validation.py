"""Warn about a tracker or a file whose tracks do not follow the video, before a model learns from them."""

import logging
from collections.abc import Mapping

from everypoint.base.artifacts.runs import events
from everypoint.config.matches import MatchSource
from everypoint.correspondences.flow.agreement import Agreement

logger = logging.getLogger(__name__)
SUSPECTS = ("weights", "file", "size", "visibility")  # the options of sources that most often explain wrong tracks


def suspect_options(sources: Mapping[str, MatchSource]) -> str:
    """Tell the user which options of these sources to look at."""
    options = [f"sparse.{name}.{key}" for name, source in sources.items() for key in SUSPECTS if hasattr(source, key)]
    return f"check {', '.join(options) or 'its options'}"


def warn_if_wrong(video: str, name: str, source: MatchSource, agreement: Agreement, *, empty: bool) -> list[str]:
    """Warn if a source's tracks are ``empty`` or contradict the flow; returns the warning, if there is one."""
    logger.info("the source %s: %s", name, agreement.describe())
    if empty:
        what = f"the source {name} shows no point in two frames"
    elif agreement.contradicted:
        what = f"the tracks of the source {name} do not follow the video: {agreement.describe()}"
    else:
        return []
    warning = f"{what}; {suspect_options({name: source})}."
    logger.warning("%s: %s", video, warning)
    events.tell("warning", text=f"{video}: {warning}", in_summary=False)  # now, since a fit may take hours
    return [warning]
