"""Shows what a fit has learned from, for one pair of frames at a time. Nothing is stored for this.

outcomes.py      what can become of a match or a long track
fit_files.py     finds the files that a fit has read
flow_filter.py   runs the filter again on the stored flows of one pair
table.py         the matches of a pair in a table
tracks.py        the long tracks of a pair
model_errors.py  how far the fitted model is from them
panels.py        the pictures and their legends
sheet.py         these as one image
supervision.py   all of this for one fit; begin here
choice.py        the pairs that the report shows
"""
