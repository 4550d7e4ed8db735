"""Random tracks, and data sets of them that the real writer has made."""

import tempfile
import zlib
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.dataset.clip_tables import columns_of
from everypoint.dataset.layout import Layout
from everypoint.pipeline.shards.store import ShardStore


def random_tracks(name, frames=3, points=2, *, extras=False):
    random = np.random.default_rng(zlib.crc32(name.encode()))
    xy, confidence, error, depth, queries = (
        random.random(shape, np.float32)
        for shape in ((frames, points, 2), (frames, points), (frames, points), (frames, points), (points, 3))
    )
    error[0] = np.nan
    ids = np.array([f"pünkt-{points - number}" for number in range(points)])
    meta = {"video": name, "start": 0, "stride": 1, "source_hash": "", "working_size": [48, 64], "cuts": []}
    more = {"depth": depth, "objects": np.array(["", "car"] * points)[:points]} if extras else {}
    return Tracks(xy, confidence > 0.3, confidence, queries, ids, (48, 64), 30000 / 1001, meta, error=error, **more)


def npz_bytes(tracks):
    with tempfile.TemporaryDirectory() as folder:
        tracks.save(path := Path(folder, "tracks.npz"))
        return path.read_bytes()


def write_shard(results, shard, clips, preset="draft"):
    """``clips`` are tracks, or the cause of a failure, by name."""
    store = ShardStore(Layout(results, preset), shard)
    for name, tracks in clips.items():
        row = {"name": name, "source": f"gone/{name}.mp4", "content": "c", "options": "o", "version": "1"}
        if isinstance(tracks, str):
            store.add(row | {"status": "failed", "cause": tracks})
        else:
            row |= {"status": "done", "seconds": 2.0, "content": str(tracks.xy.sum())}
            store.add(row | columns_of(tracks), npz_bytes(tracks))
    store.publish(list(clips))
