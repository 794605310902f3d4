"""Slows a disk down for one process. Needs root, and the blkio controller of cgroup v1."""
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path


@contextmanager
def throttled(pid: int, device_number: int, **limits: int) -> Iterator[None]:
    """The limits are `bps` and `iops`. They apply to reads and to writes separately."""
    device = Path(f"/sys/dev/block/{os.major(device_number)}:{os.minor(device_number)}").resolve()
    disk = ((device.parent if (device / "partition").exists() else device) / "dev").read_text().strip()
    group = Path(f"/sys/fs/cgroup/blkio/cairn-bench-{pid}")
    group.mkdir()
    try:
        for unit, rate in limits.items():
            for direction in ("read", "write"):
                (group / f"blkio.throttle.{direction}_{unit}_device").write_text(f"{disk} {rate}")
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        # A process that is exiting cannot be moved, and stays listed until it is gone.
        while members := (group / "cgroup.procs").read_text().split():
            with suppress(ProcessLookupError):
                (group.parent / "cgroup.procs").write_text(members[0])
        group.rmdir()
