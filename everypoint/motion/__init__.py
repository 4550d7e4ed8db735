"""One motion model per video. Each method has a folder; ``training`` and ``layers`` import none of them.

preset               paper                             folder       trainer
omnimotion, -lite    Wang et al. 2023; first thesis    omnimotion   omnimotion.training
omnimotion-depth     second thesis                     omnimotion   omnimotion.depth_variant
omnimotion-fast      ours, after Wang et al.           omnimotion   omnimotion.on_tracks
cadex, -nomatch      Song et al. 2024                  cadex        cadex.training
cadex-fast           ours, after Song et al.           cadex        training.on_tracks
motion-model         ours                              lattice      training.on_tracks
stored models only   ours                              planes

Begin with ``model``, the interface of all. ``fit`` trains one, ``inference`` queries it, and ``files`` stores it.
``backends`` decides how a step is computed on CUDA. A long video has one model per temporal window; see ``windows``.
Models import the folders from ``config`` to ``supervision``.
"""
