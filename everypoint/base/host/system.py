"""What differs between Linux, macOS and Windows: signals, process groups, limits, open files and file names.

No other module calls what only some systems have; a test checks that. The calls of Windows follow Microsoft's pages
"Job Objects", "CreateFileW", "Naming Files, Paths, and Namespaces" and "Maximum Path Length Limitation".
"""

import contextlib
import ctypes
import math
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from everypoint.config.reading.file_names import windows_refuses

WINDOWS = sys.platform == "win32"
PATIENCE = 3.0  # s for which a virus scanner, an indexer or a reader may keep a file from being renamed on Windows
NICE = 10  # of work in the background
KILLED = 9  # SIGKILL, which has no name on Windows
CPU_QUOTA = Path("/sys/fs/cgroup/cpu.max")  # of a container
_MAX_PATH = 259  # characters
_LITTER = frozenset({".ds_store", ".localized", "icon\r", "thumbs.db", "ehthumbs.db", "desktop.ini", ".directory"})


def _known(*names: str) -> tuple[signal.Signals, ...]:
    return tuple(getattr(signal, name) for name in names if hasattr(signal, name))


STOPS = _known("SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK")  # end a run
SAVES = _known("SIGINT", "SIGTERM", "SIGUSR1", "SIGBREAK")  # make a training save a checkpoint and end


# ------------------------------------------------------------------------------------------------------ file names


def is_litter(name: str) -> bool:
    """Whether this is a file manager's metadata file, such as ``.DS_Store`` or ``Thumbs.db``.

    Such files travel with copies and on shared drives, so this holds on every system.
    """
    return name.lower() in _LITTER or name.startswith("._")


def refuses(name: str) -> str:
    """Why no file or folder can have this name on this system; empty if one can."""
    return windows_refuses(name) if WINDOWS else ""


def longest_path() -> int | None:
    """The most characters in a path, if this is a Windows without the setting for long paths; else None."""
    if sys.platform == "win32":
        enabled = getattr(ctypes.windll.ntdll, "RtlAreLongPathsEnabled", None)
        return None if enabled and enabled() & 0xFF else _MAX_PATH
    return None


def program(name: str) -> str:
    """The path of a program on the PATH; raises FileNotFoundError. Windows would look in the working directory, too."""
    for folder in filter(os.path.isabs, os.get_exec_path()):
        path = os.path.join(folder, f"{name}.exe" if WINDOWS else name)
        if os.path.isfile(path) and os.access(path, os.X_OK):
            return path
    raise FileNotFoundError(name)


def user() -> str:
    """A per-user suffix for temporary files: the user id, or a constant on Windows, where each user has a folder."""
    return "user" if sys.platform == "win32" else str(os.getuid())


# ------------------------------------------------------------------------------------------------------ open files


def shared(path: str | os.PathLike[str], flags: int) -> int:
    """An ``opener`` for :func:`open`: an existing file, which can be renamed while it is open, as under POSIX."""
    if sys.platform == "win32":
        import msvcrt

        read, write, share_all, existing = 0x80000000, 0x40000000, 0x7, 3
        access = read | (write if flags & (os.O_RDWR | os.O_WRONLY) else 0)
        handle = _call("CreateFileW", os.fspath(path), ctypes.c_uint32(access), share_all, None, existing, 0, None)
        return msvcrt.open_osfhandle(handle.value, os.O_NOINHERIT)
    return os.open(path, flags)


