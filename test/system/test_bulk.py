#!/usr/bin/env python3
"""The commands for whole trees: `cairn du` agrees with du(1), `cairn rm` with rm(1), and `cairn cache warm` fills the cache."""
import contextlib
import json
import os
import pty
import shutil
import signal
import subprocess
import tempfile
from typing import Any

from harness import CAIRN, Cluster, check, eventually, say, sh, skip, write
from view_tools import mounted, read

MIB = 1 << 20
USER = 5001


def run(*words: str, code: int = 0, user: int = 0, **more: Any) -> subprocess.CompletedProcess[str]:
    more = {"cwd": top} | ({} if "input" in more else {"stdin": subprocess.DEVNULL}) | more
    told = subprocess.run([f"{public}/cairn", *words], user=user, group=user, extra_groups=(), capture_output=True,
                          text=True, timeout=120, check=False, **more)
    check(told.returncode == code, f"{words}: exit {told.returncode}, {told.stderr}")
    return told


def here(command: str) -> str:
    return str(sh(command, cwd=top))


def names(path: str) -> list[str]:
    return sorted(here(f"find {path} -printf '%P\\n'").split())


def cairn_mount(name: str, *options: str) -> contextlib.AbstractContextManager[str]:
    return mounted(f"{public}/{name}", CAIRN, "mount", "--log", f"{c.root}/{name}.log", *options, c.status()["mds"][0]["addr"])


def agrees_with_du(line: dict[str, Any]) -> None:
    path = line["path"]
    # Versions of du(1) differ in whether a directory has an apparent size.
    expected = [int(here(command).split()[0]) for command in (
        f"du -sx -B1 {path}", f"du -sx --inodes {path}", f"find {path} -type d | wc -l",
        f"find {path} ! -type d -print0 | du -bc --files0-from=- | tail -1")]
    found = [line["stored_bytes"], line["files"] + line["directories"], line["directories"], line["apparent_bytes"]]
    check(found == expected, f"{path}: {found}, and du(1) says {expected}")
    for below in line["subdirectories"]:
        agrees_with_du(below)


def du_counts() -> None:
    here("mkdir -p du/big/in du/small du/empty && cd du && head -c 3M /dev/urandom > big/in/f && ln big/in/f big/link && "
         "echo a > small/a && ln small/a big/a && truncate -s 1G small/sparse && ln -s ../big small/sym && mkfifo pipe && "
         "touch small/$(printf '\\377') && cd small && seq 300 | xargs touch && cd .. && mkdir .snap/old && rm big/link")
    lines = json.loads(run("du", "--json", "--depth", "2", "du", "du/.snap/old", "du/small/sym", "du/big/in/f").stdout)
    check(len(lines) == 4, "one object for each path")
    for line in lines:
        agrees_with_du(line)
    check([d["path"] for d in lines[0]["subdirectories"]] == ["du/big", "du/small", "du/empty"], "largest first")
    text = run("du", "du", "--top", "1").stdout
    check("du/big\n" in text and "du/big/in" not in text and "(2 more" in text, f"--top and the default depth: {text}")
    with mounted(f"{top}/du/empty", "mount", "--bind", f"{top}/du/big"):
        check(json.loads(run("du", "--json", "du").stdout)[0]["directories"] == 4, "a mount below is left out")
    os.chmod(f"{top}/du/big", 0o700)
    told = run("du", "missing", "du", user=USER, code=1)
    check("du/big: Permission denied" in told.stderr and "missing: No such" in told.stderr and "du/small" in told.stdout,
          f"errors are named, and the rest is counted: {told}")


