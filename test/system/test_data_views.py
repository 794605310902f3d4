#!/usr/bin/env python3
"""Document views and key-value views, with ordinary tools on two mounts and with Redis clients."""
import contextlib
import json
import os
import random
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import view_documents
import view_kv
import view_quotas
from harness import CAIRN, Cluster, check, need, say, sh
from view_tools import another_mount, equal, fails, load, read, save

need("jq", "pgrep", "vim", "rsync", "setfacl", "setfattr", "chattr", "redis-cli", "redis-benchmark")
with Cluster("data_views", osds=1, replicas=1) as c:
    a = c.mount
    for kind, name in (("documents", "docs"), ("kv", "kv"), ("kv", "redis")):
        c.cairn("view", "create", kind, f"{a}/{name}")

    def race_with_rmdir(kind: str, name: str, text: bytes) -> None:
        os.mkdir(f"{a}/raced")
        os.setxattr(f"{a}/raced", "user.cairn.kind", kind.encode())
        with open(f"{b}/raced/{name}", "ab", buffering=0) as f, ThreadPoolExecutor(1) as pool:
            removal = pool.submit(os.rmdir, f"{a}/raced")
            time.sleep(random.random() * 0.003)  # varies the order
            try:
                f.write(text)
                os.fsync(f.fileno())
                check(removal.exception(), f"a {kind} view was removed together with an acknowledged save")
            except OSError:
                with contextlib.suppress(OSError):
                    f.close()
        if removal.exception():
            c.cairn("view", "rm", "--delete", f"{a}/raced")

    with another_mount(c, "second") as b, another_mount(c, "raw", "-o", "noviews") as raw:
        say("a view that the kernel knows only from a listing hides its state")
        equal([os.listdir(entry.path) for entry in os.scandir(b)], [[], [], []])
        for case in view_documents.CASES:
            say(case.__name__.replace("_", " "))
            os.mkdir(f"{a}/docs/{case.__name__}")
            case(f"{a}/docs/{case.__name__}", f"{b}/docs/{case.__name__}")
        for case in view_documents.RAW_CASES:
            say(case.__name__.replace("_", " "))
            os.mkdir(f"{a}/docs/{case.__name__}")
            case(*(f"{mount}/docs/{case.__name__}" for mount in (a, b, raw)))
        for case in view_kv.CASES:
            say(case.__name__.replace("_", " "))
            case(f"{a}/kv", f"{b}/kv")
        for case in view_quotas.CASES:
            say(case.__name__.replace("_", " "))
            os.mkdir(f"{a}/limited")
            case(c, f"{a}/limited", f"{b}/limited")
            sh(f"rm -r {a}/limited")
        say("the end of a mount commits only closed keys")
        view_kv.the_end_of_a_mount_commits_only_closed_keys(c, f"{a}/kv")
        view_kv.the_end_of_a_mount_does_not_cancel_a_last_line(c)
        say("Redis clients")
        view_kv.redis_clients(c, "/redis", f"{b}/redis")
        view_kv.redis_follows_its_path(c)
        equal([v["kind"] for v in json.loads(c.admin("view", "ls", "--json"))], ["documents", "kv", "kv"])

        say("a view that is made anew in the same directory works on the other mount")
        c.cairn("view", "create", "kv", f"{a}/again")
        save(f"{b}/again/key", b"old")
        for key, lists_first in (("key", False), ("other", True)):
            os.setxattr(f"{a}/again", "user.cairn.kind", b"delete")
            c.cairn("view", "create", "kv", f"{a}/again")
            save(f"{a}/again/{key}", b"new")
            check(not lists_first or key in os.listdir(f"{b}/again"), "the first listing shows the new view")
            equal(read(f"{b}/again/{key}"), b"new")
        c.cairn("view", "rm", "--delete", f"{a}/again")

        say("an rmdir loses no acknowledged save")
        for kind, name, text in (("documents", "x.json", b"1"), ("kv", "x", b"1"), ("timeseries", "input.prom", b"x 1\n")):
            for _ in range(20):
                race_with_rmdir(kind, name, text)

        say("a refused removal deletes nothing")
        kept = f"{a}/kept/v"
        sh(f"mkdir {a}/kept; {CAIRN} view create documents {kept}; cd {kept}; mkdir a b c; for d in . *; do echo [] >$d/1.json; done")
        for on, off in ((f"chattr +i {a}/kept", f"chattr -i {a}/kept"),
                        *((f"{CAIRN} readonly set {kept}/{d}", f"{CAIRN} readonly unset {kept}/{d}") for d in "ac")):
            sh(f"{on} && ! {CAIRN} view rm --delete {kept} && {off}")
            equal([load(f"{kept}/{d}/1.json") for d in ".abc"], [[]] * 4)
        sh(f"{CAIRN} view create documents ../other; echo [] >../other/1.json; mkdir m; mount --bind ../other m", cwd=kept)
        sh(f"! {CAIRN} view rm --delete {kept}; refused=$?; umount m; rmdir m; exit $refused", cwd=kept)
        sh(f"test -f other/1.json && {CAIRN} view rm --delete other", cwd=f"{a}/kept")
        sh(f"{CAIRN} snapshot create v s && ! {CAIRN} view rm v/.snap/s && {CAIRN} snapshot rm v s", cwd=f"{a}/kept")
        sh(f"ln -s v ../link && ! {CAIRN} view rm --delete ../link && ! {CAIRN} view rm --delete . && rm ../link 1.json", cwd=kept)
        sh(f"{CAIRN} view rm --delete {kept} && rmdir {a}/kept")

        say("a mount without views refuses to remove a view")
        mark = os.getxattr(f"{raw}/kv", "user.cairn.kind")
        for flags in (["--delete"], []):
            refused = subprocess.run([CAIRN, "view", "rm", *flags, f"{raw}/kv"], capture_output=True, text=True, check=False)
            equal(os.getxattr(f"{raw}/kv", "user.cairn.kind"), mark)
            equal((refused.returncode, "noviews" in refused.stderr), (1, True))

        say("a damaged log gives errors, never older data; documents stay readable")
        save(f"{a}/docs/d.json", {})
        for view in ("docs", "kv"):
            log = bytearray(read(f"{raw}/{view}/.cairn/log.1"))
            log[-1] ^= 1
            save(f"{raw}/{view}/.cairn/log.1", bytes(log))
    c.down()
    c.up()
    fails("EIO", read, f"{a}/kv/n")
    fails("EIO", read, f"{a}/docs/.changes.jsonl")
    equal((load(f"{a}/docs/d.json"), read(f"{a}/redis/counter")), ({}, b"200"))

    say("views go")
    fails("EINVAL", os.setxattr, f"{a}/redis", "user.cairn.kind", b"")
    fails("ENOTEMPTY", os.rmdir, f"{a}/redis")
    sh(f"rm -r {a}/redis {a}/docs/ordinary_tools_save_documents")
    for name in ("docs", "kv"):
        c.cairn("view", "rm", "--delete", f"{a}/{name}")
    equal((os.listdir(a), json.loads(c.admin("view", "ls", "--json"))), ([], []))
