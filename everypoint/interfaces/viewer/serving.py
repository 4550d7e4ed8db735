"""What ``everypoint view`` and ``everypoint live`` share: some arguments, the port, and the start of the browser."""

import argparse
from collections.abc import Callable
from typing import TYPE_CHECKING

from everypoint.base.host import system
from everypoint.errors import ResourceError

if TYPE_CHECKING:
    from starlette.applications import Starlette

    from everypoint.config.sections import FramesOptions


def add_page_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the arguments that :func:`shown_frames` and :func:`serve` read."""
    parser.add_argument("--start", type=int, default=0, metavar="N", help="first frame to show, from 0 (default: 0)")
    parser.add_argument("--max-frames", type=int, metavar="N", help="show at most N frames (default: all)")
    parser.add_argument("--clock", default="auto", help="what orders and times photos and joined files (docs/clips.md)")
    parser.add_argument("--channel", type=int, metavar="N", help="channel of a TIFF stack, from 0 (default: the first)")
    parser.add_argument("--plane", type=int, metavar="N", help="its focal plane, from 0 (default: the first)")
    parser.add_argument("--port", type=int, default=0, metavar="N", help="port of the page (default: any free one)")
    parser.add_argument("--no-browser", action="store_true", help="only print the address of the page")
    parser.set_defaults(prog=parser.prog)


def shown_frames(arguments: argparse.Namespace) -> FramesOptions | None:
    """Which frames are shown; None: all."""
    given = {name: getattr(arguments, name) for name in ("start", "max_frames", "clock", "channel", "plane")}
    if given == dict.fromkeys(given) | {"start": 0, "clock": "auto"}:
        return None
    from everypoint.config.load import checked
    from everypoint.config.sections import FramesOptions

    return checked(FramesOptions, given, arguments.prog)


def serve(
    title: str, application: Callable[[str, str], Starlette], end: Callable[..., None], arguments: argparse.Namespace
) -> None:
    """Serve ``application(token, ticket)`` to this machine. The signal handler ``end`` has to end the process."""
    import secrets
    import signal
    import socket
    import webbrowser

    token, ticket = secrets.token_urlsafe(24), secrets.token_urlsafe(24)
    # Only with the protocol named does asyncio set TCP_NODELAY, without which small answers may be held back.
    with socket.socket(proto=socket.IPPROTO_TCP) as listening:
        if not system.WINDOWS:  # where it would let two servers have the same port
            listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listening.bind(("127.0.0.1", arguments.port))
        except (OSError, OverflowError) as error:
            what = f"port {arguments.port} cannot be used"
            raise ResourceError(what, str(error), "choose another one, or omit --port") from error
        listening.listen()
        for number in system.STOPS:
            if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
                signal.signal(number, end)  # the server takes over when it has started
        address = f"http://127.0.0.1:{listening.getsockname()[1]}"
        print(f"{title}: {address}/{token}/\nPress Ctrl-C to end.", flush=True)  # noqa: T201
        if not arguments.no_browser:
            webbrowser.open(f"{address}/{ticket}")
        import uvicorn  # it loads while the browser starts, like the application

        server = uvicorn.Server(uvicorn.Config(application(token, ticket), log_level="warning", server_header=False))
        server.handle_exit = end  # type: ignore[method-assign]
        server.run(sockets=[listening])
