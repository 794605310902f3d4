#!/usr/bin/env python3
"""The trash on two mounts: removed trees come back whole, for the right users, and old files make room."""
import json
import os
import shutil
import stat
import subprocess
import tempfile
from typing import Any

from harness import CAIRN, Cluster, check, eventually, fingerprint, need, same, say, sh, skip, write

MIB = 1 << 20
OWNER, COLLEAGUE, STRANGER, TEAM = 5001, 5002, 5003, 6000


def kept(name: str, *options: str) -> str:
    path = f"{c.mount}/{name}"
    os.mkdir(path)
    c.cairn("trash", "set", path, *(options or ("--keep", "1d")))
    return path


def trash(*words: str, user: int = 0, code: int = 0, groups: tuple[int, ...] = ()) -> str:
    run = subprocess.run([f"{public}/cairn", "trash", *words], user=user, group=user, extra_groups=groups, cwd="/",
                         capture_output=True, text=True, check=False)
    check(run.returncode == code, f"{words} as {user}: exit {run.returncode}, {run.stderr}")
    return run.stdout + run.stderr


def listed(path: str, user: int = 0) -> list[dict[str, Any]]:
    return list(json.loads(trash("ls", "--json", path, user=user)))


def names(path: str, user: int = 0) -> list[str]:
    return [os.path.basename(line["path"]) for line in listed(path, user)]


def contents(path: str) -> tuple[Any, Any]:
    """The fingerprint without the times of directories."""
    entries, links = fingerprint(path)
    return {name: e[:4] + e[5:] if e[0] == stat.S_IFDIR else e for name, e in entries.items()}, links


def a_tree_comes_back() -> None:
    t = kept("tree")
    sh("cp -a /usr/include/linux/netfilter src && echo a > f && ln f src/link && ln -s f sym && mkfifo pipe && "
       "setfacl -m u:7:r f && setfacl -d -m u:7:r src && touch lock && rm lock", cwd=t)
    write(os.fsencode(t) + b"/\xff\n", os.urandom(MIB))
    before = contents(f"{other}/tree")
    dead = os.open(f"{t}/src", os.O_RDONLY)
    sh(["rm", "-r", t])
    c.kill("mds")
    c.up()
    c.admin("fsck")
    check([line["entries"] for line in listed(t)] == [1, len(before[0])], "one line for each removal")
    check(not os.path.exists(f"{other}/tree"), "the tree is gone")
    check("1 entry of earlier removals" in trash("restore", t), "the lock file is mentioned")
    for mount in (c.mount, other):
        same(before, contents(f"{mount}/tree"), mount)
    os.close(dead)
    check("/tree/sym" in c.admin("audit", "search", "--op", "trash-restore"), "the audit trail")

    sh("rm -r src", cwd=t)
    trash("restore", f"{t}/src/link")
    check(os.listdir(f"{t}/src") == ["link"], "one file comes back with its directory")
    check("several processes" in trash("restore", t, code=1), "the user chooses among removals")
    trash("restore", t, "--id", str(listed(t)[-1]["id"]))
    same(before, contents(t), "the rest of the last removal")
    trash("restore", t, "--since", "1h")
    check(os.path.exists(f"{t}/lock") and not listed(t), "--since restores all removals")


def a_held_directory_comes_back_twice() -> None:
    """The other kernel keeps the first inode of the directory, but cannot find it by its number."""
    here, there = kept("twice") + "/d", f"{other}/twice/d"
    os.mkdir(there)
    dead = os.open(there, os.O_PATH)
    for mode in (0o700, 0o750):
        os.rmdir(there)
        sh([CAIRN, "trash", "restore", here], timeout=30)
        os.stat(there)
        os.chmod(here, mode)
        check(stat.S_IMODE(os.stat(there).st_mode) == mode, "the other mount sees a change of the restored directory")
        c.cairn("reload", other)
    os.close(dead)


