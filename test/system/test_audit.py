#!/usr/bin/env python3
"""The audit trail on real mounts: users, paths, rights, watched reads, receivers, bounds, and tampering."""
import base64
import contextlib
import ctypes
import glob
import json
import os
import pathlib
import shutil
import socket
import subprocess
import time

from harness import CAIRN, Cluster, check, eventually, need, say, sh, write

USER = 4321


def run(c, *words):
    return subprocess.run([CAIRN, "audit", *words, "--data", c.data], capture_output=True, text=True, timeout=120,
                          check=False)


def lines(c, *words):
    return [json.loads(line) for line in c.admin("audit", *words).splitlines()]


def search(c, *words):
    return lines(c, "search", "--json", *words)


def state(c):
    return json.loads(c.admin("audit", "status", "--json"))


def verify(c, *words):
    result = run(c, "verify", "--json", *words)
    verdict = json.loads(result.stdout)
    check(verdict["whole"] == (result.returncode == 0), result)
    return verdict


def whole(c, *words):
    verdict = verify(c, *words)
    check(verdict["whole"], verdict)
    return verdict


def as_user(directory, command):
    sh(command, cwd=directory, user=USER, group=USER + 1, extra_groups=[])


def removal(c, second):
    say("rm -rf on one of two mounts")
    os.chmod(c.mount, 0o777)
    as_user(c.mount, "mkdir old old/a old/b && touch old/a/1 old/a/2 old/b/3 tree2 && mv old tree")
    as_user(second, "rm -rf tree tree2")
    found = search(c, "--path", c.mount + "/tree", "--op", "unlink,rmdir", "--since", "2d")
    check(sorted(r["path"] for r in found) == ["/tree" + p for p in ("", "/a", "/a/1", "/a/2", "/b", "/b/3")], found)
    check(found[0]["path"] == "/tree", "the newest record is not the first")
    check({(r["uid"], r["gid"], r["process"], r["mount"], r["host"], r["address"], r["outcome"]) for r in found} ==
          {(USER, USER + 1, "rm", second, socket.gethostname(), "127.0.0.1", "ok")}, found)
    check(len(search(c, "--user", str(USER), "--host", socket.gethostname(), "--path", "a/[12]", "-n", "3")) == 3, "-n")
    for nothing in (["--user", "77"], ["--host", "elsewhere"], ["--until", "1d"], ["--until", "2020-01-31T14:00:00.25+02:00"],
                    ["--path", "/tre"]):
        check(not search(c, *nothing), nothing)
    print(c.admin("audit", "search", "--op", "rename,rmdir"), end="")


def paths(c):
    say("--path in a directory whose name looks like a pattern, and through symbolic links")
    photos = c.mount + "/Photos [2024]"
    os.makedirs(photos + "/a")
    os.symlink("a", photos + "/b")
    os.symlink(c.mount, c.root + "/to-mount")
    os.symlink(photos, c.root + "/to-photos")
    for here, pattern, names in ((photos, ".", ["/b", "/a", ""]), (photos + "/a", "../[b]", ["/b"]),
                                 (c.root, "./to-photos/b", ["/b"]), ("/", c.root + "/to-mount/Photos*/a/", ["/a"])):
        found = sh([CAIRN, "audit", "search", "--json", "--path", pattern, "--data", c.data], cwd=here).splitlines()
        check([json.loads(r)["path"] for r in found] == ["/Photos [2024]" + n for n in names], (pattern, found))


