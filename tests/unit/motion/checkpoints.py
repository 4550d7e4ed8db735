"""Small models of our own, written in the published layouts. Their own read-out is the oracle for these files."""

import re

import torch

from everypoint.config.models import Pixels, RayField

VARIANTS = ("omnimotion", "released", "hash", "depths")
POINT = [0, 1, *(2 + 4 * f + 2 * wave + axis for axis in (0, 1) for wave in (0, 1) for f in range(4))]


def gabor(net):
    keys = (re.sub(r"(filters\.\d)\.(weight|bias)", r"\1.linear.\2", key) for key in net.state_dict())
    keys = (key.replace("linears", "linear").replace("last", "output_linear") for key in keys)
    return dict(zip(keys, net.state_dict().values()))


def published(path, variant="omnimotion", frames=4, size=(48, 64)):
    """Write a checkpoint; returns our model with the same weights."""
    nvp = {"hidden": 16, "code_features": 16, "affine": "none" if variant == "released" else "large"}
    nvp |= {"code": "hash", "layers": 2} if variant == "hash" else {}
    field = {"hidden": 16, "encoding": "periodic-63" if variant == "hash" else "none"}
    depths = {"near": -0.5, "far": 0.5} if variant == "released" else {}
    model = (Pixels(nvp=nvp) if variant == "depths" else RayField(nvp=nvp, field=field, **depths)).build(
        frames, size, 0
    )
    chain, state, generator = model.requires_grad_(False).bijection, {}, torch.Generator().manual_seed(0)
    if variant != "omnimotion":
        chain.load_state_dict(chain.state_dict() | {"order": torch.tensor([1, 0, 2, 1, 0, 2])})
    if variant == "hash":
        chain.code_net.params.data.normal_(0, 0.4, generator=generator)

    def put(key, layer, columns=slice(None)):
        state.update({f"{key}.weight": layer.weight[:, columns], f"{key}.bias": layer.bias})

    for b, block in enumerate(chain.conditioners):
        block.project[2].weight.mul_(20)  # so that frames differ by pixels
        put(first := f"layers1.{b}.projection.proj.0", block.point, POINT)
        if variant == "hash":  # a leaky rectifier, made of a plain one and a second layer
            state |= {key: torch.cat([state[key], -state[key]]) for key in (f"{first}.weight", f"{first}.bias")}
            state[f"layers1.{b}.projection.proj.2.weight"] = torch.cat([torch.eye(16), -0.01 * torch.eye(16)], 1)
            state[f"layers1.{b}.projection.proj.2.bias"] = torch.zeros(16)
        for n in (0, 2):
            put(f"code_projectors.{b}.mlp.{n}", block.project[n])
        for n, layer in enumerate([block.first, *block.middle, block.last]):
            put(f"layers1.{b}.map_st.0.mlp.{2 * n}", layer)
        if variant == "omnimotion":
            state[f"layers1.{b}.mask"] = (torch.arange(3) != chain.order[b]).float().view(1, 1, 1, 3)
    if chain.affine is not None:
        put("affine_mlp.hidden.0.0", chain.affine.first, [*range(2, 10), 0, 1])
        for n, layer in enumerate(chain.affine.middle, 1):
            put(f"affine_mlp.hidden.{n}.0", layer)
        put("affine_mlp.hidden.7", chain.affine.last)
    content = {"deform_mlp": state, "feature_mlp": gabor(chain.code_net), "num_imgs": frames, "optimizer": {}}
    if variant == "depths":
        content["depths"] = model.depth.maps().uniform_(0.9, 1.1, generator=generator)[..., None]
    else:
        content["color_mlp"] = gabor(model.field.net)
    torch.save(content, path)
    return model
