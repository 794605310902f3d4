#!/usr/bin/env python3
"""`cairn trace` shows the requests of a mount and never hinders it; `cairn bench` measures, verifies and tidies up."""
import base64
import contextlib
import fcntl
import glob
import json
import os
import resource
import signal
import subprocess
from collections.abc import Iterator

from harness import CAIRN, Cluster, check, eventually, pipes_of, say, sh, write
from view_tools import another_mount, equal, fails

MIB = 1 << 20
NOBODY = 65534
OPEN_TRACE = 0x8018ca05  # kOpenTrace in client/fuse/control.h
QUICK = ["--size", "4MiB", "--files", "21", "--threads", "2", "--time", "50ms"]
PIPES = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}


@contextlib.contextmanager
def running(*words: str, **more) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([CAIRN, *words], **(PIPES | more)) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def tracing(top: str, *words: str, **more) -> Iterator[subprocess.Popen[bytes]]:
    with running("trace", top, *words, **more) as tracer:
        line = tracer.stderr.readline()
        check(b"tracing" in line, f"the tracer says {line!r}")
        yield tracer


def output(tracer: subprocess.Popen[bytes]) -> str:
    tracer.send_signal(signal.SIGINT)
    tracer.send_signal(signal.SIGCONT)
    text = tracer.communicate(timeout=60)[0] or b""
    equal(tracer.returncode, 0)
    check(all(c.isprintable() or c == "\n" for c in text.decode()), "the output is UTF-8 without control characters")
    return text.decode()


def records(tracer: subprocess.Popen[bytes]) -> list[dict]:
    return [json.loads(line) for line in output(tracer).splitlines()]


def has(found: list[dict], **fields) -> None:
    check(any(fields.items() <= one.items() for one in found),
          f"no record has {fields}: {[one for one in found if one.get('op') == fields.get('op')]}")


def refused(words: list[str], text: str, code: int = 1, **more) -> None:
    done = subprocess.run([CAIRN, *words], capture_output=True, text=True, timeout=60, check=False, **more)
    check(done.returncode == code and text in done.stderr, f"{words}: exit {done.returncode}: {done.stderr}")


def shows_requests(top: str) -> None:
    odd = os.fsencode(top) + b"/a\x1b[2J\n\xff\xc2\x9b"
    os.makedirs(f"{top}/listed")
    write(f"{top}/listed/entry", b"")
    with open(f"{top}/early", "wb", buffering=0) as early, tracing(top, "--json") as tracer, tracing(top) as text, \
            tracing(top, "--summary") as table:
        os.pwrite(early.fileno(), b"abc", 8192)
        os.mkdir(f"{top}/d")
        with open(f"{top}/d/f", "wb", buffering=0) as f:
            os.rename(f"{top}/d", f"{top}/e")
            os.ftruncate(f.fileno(), 5)
            os.setxattr(f.fileno(), "user.colour", b"red")
            os.rename(f"{top}/e/f", f"{top}/g")
            os.fsync(f.fileno())
        os.link(f"{top}/g", f"{top}/h")
        fails("ENOENT", os.stat, f"{top}/missing")
        sh("cat listed/*", cwd=top)
        with subprocess.Popen(["cat", "early"], cwd=top, user=NOBODY, stdout=subprocess.DEVNULL) as cat:
            pass
        write(odd, b"x")
        found, lines, tables = records(tracer), output(text), output(table)
    has(found, op="write", path=f"{top}/early", offset=8192, size=3, done=3, result="ok", pid=os.getpid(), uid=0,
        inode=os.stat(f"{top}/early").st_ino)
    has(found, op="create", path=f"{top}/d/f", inode=os.stat(f"{top}/g").st_ino)
    has(found, op="rename", path=f"{top}/d", target=f"{top}/e")
    has(found, op="setattr", path=f"{top}/e/f", size=5)
    has(found, op="setxattr", xattr="user.colour")
    has(found, op="fsync", path=f"{top}/g")
    has(found, op="link", path=f"{top}/h")
    has(found, op="lookup", path=f"{top}/missing", result="ENOENT")
    has(found, op="open", path=f"{top}/listed/entry")
    has(found, op="open", path=f"{top}/early", pid=cat.pid, program="cat", uid=NOBODY)
    equal({one.get("uid", NOBODY) for one in found if one.get("pid") == cat.pid and one["op"] == "release"} - {NOBODY}, set())
    has(found, op="write", path_base64=base64.b64encode(odd).decode())
    check("early offset=8192 size=3\n" in lines and "[2J" in lines, lines)
    check("\nfsync " in tables and "[2J" in tables, tables)


def filters(top: str) -> None:
    with tracing(top, "--json", "--slower", "300ms", "--op", "mkdir") as slow, \
            tracing(top, "--json", "--summary", "--pid", str(os.getpid()), "--op", "mkdir,rmdir") as summary:
        for n in range(5):
            os.mkdir(f"{top}/n{n}")
        fails("ENOTEMPTY", os.rmdir, f"{top}/listed")
        sh(["mkdir", f"{top}/other"])
        totals, found = json.loads(output(summary)), records(slow)
    check(all(one["latency_us"] >= 300_000 and one["op"] == "mkdir" for one in found), str(found))
    equal({o["op"]: (o["count"], o["errors"]) for o in totals["operations"]}, {"mkdir": (5, 0), "rmdir": (1, 1)})
    equal([(p["pid"], p["count"]) for p in totals["processes"]], [(os.getpid(), 6)])
    has(totals["files"], path=f"{top}/n3", count=1)

    # The wait for a lock lasts as long as the test wants: here, as long as a trace with --for.
    with tracing(top, "--json", "--slower", "300ms") as slow:
        with subprocess.Popen(["flock", f"{top}/g", "sh", "-c", "echo; read line"], stdin=subprocess.PIPE, **PIPES) as holder:
            holder.stdout.readline()
            waiter = subprocess.Popen(["flock", f"{top}/g", "true"])
            eventually(lambda: "file lock" in subprocess.run([CAIRN, "why", f"{top}/g"], text=True, check=False, **PIPES).stdout,
                       "the second process waits")
            check(json.loads(c.cairn("trace", top, "--summary", "--json", "--for", "400ms"))["seconds"] >= 0.4, "--for")
        waiter.wait()
        has(records(slow), op="setlkw", pid=waiter.pid, path=f"{top}/g")


