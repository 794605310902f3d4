#!/usr/bin/env python3
"""A mount serves true metrics, also while it waits for the cluster, after a reload and after a crash."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import fcntl
import http.client
import json
import os
import re
import signal
import socket
import subprocess
from pathlib import Path

from harness import CAIRN, SHORT_LEASE, Cluster, alive, check, eventually, reserved_port, say, sh, write

MIB = 1 << 20
DATA = os.urandom(2 * MIB)


with Cluster("mount_metrics", osds=1, replicas=1, osd_size="512MiB", settings=SHORT_LEASE) as c, contextlib.ExitStack() as cleanup:
    top, config, key = Path(c.root, "watched"), Path(c.root, "client.conf"), Path(c.root, "cache.key")

    def configure() -> tuple[str, int]:
        host, port = "127.0.0.1", reserved_port()
        config.write_text(f'[client]\nmetrics_listen = "{host}:{port}"\n', encoding="ascii")
        return host, port

    def metric(series: str) -> float:
        """-1 if the mount does not serve the series."""
        with contextlib.suppress(ConnectionError), contextlib.closing(http.client.HTTPConnection(*address, timeout=30)) as connection:
            connection.request("GET", "/metrics")
            if found := re.search(f"^cairn_{re.escape(series)} (.*)", connection.getresponse().read().decode(), re.M):
                return float(found[1])
        return -1

    def mount_pid() -> int:
        return next(int(s["pid"]) for s in json.loads(c.admin("client", "ls", "--json")) if s["mount"].endswith("/watched"))

    def buffer_write(name: str) -> None:
        """A child process of this test would flush its files, so another process keeps this one open."""
        writer = cleanup.enter_context(subprocess.Popen(["dd", "bs=1", f"of={top}/{name}"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0))
        check(writer.stdin and writer.stdin.write(b"ab"), "the writer runs")
        eventually(lambda: (top / name).exists() and (top / name).stat().st_size == 2, "the data is written")
        check(metric("mount_buffered_bytes") > 0, "it is buffered")

    say("a new mount refuses a busy port, unless the port comes from a file that mounts may share")
    top.mkdir()
    c.cairn("key", "new", "--disk", key)
    address = configure()
    mount = [CAIRN, "mount", c.status()["mds"][0]["addr"], str(top), "--log", f"{c.data}/log/watched.log", "--config", str(config),
             "-o", "restart,flush_age=600s,disk_cache=cache,disk_cache_bytes=64MiB,disk_cache_key=cache.key"]
    cleanup.callback(lambda: subprocess.run(["umount", "-l", top], capture_output=True, check=False))
    with socket.create_server(address):
        for command, code in ((mount + ["--set", f"client.metrics_listen={address[0]}:{address[1]}"], 1), (mount, 0)):
            told = subprocess.run(command, cwd=c.root, capture_output=True, text=True, timeout=60, check=False)
            check(told.returncode == code and re.search("metrics_listen: .* is in use", told.stderr), str(told))
    first = mount_pid()
    sh(["umount", top])
    eventually(lambda: not alive(first), "the mount without metrics ends")
    sh(mount, cwd=c.root)

    say("it counts requests, bytes and misses")
    write(f"{c.mount}/theirs", DATA)
    write(f"{top}/ours", DATA)
    check((top / "theirs").read_bytes() == DATA, "the data is read")
    for counter in ("mount_read_bytes_total", "mount_written_bytes_total", 'mount_cache_miss_bytes_total{cache="disk"}'):
        check(metric(counter) >= len(DATA), counter)
    for counter in ('op_total{op="write"}', 'mount_cache_miss_bytes_total{cache="memory"}'):
        check(metric(counter) > 0, counter)
    check(metric('mount_limit_wait_seconds_total{limit="write"}') == 0, "without a limit, no write waits")

    say("a wait for a lock is not a stuck request")
    with open(top / "ours", "rb") as locked:
        fcntl.flock(locked, fcntl.LOCK_EX)
        waiter = subprocess.Popen(["flock", top / "ours", "true"])
        eventually(lambda: metric('op_in_flight{op="flock"}') == 1 and metric("mount_oldest_request_seconds") == 0, "the wait has no age")
    waiter.wait()

    say("it answers while the MDS does not")
    c.kill("mds", signal.SIGSTOP)
    with subprocess.Popen(["mkdir", top / "late"]):
        try:
            eventually(lambda: metric("healthy") == 0 and metric("mount_oldest_request_seconds") > 1, "the outage shows")
        finally:
            c.kill("mds", signal.SIGCONT)
    eventually(lambda: metric("healthy") == 1 and metric("mount_oldest_request_seconds") == 0, "so does its end")

    say("a crash loses writes")
    check(metric("mount_lost_writes_total") == metric("mount_restarts_total") == 0, "no write is lost so far")
    buffer_write("crashed")
    away = key.rename(key.with_name("away"))
    os.kill(mount_pid(), signal.SIGKILL)
    eventually(lambda: metric("mount_restarts_total") == 1 and metric("mount_lost_writes_total") > 0, "the crash shows")
    check((top / "theirs").read_bytes() == DATA and metric('mount_cache_used_bytes{cache="disk"}') == -1, "without its key, the cache is off")
    away.rename(key)

    say("a reload keeps the port, and outlasts a busy one")
    c.cairn("reload", top)
    eventually(lambda: metric('mount_cache_used_bytes{cache="disk"}') >= 0, "the metrics and the cache are back")
    address = configure()
    with socket.create_server(address):
        c.cairn("reload", top)
        eventually(lambda: "metrics_listen is in use" in Path(c.data, "log/watched.log").read_text(encoding="utf-8"), "the log says why")
        check((top / "ours").read_bytes() == DATA, "the mount serves")
    eventually(lambda: metric("mount_restarts_total") == 1, "it takes the free port, and remembers the restart")
    last = mount_pid()
    cleanup.close()
    eventually(lambda: not alive(last), "the process ends with the mount")
