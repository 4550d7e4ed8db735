"""everypoint in napari: a widget, and a tracker for napari-deeplabcut.

That package has a registry of trackers but no entry point. napari imports this module when it looks for ``manifest/``,
and the hook below registers our tracker if and when the registry is loaded.
"""

import importlib
import logging

import wrapt


@wrapt.when_imported("napari_deeplabcut.tracking.core.models")
def _register(_: object) -> None:
    try:
        importlib.import_module("everypoint.interfaces.napari_plugin.deeplabcut")
    except ImportError as error:  # its own trackers must still work
        logging.getLogger(__name__).warning("everypoint does not fit this version of napari-deeplabcut: %s", error)
