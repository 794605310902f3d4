"""Runs `cairn mirror` for its tests."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from typing import Any

from harness import CAIRN, SHORT_LEASE, Cluster, check


def mirror(*words: str, fails: str = "", code: int = 1) -> str:
    done = subprocess.run([CAIRN, "mirror", *words], capture_output=True, text=True, timeout=120, check=False)
    check(done.returncode == (code if fails else 0) and fails in done.stderr,
          f"{words}: {done.returncode} {done.stderr}")
    return done.stdout


def status(top: str = "src") -> dict[str, Any]:
    done = subprocess.run([CAIRN, "mirror", "status", "--json", top], capture_output=True, timeout=60, check=False)
    told: dict[str, Any] = json.loads(done.stdout)
    check(done.returncode == (not told["healthy"]), f"exit {done.returncode} with {told}")
    return told


def snapshots(top: str, prefix: str = "") -> list[str]:
    return sorted(name for name in os.listdir(f"{top}/.snap") if name.startswith(prefix))


def quick_cluster(name: str) -> Cluster:
    return Cluster(name, osds=1, replicas=1, osd_size="512MiB", settings=SHORT_LEASE)


@contextlib.contextmanager
def running(*words: str) -> Iterator[subprocess.Popen[str]]:
    """Starts a runner, and ends it with kill -9."""
    with subprocess.Popen([CAIRN, "mirror", "run", *words], stderr=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()
