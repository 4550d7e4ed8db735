"""How a click becomes a track: ``drafts`` answers at once, ``improving`` exactly, and ``followed`` joins them."""