def an_interrupted_restore_is_explained() -> None:
    t = kept("interrupted")
    sh("mkdir d && rmdir d", cwd=t)  # the repeat with --as finds this older version
    for name, says in (("d", "give another name"), ("e", "nothing in the trash"), ("f", "nothing in the trash")):
        sh(f"mkdir {name} && touch {name}/1 {name}/2 && rm -r {name}", cwd=t)
        option, back = (["--id", str(listed(t)[-1]["id"])], name) if name == "f" else (["--as", f"{name}2"], f"{name}2")
        words = ["restore", f"{t}/{name}/", *option]
        subprocess.run(["strace", "-o/dev/null", "--inject=fsetxattr:signal=KILL:when=2", CAIRN, "trash", *words], check=False)
        told = trash(*words, code=1)
        check(says in told and "2 entries" in told and f"restore {t}/{back}/.\n" in told, f"a repeat names the rest: {told}")
        trash("restore", f"{t}/{back}/.")
        check(sorted(os.listdir(f"{t}/{back}")) == ["1", "2"], "the advised command completes the restore")
    check("interrupted," not in trash(*words, code=1), "a complete restore needs no advice")


def versions_and_open_files() -> None:
    t = kept("versions")
    sh("for i in 1 2 3; do echo $i > new && mv new f; done", cwd=t)
    check("--as" in trash("restore", f"{t}/f", code=1), "a restore replaces nothing")
    trash("restore", f"{t}/f", "--id", str(listed(t)[0]["id"]), "--as", "first")
    trash("restore", f"{t}/f", "--as", "second")
    check(sh("cat first second f", cwd=t).split() == ["1", "2", "3"], "replaced files")
    with open(f"{other}/versions/log", "wb", buffering=0) as log:
        os.unlink(f"{t}/log")
        log.write(b"a")
        check(os.fstat(log.fileno()).st_nlink == 0, "a file in the trash has no links")
        trash("restore", f"{t}/log")
        log.write(b"b")
    check(sh("cat log", cwd=t) == "ab", "an open file is restored as the same file")


def rights() -> None:
    kept("team")
    t = f"{other}/team"
    sh(f"chgrp {TEAM} . && chmod 775 . && touch a b c && chown {OWNER} a b c", cwd=t)
    sh("rm a b c", cwd=t, user=COLLEAGUE, group=TEAM)
    check([len(listed(t, user)) for user in (OWNER, COLLEAGUE, STRANGER)] == [3, 3, 0], "the owner and the remover")
    check("denied" in trash("restore", f"{t}/a", user=OWNER, code=1), "the directory is not writable")
    trash("restore", f"{t}/a", user=COLLEAGUE, groups=(TEAM,))
    sh(f"setfacl -m u:{OWNER}:rwx,u:{COLLEAGUE}:rx .", cwd=t)
    trash("restore", f"{t}/b", user=COLLEAGUE, groups=(TEAM,), code=1)
    trash("restore", f"{t}/b", user=OWNER)
    trash("purge", t, user=COLLEAGUE, code=1)
    sh(["unshare", "-m", "sh", "-c", f"mount -o bind,ro {t} {t} && {CAIRN} trash purge {t} 2>&1 | grep Read-only"])
    check(names(t) == ["c"], "a refused purge removes nothing")
    trash("purge", t, user=OWNER)
    check(not names(t), "the owner purges")


def quotas_views_and_exceptions() -> None:
    t = kept("quota")
    c.cairn("view", "create", "kv", f"{t}/view")
    c.cairn("view", "rm", f"{t}/view", "--delete")
    scratch = kept("quota/scratch", "--keep", "none")
    sh(f"touch a b && rm a && {CAIRN} trash unset . && rm b", cwd=scratch)
    check(sum(line["entries"] for line in listed(t)) == 2 and names(t) == ["view", "b"], f"{listed(t)}")
    c.cairn("quota", "set", t, "--size", "1MiB")
    sh("head -c 1M /dev/zero > a && rm a && head -c 1M /dev/zero > b && sync b", cwd=t)
    told = trash("restore", f"{t}/a", code=1)
    check("quota exceeded. The rest stays in the trash" in told, f"a restore must fit the quota: {told}")

    sh("mkdir v && cd v && touch f && rm f ../b && head -c 1M /dev/zero > f && rm f && head -c 1M /dev/zero > ../b && sync ../b &&"
       "mkdir d && touch d/old && rm -r d && mkdir d && touch d/new && rm -r d", cwd=t)
    trash("restore", f"{t}/v/.", "--since", "1h", code=1)
    check(sh("find . -type f", cwd=f"{t}/v") == "./d/new\n", "no older version takes the place of one that does not fit")
    c.cairn("quota", "rm", t)
    trash("restore", f"{t}/v/.", "--since", "1h")
    check(os.path.getsize(f"{t}/v/f") == MIB, "a repeat restores the newest version")


