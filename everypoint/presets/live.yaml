description: Tracks each frame from the frames before it alone, with two small networks. It needs no download.
tracker: live
