"""Stands in for ``python``: the process that listens at an address forks itself and does the work; see zygote.py."""

import json
import os
import signal
import socket
import sys

# The modules that a fork may run.
FORKED = "snakemake", "everypoint", "everypoint.base.host.forkserver", "everypoint.base.host.worker"

address, *argv = sys.argv[1:]
words = argv[argv[0] == "-P" :]
if words[0].startswith("-") and not (words[0] == "-m" and words[1] in FORKED):
    os.execv(sys.executable, [sys.executable, *argv])
call = json.dumps({"argv": argv, "cwd": os.getcwd(), "environment": dict(os.environ)}).encode()
with socket.socket(socket.AF_UNIX) as connection:
    connection.connect(address)
    socket.send_fds(connection, [len(call).to_bytes(8, "big")], [0, 1, 2])
    connection.sendall(call)
    code = int(connection.recv(16))
if code < 0:  # as a process that a signal ended
    if code != -signal.SIGKILL:
        signal.signal(-code, signal.SIG_DFL)
    os.kill(os.getpid(), -code)
sys.exit(code)
