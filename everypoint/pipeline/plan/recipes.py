"""The ready experiments, whose variants are the recipes of published rows, and how a run differs from these."""

import json
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

from everypoint.applications.report.experiment import Protocol, papers_of, why_hidden
from everypoint.config.effects import changed_options, flat_options
from everypoint.config.experiment import PublishedScores
from everypoint.config.load import read_yaml
from everypoint.config.trackers import Preset
from everypoint.config.user import Config
from everypoint.config.variants import Run, lineage, preset_of
from everypoint.errors import ConfigError, nearest
from everypoint.pipeline.plan.files import ready_experiments
from everypoint.pipeline.plan.videos import Videos

MAX_LISTED = 8  # differences of one method; of more, only a few are examples
DECISIVE = ("optimize.steps", "long_tracks", "flow.kind")  # these are named first


def recipe_of(reference: str) -> Preset:
    """The options of ``EXPERIMENT/VARIANT`` as they ship, whatever the user has done to a copy."""
    experiment, _, variant = reference.partition("/")
    files = ready_experiments()
    config = Config.model_validate(read_yaml(files[experiment]) if experiment in files else {})
    if variant not in config.variants:
        known = [f"{name}/{of}" for name, file in files.items() for of in read_yaml(file).get("variants", ())]
        raise ConfigError(f"table.published has the unknown recipe {reference!r}, {nearest(reference, known)}")
    return preset_of(config, variant)


def protocol_of(config: Config, videos: Videos) -> Protocol:
    """How a run will score its videos. The data set has a name only if they are all its own, in full length."""
    scored = {name: entry for name, entry in videos.entries.items() if entry.is_annotated}
    dataset = Path(config.dataset or "").stem.replace("_", "-")  # tapvid_davis.pkl is the file of tapvid-davis
    for name, entry in scored.items():
        frames = videos.frames_of(name)
        shortened = frames.start or frames.stride > 1 or frames.max_frames or frames.start_time or frames.end_time
        if shortened or videos.is_split(name) or entry.kind != "tapvid":
            dataset = ""
    sizes = {(size.height, size.width) for size in map(videos.size, scored)}
    return Protocol(dataset, len(scored), config.evaluate.query_modes, sizes, {config.evaluate.query_stride})


def compare_recipes(config: Config, runs: Mapping[str, Run], protocol: Protocol) -> dict[str, str]:
    """For each published row whose method runs here, a sentence on how ours differs; empty if it does not.

    Ours is the method with the name of the recipe's variant, or else the most similar one with its kind of model.
    """
    methods, found = {run.method: run for run in runs.values()}, {}
    for paper in papers_of(config.table.published, protocol.dataset):
        variants = {row: reference.partition("/")[2] for row, reference in paper.recipes.items()}
        for row, variant in variants.items():
            recipe = recipe_of(paper.recipes[row])
            related = [name for name, run in methods.items() if _kind(run.preset) == _kind(recipe)]
            candidates = [variant] if variant in related else [of for of in related if of not in variants.values()]
            of_frames = _of_frames(paper, protocol.sizes)
            differences = {name: [*of_frames, *_of_options(methods[name], recipe)] for name in candidates}
            if candidates:
                closest = min(candidates, key=lambda name: len(differences[name]))
                found[row] = _sentence(config.table.display_names.get(closest, closest), row, differences[closest])
    return found


def published_notes(config: Config, videos: Videos, runs: Mapping[str, Run]) -> Iterator[str]:
    """What the table will say about its published rows, so that people know it before the first job."""
    if not config.table.published:
        return
    protocol = protocol_of(config, videos)
    recipes = compare_recipes(config, runs, protocol)
    for paper in papers_of(config.table.published, protocol.dataset):
        if why := why_hidden(paper, protocol, recipes):
            yield f"The figures of {paper.source} will not be shown: {why}."
    yield from filter(None, recipes.values())
    yield from _overruled(config)


def _overruled(config: Config) -> Iterator[str]:
    """Warn of keys in ``overrides.all`` that a recipe overrules. A trial meant to be short would take its full time."""
    for_all = flat_options(config.overrides.get("all", {}))
    for name in config.methods:
        root, *variants = lineage(config, name)
        sections = {f"overrides.{root}": config.overrides.get(root, {})}
        for variant in variants:
            sections[f"variants.{variant}"] = config.variants[variant].changes
            sections[f"overrides.{variant}"] = config.overrides.get(variant, {})
        winners = {path: section for section, keys in sections.items() for path in flat_options(keys)}
        for path in sorted(for_all.keys() & winners.keys()):
            if winners[path] != f"overrides.{name}" or not variants:  # else the user has set both
                yield f"overrides.all.{path} has no effect on {name}; change it in {winners[path]}."


def _kind(preset: Preset) -> tuple[type, type]:
    return type(preset), type(getattr(preset, "model", None))


def _of_frames(paper: PublishedScores, sizes: Collection[tuple[int, ...]]) -> list[str]:
    others = sorted(f"{width}x{height}" for height, width in sizes if (height, width) != paper.size)
    return [f"frames are {others[0]} instead of {paper.size[1]}x{paper.size[0]}"] if others else []


def _of_options(run: Run, recipe: Preset) -> Iterator[str]:
    """The differences between the options of a run and a recipe."""
    if run.start:
        yield f"it starts from the model of {run.start}"
    theirs, changed = flat_options(recipe.model_dump(mode="json")), changed_options(recipe, run.preset)
    for path in sorted(changed, key=lambda path: path not in DECISIVE):
        instead = f" instead of {_text(theirs[path])}" if path in theirs else ""
        yield f"{path} is {_text(changed[path])}{instead}"


def _text(value: object) -> str:
    return "set" if value == {} else json.dumps(value, ensure_ascii=False).strip('"')


def _sentence(method: str, row: str, differences: list[str]) -> str:
    start = f"{method} differs from the published recipe of {row}"
    if len(differences) > MAX_LISTED:
        return f"{start} in {len(differences)} options, among them: {'; '.join(differences[:3])}."
    return f"{start}: {'; '.join(differences)}." if differences else ""