def du_by() -> None:
    here("mkdir -p by/d.dir && cd by && head -c 1M /dev/urandom > a.JPG && ln a.JPG d.dir/link && echo b > b.jpg && echo cc > .c && "
         f"truncate -s 1G d.img && touch core.1 && chown {USER}:0 a.JPG && touch -d '-400 days' a.JPG && "
         "touch -m -d '-30 days' b.jpg && touch -d tomorrow .c")
    stored = int(here("find by ! -type d -print0 | du -c -B1 --files0-from=- | tail -1").split()[0])
    for by, field, expected in (("user", "id", [(USER, 1), (0, 4)]), ("group", "name", [("root", 5)]),
                                ("age", "from_days", [(365, 1), (30, 1), (0, 3)]), ("access", "from_days", [(365, 1), (0, 4)]),
                                ("size", "from_bytes", [(1 << 30, 1), (MIB, 1), (1, 2), (0, 1)]),
                                ("type", "name", [(".jpg", 2), ("", 2), (".img", 1)])):
        (told,) = json.loads(run("du", "--by", by, "--json", "by").stdout)
        check([(row[field], row["files"]) for row in told["categories"] if row["files"]] == expected, f"by {by}: {told}")
        check((told["stored_bytes"], told["apparent_bytes"]) == (stored, 1025 * MIB + 5), f"the totals by {by}: {told}")
    text = run("du", "--by", "type", "--top", "1", "missing", "by", code=1).stdout
    check(".jpg\n" in text and "(2 more" in text and "missing" not in text, f"--top, after an error: {text}")
    for words in (["colour"], ["age", "--fast"], ["age", "--depth", "2"]):
        run("du", "by", "--by", *words, code=2)


def du_sums_do_not_wrap() -> None:
    # The snapshots show 16,384 files of 2^50 bytes, and are quicker to make than so many files.
    here("mkdir huge && cd huge && truncate -s 1P $(seq 128) && cd .snap && mkdir $(seq 128)")
    for more in ([], ["--by", "user"]):
        (told,) = json.loads(run("du", "--json", "huge/.snap", *more).stdout)
        check((told["files"], told["apparent_bytes"]) == (1 << 14, (1 << 64) - 1), f"du {more}: {told['apparent_bytes']} bytes")
    here("cd huge/.snap && rmdir $(seq 128)")


def du_is_fast() -> None:
    def agree(path: str = "fast") -> None:
        for mount in (top, c.mount):
            c.cairn("sync", mount)
        walked, asked = (run("du", "--json", "--depth", "2", path, *more).stdout for more in ([], ["--fast"]))
        check(asked == walked, f"the MDS counts {asked}, and a walk {walked}")

    here("mkdir fast && cd fast && cp -r /usr/include/linux/netfilter . && mkdir own && ln -s own sym && "
         f"truncate -s 1G sparse && echo end >> sparse && chown {USER} own && mkdir .snap/old")
    agree()
    c.cairn("trash", "set", f"{top}/fast", "--keep", "1d")
    for change in ("head -c 9999 /dev/urandom >> netfilter/ipset/ip_set.h", "mv netfilter/ipset own", "rm -r own/ipset",
                   f"{CAIRN} trash restore own/ipset", "truncate -s 1 own/ipset/ip_set.h"):
        sh(change, cwd=f"{c.mount}/fast")
        agree()
    agree("fast/.snap/old")
    check(json.loads(os.getxattr(f"{top}/fast", "cairn.totals"))["directories"] == 4, "the attribute for scripts")
    check(os.listxattr(f"{top}/fast") == [], "a backup would copy the totals")
    told = run("du", "--fast", "--depth", "0", "fast", "fast/own", user=USER, code=1)
    check("only root and its owner" in told.stderr and len(told.stdout.splitlines()) == 2, f"another user: {told}")
    check("leave out --fast" in run("du", "--fast", "fast/.snap", code=1).stderr, "the list of snapshots")


def rm_goes_to_the_trash() -> None:
    here(f"mkdir -p kept/outside && cd kept && touch outside/f && mkdir t && for d in $(seq 20); do mkdir -p t/$d/in && "
         f"touch t/$d/a t/$d/in/b; done && ln -s ../outside t/sym && mkfifo t/pipe && chown -hR {USER} .")
    c.cairn("trash", "set", f"{top}/kept", "--keep", "1d")
    before = names(f"{c.mount}/kept")
    run("rm", "-r", "kept/t/", user=USER)
    check(names(f"{c.mount}/kept") == ["outside", "outside/f"], "another mount sees the removal; no link was followed")
    search = ("audit", "search", "--json", "--path", "/kept/t", "--op", "unlink,rmdir")
    eventually(lambda: len(c.admin(*search).splitlines()) == len(before) - 2, "one audit record for each name")
    callers = {(r["uid"], r["pid"]) for r in map(json.loads, c.admin(*search).splitlines())}
    check([uid for uid, _ in callers] == [USER], f"the audit trail names one process of the user: {callers}")
    run("trash", "restore", "kept/t", user=USER)
    check(names(f"{c.mount}/kept") == before, "one restore undoes the removal")


