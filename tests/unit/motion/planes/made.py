"""Small motion models with weights far from their initial values."""

import numpy as np
import torch
import torch.nn.functional as F

from everypoint.config.models import Planes
from everypoint.motion.cadex.networks import Plane
from everypoint.motion.planes.model import PlanesModel

SIZE = (32, 48)


def options(**changes) -> Planes:
    small = {"blocks": 3, "plane_resolutions": (4, 8), "plane_channels": 4, "time_channels": 4}
    return Planes(**{**small, **changes})


def model(frames: int = 6, *, wild: float = 0.0, seed: int = 0, **changes) -> PlanesModel:
    """A model of 32 x 48 pixel frames; ``wild`` > 0: features of size 1, last layers enlarged by that factor."""
    made = PlanesModel(frames, SIZE, options(**changes), seed)
    if wild:
        generator = torch.Generator().manual_seed(seed + 1)
        with torch.no_grad():
            made.depth.map.normal_(0, 0.5, generator=generator)
            for conditioner in made.bijection.conditioners:
                conditioner.last.weight.mul_(wild)
                for plane in conditioner.planes:
                    plane.table.normal_(generator=generator)
            for grid in made.bijection.time.grids:
                grid.normal_(generator=generator)
    return made


def set_camera(made: PlanesModel, homographies: np.ndarray) -> None:
    """Give a model homographies [T, 3, 3] of index coordinates, in the units in which its file has them."""
    last = np.subtract(made.frame_size[::-1], 1)
    unit = np.vstack([np.column_stack([2 * np.eye(2), -last]) / max(last), [0, 0, 1]])
    made.camera.data.copy_(torch.from_numpy(unit @ homographies @ np.linalg.inv(unit)))


def looked_up(plane: Plane, ab: torch.Tensor) -> torch.Tensor:
    """What a plane gives, by ``grid_sample``."""
    image = plane.table.reshape(plane.resolution, plane.resolution, -1).permute(2, 0, 1)[None]
    return F.grid_sample(image, ab.flip(-1)[None, None], align_corners=True, padding_mode="border")[0, :, 0].T


def pixels(count: int, frames: int, seed: int = 3) -> tuple[torch.Tensor, torch.Tensor, torch.Tensor, torch.Tensor]:
    """Index points [N, 2] and three frames [N] each."""
    generator = torch.Generator().manual_seed(seed)
    xy = torch.rand(count, 2, generator=generator) * torch.tensor([SIZE[1] - 1.0, SIZE[0] - 1.0])
    return xy, *(torch.randint(frames, (count,), generator=generator) for _ in range(3))
