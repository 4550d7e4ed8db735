name: everypoint
display_name: everypoint
contributions:
  commands:
    - id: everypoint.track_points
      python_name: everypoint.interfaces.napari_plugin.widget:TrackPoints
      title: Track points
  widgets:
    - command: everypoint.track_points
      display_name: Track points
