#!/usr/bin/env python3
"""`cairn find` agrees with find(1), with `cairn stat`, and with reads after an OSD is lost."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import errno
import json
import os
import subprocess
from pathlib import Path

from harness import CAIRN, Cluster, check, eventually, say, write

CHUNK = 64 << 20


def paths(*command: str | Path) -> list[Path]:
    out = subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=60).stdout
    return sorted(Path(os.fsdecode(path)) for path in out.split(b"\0")[:-1])


def find(words: str, *tops: Path) -> list[Path]:
    return paths(CAIRN, "find", "--print0", *words.split(), *(tops or [top]))


def expect(words: str, wanted: list[Path], *tops: Path) -> None:
    found = find(words, *tops)
    check(found == sorted(wanted), f"find {words}: {found} instead of {wanted}")


def fill() -> None:
    c.admin("pool", "create", "single", "--replicas", "1", "--groups", "8")
    c.admin("pool", "create", "coded", "--ec", "2+1", "--min-size", "3", "--groups", "8")
    for pool in ("default", "single", "coded"):
        (top / pool).mkdir(parents=True)
        c.cairn("layout", "set", top / pool, "--pool", pool)
        for i in range(1, 4):
            write(top / pool / str(i), b"x" * 1000 * i)
    with open(top / "single/sparse", "wb") as file:
        os.pwrite(file.fileno(), b"x", 3000 * CHUNK)
        os.fsync(file.fileno())
    write(top / "odd\n\x1b\udcff", b"")
    os.link(top / "single/1", top / "link")
    os.symlink("single", top / "symlink")
    os.utime(top / "coded/1", (1, 1))
    c.cairn("snapshot", "create", top, "old")


def attributes() -> None:
    for ours, theirs in (("", ""), ("--type l", "-type l"), ("--name [12] --name s*", "( -name [12] -o -name s* )"),
                         ("--min-size 2000 --max-size 2000", "-type f -size +1999c -size -2001c"),
                         ("--min-age 1h", "-mmin +60"), ("--max-age 1h", "-mmin -60"),
                         (f"--user {os.getuid()}", ""), ("--group 54321", "-gid 54321")):
        expect(ours, paths("find", top, *theirs.split(), "-print0"), top, top / "coded")
    total = json.loads(c.cairn("find", top, "--name", "1", "--name", "link", "--summary", "--json"))
    check(total == {"files": 3, "directories": 0, "bytes": 3000}, f"hard links count once: {total}")
    check(c.cairn("find", top, "--name", "odd*")[:-1].isprintable(), "an odd name is not quoted")
    check("path_base64" in json.loads(c.cairn("find", top, "--name", "odd*", "--json")), "JSON lacks the exact name")


def exit_codes() -> None:
    reader, closed = os.pipe()
    os.close(reader)
    for words, code, text in (("", 0, ""), ("--osd 9", 1, "no osd.9"), ("--pool x", 1, "cairn pool ls"),
                              ("/proc", 1, "not on a mounted"), ("--json --print0", 2, "excludes")):
        run = subprocess.run([CAIRN, "find", top, *words.split()], stdout=closed, stderr=subprocess.PIPE, text=True,
                             check=False, timeout=60)
        check(run.returncode == code and text in run.stderr and bool(text) == bool(run.stderr), run)


def fails_to_read(path: Path) -> bool:
    try:
        with open(path, "rb", buffering=0) as file:
            for offset in (0, path.stat().st_size - 1):
                os.pread(file.fileno(), 1, offset)
    except OSError as error:
        return error.errno == errno.EIO
    return False


def places_and_health() -> None:
    eventually(c.whole, "all groups have their copies")
    chunks = {path: json.loads(c.cairn("stat", "--json", path))["chunks"] for path in find("--min-size 1")}
    osd = chunks[top / "single/sparse"][-1]["osds"][0]
    held = [path for path in chunks if any(osd in chunk["osds"] for chunk in chunks[path])]
    only = [path for path in chunks if any([osd] == chunk["osds"] for chunk in chunks[path])]
    coded = list((top / "coded").iterdir())
    expect(f"--osd {osd}", held)
    expect(f"--host {c.status()['osds'][0]['host']}", list(chunks))
    expect("--pool coded", coded)
    expect("--degraded", [])
    expect(f"--without-osd {osd}", only)
    expect("--without-osd 1,2 --pool coded", coded)
    c.admin("pool", "set", "default", "min-size=2")
    expect(f"--without-osd {osd} --pool default", [p for p in (top / "default").iterdir() if chunks[p][0]["osds"][0] == osd])
    c.admin("pool", "set", "default", "min-size=1")
    check((top / "coded/1").stat().st_atime == 1, "an access time has changed")

    say(f"osd.{osd} is down")
    c.kill(f"osd{osd}")
    eventually(lambda: not all(o["up"] for o in c.status()["osds"]), "the OSD is down")
    expect("--degraded", held)
    expect(f"--osd {osd}", held)
    expect("--unavailable", only)
    old = top / ".snap/old"
    expect("--unavailable", [old / path.relative_to(top) for path in only], old)

    say("its data is given up")
    c.admin("osd", "rm", str(osd), "--lose-data")
    # The mount has not cached the files of the snapshot.
    lost = [path for path in chunks if fails_to_read(old / path.relative_to(top))]
    check(top / "single/sparse" in lost, "the lost chunk is readable")
    expect("--unavailable", lost)


with Cluster("find", replicas=2) as c:
    top = Path(c.mount) / "top"
    fill()
    attributes()
    exit_codes()
    places_and_health()
