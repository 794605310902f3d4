"""The lifetime of a connection. One that is left open delays other clients until its leases lapse."""
import atexit
import contextlib
import ctypes
import io
import multiprocessing.util
import os
import threading
import weakref

from . import _native


class ProcessLock:
    """A lock for each process, because a fork could copy a single lock while it is held."""

    def __init__(self) -> None:
        self._locks: dict[int, threading.RLock] = {}

    def held(self) -> contextlib.AbstractContextManager[bool]:
        return self._locks.setdefault(os.getpid(), threading.RLock())


class Connection:
    """A cairn_fs. It ends with close(), with its last reference, or with the process."""

    def __init__(self, mds: bytes, key_file: bytes | None, timeout_ms: int, options: bytes = b"") -> None:
        self.handle = ctypes.c_void_p()
        self.files: weakref.WeakValueDictionary[int, io.IOBase] = weakref.WeakValueDictionary()
        self._pid = os.getpid()
        _native.call("connect_with", mds, key_file, timeout_ms, options, self.handle)
        _connections.add(self)
        if multiprocessing.parent_process() is not None:  # a forked worker ends without running atexit
            multiprocessing.util.Finalize(None, _close_in_worker, exitpriority=-100)

    @property
    def usable(self) -> bool:
        return bool(self.handle) and self._pid == os.getpid()

    def close(self) -> None:
        """Closes the files first, because Python may still buffer their data."""
        if not self.usable:
            return
        with contextlib.ExitStack() as stack:
            stack.callback(self._disconnect)
            for reference in self.files.valuerefs():
                if (file := reference()) is not None:
                    stack.callback(_close_file, file)

    __del__ = close

    def _disconnect(self) -> None:
        handle, self.handle = self.handle, ctypes.c_void_p()
        _native.call("disconnect", handle)


_connections: weakref.WeakSet[Connection] = weakref.WeakSet()


def _close_file(file: io.IOBase) -> None:
    with contextlib.suppress(ValueError):  # the program has called detach()
        file.close()


@atexit.register
def _close_all() -> None:
    with contextlib.ExitStack() as stack:
        for connection in list(_connections):
            stack.callback(connection.close)


class _Closer(threading.Thread):
    """Closes all connections when the program's threads have ended."""

    def run(self) -> None:
        while threads := _other_threads():
            threads[0].join()
        _close_all()


def _other_threads() -> list[threading.Thread]:
    return [t for t in threading.enumerate() if t.is_alive() and not t.daemon and t is not threading.current_thread()]


def _close_in_worker() -> None:
    # The worker waits for its threads only after this, and they may still use a connection.
    threads = _other_threads()
    if not threads:
        _close_all()
    elif not any(isinstance(thread, _Closer) for thread in threads):
        _Closer(daemon=False).start()
