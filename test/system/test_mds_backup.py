#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""The metadata comes back from a dump and the later changes: after the loss of the database, and of the whole machine."""
import os
import shutil
import subprocess
import time
from pathlib import Path

from harness import CAIRN, CAIRN_MDS, Cluster, check, eventually, fingerprint, need, same, say, sh, write


def work(name: str) -> None:
    top = Path(c.mount, name)
    top.mkdir()
    for number in range(20):
        write(top / f"file{number}", os.urandom(5000))
    os.rename(top / "file0", top / "file1")
    os.link(top / "file2", top / "link")
    for number in range(3, 15):  # a change file of more than one reply
        os.setxattr(top / f"file{number}", "user.noise", os.urandom(60_000))
    c.cairn("sync", c.mount)


def refused(*words: str, why: str) -> None:
    told = subprocess.run([CAIRN, "mds", *words, "--data", c.data], capture_output=True, text=True, check=False)
    check(told.returncode != 0 and why in told.stderr, f"{words} is refused: {told}")


def drill(*options: str) -> str:
    """Restores the copy into a scratch directory, as the manual says. Returns its records."""
    scratch = f"{c.root}/drill"
    shutil.rmtree(scratch, ignore_errors=True)
    with_key = [CAIRN_MDS, f"--set=mds.disk_key={key}"]
    told = subprocess.run([*with_key, "--restore", copy, f"--set=mds.data={scratch}", "--set=mds.log_bytes=16MiB", *options],
                          capture_output=True, text=True, check=False)
    return str(sh([*with_key, "--inspect", scratch])) if told.returncode == 0 else told.stderr


def lose(*directories: str, restore_from: str) -> None:
    before = fingerprint(c.mount)
    c.kill("mds")
    for name in directories:
        shutil.rmtree(f"{c.data}/{name}")
    for _ in range(2):  # a repetition must find the log that the first run has moved
        say(c.admin("mds", "restore", restore_from))
    c.up()
    eventually(lambda: c.status()["clients"], "the mount has a new session")
    same(before, fingerprint(c.mount), "after the restore")


def new_dump() -> Path:
    newest = max(path.name for path in Path(c.data, "backup").glob("*.dump"))
    eventually(lambda: time.strftime("%Y-%m-%dT%H-%M-%SZ.dump", time.gmtime()) > newest, "the next dump gets a new name")
    c.admin("mds", "dump", f"{c.root}/dump")
    return max(Path(c.data, "backup").glob("*.dump"))


