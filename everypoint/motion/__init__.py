"""One motion model per video. Each method has a folder; ``training`` and ``layers`` import none of them.

preset               paper                             folder       trainer
omnimotion, -lite    Wang et al. 2023; first thesis    omnimotion   omnimotion.training
omnimotion-depth     second thesis                     omnimotion   omnimotion.variants.depth_maps
cadex, -nomatch      Song et al. 2024                  cadex        cadex.training
omnimotion-fast      ours, after Wang et al.           on_tracks    on_tracks.field_training
cadex-fast           ours, after Song et al.           on_tracks    training.on_tracks
motion-model         ours                              on_tracks    training.on_tracks
stored models only   ours                              planes

Begin with ``model``, the interface of all, or with a paper's ``method``. ``fit`` trains a model, ``inference``
queries it, and ``files`` stores it. ``backends`` decides how it is computed. A long video has one model per temporal
window; see ``windows``. Models import the folders from ``config`` to ``supervision``.
"""
