"""Cases for views under a quota. Each gets the cluster, and one new directory through two mounts."""
import os

from harness import eventually
from view_tools import equal, fails, lines, load, read, save


def limit(cluster, quota, size="1GiB", inodes=1000):
    cluster.admin("quota", "set", quota, "--size", size, "--inodes", str(inodes))


def a_view_that_does_not_fit_is_not_made(cluster, a, b):
    os.mkdir(f"{a}/v")
    for kind, inodes in ((b"documents", 1), (b"kv", 1), (b"timeseries", 3)):
        limit(cluster, a, inodes=inodes)
        fails("EDQUOT", os.setxattr, f"{a}/v", "user.cairn.kind", kind)
        equal(os.listdir(f"{b}/v"), [])
    cluster.cairn("view", "create", "documents", f"{a}/v")
    fails("EDQUOT", os.mkdir, f"{a}/v/nested")
    equal(os.listdir(f"{b}/v"), [])


def a_refused_first_save_leaves_the_collection_readable(cluster, a, b):
    cluster.cairn("view", "create", "documents", f"{a}/v")
    for inodes in range(2, 6):
        limit(cluster, a, inodes=inodes)
        fails("EDQUOT", save, f"{a}/v/d.json", {})
        equal((os.listdir(f"{a}/v"), os.listdir(f"{b}/v")), ([], []))


def views_outlast_a_full_quota(cluster, a, b):
    for kind in ("documents", "kv", "timeseries"):
        cluster.cairn("view", "create", kind, f"{a}/{kind}")
    names = [f"{i:0200}" for i in range(10)]  # their removals need more than one block of the log
    save(f"{a}/documents/.all.jsonl", "".join(f'{{"id": "{name}"}}\n' for name in names).encode(), "ab")
    save(f"{a}/kv/k", b"old")
    save(f"{a}/timeseries/input.prom", b"m 1\n", "ab")
    writes = [(f"{a}/documents/d.json", {}), (f"{a}/kv/k", bytes(5000)),
              (f"{a}/timeseries/input.prom", b"".join(b'm{i="%d"} 1\n' % i for i in range(999)), "ab")]

    limit(cluster, a, "4KiB", 1)
    for write in writes:
        fails("EDQUOT", save, *write)
    os.chmod(f"{a}/documents/{names[0]}.json", 0o600)
    for name in names[1:]:
        os.remove(f"{a}/documents/{name}.json")
    equal((lines(f"{b}/documents/.all.jsonl"), read(f"{b}/kv/k"), load(f"{b}/timeseries/.query/count(m)")),
          ([{"id": names[0]}], b"old", 1))

    limit(cluster, a)
    for write in writes:
        save(*write)
    equal((read(f"{b}/kv/k"), load(f"{b}/timeseries/.query/count(m)")), (bytes(5000), 1000))
    eventually(lambda: load(f"{b}/documents/.status.json")["documents"] == 2, "the catalog has the removals")
    cluster.cairn("view", "rm", "--delete", f"{a}/timeseries")


def retention_without_room_leaves_samples_readable(cluster, a, b, quota=None):
    cluster.cairn("view", "create", "timeseries", f"{a}/v")
    save(f"{a}/v/input.prom", b"m 1 1000000000000\n", "ab")
    save(f"{a}/v/.compact", b"1")
    save(f"{a}/v/input.prom", b"m 2\n", "ab")
    limit(cluster, quota or a, "1MiB")
    save(f"{a}/v/settings.json", b'{"retention": "2d"}'.ljust(1000), "r+b")
    fails("EDQUOT", save, f"{a}/v/.compact", b"1")
    day = f"{b}/v/m/{{}}/2001-09-09"
    equal(read(day).split(), [b"1000000000000", b"1"])
    limit(cluster, quota or a)
    save(f"{a}/v/.compact", b"1")
    fails("ENOENT", read, day)
    cluster.cairn("view", "rm", "--delete", f"{a}/v")


def retention_heeds_the_quota_of_a_user(cluster, a, b):
    uid = os.geteuid() or 61001  # root has no limits
    os.mkdir(f"{a}/v")
    os.chown(f"{a}/v", uid, -1)
    retention_without_room_leaves_samples_readable(cluster, a, b, f"--user={uid}")
    cluster.admin("quota", "rm", f"--user={uid}")


CASES = [a_view_that_does_not_fit_is_not_made, a_refused_first_save_leaves_the_collection_readable,
         views_outlast_a_full_quota, retention_without_room_leaves_samples_readable,
         retention_heeds_the_quota_of_a_user]