def changes(c):
    say("rights, data, failures, odd names and administration")
    sh("umask 22; mkdir d; echo x >d/f; chmod 600 d/f; chown 5:6 d/f; setfacl -m u:7:r d/f; ln d/f d/g; rm d/f;"
       "truncate -s 1 d/g; ! rmdir d", cwd=c.mount)
    found = [(r["op"], r["path"], r.get("detail"), r["process"]) for r in reversed(search(c, "--path", "/d/*"))]
    check(found == [("create", "/d/f", "mode 0644", "sh"), ("write", "/d/f", None, "sh"),
                    ("chmod", "/d/f", "mode 0644 -> 0600", "chmod"), ("chown", "/d/f", "uid 0 -> 5, gid 0 -> 6", "chown"),
                    ("setacl", "/d/f", "access none -> u::rw-,u:7:r--,g::---,m::r--,o::---", "setfacl"),
                    ("link", "/d/f", None, "ln"), ("unlink", "/d/f", None, "rm"),
                    ("truncate", "/d/g", "size 2 -> 1", "truncate")], found)
    check("not empty" in search(c, "--op", "rmdir")[0]["outcome"], "a failure is not recorded")

    odd = b'/a\n"\\\x1b\xc2\x9b\xff'
    os.mkdir(c.mount.encode() + odd)
    check(base64.b64decode(search(c, "--op", "mkdir")[0]["path_base64"]) == odd, "the bytes of a name are lost")
    for form in ([], ["--json"]):
        check(c.admin("audit", "search", "--op", "mkdir", "-n", "1", *form)[:-1].isprintable(), f"{form}: a name is not quoted")

    c.admin("pool", "create", "cold", "--replicas", "1")
    c.cairn("snapshot", "create", c.mount + "/d", "first")
    c.admin("tier", "pause")
    found = search(c, "--op", "pool-create,snapshot-create,tier-pause")
    check([(r["uid"], r["process"]) for r in found] == [(0, "cairn")] * 3, found)
    check(found[1]["path"] == "/d" and "name=cold replicas=1" in found[2]["detail"], found)
    for bad in (["--op", "delete"], ["--since", "2026-02-30"], ["--user", "no such"], ["--to", "udp://x:1"]):
        result = run(c, "export", *bad)
        check(result.returncode == 2 and bad[1] in result.stderr, result)


def writers(c):
    say("only an open that changes data is a writer")
    sh("head -c 1M /dev/urandom >source; cp source data; chmod 666 data", cwd=c.mount)

    def copy(offset):
        return (f"""python3 -c 'import os; os.copy_file_range(os.open("source", os.O_RDONLY), """
                f"""os.open("data", os.O_WRONLY), 2**20, {offset}, 0)'""")
    with open(c.mount + "/data", "rb"):  # the mount keeps its state of the file
        for command, changes_data in (("fallocate -l 4096 data", False), ("fallocate -p -o 2M -l 4096 data", False),
                                      (copy(2**20), False), ("fallocate -p -l 4096 data", True),
                                      ("fallocate -z -l 8192 data", True), (copy(0), True), (copy(1), True)):
            as_user(c.mount, command)
            sh("echo x >>data", cwd=c.mount)
            found = [r["uid"] for r in search(c, "--op", "write", "--path", "/data", "-n", "2")]
            check(found == [0, USER if changes_data else 0], (command, found))


