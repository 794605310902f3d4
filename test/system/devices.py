"""OSDs on loop devices, beside those of an embedded cluster."""
# mypy: allow-untyped-calls
import contextlib
import os
import subprocess
from collections.abc import Iterator

from harness import Cluster, check, sh, skip, write


@contextlib.contextmanager
def loop_device(backing: str, size: int) -> Iterator[str]:
    """Makes the sparse file `backing`, and yields the path of a device on it."""
    write(backing, b"")
    os.truncate(backing, size)
    made = subprocess.run(["losetup", "--find", "--show", "--direct-io=on", backing],
                          capture_output=True, text=True, check=False)
    if made.returncode != 0:
        skip(f"no loop device: {made.stderr.strip()}")
    try:
        yield made.stdout.strip()
    finally:
        sh(["losetup", "--detach", made.stdout.strip()])


@contextlib.contextmanager
def device_osd(c: Cluster, name: str, device: str, *settings: str) -> Iterator[int]:
    """Runs an OSD of the class hdd in `c.root`/`name`, and yields its process id. It ends with SIGKILL."""
    # `cairn up` makes no OSD on a device, so this one borrows the arguments of osd1.
    with open(f"/proc/{c.pid('osd1')}/cmdline", encoding="utf-8") as f:
        words = f.read().split("\0")
    own = [f"--set=osd.{setting}" for setting in
           (f"data={c.root}/{name}", f"host={name}", f"device={device}", "listen=127.0.0.1:0", "class=hdd",
            "log_level=warning", *settings)]
    with subprocess.Popen(words[:words.index("--ready-fd")] + own, stdout=subprocess.PIPE, text=True) as process:
        try:
            check(process.stdout and process.stdout.readline().startswith("ready"), "the OSD starts")
            yield process.pid
        finally:
            process.kill()
