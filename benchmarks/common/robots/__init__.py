"""The eight simulated robots on which slow videos are scored. Nothing is trained on them.

Their simulators need an older MuJoCo than ours, so build_data.py runs ``render`` in an environment of its own.
"""

NAMES = ("bin-picking-0", "bins-0", "cubes-0", "door-open-0", "hammer-0", "stack-0", "stack-1", "wrist-0")  # SCENE-SEED
