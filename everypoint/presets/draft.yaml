description: Tracks as fast as the video plays, without a network. Points are hidden where they are in doubt.
tracker: draft
