#!/usr/bin/python3
"""`cairn watch --inotify`: programs on one mount get events for the changes through another (cairn-inotify(7))."""
# mypy: allow-untyped-calls
import contextlib
import json
import os
import pathlib
import signal
import subprocess
from collections.abc import Iterator

from harness import CAIRN, SETTINGS, Cluster, check, eventually, fails, need, say, sh

need("inotifywait")
c = Cluster("inotify", osds=1, replicas=1, osd_size="512MiB",
            settings=SETTINGS.replace("[mds]", '[mds]\nwatch_role = "mount"'))
MOUNT = c.root + "/near"
FAR, NEAR = c.mount + "/top/w", MOUNT + "/w"
OUT, ERR = pathlib.Path(c.root, "out"), pathlib.Path(c.root, "err")
CHANGES = "create,modify,close_write,attrib,move,move_self,delete,delete_self"


def far(command: str) -> None:
    sh(command, cwd=FAR)


@contextlib.contextmanager
def listening(*paths: str) -> Iterator[None]:
    OUT.write_text("")
    command = ["inotifywait", "-m", "-e", CHANGES, "--format", "%e %w%f", ".", *paths]
    with OUT.open("a") as out, subprocess.Popen(command, cwd=NEAR, stdout=out, stderr=subprocess.PIPE) as process:
        try:
            check(any(b"established" in line for line in process.stderr or ()), "inotifywait starts")
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def late() -> Iterator[None]:
    """The watcher sees only the end of the changes."""
    watcher.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, watcher.pid, os.WSTOPPED)
    try:
        yield
    finally:
        watcher.send_signal(signal.SIGCONT)


def events() -> list[str]:
    """Returns the events since the last call. A new file marks their end."""
    mark = "mark-" + os.urandom(4).hex()
    far(f": >{mark}")
    eventually(lambda: f"CLOSE ./{mark}" in OUT.read_text(), "the mark is written")
    lines = OUT.read_text().replace(" ./", " ").replace(",CLOSE", "").splitlines()
    OUT.write_text("")
    return [line for line in lines if "mark-" not in line]


def expect(command: str, wanted: str, *also_watched: str) -> None:
    with listening(*also_watched):
        with late():
            far(command)
            # A small file counts as open until its data is stored, so the empty mark could overtake it.
            c.cairn("sync", c.mount)
        found = "; ".join(events())
        check(found == wanted, f"{command}: {found}")


def each_change_has_its_events() -> None:
    expect("mkdir d; ln -s /none l; echo 1 >f", "CREATE,ISDIR d; CREATE l; CREATE f; MODIFY f; CLOSE_WRITE f")
    expect("chown -h 1 l; mv f d/g", "ATTRIB l; MOVED_FROM f; MOVED_TO d/g; MOVE_SELF f", "d", "f")
    expect("echo 2 >>d/g", "MODIFY d/g; CLOSE_WRITE d/g", "d/g")
    expect("ln d/g h; rm d/g", "CREATE h", "d/g")
    expect("mv d e", "MOVED_FROM,ISDIR d; MOVED_TO,ISDIR e; MOVE_SELF d/", "d")
    expect("mv e ..; mkdir ../d; mv ../d .", "MOVED_FROM,ISDIR e; MOVED_TO,ISDIR d")
    expect(f"{CAIRN} cp /etc/passwd d/f", "CREATE d/f; MODIFY d/f; CLOSE_WRITE d/f", "d")
    expect("mv h d/f", "MOVED_FROM h; ATTRIB d/f; DELETE_SELF d/f", "d/f")
    expect(f"mkdir {NEAR}/own", "CREATE,ISDIR own")