def sync(path: str | os.PathLike[str]) -> None:
    """Wait until a file, or the names in a folder, are on the disk. Windows cannot do the second."""
    if WINDOWS and os.path.isdir(path):
        return
    handle = patiently(os.open, path, os.O_RDWR if WINDOWS else os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def reserve(path: str | os.PathLike[str]) -> None:
    """Allocate the disk space of a file that was only extended. Windows has done so already, and macOS cannot."""
    if hasattr(os, "posix_fallocate"):
        handle = os.open(path, os.O_RDWR)
        try:
            os.posix_fallocate(handle, 0, os.fstat(handle).st_size)
        finally:
            os.close(handle)


def widen_pipe(descriptor: int) -> None:
    """Let a pipe hold 1 MiB where the system allows that, so that a frame passes in a few calls."""
    if sys.platform == "linux":
        import fcntl

        with contextlib.suppress(OSError):
            fcntl.fcntl(descriptor, fcntl.F_SETPIPE_SZ, 1 << 20)


def write_all(descriptor: int, data: bytes) -> None:
    """Write to a pipe without a buffer, whose lock a blocked thread would hold."""
    rest = memoryview(data)
    while rest:
        rest = rest[os.write(descriptor, rest) :]


def patiently(action: Callable[..., Any], *arguments: Any) -> Any:
    """Call a file operation. On Windows, retry on PermissionError, since another process may have the file open."""
    until = time.monotonic() + PATIENCE
    while WINDOWS and time.monotonic() < until:
        with contextlib.suppress(PermissionError):
            return action(*arguments)
        time.sleep(0.05)
    return action(*arguments)


def hide_argument(argument: str, variable: str) -> None:
    """Start this command again with ``env:VARIABLE`` in place of an argument, which other users could read in ``ps``.

    Windows shows a command line only to its own user and to administrators.
    """
    if not WINDOWS and argument in sys.orig_argv[1:]:
        words = [f"env:{variable}" if word == argument else word for word in sys.orig_argv[1:]]
        os.execve(sys.executable, [sys.executable, *words], os.environ | {variable: argument})


def speak_utf8() -> None:
    """Make this command and its children read and print UTF-8, where the locale would garble names and titles."""
    if sys.flags.ignore_environment:
        return
    os.environ["PYTHONUTF8"] = "1"
    if WINDOWS:  # names and consoles are Unicode anyway, but pipes and files are not; and there is no real exec
        for stream in (sys.stdout, sys.stderr):
            if hasattr(stream, "reconfigure"):
                stream.reconfigure(encoding="utf-8", errors="backslashreplace")
    elif sys.getfilesystemencoding() != "utf-8":
        os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])


# ------------------------------------------------------------------------------------------------------- processes


@contextlib.contextmanager
def handling(numbers: Iterable[int], handler: Callable[[int, Any], object]) -> Iterator[None]:
    """Within the block these signals call ``handler``. Only the main thread can do that; others change nothing."""
    with contextlib.ExitStack() as restoring:
        for number in numbers if threading.current_thread() is threading.main_thread() else ():
            restoring.callback(signal.signal, number, signal.signal(number, handler))
        yield


def give_way() -> None:
    """Lower the priority of this process."""
    import psutil

    with contextlib.suppress(OSError, psutil.Error):
        psutil.Process().nice(psutil.BELOW_NORMAL_PRIORITY_CLASS) if sys.platform == "win32" else os.nice(NICE)


def fork() -> int:
    """Fork this process, without output that both would write. Not on Windows."""
    sys.stdout.flush()
    sys.stderr.flush()
    return os.fork()


def allow_forks() -> None:
    """End the idle threads of OpenCV and OpenMP before each fork. Both start new ones when they need them.

    A child inherits their pools without the threads, and would wait for these for ever.
    """

    def end_threads() -> None:
        if (cv2 := sys.modules.get("cv2")) and (count := cv2.getNumThreads()) > 1:
            cv2.setNumThreads(1)
            cv2.setNumThreads(count)
        if (torch := sys.modules.get("torch._C")) and sys.platform == "linux":
            with contextlib.suppress(AttributeError, OSError):  # a build without OpenMP 5
                ctypes.CDLL(torch.__file__).omp_pause_resource_all(1)  # omp_pause_soft, which keeps the settings

    if hasattr(os, "register_at_fork"):
        os.register_at_fork(before=end_threads)


def confine(pid: int, memory: int) -> bool:
    """Limit a new child's address space, and forbid it to write files. Returns False on systems other than Linux.

    Setting limits from outside is safe; Python code between fork and exec is not once there are threads.
    """
    if sys.platform != "linux":
        return False
    import resource

    limits = {resource.RLIMIT_AS: memory, resource.RLIMIT_FSIZE: 0, resource.RLIMIT_CORE: 0}
    with contextlib.suppress(OSError):  # the child has already ended
        for kind, value in limits.items():
            resource.prlimit(pid, kind, (value, value))
    return True


def memory_of(pid: int) -> int:
    """Bytes of memory that a process uses; 0 if it has ended."""
    import psutil

    with contextlib.suppress(psutil.Error):
        return psutil.Process(pid).memory_info().rss
    return 0