def reads(c, second):
    say("watched reads")
    sh("echo x >free; echo x >late; ln d/g outside", cwd=c.mount)
    with open(second + "/d/g", "rb"), open(second + "/late", "rb"):  # the next opens need no request
        c.cairn("audit", "watch", c.mount + "/d", "--reads")
        sh("cat free late d/g outside d/.snap/first/g; mv late d; cat d/late", cwd=second)
    check(state(c)["watched"] == ["/d"] and state(c)["watched_base64"] == ["L2Q="], state(c))
    c.cairn("audit", "unwatch", c.mount + "/d")
    sh(["cat", c.mount + "/d/g", second + "/d/g"])
    found = [(r["path"], r["process"], r["uid"], r.get("detail")) for r in search(c, "--op", "read")]
    check(found == [("/d/late", "cat", 0, None), ("/d/g", "cat", 0, "in snapshot first")] + [("/d/g", "cat", 0, None)] * 2,
          found)

    say("watched reads through snapshots, of files that were removed or moved since")
    sh("mkdir -p w/gone w/moved; touch w/gone/a w/moved/b w/c", cwd=c.mount)
    for source, name in (("/w", "s"), ("/w/c", "one")):
        c.cairn("snapshot", "create", c.mount + source, name)
    c.cairn("audit", "watch", c.mount + "/w", "--reads")
    gone, a, moved = (os.stat(f"{c.mount}/w/{name}").st_ino for name in ("gone", "gone/a", "moved"))
    sh("rm -r w/gone w/c; mv w/moved out", cwd=c.mount)
    sh("cat w/.snap/s/gone/a w/.snap/s/moved/b w/.snap/one/c out/b", cwd=second)
    found = [(r["path"], r.get("new_path")) for r in search(c, "--op", "read", "--path", c.mount + "/w")]
    check(found == [("/w/c", None), (f"/w/#{moved}/b", "/out/b"), (f"/w/#{gone}/#{a}", None)],
          search(c, "--op", "read", "-n", "3"))

    say("a cached file that an exchange moves below a watch")
    sh("mkdir w/swapped; cat out/b", cwd=second)
    exchange = ctypes.CDLL(None).renameat2(0, f"{c.mount}/w/swapped".encode(), 0, f"{c.mount}/out".encode(), 2)
    sh("cat w/swapped/b", cwd=second)
    check(exchange == 0 and search(c, "--op", "read", "-n", "1")[0]["path"] == "/w/swapped/b", "the read is not recorded")


def receivers(c):
    say("kill -9, export, and a syslog server that drops its connection")
    before = lines(c, "export")
    check([r["event"]["sequence"] for r in before] == list(range(1, len(before) + 1)), "numbers have gaps")
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        c.set_mds(f"mds.audit_forward=syslog://127.0.0.1:{server.getsockname()[1]}")
        server.accept()[0].close()
        with server.accept()[0] as connection, connection.makefile(encoding="utf-8") as stream:
            connection.settimeout(60)
            check([json.loads(stream.readline().split(" ", 7)[7]) for _ in before] == before, "syslog got other records")


@contextlib.contextmanager
def following(c):
    """Runs `export --follow`. Yields a function that waits until the export has the newest record of an operation."""
    copy = pathlib.Path(c.root, "copy.jsonl")
    copy.write_bytes(b"")

    def exported(op):
        line = c.admin("audit", "export", "--op", op).splitlines()[-1]
        eventually(lambda: line.encode() in copy.read_bytes(), f"the export follows to {line}")
    with subprocess.Popen([CAIRN, "audit", "export", "--follow", "--to", copy, "--data", c.data]) as follower:
        try:
            exported("mds-start")
            yield exported
        finally:
            follower.kill()


def restore(c):
    say("a restore after kill -9 keeps the trail, and an export misses no new record")
    c.admin("mds", "dump", c.root + "/dump")
    os.mkdir(c.mount + "/undone")
    whole(c)
    with following(c) as exported:
        os.mkdir(c.mount + "/followed")
        exported("mkdir")
        sh(["umount", c.mount])
        c.kill("mds")
        c.down()
        c.admin("mds", "restore", c.root + "/dump")
        c.up()
        exported("mds-restore")
    check(not os.path.exists(c.mount + "/undone") and search(c, "--path", "/undone"), "the record is gone")
    check("undone" in search(c, "--op", "mds-restore")[0]["detail"], "the restore is not recorded")
    whole(c)

    say("a trail that cannot be opened can be turned off")
    dangling = f"{c.data}/mds/audit/{10**9:020}.trail"
    os.symlink("nowhere", dangling)
    c.set_mds("mds.audit=false")
    check(not state(c)["on"] and dangling in state(c)["problems"][0], state(c))
    os.unlink(dangling)


