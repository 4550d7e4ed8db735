"""Options of exports, measures, cameras and objects."""
