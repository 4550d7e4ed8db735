"""One reader per format of another program. Each returns detections in raster pixels and frames from 0."""
