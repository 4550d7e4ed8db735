"""What the thesis variants, our fast presets and plug-ins change in :mod:`everypoint.motion.omnimotion.method`.

``model``, ``bijection`` and ``field`` subclass its three parts. With the options of ``omnimotion`` they change nothing.

preset                  changes                                          objective
omnimotion-lite         ``hashgrid``, frozen codes, an encoded field     the published one, without L_reg
omnimotion-depth        one depth per pixel instead of the field         ``depth_maps.objective``
omnimotion-fast, -raft  long tracks, guided rays, a grid of opacities    three phases in ``on_tracks``
"""
