#!/usr/bin/env python3
"""A mount that has rested uses its files without the MDS, and still sees each change."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import signal
from pathlib import Path
from typing import Any

from harness import SHORT_LEASE, Cluster, check, eventually, fingerprint, same, say, sh


def client(mount: Path) -> Any:
    return next(entry for entry in c.status()["clients"] if entry["mount"] == str(mount))


with Cluster("metadata_cache", osds=1, replicas=1, osd_size="512MiB", settings=SHORT_LEASE) as c:
    writer = Path(c.mount)
    sh(["cp", "-r", "/usr/include/linux/netfilter", writer / "tree"])
    sizes = {Path(c.root) / size: size for size in ("1MiB", "16KiB", "0")}
    for mount, size in sizes.items():
        mount.mkdir()
        c.cairn("mount", "-o", f"noatime,metadata_cache={size}", c.status()["mds"][0]["addr"], mount)
        before = fingerprint(mount / "tree")
    kept, small, none = sizes

    say("the setting limits the unused leases")
    eventually(lambda: client(none)["leases"] == 0 and client(small)["leases"] <= 16, "unused leases go back", 120)
    session = client(kept)
    check(session["leases"] >= len(before), f"the large cache has lost files: {session}")

    say("cached files need no MDS")
    c.kill("mds", signal.SIGSTOP)
    try:
        sh("cat tree/*.h tree/ipset/*.h > /dev/null && ! test -e tree/absent", cwd=kept, timeout=10)
    finally:
        c.kill("mds", signal.SIGCONT)

    say("a paused mount loses its cache, and not its session")
    os.kill(session["pid"], signal.SIGSTOP)
    try:
        sh("echo new | dd of=nf_log.h conv=notrunc && rm nf_nat.h && touch absent", cwd=writer / "tree")
    finally:
        os.kill(session["pid"], signal.SIGCONT)
    c.cairn("sync", writer)
    same(fingerprint(writer / "tree"), fingerprint(kept / "tree"), "the tree after the pause")
    check(client(kept)["id"] == session["id"], "the session was expired")

    say("a removed file stays readable")
    for remover, name in ((writer, "ip_set.h"), (kept, "ip_set_list.h")):
        with open(kept / "tree/ipset" / name, "rb") as opened:
            (remover / "tree/ipset" / name).unlink()
            check(os.fstat(opened.fileno()).st_nlink == 0 and opened.read() != b"", "the MDS has freed an open file")
    sh(["umount", *sizes])