def never_hinders(top: str) -> None:
    eventually(lambda: pipes_of(c.pid("mount")) == idle_pipes, "the mount forgets the tracers that have ended")
    calls = 6000  # with long names, more than the mount holds for a tracer
    with tracing(top, "--json") as tracer, tracing(top) as killed:
        tracer.send_signal(signal.SIGSTOP)
        killed.kill()
        for _ in range(calls):
            os.path.lexists(f"{top}/{'x' * 255}")
        found = records(tracer)
    shown, dropped = sum(one.get("op") == "lookup" for one in found), sum(one.get("dropped", 0) for one in found)
    check(0 < shown < calls <= shown + dropped, f"of {calls} lookups, {shown} are shown and {dropped} requests are dropped")
    eventually(lambda: pipes_of(c.pid("mount")) == idle_pipes, "the mount forgets a killed tracer")

    with open(f"{top}/log", "wb") as log, tracing(top, "--json", stdout=log) as tracer:
        os.statvfs(top)
        eventually(lambda: os.path.getsize(f"{top}/log") > 0, "the tracer writes to the mount")
        output(tracer)
    check(f'"pid":{tracer.pid},' not in sh(["cat", f"{top}/log"]), "a tracer leaves out its own requests")

    with another_mount(c, "second") as second, tracing(second, "--summary", "--json") as tracer:
        os.statvfs(second)
        sh(["umount", second])
        has(json.loads(tracer.communicate(timeout=60)[0])["operations"], op="statfs")
        equal(tracer.returncode, 0)


def refuses(top: str) -> None:
    refused(["trace", c.root], "not on a mounted Cairn filesystem")
    refused(["trace", top, "--op", "reed"], "readdir", 2)
    refused(["trace", top, "--slower", "5"], "such as", 2)
    fd = os.open(top, os.O_RDONLY)
    os.seteuid(NOBODY)
    try:
        fails("EPERM", fcntl.ioctl, fd, OPEN_TRACE, bytes(24))
    finally:
        os.seteuid(0)
        os.close(fd)
    with contextlib.ExitStack() as stack:
        for _ in range(8):
            stack.enter_context(tracing(top))
        refused(["trace", top], "too many tracers")


def benchmarks(top: str) -> None:
    os.mkdir(top)
    with tracing(top, "--json", "--op", "read") as tracer:
        result = json.loads(c.cairn("bench", top, *QUICK, "--json"))
        reads = records(tracer)
    tests = result["tests"]
    equal({name: test["count"] for name, test in tests.items() if "random" not in name},
          {"large_write": 4, "large_read": 4} | {f"small_{op}": 21 for op in ("create", "stat", "read", "remove")})
    equal({name for name, test in tests.items() if test.get("cold")}, {"large_read", "random_read", "small_read"})
    equal(sum(one["done"] for one in reads), 4 * MIB + (tests["random_read"]["count"] + 21) * 4096)
    equal(os.listdir(top), [])

    say("bench removes its files after a signal, damage or an error")
    with running("bench", top, *QUICK[:-1], "1h") as bench:
        eventually(lambda: b"large read" in bench.stdout.readline(), "the random reads begin")
        bench.send_signal(signal.SIGINT)
        equal(bench.wait(60), -signal.SIGINT)
    with running("bench", top, *QUICK[:-1], "1h") as bench:
        eventually(lambda: b"large read" in bench.stdout.readline(), "the random reads begin")
        with open(glob.glob(f"{top}/*/0/large")[0], "r+b", buffering=0) as large:
            os.pwrite(large.fileno(), os.pread(large.fileno(), 4096, 0), MIB)  # a misplaced block
        equal(bench.wait(120), 1)
        check(b"differs from the written data at byte 10485" in bench.stderr.read(), "the damage is reported")
    refused(["bench", top, *QUICK], "File too large", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (MIB, MIB)))
    refused(["bench", top, "--size", "1PiB"], "give a smaller --size")
    refused(["bench", f"{top}/missing"], "No such file")
    refused(["bench", top, "--threads", "0"], "--threads", 2)
    equal(os.listdir(top), [])

    say("on tmpfs, no read is cold, and the default size shrinks to fit")
    sh(["mount", "--mkdir", "-t", "tmpfs", "-o", "size=16m", "tmpfs", f"{c.root}/memory"])
    try:
        result = json.loads(c.cairn("bench", f"{c.root}/memory", *QUICK[2:], "--json"))
    finally:
        sh(["umount", f"{c.root}/memory"])
    equal(result["size_bytes"], 8 * MIB)
    check(not any(test.get("cold") for test in result["tests"].values()), str(result))


with Cluster("speed", osds=1, replicas=1) as c:
    idle_pipes = pipes_of(c.pid("mount"))
    for step in (shows_requests, filters, never_hinders, refuses):
        say(f"trace {step.__name__.replace('_', ' ')}")
        step(c.mount)
    say("bench")
    benchmarks(f"{c.mount}/bench")
