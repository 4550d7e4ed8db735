"""Depth in metres [T, h, w], saved as other programs save it. Layouts and names follow their code."""

from typing import NamedTuple

import cv2
import numpy as np
import pytest
from PIL import Image


class Saved(NamedTuple):
    """What a writer has saved."""

    name: str = ""  # of the one file, or empty for the folder
    options: dict = {}  # noqa: RUF012 (never changed)
    known: str = "metres"  # what the files preserve: metres, ratios, or the order


def picture(path, pixels):
    assert cv2.imwrite(str(path), pixels)


def levels(values):
    return ((values - values.min()) / np.ptp(values) * 255).astype(np.uint8)


def exr(path, channels):
    library = pytest.importorskip("OpenEXR")
    header = {"compression": library.ZIP_COMPRESSION, "type": library.scanlineimage}
    library.File(header, {name: np.float32(values) for name, values in channels.items()}).write(str(path))


def depth_anything(folder, depth, stems):
    """With --pred-only --grayscale: disparity, normalised per frame, in three equal channels."""
    for z, stem in zip(depth, stems, strict=True):
        picture(folder / f"{stem}.png", np.dstack([levels(1 / z)] * 3))
    return Saved(known="order")


def depth_anything_metric(folder, depth, stems):
    for z, stem in zip(depth, stems, strict=True):
        np.save(folder / f"{stem}_raw_depth_meter.npy", z)
        picture(folder / f"{stem}.png", cv2.applyColorMap(levels(z), cv2.COLORMAP_TURBO))
    return Saved()


def midas(folder, depth, stems):
    """PFM has its rows from the bottom up, and a negative scale for little-endian floats."""
    for z, stem in zip(depth, stems, strict=True):
        header = b"Pf\n%d %d\n-1.000000\n" % z.shape[::-1]
        (folder / f"{stem}-dpt_beit_large_512.pfm").write_bytes(header + (40000 / z)[::-1].astype("<f4").tobytes())
        picture(folder / f"{stem}-dpt_beit_large_512.png", levels(1 / z).astype(np.uint16) * 257)
    return Saved(options={"inverse": True}, known="ratios")


def unidepth(folder, depth, stems):
    for z, stem in zip(depth, stems, strict=True):
        np.savez(folder / f"{stem}.npz", depth=z, fov=60.0)
    return Saved()


def monst3r(folder, depth, _):
    for t, z in enumerate(depth):
        np.save(folder / f"frame_{t:04d}.npy", z)
        picture(folder / f"frame_{t:04d}.png", np.full((*z.shape, 3), (9, 90, 200), np.uint8))
        picture(folder / f"dynamic_mask_{t}.png", np.zeros(z.shape, np.uint8))
        for name in ("conf", "init_conf"):
            np.save(folder / f"{name}_{t}.npy", np.full_like(z, 9))
    (folder / "pred_traj.txt").touch()
    return Saved()


def realsense(folder, depth, stems):
    for z, stem in zip(depth, stems, strict=True):
        np.save(folder / f"{stem}.npy", (z * 4000).round().astype(np.uint16))
    np.save(folder / "K.npy", np.eye(3))
    return Saved(options={"unit": 0.00025})


def scannet(folder, depth, _):
    for t, z in enumerate(depth):
        picture(folder / f"{t}.png", (z * 1000).round().astype(np.uint16))
    return Saved()


def scannet_reader(folder, depth, _):
    for t, z in enumerate(depth):
        pixels = (z * 1000).round().astype(">u2").tobytes()
        (folder / f"frame-{t:06d}.depth.pgm").write_bytes(b"P5\n# millimetres\n%d %d\n65535\n" % z.shape[::-1] + pixels)
    return Saved()


def blender_layers(folder, depth, _):
    """Blender numbers frames from 1."""
    for t, z in enumerate(depth, 1):
        colours = {f"ViewLayer.Combined.{name}": 0 * z + 0.1 * k for k, name in enumerate("RGBA")}
        exr(folder / f"{t:04d}.exr", colours | {"ViewLayer.Depth.Z": z})
    return Saved()


def blender_compositor(folder, depth, _):
    for t, z in enumerate(depth, 1):
        exr(folder / f"Image{t:04d}.exr", {"R": z, "G": z, "B": z, "A": 0 * z + 1})
    return Saved()


def float_tiffs(folder, depth, stems):
    for z, stem in zip(depth, stems, strict=True):
        Image.fromarray(z).save(folder / f"{stem}_depth.TIF")
    return Saved()


def float_millimetres(folder, depth, stems):
    for z, stem in zip(depth, stems, strict=True):
        np.save(folder / f"{stem}.npy", 1000 * z[None, None])
    return Saved(known="ratios")


def video_depth_anything_exr(folder, depth, _):
    for t, z in enumerate(depth):
        exr(folder / f"frame_{t:05d}.exr", {"Z": z})
    return Saved()


def video_depth_anything(folder, depth, _):
    """Its relative models call their disparities depths. The folder has the results of all videos."""
    np.savez_compressed(folder / "clip_depths.npz", depths=2000 / depth)
    np.savez_compressed(folder / "other_depths.npz", depths=depth)
    return Saved(options={"inverse": True}, known="ratios")


def megasam(folder, depth, _):
    images, cameras = np.zeros((*depth.shape, 3), np.uint8), np.zeros((len(depth), 4, 4))
    np.savez(folder / "clip_sgd_cvd_hr.npz", images=images, depths=np.float16(depth), cam_c2w=cameras)
    return Saved("clip_sgd_cvd_hr.npz")


def vggt(folder, depth, _):
    np.savez(folder / "predictions.npz", depth_conf=0 * depth + 9, depth=np.asfortranarray(depth[..., None]))
    return Saved("predictions.npz")


def one_tensor(folder, depth, _):
    np.save(folder / "z.npy", depth[None, :, None].astype(">f8"))
    return Saved("z.npy")


def tiff_stack(folder, depth, _):
    first, *others = map(Image.fromarray, depth)
    first.save(folder / "stack.tif", save_all=True, append_images=others)
    return Saved("stack.tif")


WRITERS = (
    *(depth_anything, depth_anything_metric, midas, unidepth, monst3r, realsense, scannet, scannet_reader),
    *(blender_layers, blender_compositor, float_tiffs, float_millimetres, video_depth_anything_exr),
    *(video_depth_anything, megasam, vggt, one_tensor, tiff_stack),
)
