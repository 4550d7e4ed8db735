"""The mean scores on one of the field's data sets, with its protocol and the published scores."""

from collections.abc import Mapping, Sequence

from everypoint.applications.report.experiment_tables import TextTable
from everypoint.applications.report.scores import Mean, Means, metrics_of
from everypoint.applications.report.tables import mean_notes, shared_protocol
from everypoint.data.video.datasets.base import Published
from everypoint.data.video.datasets.registry import READERS


def dataset_tables(means: Means) -> dict[str, TextTable]:
    """One table per query mode that belongs to such a data set, by its heading."""
    tables = {}
    for mode, group in means.items():
        protocols = [protocol for mean in group.values() for protocol in mean.protocols]
        names = {protocol.get("dataset", "") for protocol in protocols}
        if len(names) != 1 or (reader := READERS.get(names.pop())) is None:
            continue
        is_own = mode == reader.name or not reader.has_own_metrics  # the run follows the data set's protocol
        size = f"The protocol tracks at {reader.size[1]}\N{MULTIPLICATION SIGN}{reader.size[0]}."
        sentences = [reader.protocol, size] if is_own else []
        sentences.append(f"This run: {', '.join(shared_protocol(protocols, mode))}.")
        published = reader.published if is_own else ()
        if published:
            sentences.append(
                f"The published scores cover {reader.published_on} in full length, each at its method's own frame "
                "size. Compare them only with a run that covers the same."
            )
        heading = reader.title if mode == reader.name else f"{reader.title}, query mode {mode}"
        tables[heading] = mean_table(mode, group, sentences, published)
    return tables


def mean_table(
    mode: str, group: Mapping[str, Mean], sentences: Sequence[str], published: Sequence[Published] = ()
) -> TextTable:
    """The means of some presets in one query mode, above the published scores, whose sources end the caption."""
    metrics, sources = metrics_of([mode]), list(dict.fromkeys(row.source for row in published))
    rows = [(preset, f"{len(mean.videos):,}", mean.values) for preset, mean in group.items()]
    rows += [(f"{row.method} ({sources.index(row.source) + 1})", "all", row.scores) for row in published]
    head = ["Method", "Clips", *(", ".join(filter(None, (metric.label, metric.unit))) for metric in metrics)]
    cells = [
        [name, clips, *(metric.text(values.get(metric.key)) for metric in metrics)] for name, clips, values in rows
    ]
    cited = [f"({number}) {source}." for number, source in enumerate(sources, 1)]
    return TextTable(head, cells, " ".join([*sentences, *mean_notes({mode: group}), *cited]))
