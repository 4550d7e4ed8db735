"""Converts the checkpoints of OmniMotion and of its two thesis variants for the modules that are trained here."""

from typing import Any

import torch
from torch import nn

from everypoint.config.models import FieldOptions, NvpOptions, Pixels, RayField
from everypoint.motion.layers.checkpoints import Tensors, linear_of
from everypoint.motion.model import VideoModel
from everypoint.motion.omnimotion.networks import SLOPE, GaborNet, Periodic

AFFINE, CODE, FIELD = "deform_mlp.affine_mlp.hidden", "feature_mlp", "color_mlp"
NO_LIMIT = 1e30  # the authors bound neither shifts nor zooms


def converted(tensors: Tensors, frames: int, given: Any) -> VideoModel:
    """The model of a checkpoint. ``given`` are its :class:`~everypoint.config.published.PublishedOptions`."""
    nvp = NvpOptions(
        blocks=len(tensors.members("deform_mlp.layers1")),
        frequencies=(tensors["deform_mlp.layers1.0.projection.proj.0.weight"].shape[1] - 2) // 4,
        affine="small" if tensors.members(AFFINE) else "none",
        code="hash" if f"{CODE}.params" in tensors else "gabor",
        code_features=tensors["deform_mlp.code_projectors.0.mlp.0.weight"].shape[1],
    )
    if "depths" in tensors:  # its code predicts no occlusion, so the rule of omnimotion-depth applies
        _, height, width, _ = tensors["depths"].shape
        model = Pixels(near=given.near, far=given.far, nvp=nvp).build(frames, (height, width), 0)
        model.set_depth(tensors["depths"][..., 0])
    else:
        field = FieldOptions(samples=given.samples, use_max_loc=given.use_max_loc, occlusion_th=given.occlusion_th)
        model = RayField(near=given.near, far=given.far, nvp=nvp, field=field).build(frames, given.size, 0)
        model.field.net = _gabor_net(tensors, FIELD)
        if (inputs := tensors[f"{FIELD}.filters.0.mu"].shape[1]) > 3:
            model.field.encode = Periodic(inputs // 6, scale_pi=False)
    _load_bijection(model.bijection, tensors, nvp)
    return model


def _load_bijection(chain: Any, tensors: Tensors, options: NvpOptions) -> None:
    chain.set_axes(tensors.axes())
    chain.shift_limit = chain.zoom_limit = NO_LIMIT
    if options.code == "hash":
        chain.code_net.load_state_dict({"params": tensors[f"{CODE}.params"]})
    else:
        chain.code_net = _gabor_net(tensors, CODE)
    for block, conditioner in enumerate(chain.conditioners):
        _load_conditioner(conditioner, tensors, block, options.frequencies)
    if chain.affine is not None:
        first, *middle, chain.affine.last = tensors.linears(AFFINE)
        waves = first.in_features - 2  # their inputs are the waves of z, t and z; ours are t, z and the waves
        chain.affine.first = linear_of(first.weight, first.bias, [waves, waves + 1, *range(waves)])
        chain.affine.middle, chain.affine.encode = nn.ModuleList(middle), Periodic(waves // 2, scale_pi=True)


def _load_conditioner(conditioner: Any, tensors: Tensors, block: int, frequencies: int) -> None:
    """Their ``code_projectors`` are our ``project``, ``projection`` is ``point``, and ``map_st`` has the rest."""
    conditioner.project[0], conditioner.project[2] = tensors.linears(f"deform_mlp.code_projectors.{block}.mlp")
    point, *second = tensors.linears(f"deform_mlp.layers1.{block}.projection.proj")
    first, *middle, conditioner.last = tensors.linears(f"deform_mlp.layers1.{block}.map_st.0.mlp")
    if second:  # only the thesis variants have it
        point, first = _without_second_projection(point, second[0], first, conditioner.code_features)
    # They order the waves by coordinate, sine or cosine, and frequency. We order them the other way round.
    waves = torch.arange(4 * frequencies).view(2, 2, frequencies).permute(2, 1, 0).flatten()
    conditioner.point = linear_of(point.weight, point.bias, [0, 1, *(2 + waves).tolist()])
    conditioner.first, conditioner.middle = first, nn.ModuleList(middle)


def _without_second_projection(point: Any, second: Any, first: Any, code_features: int) -> tuple[Any, Any]:
    """Our layers ``point`` and ``first`` for the thesis variants, which have a ReLU and another layer between them.

    That layer merges with ``first``. ``point`` gets twice as wide, because a ReLU takes two of our leaky rectifiers f
    with slope a: relu(x) = (f(x) + a f(-x)) / (1 - a^2).
    """
    of_code, of_point = first.weight[:, :code_features], first.weight[:, code_features:]
    merged = of_point @ second.weight / (1 - SLOPE**2)
    return (
        linear_of(torch.cat([point.weight, -point.weight]), torch.cat([point.bias, -point.bias])),
        linear_of(torch.cat([of_code, merged, SLOPE * merged], 1), first.bias + of_point @ second.bias),
    )


def _gabor_net(tensors: Tensors, key: str) -> GaborNet:
    filters = tensors.members(f"{key}.filters")
    hidden, inputs = tensors[f"{key}.filters.0.mu"].shape
    net: Any = GaborNet(inputs, hidden, len(filters) - 1, 1, 1.0, torch.Generator())
    for ours, theirs in zip(net.filters, filters, strict=True):
        state = {name: tensors[f"{theirs}.{name}"] for name in ("mu", "gamma")}
        ours.load_state_dict(state | tensors.linear(f"{theirs}.linear").state_dict())
    net.linears = nn.ModuleList(tensors.linear(f"{key}.linear.{number}") for number in range(len(filters) - 1))
    net.last = tensors.linear(f"{key}.output_linear")
    return net
