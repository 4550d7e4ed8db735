"""What the two thesis variants and plug-ins change in :mod:`everypoint.motion.omnimotion.method`.

preset             model                                                         objective
omnimotion-lite    ``model``: a ``hashgrid``, frozen codes, an encoded field     the published one, without L_reg
omnimotion-depth   ``depth_maps``: one depth per pixel instead of the field      ``depth_maps.objective``

Both have the ``bijection`` of this folder.
"""