def late_events_agree_with_the_present() -> None:
    expect(f"rm l; ln -s new {NEAR}/l", "CREATE l")
    expect(f"echo 3 >>d/f; mv {NEAR}/d/f {NEAR}/f", "MOVED_TO f; MODIFY f; CLOSE_WRITE f")
    expect("chmod 600 f; mv f d", "MOVED_FROM f; MOVED_TO d/f; ATTRIB d/f", "d")
    expect("mkfifo d/p; mv d e", "MOVED_FROM,ISDIR d; MOVED_TO,ISDIR e; MOVE_SELF d/; CREATE d/p", "d")
    expect("rm e/f e/p; rmdir e", "DELETE e/f; DELETE e/p; DELETE_SELF e/; DELETE,ISDIR e", "e")


def other_filesystems_are_not_touched() -> None:
    outside = pathlib.Path(c.root, "outside")
    outside.mkdir()
    (outside / "f").touch()
    before = (outside / "f").stat()
    script = f"mount --bind {outside} {NEAR}/m/point && echo && read line && ls {MOUNT}/m/point"
    with listening():
        with late():
            far(f"mkdir -p m/point s; touch s/f; rm -r s; ln -s {outside} s")
            holder = subprocess.Popen(["unshare", "-m", "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            check(holder.stdout and holder.stdout.readline(), "a container has mounted something in the new directory")
        check(events() == ["ATTRIB,ISDIR m", "CREATE s"], "the directory with the mount gets a weaker event")
    expect("mv m ..", "MOVED_FROM,ISDIR m")
    check(holder.communicate(b"\n")[0] == b"f\n" and (outside / "f").stat() == before, "the mount and its file stay")


def a_replay_outlasts_reloads_and_crashes() -> None:
    expect("mkdir many", "CREATE,ISDIR many")
    with listening("own", "many"):
        with late():
            far("cd many; seq 150 | xargs touch")
        c.cairn("reload", MOUNT)
        far("rmdir own")
        check({"DELETE_SELF own/", *(f"CREATE many/{n + 1}" for n in range(150))} <= set(events()), "a reload loses no event")
        pid = next(m["pid"] for m in json.loads(c.admin("client", "ls", "--json")) if MOUNT in m.values())
        with late():
            far("for mode in 600 640 644; do chmod $mode many/*; done")
        eventually(OUT.read_text, "the replay begins")
        os.kill(pid, signal.SIGKILL)
        events()
    records = map(json.loads, c.admin("audit", "search", "--path", FAR, "--json").splitlines())
    made = sorted(r["op"] for r in records if r.get("mount") == MOUNT)
    check(made == ["mkdir", "rename", "symlink"], f"the replays have changed nothing: {made}")


with c:
    os.makedirs(FAR)
    os.mkdir(c.mount + "/tenant")
    os.mkdir(MOUNT)
    for name, *more in (("mount",), ("reader", "--role", "read-only"), ("tenant", "--dir", "/tenant")):
        c.admin("key", "create", name, f"{c.root}/{name}.key", *more)
    source = c.status()["mds"][0]["addr"] + ":/top"
    c.cairn("mount", "-o", "restart", source, MOUNT)
    command = [CAIRN, "watch", "--inotify", "--key", c.root + "/mount.key", NEAR]
    with ERR.open("w") as err, subprocess.Popen(command, stderr=err) as watcher:
        try:
            check("watching" in eventually(ERR.read_text, "the watcher starts"), ERR.read_text())
            for test in (each_change_has_its_events, late_events_agree_with_the_present,
                         other_filesystems_are_not_touched, a_replay_outlasts_reloads_and_crashes):
                say(test.__name__)
                test()
        finally:
            watcher.kill()
    for name in ("reader", "tenant"):
        fails(f"{CAIRN} watch --key {c.root}/{name}.key {NEAR}", "KEYS in cairn-watch(7)")
    fails(f"{CAIRN} audit search --cluster {source.removesuffix(':/top')} --key {c.root}/mount.key", "role admin")
    fails(f"{CAIRN} watch --inotify --json {NEAR}", "excludes")
    fails(f"unshare -pf {CAIRN} watch --inotify {NEAR}", "PID namespace")
    sh(["mount", "-i", "-o", "remount,bind,ro", MOUNT])
    fails(f"{CAIRN} watch --inotify {NEAR}", "read-only bind mount")
    sh(["umount", MOUNT])
