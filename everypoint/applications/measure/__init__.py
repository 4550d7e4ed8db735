"""What follows from tracks: positions in metres, speeds and angles, and the motion of surfaces."""
