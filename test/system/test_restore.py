#!/usr/bin/env python3
"""The metadata goes back to a dump, while the OSDs keep what was stored since: what a file gives is what was written to it, or
an error."""
import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

from harness import CAIRN, Cluster, check, eventually, need, say, sh, write
from view_tools import bash, equal, read, redis_gateway

FILES = 8


def content(word, number):
    return f"{word} {number} ".encode() * 20_000


def now():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def remove_while_the_journal_fails(cluster: Cluster, snapshot: str) -> None:
    backup = Path(cluster.data, "backup")
    aside = backup.rename(f"{cluster.root}/aside")
    backup.touch()
    os.rmdir(snapshot)
    eventually(lambda: b"not in the journal yet" in read(f"{cluster.data}/log/mds.log"), "the MDS warns")
    backup.unlink()
    aside.rename(backup)


def clients_outlive_a_restore(cluster: Cluster, dump_file: str) -> None:
    say("a mount and a gateway outlive a restore, and their later writes are durable")
    top = cluster.mount
    for name, view_kind in (("keys", "kv"), ("redis", "kv"), ("docs", "documents"), ("metrics", "timeseries")):
        cluster.cairn("view", "create", view_kind, f"{top}/{name}")
    os.mkdir(f"{top}/docs/c")

    def store(word: str, sample: str) -> None:
        write(f"{top}/plain", word.encode())
        write(f"{top}/keys/{word}", b"1")
        write(f"{top}/docs/c/{word}.json", b"{}")
        bash(top, f"echo '{sample}' | cat >> metrics/input.prom")

    def verify() -> None:
        equal(read(f"{top}/plain"), b"new")
        equal(sorted(os.listdir(f"{top}/shots/.snap")), ["kept", "removed.2.dropped", "removed.3.late"])
        equal(bash(top, "echo keys/* redis/* docs/c/*.json"), "keys/new keys/old redis/new redis/old docs/c/new.json docs/c/old.json\n")
        equal(bash(top, "cat metrics/late/*/????-??-??").split()[1::2], ["3"])

    with redis_gateway(cluster, "/redis") as (_, port, password):
        def redis_set(key: str) -> str:
            return sh(["redis-cli", "-p", str(port), "-a", password, "SET", key, "1"]).strip()

        store("old", "early 1")
        equal(redis_set("old"), "OK")
        os.makedirs(f"{top}/shots/.snap/kept")
        write(f"{top}/shots/file", b"old")
        os.mkdir(f"{top}/shots/.snap/dropped")
        os.mkdir(f"{top}/shots/.snap/late")
        cluster.admin("mds", "dump", dump_file)
        os.rmdir(f"{top}/shots/.snap/dropped")
        bash(top, "echo -n new | dd of=shots/file conv=notrunc,fsync status=none")
        write(f"{top}/keys/old", b"lost")
        stale_reader = os.open(f"{top}/keys/old", os.O_RDONLY)
        for n in range(10):
            store(f"lost{n}", "late 2")
            equal(redis_set(f"lost{n}"), "OK")
        remove_while_the_journal_fails(cluster, f"{top}/shots/.snap/late")
        cluster.kill("mds", signal.SIGTERM)
        cluster.admin("mds", "restore", dump_file)
        cluster.up()
        eventually(lambda: len(cluster.status()["clients"]) >= 2, "both have new sessions")
        write(f"{top}/keys/old", b"same version")
        equal(read(f"{top}/keys/old"), b"same version")
        os.close(stale_reader)
        store("new", "late 3")
        check(redis_set("new") == "OK" or redis_set("new") == "OK", "the gateway fails at most one request")
    verify()
    cluster.down()
    cluster.up()
    verify()


def restore_twice(cluster: Cluster) -> None:
    say("a snapshot that one restore drops and the next one brings back is renamed")
    shots = f"{cluster.mount}/shots"
    older = os.listdir(f"{shots}/.snap")
    cluster.admin("mds", "dump", f"{cluster.root}/without")
    os.mkdir(f"{shots}/.snap/between")
    cluster.admin("mds", "dump", f"{cluster.root}/with")
    cluster.set_mds(meanwhile=lambda: cluster.admin("mds", "restore", f"{cluster.root}/without"))  # no OSD serves this one
    check("no longer waits for osd.9" in cluster.admin("osd", "out", "9"), "the wait can end for an OSD that is newer than the dump")
    for name, newer in (("with", ["between"]), ("without", []), ("with", ["removed.4.between"])):
        cluster.down()
        cluster.admin("mds", "restore", f"{cluster.root}/{name}")
        cluster.up()
        equal(sorted(os.listdir(f"{shots}/.snap")), sorted(older + newer))


