"""Cleans up after a test cluster when standard input closes, even if the test was killed.

Nomad's tasks outlive their agent. Everything that the cluster started has its directory in the environment.
"""

import contextlib
import os
import shutil
import signal
import sys
import time
from pathlib import Path


def kill_members(directory: str) -> bool:
    found = False
    for process in Path("/proc").iterdir():
        with contextlib.suppress(OSError, ValueError):
            if f"={directory}".encode() in (process / "environ").read_bytes():
                os.kill(int(process.name), signal.SIGKILL)
                found = True
    return found


def sweep(directory: str) -> None:
    while kill_members(directory):
        time.sleep(0.1)
    shutil.rmtree(directory, ignore_errors=True)


sys.stdin.read()
sweep(sys.argv[1])