def rm_leaves_what_rm_leaves() -> None:
    for t in ("ours", "theirs"):
        here(f"mkdir {t} && cd {t} && mkdir -p free/in sticky fixed/in closed/in closed_empty && "
             f"touch free/in/f sticky/own fixed/f fixed/in/f && chown -R {USER} . && touch sticky/foreign && "
             "chown 0 sticky && chmod 1777 sticky && chmod 555 fixed && chmod 0 closed closed_empty")
    told = run("rm", "-r", "ours", user=USER, code=1).stderr
    subprocess.run(["rm", "-rf", "theirs"], cwd=top, user=USER, group=USER, extra_groups=(), capture_output=True, check=False)
    check(names("ours") == names("theirs"), f"{names('ours')} stayed, and after rm(1) {names('theirs')}")
    check(sorted(line.split(": ")[1] for line in told.splitlines()) ==
          ["ours/closed", "ours/fixed/f", "ours/fixed/in", "ours/sticky/foreign"], f"each cause is named once: {told}")

    for t in ("ours_views", "theirs_views"):
        here(f"mkdir -p {t}/shot/in && cd {t} && touch shot/in/f && mkdir shot/.snap/s && "
             f"for kind in kv documents timeseries; do {CAIRN} view create $kind $kind; done && mkdir documents/c && "
             "echo 1 > kv/key && echo {} > documents/c/d.json && echo 'load{host=\"a\"} 1' >> timeseries/input.prom")
    check("Read-only" in run("rm", "-r", "ours_views/shot/.snap/s", code=1).stderr, "a snapshot is read-only")
    run("rm", "-r", "ours_views", code=1)
    here("! rm -rf theirs_views")
    check(names("ours_views") == names("theirs_views"), f"{names('ours_views')}, and after rm(1) {names('theirs_views')}")
    check(names("ours_views/shot/.snap/s") == ["in", "in/f"], "the snapshot stays")


def rm_refuses() -> None:
    here("mkdir -p g/dir g/t/bound g/t/other && touch g/dir/f g/t/f g/a g/b 'g/[a,b]' g/-f && ln -s dir g/sym")
    os.mkdir(f"{public}/local")
    before = names("g")
    for words, text in [(["g"], "use -r"), (["-r", "g/."], "own name"), (["-r", "g/dir/../"], "own name"),
                        (["-r", "g/sym/"], "final slash"), (["g/missing"], "No such"), (["-r", ""], "No such"),
                        (["-rf", top], "root of a mount"), (["-r", f"{public}/local"], "not on a mounted Cairn")]:
        check(text in run("rm", *words, code=1).stderr, f"{words} does not say: {text}")
    run("rm", "-f", "g/missing")
    check(names("g") == before, "nothing was removed")
    run("rm", "--", "-f", "[a,b]", "sym", cwd=f"{top}/g")
    with mounted(f"{top}/g/t/bound", "mount", "--bind", f"{top}/g/dir"), \
            mounted(f"{top}/g/t/other", "mount", "-t", "tmpfs", "none") as other:
        write(f"{other}/f", b"")
        check(run("rm", "-r", "g/t", code=1).stderr.count("is a mount point") == 2, "both mounts are named")
        check(names("g") == ["a", "b", "dir", "dir/f", "t", "t/bound", "t/bound/f", "t/other", "t/other/f"], f"{names('g')}")
    here(f"chown -R {USER} g && chmod 444 g/dir/f")
    keyboard, terminal = pty.openpty()
    check("use -f" in run("rm", "-r", "g/dir", user=USER, stdin=terminal, code=1).stderr, "rm(1) would ask")
    run("rm", "-rf", "g/dir", user=USER, stdin=terminal)
    os.close(keyboard)
    os.close(terminal)


