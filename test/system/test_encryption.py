#!/usr/bin/python3
"""Encryption at rest: no disk shows a name or a content, and no change of keys loses either."""
import glob
import os
import shutil
import subprocess

import stores
from harness import CAIRN, CAIRN_MDS, CAIRN_OSD, Cluster, check, eventually, fingerprint, same, say, sh, write
from s3_encryption import s3_claims_no_encryption, s3_confirms_encryption

MARK = "q7Zk2xWv9JpLr4Tn"
KEY_HEADER = b"\x89KeyI\0\1CairnCryptv1\n"


def refused(command: list[str], reason: str) -> None:
    told = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    check(told.returncode != 0 and reason in told.stderr, f"{command} must fail with '{reason}': {told.stderr}")


def fill(cluster: Cluster, name: str) -> None:
    top = f"{cluster.mount}/{name}"
    os.mkdir(top)
    for size in (1, 300, 200_000):  # through the OSD's log, and past it
        write(f"{top}/{MARK}{size}", MARK.encode() * size)
    os.symlink(MARK, f"{top}/link")
    os.setxattr(top, "user.note", MARK.encode())
    cluster.admin("audit", "verify")  # moves the records into files
    cluster.admin("mds", "dump", f"{cluster.root}/export")


def revealing(cluster: Cluster) -> set[str]:
    """The files that show MARK, or that hold compressed records without encryption."""
    found = set()
    for path in glob.glob(f"{cluster.data}/**", recursive=True):
        if not os.path.isfile(path) or os.path.getsize(path) == 0:
            continue
        with open(path, "rb") as f:
            compressed = path.endswith((".ldb", ".dump", ".trail"))
            if (compressed and f.read(len(KEY_HEADER)) != KEY_HEADER) or stores.find(path, MARK.encode()) is not None:
                found.add(os.path.relpath(path, cluster.data))
    return found


def key_lines(path: str) -> list[str]:
    with open(path, encoding="ascii") as f:
        return [line for line in f if not line.startswith("#")]


def new_key(path: str) -> str:
    sh([CAIRN, "key", "new", "--disk", path])
    return path


def keys_in_use(cluster: Cluster) -> set[str | None]:
    status = cluster.status()
    return {daemon["disk_key"] for daemon in status["mds"] + status["osds"]}


def hangs(command: list[str], seconds: float) -> bool:
    """Leaves such a process running, because no signal ends its wait for a mount."""
    try:
        subprocess.Popen(command, stdout=subprocess.DEVNULL).wait(seconds)
    except subprocess.TimeoutExpired:
        return True
    return False


def encrypted_cluster() -> None:
    c = Cluster("encryption", osds=2, replicas=2, osd_size="512MiB")
    key, other = new_key(f"{c.root}/disk.key"), new_key(f"{c.root}/other.key")
    up = [CAIRN, "up", "--data", c.data]
    refused([*up, "--disk-key", key + ".missing"], "cairn key new --disk")
    c.options += ["--disk-key", key]
    with c:
        s3_confirms_encryption(c, MARK.encode())
        fill(c, "first")
        before = fingerprint(c.mount)
        say("all daemons are killed, and start with a new key as a group")
        for name in ("mds", "osd1", "osd2"):
            c.kill(name)
        c.cairn("key", "rotate", key)
        new, old = key_lines(key)
        c.admin("up", "--mds", "2")
        eventually(lambda: keys_in_use(c) == {new.split(":")[1]}, "all daemons report the new key")
        c.down()
        check(not (found := revealing(c)), f"plain data in {found}")

        say("only the new key opens the data")
        write(other, old.encode())
        trail = [CAIRN, "audit", "verify", "--dir", f"{c.data}/mds/audit"]
        for command, option in (([CAIRN_OSD, "--check", f"{c.data}/osd1"], "--set=osd.disk_key="),
                                ([CAIRN_MDS, "--inspect", f"{c.data}/mds2"], "--set=mds.disk_key="), (trail, "--disk-key=")):
            refused(command, "is encrypted with the disk key " + new.split(":")[1])
            refused([*command, option + other], "which is not in " + other)
            sh([*command, option + key])
        refused([*up, "--disk-key", other], "which is not in " + other)
        refused([*up, "--disk-key", f"{c.data}/key"], "not a disk key")
        refused([*up, "--disk-key", shutil.copy(key, c.data)], "move it to another disk")
        write(key, new.encode())
        c.up()
        same(before, fingerprint(c.mount), "without the old key")
        c.admin("audit", "verify")
        c.down()

        say("a dump from before the rotation is restored")
        c.admin("mds", "restore", max(glob.glob(f"{c.data}/backup/*.dump")))
        c.up()
        same(before, fingerprint(c.mount), "after the restore")

        say("cairn up starts the MDS while the mount waits for it")
        for path in glob.glob(f"{c.data}/run/mds*.pid"):
            c.kill(os.path.basename(path).removesuffix(".pid"))
        eventually(lambda: hangs(["stat", "--cached=never", c.mount], 0.5), "the mount's lease ends")
        check(not hangs([CAIRN, "up", "--data", c.data], 30), "cairn up waits for the mount")
        c.admin("audit", "verify")


def converted_cluster() -> None:
    with Cluster("encryption-later", osds=1, replicas=1, osd_size="512MiB") as c:
        key = new_key(f"{c.root}/disk.key")
        fill(c, "plain")
        found = revealing(c)
        check({"osd1/block", "osd1/log", "mds/log"} <= found and any(name.endswith(".trail") for name in found),
              f"the search finds plain data: {found}")
        refused([CAIRN, "up", "--data", c.data, "--disk-key", key], "was made without --disk-key")

        say("a running cluster gets a key from a command")
        write(f"{c.data}/cairn.conf", "".join(f'[{s}]\ndisk_key_command = "cat {key}"\n' for s in ("mds", "osd")).encode())
        c.kill("mds")
        c.up()
        eventually(lambda: "not encrypted: osd.1" in c.admin("status"), "the status names the plain OSD")
        s3_claims_no_encryption(c)
        fill(c, "mixed")
        before = fingerprint(c.mount)
        c.admin("osd", "add")
        c.admin("osd", "out", "1")
        remove = [CAIRN, "osd", "rm", "1", "--data", c.data]
        eventually(lambda: subprocess.run(remove, capture_output=True, check=False).returncode == 0, "osd.1 is empty", 120)
        c.down()
        refused([CAIRN_OSD, f"--set=osd.data={c.data}/osd1", f"--set=osd.disk_key={key}", "--set=osd.metrics_listen="],
                "was created without encryption")
        shutil.rmtree(f"{c.data}/osd1")
        check(not (found := revealing(c)), f"plain data in {found}")
        c.up()
        same(before, fingerprint(c.mount), "after the conversion")
        c.admin("audit", "verify")


encrypted_cluster()
converted_cluster()
