"""How much of its time a job keeps its GPU busy, and what a dry run says about that."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from everypoint.base.host.progress import amount
from everypoint.config.cost import Size
from everypoint.config.trackers import ModelPreset, Preset

MIN_GPU_USE = 1 / 3  # of the time for which a job holds it
NOTABLE_SHARE = 0.1  # of a run's GPU hours; less idle time deserves no warning
METHODS_SHOWN = 12
SMALL_STEP_SECONDS = 0.2  # of one core; a step of the published CaDeX++ takes a little more


class Timing(NamedTuple):
    """The elapsed seconds of jobs, by where they are spent."""

    host: float = 0.0
    device: float = 0.0

    @classmethod
    def total(cls, timings: Iterable[Timing]) -> Timing:
        """The sum of several timings."""
        return cls(*map(sum, zip(*timings, strict=True)))

    @property
    def seconds(self) -> float:
        """Both together."""
        return self.host + self.device

    @property
    def gpu_use(self) -> float:
        """The share of the time in which a GPU works."""
        return self.device / self.seconds if self.device else 0.0

    def times(self, factor: float) -> Timing:
        """The timing of so many such jobs."""
        return Timing(factor * self.host, factor * self.device)


def has_small_model(preset: Preset) -> bool:
    """Whether a preset fits a small model to long tracks."""
    if not (isinstance(preset, ModelPreset) and preset.long_tracks):
        return False
    return preset.model.step_cost(Size(2, 1, 1)).seconds < SMALL_STEP_SECONDS  # only its memory depends on the video


def suits_a_cpu(preset: Preset) -> bool:
    """Whether it fits a small model without any large network, as ``motion-model`` does.

    With ``device: auto``, such a preset does not queue for a GPU that would mostly idle.
    """
    if not isinstance(preset, ModelPreset):
        return False
    methods = preset.flow, preset.depth_prior, *preset.track_sources.values()
    return has_small_model(preset) and not any(method and method.needs_device for method in methods)


def in_hours(seconds: float) -> str:
    """The number of hours, rounded for people."""
    return f"{seconds / 3600:{'.0f' if seconds >= 36_000 else '.2g'}}"


def gpu_lines(timings: Mapping[str, Timing], note: str) -> list[str]:
    """The lines of a dry run about the jobs that hold a GPU, by their kind. ``note`` tells how sure that is."""
    if not timings:
        return []
    whole = Timing.total(timings.values())
    lines = [
        f"jobs with a GPU work {in_hours(whole.device)} hours on it, and {in_hours(whole.host)} hours on the host",
        note,
    ]
    idle = [
        f"{name} ({1 - timing.gpu_use:.0%} of the time)"
        for name, timing in timings.items()
        if timing.gpu_use < MIN_GPU_USE and timing.host > NOTABLE_SHARE * whole.seconds
    ]
    if idle:
        cure = "If GPUs are scarce, let jobs share them (docs/slurm.md), or set device to cpu."
        lines.append(f"WARNING: the GPU would mostly idle in {', '.join(idle)}. {cure}")
    return lines


def lines_by_method(timings: Mapping[str, Timing], megabytes: Mapping[str, float], per_gpu: int) -> list[str]:
    """The GPU hours and the largest job's GPU memory of each stage and method, the most expensive first."""
    if not timings:
        return []
    names = sorted(timings, key=lambda name: -timings[name].seconds)
    shown, rest = names[:METHODS_SHOWN], names[METHODS_SHOWN:]
    rows = [(name, timings[name].seconds, megabytes[name]) for name in shown]
    if rest:
        rows.append((f"{len(rest)} more", sum(timings[name].seconds for name in rest), max(megabytes[n] for n in rest)))
    width = max(len("on a GPU"), *(len(name) for name, _, _ in rows))
    lines = [f"{'on a GPU':<{width}} {'hours':>7} {'GPU memory per job':>19}"]
    lines += [f"{name:<{width}} {in_hours(seconds):>7} {amount(1e6 * peak):>19}" for name, seconds, peak in rows]
    if per_gpu > 1:
        needed = amount(1e6 * per_gpu * megabytes[names[0]])
        lines.append(f"jobs.per_gpu lets {per_gpu} jobs share a GPU: {names[0]} then needs up to {needed} of it")
    return lines
