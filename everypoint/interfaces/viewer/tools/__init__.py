"""The viewer's tools for objects, paint, measurements and a model's supervision."""
