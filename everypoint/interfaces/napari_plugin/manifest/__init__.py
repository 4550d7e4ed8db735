"""Where napari finds ``napari.yaml``."""
