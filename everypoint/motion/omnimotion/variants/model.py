"""OmniMotion's model with the options of ``omnimotion-lite``, and with the parts that plug-ins replace."""

import torch

from everypoint.config.models import FieldOptions
from everypoint.motion.layers.replaced import PluginEncoding
from everypoint.motion.omnimotion.method import CanonicalField, OmniMotionModel
from everypoint.motion.omnimotion.networks import Periodic
from everypoint.motion.omnimotion.variants.bijection import VariantBijection


class VariantField(CanonicalField):
    """The built-in encoding of a contracted point u has 63 numbers: u, then sines and cosines of 2^k u, k = 0..9."""

    def __init__(self, options: FieldOptions, generator: torch.Generator) -> None:
        encode: Periodic | PluginEncoding | None = None
        if options.plugin_encoding:
            encode = PluginEncoding(options.plugin_encoding, 3, generator)
        elif options.encoding != "none":
            encode = Periodic(10, scale_pi=False, damped=options.damp_waves)
        super().__init__(options, generator, encode)


class VariantModel(OmniMotionModel):
    """Has the variants of the bijection and of the field."""

    bijection_type = VariantBijection
    field_type = VariantField