def temporary_directories_are_not_kept() -> None:
    top = kept("transfers")
    os.mkdir(f"{top}/tree")
    write(f"{top}/tree/old", b"data")
    c.cairn("snapshot", "create", f"{top}/tree", "before")
    os.rename(f"{top}/tree/old", f"{top}/tree/new")
    write(f"{top}/tree/added", b"data")
    os.mkdir(f"{top}/tree/.cairn-moving.1")  # as an interrupted rollback leaves it
    c.cairn("snapshot", "rollback", f"{top}/tree", "before")
    c.cairn("snapshot", "clone", f"{top}/tree@before", f"{top}/clone")
    check(names(top) == ["added"], f"the trash has {names(top)}")
    check(all(setting["dir"] for setting in json.loads(c.admin("trash", "status", "--json"))), "a setting is left")
    os.unlink(f"{top}/clone/old")
    check(names(f"{top}/clone") == ["old"], "the clone has no trash")


def an_incomplete_tree_is_reported() -> None:
    t = kept("gaps", "--keep", "1d", "--size", "1MiB")
    sh("mkdir -p tree/whole tree/cut && echo a > tree/whole/a && head -c 2M /dev/urandom > tree/cut/big && "
       "head -c 2M /dev/urandom > tree/whole/earlier && rm tree/whole/earlier && rm -r tree", cwd=t)
    eventually(lambda: sum(line["entries"] for line in listed(t)) == 4, "the large files are purged")
    told = trash("restore", f"{t}/tree", "--as", "back", code=1)
    check(f"Purged from: {t}/back/cut/" in told and "1 directory may" in told, f"only the gap of this removal: {told}")
    check(sh("cat back/whole/a", cwd=t) == "a\n", "the rest comes back")
    sh("rm -r back", cwd=t)
    trash("restore", f"{t}/back")

    sh("head -c 2M /dev/urandom > cut/big && rm whole/a cut/big", cwd=f"{t}/back")
    eventually(lambda: names(t) == ["a"], "the large file is purged")
    check(f"Purged from: {t}/back/cut/" in trash("restore", f"{t}/back", code=1), "a directory that has no entry left")
    sh("rm whole/a", cwd=f"{t}/back")
    check("2 directories may" in trash("restore", t, "--since", "1h", code=1), "--since counts every process")

    for code, sizes in enumerate(((2 * MIB, 1), (1, 2 * MIB))):  # only the purge of the newest version is a gap
        saved = f"{t}/saved{code}"
        os.mkdir(saved)
        for size in sizes:
            write(f"{saved}/new", bytes(size))
            os.rename(f"{saved}/new", f"{saved}/f")
        shutil.rmtree(saved)
        eventually(lambda at=saved: [line["bytes"] for line in listed(at)] == [1], "the large version is purged")
        trash("restore", saved, code=code)


