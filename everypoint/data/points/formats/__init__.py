"""One reader per format of another program. ``everypoint.data.points.reading.READERS`` lists them."""