class _ProcessGroup:
    """A command and all that it starts, as a process group of POSIX."""

    def __init__(self, command: list[str], **options: Any) -> None:
        self.process = subprocess.Popen(command, process_group=0, **options)

    def interrupt(self) -> None:
        """Pass on Ctrl-C."""
        self._send(signal.SIGINT)

    def lives(self) -> bool:
        """Whether any process is left."""
        return self._send(0)

    def kill(self) -> None:
        """End all at once."""
        self._send(signal.SIGKILL)

    def pausing(self, prepare: Callable[[], object]) -> contextlib.AbstractContextManager[None]:
        """Within the block Ctrl-Z calls ``prepare``, then stops the group and this process until the shell goes on."""

        def pause(*_: object) -> None:
            prepare()
            self._send(signal.SIGSTOP)
            os.kill(os.getpid(), signal.SIGSTOP)
            self._send(signal.SIGCONT)

        return handling([signal.SIGTSTP], pause)

    def _send(self, number: int) -> bool:
        try:
            os.killpg(self.process.pid, number)
        except ProcessLookupError, PermissionError:  # the second on macOS, where only dead processes are left
            return False
        return True


if sys.platform == "win32":
    _KERNEL = ctypes.WinDLL("kernel32", use_last_error=True)
    _KERNEL.CreateFileW.restype = _KERNEL.CreateJobObjectW.restype = ctypes.c_ssize_t

    def _call(name: str, *arguments: Any) -> ctypes.c_void_p:
        """Call a function of Windows that returns a handle or a success; raises OSError."""
        result = getattr(_KERNEL, name)(*arguments)
        if result in (0, -1):
            raise ctypes.WinError(ctypes.get_last_error())
        return ctypes.c_void_p(result)

    class _JobObject:
        """A job object of Windows, whose processes also end when this one is killed."""

        def __init__(self, command: list[str], **options: Any) -> None:
            import psutil

            suspended, extended_limits, kill_on_close = 0x4, 9, 0x2000
            self._job = _call("CreateJobObjectW", None, None)
            limits = (ctypes.c_uint32 * 36)()  # JOBOBJECT_EXTENDED_LIMIT_INFORMATION with 64 bits
            limits[4] = kill_on_close
            _call("SetInformationJobObject", self._job, extended_limits, limits, ctypes.sizeof(limits))
            self.process = subprocess.Popen(command, creationflags=suspended, **options)  # so that no child escapes
            try:
                _call("AssignProcessToJobObject", self._job, ctypes.c_void_p(self.process._handle))
            finally:
                psutil.Process(self.process.pid).resume()

        def interrupt(self) -> None:
            """Nothing to do: the console has given Ctrl-C to all of its processes."""

        def lives(self) -> bool:
            """Whether any process is left."""
            counts = (ctypes.c_uint32 * 12)()  # JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
            _call("QueryInformationJobObject", self._job, 1, counts, ctypes.sizeof(counts), None)
            return counts[10] > 0

        def kill(self) -> None:
            """End all at once."""
            _call("CloseHandle", self._job)

        def pausing(self, prepare: Callable[[], object]) -> contextlib.AbstractContextManager[None]:
            """Windows has no Ctrl-Z."""
            return contextlib.nullcontext()

    Group = _JobObject
else:
    Group = _ProcessGroup


def processors() -> int:
    """The processors that this process may use, at most ``PYTHON_CPU_COUNT`` or its container's quota of them."""
    limits = [len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1]
    if (asked := os.environ.get("PYTHON_CPU_COUNT", "")).isdecimal():
        limits.append(int(asked))
    with contextlib.suppress(OSError, ValueError):  # no such file, or the quota "max"; see Linux's cgroup-v2.rst
        quota, period = map(int, CPU_QUOTA.read_text(encoding="ascii").split())
        limits.append(math.ceil(quota / period))
    return max(1, min(limits))


def copy_access(source: Path, target: Path) -> None:
    """Give a file the permissions of another, and its owner and group as far as this user may."""
    status = source.stat()
    if not WINDOWS:
        for owner in (-1, status.st_uid):
            with contextlib.suppress(OSError):
                os.chown(target, owner, status.st_gid)
    with contextlib.suppress(PermissionError):  # some file systems have no permissions
        target.chmod(status.st_mode & 0o777)