def bounds(c):
    say("a full trail refuses changes, or drops its oldest records")
    c.cairn("view", "create", "documents", c.mount + "/docs")
    sh("echo 1 >a.json && echo 2 >b.json", cwd=c.mount + "/docs")
    c.set_mds("mds.audit=true", "mds.audit_space=64KiB", "mds.audit_full=refuse")
    while state(c)["bytes"] < 65536:
        for _ in range(4):
            os.symlink(os.urandom(2000).hex(), f"{c.mount}/{os.urandom(8).hex()}")
        whole(c)
    check("No space" in sh("! rm free 2>&1", cwd=c.mount), "a full trail lets a change pass")
    check(sh("rm a.json; cat *.json", cwd=c.mount + "/docs") == "2\n", "the other documents cannot be read")
    check(any("mds.audit_space" in p for p in c.status()["problems"]), "status does not name the setting")
    c.set_mds("mds.audit_full=drop")
    os.unlink(c.mount + "/free")
    check(whole(c)["first"] > 1 and state(c)["bytes"] <= 65536, state(c))


def tampering(c):
    say("damage")
    files = [pathlib.Path(p) for p in sorted(glob.glob(c.data + "/mds/audit/*.trail"))]
    for path, spoil, word in ((files[0], None, "missing"), (files[2], None, "missing"), (files[-1], None, "cut"),
                              (files[1], lambda b: b[:-9] + bytes([b[-9] ^ 4]) + b[-8:], files[1].name),
                              (files[-1], lambda b: b[:-1], "cut")):
        good = path.read_bytes()
        path.unlink()
        if spoil:
            write(path, spoil(good))
        verdict = verify(c)
        check(any(word in p for p in verdict["problems"]), (word, verdict))
        write(path, good)
    whole(c, "--dir", c.data + "/mds/audit", "--seal", whole(c)["seal"])

    say("an old copy of the metadata and the trail takes their place")
    c.down()
    sh(["cp", "-a", c.data + "/mds", c.root + "/old"])
    c.up()
    os.mkdir(c.mount + "/secret")
    whole(c)
    newest = pathlib.Path(max(glob.glob(c.data + "/mds/audit/*.trail")))
    good = newest.read_bytes()
    write(newest, good[:-1])
    eventually(lambda: any("osd.1" in p for p in verify(c)["problems"]), "the OSD has the newest seal")
    write(newest, good)
    c.down()
    shutil.rmtree(c.data + "/mds")
    os.rename(c.root + "/old", c.data + "/mds")
    c.up()
    check(any("osd.1" in p for p in verify(c)["problems"]), "the OSD's seal does not show it")


def lost_disk(c):
    say("a restore without the files of the trail")
    with following(c) as exported:
        c.down()
        shutil.rmtree(c.data + "/mds")
        c.admin("mds", "restore", c.root + "/dump")
        c.up()
        found = search(c, "--op", "mds-restore")
        check(len(found) == 1 and "lost" in found[0]["detail"], f"the restore is not recorded: {found}")
        exported("mds-restore")
    check(any("osd.1" in p for p in verify(c)["problems"]), "the OSD's seal does not show the loss")
    since = ["--from", str(found[0]["number"])]
    check(any("--restored-at" in p for p in verify(c, *since)["problems"]), "the record alone excuses the seal")
    check(not verify(c, *since, "--restored-at", "1d")["whole"], "a seal after the given time is excused")
    check(run(c, "verify", *since, "--restored-at", "soon").returncode == 2, "a wrong time is accepted")
    whole(c, *since, "--restored-at", time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() + 1)))


def main():
    need("setfacl")
    with Cluster("audit", osds=1, replicas=1) as c:
        second = c.root + "/second"
        os.mkdir(second)
        c.cairn("mount", c.status()["mds"][0]["addr"], second)
        try:
            removal(c, second)
            paths(c)
            changes(c)
            writers(c)
            reads(c, second)
        finally:
            sh(["umount", second])
        receivers(c)
        restore(c)
        bounds(c)
        tampering(c)
        lost_disk(c)


main()
