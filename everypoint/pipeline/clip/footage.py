"""An opened video: its frames, their description, where they come from, and the options in force."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.config.user import Config
from everypoint.data.video.sources.discover import Entry


@dataclass(frozen=True, eq=False)
class Footage:
    """A decoded video, independent of any preset.

    Attributes:
        frames: uint8 [T, H, W, 3] RGB at working size. Those of a long video are decoded on demand.
        meta: describes them.
        source: the file, folder or whole array that they were read from; None if it is gone.
        resized: whether an exact size was set, so that trackers never see the original frames.
        config: the options in force, such as ``device``, ``seed``, ``overrides``, ``objects`` and ``paint``.
        results: the video's folder in the results of a run, if it was opened from there.
        chosen: the options with which the frames were read from ``source``, if these are known.
    """

    frames: Any
    meta: VideoMeta
    source: Entry | np.ndarray | None = None
    resized: bool = False
    config: Config = field(default_factory=lambda: Config.model_validate({}))
    results: Path | None = None
    chosen: FramesOptions | None = None

    @property
    def entry(self) -> Entry | None:
        """The source with the files beside it; None for an array."""
        return self.source if isinstance(self.source, Entry) else None

    def with_options(self, **sections: Any) -> Footage:
        """A copy with these keys of the configuration replaced. The values must be validated already."""
        return replace(self, config=self.config.model_copy(update=sections))

    def on(self, device: str) -> Footage:
        """A copy for another device; ``auto`` keeps the configured one."""
        return self if device == "auto" else self.with_options(device=device)

    def originals(self) -> Any:
        """The frames in use with their own size and exact colours. If the source is gone, they are enlarged."""
        from everypoint.data.video.lazy import LazyFrames
        from everypoint.data.video.originals import EnlargedFrames

        meta = self.meta
        if isinstance(self.source, np.ndarray):
            return self.source[meta.start :: meta.stride][: meta.frames]
        if meta.size == meta.original_size:
            return self.frames
        if self.source is None:
            return EnlargedFrames(self.frames, meta)
        return LazyFrames(self.source, replace(meta, height=meta.original_height, width=meta.original_width))

    def original_frames(self) -> Iterator[np.ndarray]:
        """Iterate over the frames of :meth:`originals`."""
        return map(np.ascontiguousarray, self.originals())
