#!/usr/bin/env python3
"""Each file of the metadata server's directory is taken away in turn: `cairn up` brings back everything, or changes nothing."""
import os
import re
import shutil
import subprocess

from harness import CAIRN, CAIRN_MDS, Cluster, check, say, sh, write

# What a start writes without changing the metadata: who uses the directory, and LevelDB's diary.
NOTES = {"lock", "LOCK", "LOG", "LOG.old"}


def listing(root):
    """Each file with its size and the time of its last change."""
    found = {}
    for directory, _, files in os.walk(root):
        for name in files:
            if name not in NOTES:
                path = os.path.join(directory, name)
                st = os.stat(path)
                found[os.path.relpath(path, root)] = (st.st_size, st.st_mtime_ns)
    return found


with Cluster("metadata_files", osds=1, replicas=1, osd_size="512MiB") as c:
    mds, aside = f"{c.data}/mds", f"{c.root}/aside"

    def refused(*words):
        before = listing(mds)
        r = subprocess.run([CAIRN, "up", "--data", c.data], capture_output=True, text=True, timeout=180, check=False)
        check(r.returncode == 1 and all(word in r.stderr for word in words), f"refused with {words}: {r}")
        check(listing(mds) == before, f"nothing is changed without {words}")

    def inspect(directory):
        return subprocess.run([CAIRN_MDS, "--inspect", directory], capture_output=True, text=True, check=False)

    def whole():
        with open(f"{c.mount}/file", "rb") as f:
            check(f.read() == b"x" * 100_000, "the file is as it was")

    write(f"{c.mount}/file", b"x" * 100_000)
    write(f"{c.mount}/two\nlines", b"x")
    c.cairn("snapshot", "create", c.mount, "kept")
    os.unlink(f"{c.mount}/two\nlines")
    check(inspect(mds).returncode == 1, "the metadata of a running server is not inspected")
    for _ in range(2):  # a start makes a table of what was in the database's log
        c.down()
        c.up()
    c.down()

    say("--inspect")
    untouched, shown = listing(mds), inspect(mds)
    for part in ('\ndentry 1 "file"', " size=100000 ", '\nversion 1 dentry 1 "two\\x0alines"', " 0 problems\n"):
        check(shown.returncode == 0 and part in shown.stdout, f"{part!r} is shown: {shown.stdout[-2000:]}{shown.stderr}")
    check(listing(mds) == untouched, "it changes nothing")
    check("holds no metadata" in inspect(aside).stderr and not os.path.exists(aside), "a directory that is missing")

    for name in sorted(listing(mds)):
        # The server runs without files of the audit trail: `cairn audit verify` names them (test_audit.py).
        if name == "meta/CURRENT" or name.startswith("audit/"):
            continue
        say(f"without {name}")
        os.rename(f"{mds}/{name}", aside)
        refused(name, "put the file back")
        os.rename(aside, f"{mds}/{name}")

    say("with damaged files")
    manifest = next(name for name in listing(mds) if "MANIFEST" in name and name.startswith("meta/"))
    journal = next(name for name in listing(mds) if name.endswith(".log") and name.startswith("meta/"))
    for name in ("log", manifest, journal):
        os.rename(f"{mds}/meta", aside)
        shutil.copytree(aside, f"{mds}/meta")
        with open(f"{mds}/{name}", "r+b", buffering=0) as f:
            good = os.pread(f.fileno(), 8192, 0)
            os.pwrite(f.fileno(), b"\1" * 8192, 0)
            told = subprocess.run([CAIRN, "up", "--data", c.data], capture_output=True, text=True, timeout=180, check=False)
            os.pwrite(f.fileno(), good, 0)
        check(told.returncode == 1 and "cairn mds restore" in told.stderr and not re.search("replicas|rebuil", told.stderr),
              f"{name}: the remedy is a dump: {told}")
        shutil.rmtree(f"{mds}/meta")
        os.rename(aside, f"{mds}/meta")

    say("without the database, and without all metadata")
    for path, word in ((f"{mds}/meta", "put the directory back"), (mds, "put the directory back")):
        os.rename(path, aside)
        refused(path, word)
        check(not os.path.exists(path), f"{path} is not made anew")
        os.rename(aside, path)

    say("with a new disk for the metadata, and the dumps on another")
    new_disk = f"{c.root}/new_disk"
    os.mkdir(new_disk)
    settings = [f"--set=mds.{s}" for s in (f"data={new_disk}", f"backup={c.data}/backup", "listen=127.0.0.1:0", "metrics_listen=",
                                           "log_bytes=16MiB")]
    started = subprocess.run([CAIRN_MDS, *settings], capture_output=True, text=True, timeout=20, check=False)
    check(started.returncode == 1 and "cairn mds restore" in started.stderr and "new cluster" in started.stderr, f"refused: {started}")
    check(not os.listdir(new_disk), "no cluster is made")
    sh([CAIRN_MDS, *settings, "--restore", f"{c.data}/backup"])

    say("with the metadata of another cluster")
    os.rename(mds, aside)
    shutil.copytree(aside, mds)
    with open(f"{mds}/cluster", "w", encoding="ascii") as f:
        f.write("00000000-0000-4000-8000-000000000000\n")
    refused(mds, "00000000-0000-4000-8000-000000000000", "put the right directory back")
    shutil.rmtree(mds)
    os.rename(aside, mds)

    say("without CURRENT, and without notes")
    os.remove(f"{mds}/meta/CURRENT")
    for directory, _, files in os.walk(mds):
        for name in NOTES.intersection(files):
            os.remove(os.path.join(directory, name))
    c.up()
    whole()
