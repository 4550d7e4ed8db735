"""The options: their types, defaults and descriptions, and what each method costs. It imports no other folder.

user, sections   the user's file, which ``load`` reads with the help of ``reading/``
presets          the named methods of ``everypoint/presets``; ``variants`` changes them for experiments
trackers         the class of each kind of preset, with parts in ``tracking/`` and ``trained/``
flow, features, matches, depth, models, optimize   one file per step of the pipeline
applications/    exports, measures, cameras and objects
reference/       writes the default file, the schema and docs/config.md

Begin with ``base``, which explains how an option chooses a method.
"""
