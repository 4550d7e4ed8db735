"""All training videos. A name is KIND.SEED, and always gives the same video. Only sources.yaml supplies real media."""

import functools
import zlib
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from everypoint.data.scenes import truth
from everypoint.data.scenes.presets import PRESETS, preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.thin import THIN
from everypoint.data.video.decoding.pixels import resize_frame
from training import discs, footage, puppets, small_things, sources
from training.layers import CANVAS_PX, Chance
from training.live import augment
from training.live.augment import Video
from training.simulation.spoiling import spoiled
from training.tissue import tissue

QUERIES = 80  # per case, at most
SCENES = tuple(name for name in THIN | PRESETS if name not in ("wheel", "cables"))  # those two are left for tests
FIRST_SCENE_SEED = 1000  # tests and benchmarks use lower ones
SMALL, LARGE = (256, 256), (480, 848)
THINGS_SIZES = (128, 128), (192, 320), SMALL, (352, 640), LARGE
SLOW_RATE = 4  # times the frames of other simulations, which show only key frames

Random = np.random.Generator


class Case(NamedTuple):
    """A video with the queries and true tracks of N points, in raster pixels."""

    frames: np.ndarray  # uint8 [T, H, W, 3]
    queries: np.ndarray  # [N, 3] (t, x, y)
    xy: np.ndarray  # [T, N, 2]
    visible: np.ndarray  # bool [T, N]


def names(first: int = 0, **counts: int) -> list[str]:
    """The names of so many videos of each kind, with the seeds from ``first`` on."""
    return [f"{kind}.{seed}" for kind, count in counts.items() for seed in range(first, first + count)]


def is_model_labelled(name: str) -> bool:
    """Whether some tracks of a video come from optical flow, and are not exact."""
    return name.startswith("footage.")


def video_of(name: str) -> Video:
    """The video with a name."""
    kind, seed = name.split(".")
    if kind not in KINDS:
        raise ValueError(f"there are no videos of the kind {kind}")
    return KINDS[kind](int(seed), np.random.default_rng(zlib.crc32(name.encode())))


def case_of(name: str) -> Case:
    """A video with queries. Half of its tracks are queried where they are first visible, and half in any frame."""
    (frames, xy, visible), random = video_of(name), np.random.default_rng([zlib.crc32(name.encode()), 1])
    rows = np.flatnonzero(visible.any(0))[-QUERIES:]  # small things come last
    xy, visible = xy[:, rows], visible[:, rows]
    t = np.where(random.random(len(rows)) < 0.5, visible.argmax(0), (visible * random.random(visible.shape)).argmax(0))
    starts = xy[t, np.arange(len(rows))].clip(0, frames.shape[2:0:-1])
    return Case(frames, np.column_stack([t, starts]), xy, visible)


def _chance(random: Random, frames: int, size: tuple[int, int] = (CANVAS_PX, CANVAS_PX)) -> Chance:
    return Chance(random, int(frames), sources.photos(), size)


def _spoiled(video: Video, random: Random) -> Video:
    return video._replace(frames=spoiled(video.frames, random))


def _puppets(seed: int, random: Random) -> Video:
    video = puppets.puppets(_chance(random, (24, 32, 32, 64)[seed % 4]), sources.cutouts())
    return _spoiled(video.resized(SMALL), random)


def _large(seed: int, random: Random) -> Video:
    return _spoiled(puppets.puppets(_chance(random, (24, 32)[seed % 2], LARGE), sources.cutouts()), random)


def _crowd(seed: int, random: Random) -> Video:
    chance = _chance(random, (32, 48)[seed % 2], (320, 448))
    video = puppets.crowd(chance, sources.cutouts(), puppets.panning(chance, chance.between(0.05, 0.7)), (90, 380))
    return _spoiled(video.resized(SMALL), random)


def _long(_: int, random: Random) -> Video:
    return _spoiled(puppets.roaming(_chance(random, random.integers(120, 200), (240, 320)), sources.cutouts()), random)


def _lasting(_: int, random: Random) -> Video:
    """It has enough key frames to be tracked in several steps."""
    return _spoiled(puppets.lasting(_chance(random, random.integers(260, 360), (240, 320)), sources.cutouts()), random)