need("prlimit", "setpriv", "strace")
c = Cluster("mds-backup", osds=1, replicas=1, osd_size="512MiB")
key, copy = f"{c.root}/disk.key", f"{c.root}/copy"
c.cairn("key", "new", "--disk", key)
c.options += ["--disk-key", key]
with c:
    say("the database is lost; the command log has the changes of the last moment")
    work("first")
    lose("mds/meta", restore_from=f"{c.data}/backup")
    c.admin("audit", "verify")

    say("one copy, and bad arguments")
    work("second")
    eventually(lambda: Path(c.data, "log/mds.log").read_bytes().count(b"metadata dumped") == 2, "the restored server makes a dump")
    c.admin("mds", "backup", copy)
    check("second" in drill(), "the copy has all changes from before the command")
    size = (dump := max(Path(copy).glob("*.dump"))).stat().st_size
    failed = subprocess.run(["strace", "-f", "-ELSAN_OPTIONS=detect_leaks=0", "-P", dump, "--inject=%%stat:error=EIO:when=3",
                             CAIRN, "mds", "backup", copy, "--data", c.data], capture_output=True, check=False)
    check(failed.returncode == 1 and dump.stat().st_size == size, f"a file of unknown size does not count as empty: {failed}")
    refused("backup", f"{c.data}/backup", why="did not write")
    os.mkdir(foreign := f"{c.root}/foreign")
    write(f"{foreign}/cluster", b"another")
    refused("backup", foreign, why="another cluster")
    check("is not a time" in drill("--until", "yesterday"), "a bad time is refused")
    then = time.time()

    say("a running copy follows a crash and a new disk key")
    with subprocess.Popen([CAIRN, "mds", "backup", copy, "--follow", "--data", c.data], stdout=subprocess.PIPE) as follower:
        try:
            check(follower.stdout and b"holds all metadata" in follower.stdout.readline(), "it says when it has caught up")
            refused("backup", copy, why="another `cairn mds backup`")
            c.kill("mds")
            c.cairn("key", "rotate", key)
            c.up()
            write(key, next(line for line in Path(key).read_bytes().splitlines() if not line.startswith(b"#")))
            eventually(lambda: time.time() > then + 1, "a second has passed")
            work("third")
            eventually(lambda: "third" in drill(), "the copy opens without the old key")
        finally:
            follower.kill()
    early = drill("--until", time.strftime("%Y-%m-%dT%H:%M:%S+02:00", time.gmtime(then + 7200)))
    check("second" in early and "third" not in early, "--until leaves out later changes")

    say("the machine of the metadata server is lost")
    work("fourth")
    c.admin("mds", "backup", copy)
    lose("mds", "backup", restore_from=copy)
    c.admin("fsck")

    say("old files leave the copy only after three new dumps")
    old = {name for name in os.listdir(copy) if name.endswith((".dump", ".changes"))}
    last_old = max(name for name in old if name.endswith(".dump"))
    for dumps in range(3):
        check(last_old in os.listdir(copy), f"the last old dump is kept after {dumps} new ones")
        new_dump()
        c.admin("mds", "backup", copy)
    check(not old & set(os.listdir(copy)) and "fourth" in drill(), "they are gone, and the copy is whole")

    say("old files leave a full disk before the next dump arrives")
    whole = set(Path(copy).glob("*.dump"))
    stale = [Path(copy, f"2000-01-01T00-00-00Z.dump{suffix}") for suffix in ("", ".part")]
    for path in stale:
        write(path, b"old")
        os.utime(path, (0, 0))
    arriving = new_dump()
    write(part := Path(copy, f"{arriving.name}.part"), arriving.read_bytes()[:100])
    full = subprocess.run(["prlimit", "--fsize=100", CAIRN, "mds", "backup", copy, "--data", c.data],
                          capture_output=True, restore_signals=False, check=False)  # SIGXFSZ stays ignored
    check(full.returncode == 1 and not any(path.exists() for path in stale), f"they are gone although the copy fails: {full}")
    check(set(Path(copy).glob("*.dump")) == whole and part.stat().st_size == 100, "the last dumps and the resumed part stay")
    c.admin("mds", "backup", copy)

    say("an unreadable dump does not hold up newer ones")
    unreadable = new_dump()
    unreadable.unlink()
    (unreadable / "entry").mkdir(parents=True)  # an empty directory may have the size 0
    with subprocess.Popen([CAIRN, "mds", "backup", copy, "--follow", "--data", c.data],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as follower:
        try:
            say(str(follower.stdout and follower.stdout.readline()))
            eventually(Path(copy, new_dump().name).exists, "the next dump is copied")
        finally:
            follower.kill()
    shutil.rmtree(unreadable)

    say("a directory that cannot be listed may hold a journal")
    os.mkdir(unlisted := f"{c.root}/unlisted", 0o300)
    shutil.copy(max(Path(copy).glob("*.dump")), f"{unlisted}/dump")
    refusal = subprocess.run(["setpriv", "--bounding-set=-dac_override,-dac_read_search", CAIRN_MDS, f"--set=mds.disk_key={key}",
                              "--restore", f"{unlisted}/dump", f"--set=mds.data={c.root}/drill", "--set=mds.log_bytes=16MiB"],
                             capture_output=True, text=True, check=False)
    check(refusal.returncode == 1 and "cannot look for the journal" in refusal.stderr, f"the restore fails: {refusal}")

    say("the server stops although a call to the backup's disk hangs")
    c.set_mds("mds.stop_timeout=1s")
    write(f"{c.mount}/fifth", b"kept")
    os.mkfifo(hanging := f"{c.data}/backup/2000-01-01T00-00-00Z.dump")  # each dump ends with a look at the older ones
    log = Path(c.data, "log/mds.log")
    dumps = log.read_bytes().count(b"metadata dumped")
    with subprocess.Popen([CAIRN, "mds", "dump", f"{c.root}/dump", "--data", c.data], stderr=subprocess.DEVNULL) as dumper:
        try:
            eventually(lambda: log.read_bytes().count(b"metadata dumped") > dumps, "the dump is written")
            c.own_mds.terminate()
            check(c.own_mds.wait(20) == 1 and b"takes too long" in log.read_bytes(), "it exits, and says why")
        finally:
            dumper.kill()
    os.unlink(hanging)
    c.up()
    c.admin("mds", "backup", copy)
    check("fifth" in drill(), "no change is lost")