def old_files_make_room() -> None:
    t = kept("small", "--keep", "1d", "--size", "2MiB")
    sh("for f in a b c; do head -c 1M /dev/urandom > $f && rm $f; done", cwd=t)
    eventually(lambda: names(t) == ["b", "c"], "the oldest file leaves a trash that is too large")
    sh("head -c 3M /dev/urandom > big && cp big ../big && ln ../big link && rm link big", cwd=t)
    eventually(lambda: "big" not in names(t), "a file above the limit is purged")
    c.admin("pool", "create", "unused", "--replicas", "1")
    for size in (100 << 30, shutil.disk_usage(t).total * 3 // 2):  # only the unused pool has room for the second
        sh(f"fallocate -l {size} huge 2>&1 | grep 'No space'", cwd=c.mount)
    c.admin("pool", "rm", "unused")
    check(names(t)[:2] == ["b", "c"], "hopeless requests for space push out nothing")
    trash("set", t, "--keep", "1s")
    os.rmdir(t)
    eventually(lambda: all(b["dir"] for b in json.loads(c.admin("trash", "status", "--json"))), "the trash expires")

    t = kept("full")
    sh("touch empty && echo a > live && ln live link && rm empty link", cwd=t)
    piece = os.urandom(4 * MIB)
    files = shutil.disk_usage(t).total // len(piece) + 3
    for i in range(files):
        write(f"{t}/{i}", piece)
        os.unlink(f"{t}/{i}")
    check("0" not in names(t) and len(names(t)) > files // 3, f"a full pool takes the oldest files: {names(t)}")
    check(names(t)[:2] == ["empty", "link"], "entries that free nothing stay")
    trash("restore", f"{t}/{files - 1}")
    with open(f"{other}/full/{files - 1}", "rb") as f:
        check(f.read() == piece, "the newest file")


def paths_beyond_path_max() -> None:
    top = kept("deep")
    step = "d" * 255
    at_the_bottom = f"for i in $(seq 33); do mkdir -p {step} && cd -P {step} || exit; done; "
    sh(["bash", "-c", at_the_bottom + "touch low && rm low"], cwd=top)
    sh("touch high && rm high", cwd=top)
    check(names(top) == ["low", "high"], "both removals are listed")
    trash("restore", f"{top}/.", "--since", "1h")
    check(sh("find . -type f -printf '%f\\n' | sort", cwd=top).split() == ["high", "low"], "and restored")
    inside = f"""set -e; t="{public}/cairn trash"; mkdir sub; touch sub/f; ln -s ../{step} link; rm -r low sub
                 $t ls | awk 'NR > 1 {{print $NF}}' | sort; $t restore link/sub/f >&2; touch low
                 $t restore low 2>&1 | grep -o 'is in the way'; $t purge . >&2; $t ls; $t set . --keep 1h; $t unset .; ls sub"""
    told = sh(["bash", "-c", at_the_bottom + inside], cwd=top)
    check(told.splitlines() == ["low", "sub/", "is in the way", "f"], f"in a deep working directory: {told}")
    for command, code, says in (("why sub/f", 0, "nothing"), ("proof create sub sub/manifest", 1, "put it outside"),
                                ("watch sub --position sub/at", 1, "in the watched directory")):
        run = subprocess.run(["bash", "-c", f"{at_the_bottom} exec {public}/cairn {command}"], cwd=top, capture_output=True,
                             text=True, timeout=60, check=False)
        check(run.returncode == code and says in run.stdout + run.stderr, f"{command}: {run.stdout}{run.stderr}")


def bad_input() -> None:
    m = c.mount
    for words, code, text in [
            (["set", m, "--keep", "0s"], 2, "none"), (["unset", m], 1, "no trash setting"), (["purge", ""], 2, "empty"),
            (["restore", f"{m}/no/such"], 1, "nothing in the trash"), (["ls", "/proc"], 1, "not on a mounted Cairn"),
            (["restore", m, "--as", "a/b"], 2, "without a directory"), (["ls", "--since", "soon"], 2, "30min")]:
        check(text in trash(*words, code=code), f"{words} does not say: {text}")


if os.geteuid() != 0:
    skip("acting as several users needs root")
need("setfacl", "strace")
# Other users may be unable to reach the build directory.
with Cluster("trash", osds=2, replicas=2, osd_size="512MiB") as c, tempfile.TemporaryDirectory() as public:
    os.chmod(public, 0o755)
    shutil.copy(CAIRN, public)
    other = f"{public}/other"
    os.mkdir(other)
    c.cairn("mount", c.status()["mds"][0]["addr"], other)
    try:
        for part in (a_tree_comes_back, a_held_directory_comes_back_twice, an_interrupted_restore_is_explained,
                     versions_and_open_files, rights, quotas_views_and_exceptions, temporary_directories_are_not_kept,
                     an_incomplete_tree_is_reported, paths_beyond_path_max, old_files_make_room, bad_input):
            say(part.__name__.replace("_", " "))
            part()
    finally:
        sh(["umount", "--lazy", other])