def deep_trees_and_links() -> None:
    here("mkdir -p deep/$(printf 'd/%.0s' $(seq 150)) real/1/in real/2/in && ln -s real link")
    told = here(f"ulimit -n 64 && {CAIRN} du --json deep && {CAIRN} proof create deep {public}/manifest >/dev/null")
    check(json.loads(told)[0]["directories"] == 151, "du and proofs need no descriptor for each level")
    run("rm", "-r", "link/1", "link/2", "link")
    check(names("real") == [] and not os.path.lexists(f"{top}/link"), "paths through a link go before the link")


def rm_is_interrupted() -> None:
    here("mkdir -p stop/a stop/b")
    c.kill("mds", signal.SIGSTOP)
    try:
        with subprocess.Popen([CAIRN, "rm", "-r", f"{top}/stop"], stdin=subprocess.DEVNULL,
                              preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as process:
            eventually(lambda: len(os.listdir(f"/proc/{process.pid}/task")) > 1, "the removal begins")
            process.send_signal(signal.SIGINT)
            check(process.wait(60) == -signal.SIGINT, "the command ends although the MDS hangs")
    finally:
        c.kill("mds", signal.SIGCONT)
    run("rm", "-rf", "stop")
    check(not os.path.exists(f"{c.mount}/stop"), "a second command completes the removal")


def warm_fills_the_cache() -> None:
    files = {"data/small": b"a", "data/in/large": os.urandom(9 * MIB + 5), "listed": os.urandom(300_001)}
    here("mkdir -p data/in && ln -s listed pointer && ln -s ../du data/sym && mkfifo data/pipe && truncate -s 1T data/holes")
    for name, data in files.items():
        write(f"{top}/{name}", data)
    here("ln data/in/large data/link")
    cache = f"disk_cache={c.root}/cache,disk_cache_bytes=64MiB"
    with cairn_mount("cached", "-o", cache) as m:
        told = run("cache", "warm", "data", "--from", "-", "--json", input="\ufeffpointer\r\n\nmissing\n", cwd=m, code=1)
        found = json.loads(told.stdout)
        check(told.stderr == "cairn: missing: No such file or directory\n", f"one error, and no warning: {told.stderr}")
        check(found["files"] == 4 and found["fits"] and found["fetched_bytes"] >= found["read_bytes"] > 9 * MIB, f"{found}")
        check("each mount" in run("cache", "warm", f"{m}/listed", f"{top}/listed", code=1).stderr, "a second mount")
    sh(["flock", f"{c.root}/cache/cairn-disk-cache", "true"], timeout=60)  # until the mount's process has closed it
    with cairn_mount("cached", "-o", cache) as m:
        check(all(read(f"{m}/{name}") == data for name, data in files.items()), "the data after a remount")
        counters = json.loads(run("cache", m, "--json").stdout)
        check(counters["miss_bytes"] == 0 and counters["hit_bytes"] > 9 * MIB, f"all reads are hits: {counters}")
    write(f"{top}/data/more", os.urandom(MIB) * 52)
    with cairn_mount("tiny", "-o", f"disk_cache={c.root}/tiny_cache,disk_cache_bytes=64MiB") as m:
        told = run("cache", "warm", "--json", f"{m}/data")
        check("does not fit" in told.stderr and not json.loads(told.stdout)["fits"], f"too much data: {told}")
    check("-o disk_cache=DIR" in run("cache", "warm", "data", code=1).stderr, "a mount without a cache")
    check("No such" in run("cache", "warm", "--from", "missing", code=1).stderr, "a missing list")
    for words in (["cache"], ["cache", "warm"], ["rm", "-r"], ["du", ".", "--depth", "-1"]):
        run(*words, code=2)


if os.geteuid() != 0:
    skip("acting as another user needs root")
# Other users may be unable to reach the build directory.
with Cluster("bulk", osds=1, replicas=1, osd_size="512MiB") as c, tempfile.TemporaryDirectory() as public:
    os.chmod(public, 0o755)
    shutil.copy(CAIRN, public)
    with cairn_mount("top") as top:
        for part in (du_counts, du_by, du_sums_do_not_wrap, du_is_fast, rm_goes_to_the_trash, rm_leaves_what_rm_leaves, rm_refuses,
                     rm_is_interrupted, deep_trees_and_links, warm_fills_the_cache):
            say(part.__name__.replace("_", " "))
            part()
