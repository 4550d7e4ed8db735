"""What people use besides Python. It may import all other folders, and only translates for them.

commands/        the command line; ``everypoint/__main__.py`` lists all commands
viewer/          the page in the browser
napari_plugin/   the widget for napari

Begin with ``commands/run/cli`` or ``viewer/server``. Python's interface is at the top of the package.
"""
