"""The viewer's tools for objects, paint and measurements."""
