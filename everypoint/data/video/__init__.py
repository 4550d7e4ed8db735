"""Videos as frames uint8 [T, H, W, 3] RGB, whatever they are stored as.

finding      discover; below it folders, series, names, and beside and masks for the files beside a video;
             depth_folders and image_kinds leave out depth
headers      sizes and content for the plan; ffmpeg, containers, packets, tiff, image_header; calibration, units,
             colours
decoding     decode reads all frames in order: a file by frame_stream and process, pictures by stills, images and
             tapvid; cuts and bars look at them on the way, and notes warns. seek reads from any frame on
on demand    array is the interface. Jobs use lazy, which decodes when asked, with originals and views; the viewer
             uses reader, which opens a video before it is decoded, while a thread fills its frame_cache
annotations  sidecars reads ground truth and masks
writing      encode, with raw_input and sound
"""
