"""Long tracks: thousands of points followed through many frames, which motion models learn from."""