need("redis-cli")
with Cluster("restore", osds=3, replicas=2, osd_size="512MiB") as c:
    dump = f"{c.root}/dump"

    def path(kind, number):
        return f"{c.mount}/{kind}{number}"

    for i in range(FILES):
        for kind in ("kept", "rewritten", "deleted"):
            write(path(kind, i), content(kind, i))
    say("a dump")
    check("all metadata" in c.admin("mds", "dump", dump), "it says what it has done")
    check(os.listdir(f"{c.data}/backup"), "the server keeps it, too")
    os.mkfifo(f"{c.root}/fifo")
    os.symlink(dump, f"{c.root}/link")
    os.symlink(dump, f"{c.root}/other.new")
    for name, node in (("fifo", "fifo"), ("link", "link"), ("other", "other.new")):
        mode = os.lstat(f"{c.root}/{node}").st_mode
        told = subprocess.run([CAIRN, "mds", "dump", f"{c.root}/{name}", "--data", c.data], capture_output=True, text=True, check=False)
        check(told.returncode == 1 and f"{node}: not a regular file" in told.stderr, f"only a regular file is replaced: {told}")
        check(os.lstat(f"{c.root}/{node}").st_mode == mode, f"{node} stays")

    say("one OSD is away from now on, and what it has gets old")
    c.kill("osd1")
    for i in range(FILES):
        with open(path("rewritten", i), "r+b") as f:
            f.write(content("REWRITTEN", i))
            f.flush()
            os.fsync(f.fileno())
        os.remove(path("deleted", i))
        write(path("later", i), content("later", i))
    running = subprocess.run([CAIRN, "mds", "restore", dump, "--data", c.data], capture_output=True, text=True, check=False)
    check(running.returncode == 1 and "stop it first" in running.stderr, f"a running cluster is left alone: {running}")
    c.down()

    say("back to the dump")
    check("Start the cluster again" in c.admin("mds", "restore", dump), "it says how to go on")
    c.up()
    check(not [n for n in os.listdir(c.mount) if n.startswith("later")], "what came later has no name")
    for i in range(FILES):
        with open(path("kept", i), "rb") as f:
            check(f.read() == content("kept", i), f"kept{i} is as it was")
        with open(path("rewritten", i), "rb") as f:
            check(f.read() == content("REWRITTEN", i), f"rewritten{i} is read from the newest copy")
        try:
            with open(path("deleted", i), "rb") as f:
                check(f.read() == content("deleted", i), f"deleted{i} is as it was, or fails")
        except OSError:
            pass
        write(path("new", i), content("new", i))
    for i in range(FILES):
        with open(path("new", i), "rb") as f:
            check(f.read() == content("new", i), f"new{i} has its own data")

    say("an old copy of the metadata that was started by hand is found out")
    c.down()
    shutil.copytree(f"{c.data}/mds", f"{c.root}/copy")
    c.up()
    c.kill("osd3")
    for i in range(FILES):
        with open(path("kept", i), "r+b") as f:
            f.write(content("KEPT", i))
            f.flush()
            os.fsync(f.fileno())
    c.down()
    shutil.rmtree(f"{c.data}/mds")
    os.rename(f"{c.root}/copy", f"{c.data}/mds")
    c.up()
    for i in range(FILES):
        with open(path("kept", i), "rb") as f:
            check(f.read() == content("KEPT", i), f"kept{i} is read from the newest copy")

    clients_outlive_a_restore(c, dump)
    restore_twice(c)

    say("what was stored since the dump stays")
    for words in ([], ["--repair"], []):
        found = subprocess.run([CAIRN, "fsck", "--json", *words, "--data", c.data], capture_output=True, text=True, check=False)
        found = json.loads(found.stdout)
        check(found["chunks_of_newer_metadata"] >= FILES, f"the chunks of later files are there: {found}")
        check("leaked" not in [f["trouble"] for f in found["findings"]], f"none of them is taken for a leaked one: {found}")
    say("all copies are equal")
    eventually(c.whole, "every group has all its copies")
    # Groups that are scrubbed within the second of the command do not show that it came later.
    before = now()
    began = eventually(lambda: now() > before and now(), "a second has passed")
    c.admin("scrub", "start")

    def scrubbed():
        status = json.loads(c.admin("scrub", "status", "--json"))
        return status["groups_left"] == 0 and (status["last_done"] or "") >= began and status

    check(eventually(scrubbed, "every group is scrubbed", 120)["errors_found"] == 0, "the scrub finds no difference")
