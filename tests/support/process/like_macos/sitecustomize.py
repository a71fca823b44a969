"""Give a Python process on Linux the names that it has on macOS. Python imports this file if it is in PYTHONPATH.

This finds code that needs Linux. It can't show how macOS behaves. ``F_FULLFSYNC`` becomes an ``fsync``.
"""

import ctypes
import fcntl
import os
import socket

MISSING = {
    os: (
        *("fdatasync", "posix_fallocate", "posix_fadvise", "pipe2", "eventfd", "memfd_create", "pidfd_open"),
        *("getrandom", "splice", "copy_file_range", "O_DIRECT", "O_TMPFILE", "O_NOATIME", "RWF_DSYNC", "RWF_SYNC"),
        *("sched_getaffinity", "sched_setaffinity", "sched_getscheduler", "sched_setscheduler", "sched_param"),
        *("SCHED_BATCH", "SCHED_IDLE"),
    ),
    socket: ("TCP_USER_TIMEOUT", "TCP_KEEPIDLE", "TCP_CORK", "TCP_QUICKACK", "TCP_INFO", "SO_PEERCRED"),
}
_F_FULLFSYNC = 51
_control, _function_of = fcntl.fcntl, ctypes.CDLL.__getitem__


def _control_with_full_sync(descriptor, command, *arguments):
    return os.fsync(descriptor) if command == _F_FULLFSYNC else _control(descriptor, command, *arguments)


def _function_except_prctl(library, name):
    return _function_of(library, "missing" if name == "prctl" else name)


for module, names in MISSING.items():
    for name in names:
        vars(module).pop(name, None)
if not hasattr(fcntl, "F_FULLFSYNC"):
    fcntl.F_FULLFSYNC, fcntl.fcntl = _F_FULLFSYNC, _control_with_full_sync
ctypes.CDLL.__getitem__ = _function_except_prctl