def _morphing(_: int, random: Random) -> Video:
    return _spoiled(puppets.morphing(_chance(random, random.integers(40, 110), (192, 256)), sources.cutouts()), random)


def _footage(seed: int, random: Random) -> Video:
    """Real footage with model-labelled tracks, behind puppets. The stride spreads a few seeds over all films."""
    video = footage.with_whole_tracks(footage.labelled(11 * seed % len(sources.pieces())), 120, random)
    return puppets.before(video, _chance(random, len(video.frames), video.size), sources.cutouts())


def _mounted(seed: int, random: Random) -> Video:
    """A plain thing that rests under a moving camera."""
    video = puppets.puppets(_chance(random, (16, 32)[seed % 2]), sources.cutouts()).resized(SMALL)
    return _spoiled(augment.with_mount(augment.zoomed(video, random), QUERIES // 2, random), random)


def _backdrop(seed: int, random: Random) -> Video:
    """Puppets before a resting camera and a wall whose lower part is plain, so that flows see only noise there."""
    chance = _chance(random, (16, 24)[seed % 2], SMALL)
    wall, first_row = _still(random, QUERIES, SMALL).at(np.arange(chance.frames)), random.integers(30, 130)
    wall.frames[:, first_row:] = random.uniform(40, 210) + random.normal(0, 10, 3).clip(-30, 30)
    video = puppets.before(wall, chance, sources.cutouts())
    noisy = video.frames + chance.between(1, 8) * random.standard_normal(video.frames.shape, np.float32)
    return video._replace(frames=noisy.clip(0, 255).round().astype(np.uint8))


def _simulated(kind: str, seed: int, _: Random, rate: int = 1) -> Video:
    from training.simulation.video import simulate  # only these need MuJoCo

    return Video(*simulate(kind, zlib.crc32(f"{kind}.{seed}.{rate}".encode()), sources.photos(), rate))


def _scene(seed: int, _: Random) -> Video:
    version, number = divmod(seed, len(SCENES))
    size, frames = ((480, 854), 16) if SCENES[number] in THIN else (SMALL, 24)
    return _rendered(SCENES[number], size, frames, version)


def _wall(seed: int, random: Random) -> Video:
    """A textureless wall under a moving camera."""
    return augment.mirrored(_rendered("plain_wall", THINGS_SIZES[seed % 2], random.integers(8, 17), seed), random)


def _rendered(name: str, size: tuple[int, int], frames: int, seed: int) -> Video:
    """One of the package's scenes, with equally many points on each object."""
    scene = preset(name, size, frames, FIRST_SCENE_SEED + seed)
    return Video(render(scene, samples=2), *truth.ground_truth(scene, truth.sample_points(scene, QUERIES, seed)))


def _still(random: Random, points: int, size: tuple[int, int] = THINGS_SIZES[1]) -> Video:
    """A photograph or a texture before a resting camera."""
    photos = sources.photos()
    walls = resize_frame(photos[random.integers(len(photos))], size), discs.texture(size, random)
    return small_things.still(walls[random.integers(2)], points, random)


def _balls(seed: int, random: Random) -> Video:
    """Six flying things among people. Four change their appearance, and half of the cameras pan."""
    chance = _chance(random, small_things.FRAMES, LARGE)
    return _balls_under(chance, puppets.panning(chance, chance.between(0.1, 0.9) * (seed % 2)))


def _panned_balls(_: int, random: Random) -> Video:
    """The same under a camera that swings along the court, as one that follows the game does."""
    chance = _chance(random, small_things.FRAMES, LARGE)
    speed = chance.between(4, 20) * random.choice([-1, 1]) * (1 + 0.5 * chance.noise(6))
    pan = np.cumsum(speed)[:, None] * (1, random.normal(0, 0.15)) + puppets.panning(chance, 0.1)
    return _balls_under(chance, pan - pan.mean(0))


def _balls_under(chance: Chance, pan: np.ndarray) -> Video:
    """Six flying things among people, before a background that moves by the offsets ``pan`` [T, 2]."""
    random = chance.random
    video = puppets.crowd(chance, sources.cutouts(), pan, (45, 170))
    things = [thing for _ in range(6) for thing in small_things.flying(video, random)]
    things[:4] = [small_things.changing(thing, random) for thing in things[:4]]
    for number, thing in enumerate(things):
        t, point = random.choice(np.argwhere(video.visible))  # most of these lie on people
        path = thing.path + pan
        things[number] = thing._replace(path=path + chance.happens(0.5) * (video.xy[t, point] - path[t]))
    video, count = small_things.with_things(video, things, random), len(things)
    return _filmed(Video(video.frames, video.xy[:, -count:], video.visible[:, -count:]), random, repeats=2)


def _identical(_: int, random: Random) -> Video:
    """Two groups of identical things, which often pass behind a screen."""
    video = _still(random, points=0)
    things = [thing for _ in range(2) for thing in small_things.identical(video, random)]
    video = small_things.with_things(video, things, random)
    return _filmed(small_things.with_screen(video, random) if random.random() < 0.6 else video, random, repeats=3)


def _crossing(_: int, random: Random) -> Video:
    """Two or three pairs of identical things that overlap where their paths cross."""
    video = _still(random, points=0)
    things = [thing for _ in range(random.integers(2, 4)) for thing in small_things.crossing(video, random)]
    return _filmed(small_things.with_things(video, things, random), random, repeats=3)


def _twins(seed: int, random: Random) -> Video:
    """Only the key frames of identical things."""
    return _identical(seed, random).at(np.arange(0, small_things.FRAMES, random.integers(2, 5)))


def _things(_: int, random: Random) -> Video:
    """Small things before puppets, a photograph, a texture or a plain wall."""
    size, ground = THINGS_SIZES[random.integers(len(THINGS_SIZES))], random.random()
    if ground < 0.35:
        video = puppets.puppets(_chance(random, small_things.FRAMES, size), sources.cutouts())
        video = Video(video.frames, video.xy[:, :10], video.visible[:, :10])
    elif ground < 0.85:
        video = _still(random, 10, size)
    else:
        video = small_things.still(np.full((*size, 3), random.integers(20, 235, 3)), 10, random)
    kinds = small_things.flying, small_things.sharp, small_things.identical
    drawn = random.choice(len(kinds), min(size) // 36, p=[0.5, 0.35, 0.15])
    video = small_things.with_things(video, [thing for kind in drawn for thing in kinds[kind](video, random)], random)
    return _filmed(video, random, repeats=2)


def _filmed(video: Video, random: Random, repeats: int) -> Video:
    """A video with any of a shadow, a screen, a moving camera and a codec's faults. Each track has some ``repeats``."""
    for change, chance in ((small_things.with_shadow, 0.3), (small_things.with_screen, 0.4), (augment.zoomed, 0.15)):
        video = change(video, random) if random.random() < chance else video
    if random.random() < 0.2:  # as in a broadcast whose frame rate was raised
        video = video.at(np.arange(small_things.FRAMES) * 5 // 6)
    return Video(spoiled(video.frames, random), np.tile(video.xy, (1, repeats, 1)), np.tile(video.visible, repeats))


KINDS: dict[str, Callable[[int, Random], Video]] = {
    "puppets": _puppets,
    "large": _large,
    "crowd": _crowd,
    "long": _long,
    "lasting": _lasting,
    "morphing": _morphing,
    "footage": _footage,
    "mounted": _mounted,
    "backdrop": _backdrop,
    "tissue": lambda _, random: tissue(random, sources.photos()),
    **{kind: functools.partial(_simulated, kind) for kind in ("table", "field", "studio", "workshop")},
    "slow": lambda seed, random: _simulated(("workshop", "table")[seed % 2], seed, random, SLOW_RATE),
    "scene": _scene,
    "wall": _wall,
    "still": lambda _, random: _still(random, QUERIES),
    "things": _things,
    "balls": _balls,
    "panned-balls": _panned_balls,
    "identical": _identical,
    "crossing": _crossing,
    "twins": _twins,
}
