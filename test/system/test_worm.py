#!/usr/bin/env python3
"""`cairn worm` on two mounts and over S3: root cannot undo a seal, and no accepted write is lost."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import errno
import io
import json
import os

from harness import CAIRN, Cluster, check, error_of, eventually, fails, fingerprint, need, same, say, sh
from s3_tools import gateway, refused
from view_tools import another_mount, read

DENIED = "not permitted"


def make(top: str, keep: str = "1d", after: str = "1h") -> None:
    os.makedirs(top)
    c.cairn("worm", "set", top, "--keep", keep, "--after", after)


def listed(path: str, field: str = "state") -> dict[str, object]:
    return {row["path"]: row[field] for row in map(json.loads, c.cairn("worm", "ls", path, "--json").splitlines())}


def root_cannot_undo_a_seal() -> None:
    make("w", after="2s")
    sh("mkdir -p in/a; echo 1 | tee in/a/f out; mv in w/new; mv w/new w/d", cwd=other)
    fd = os.open("w/log", os.O_RDWR | os.O_CREAT)
    os.write(fd, b"buffered")
    eventually(lambda: listed("w") == {"w/d/a/f": "sealed", "w/log": "sealed"}, "both files are sealed")
    check(error_of(os.write, fd, b"late") == errno.EPERM and read(f"{other}/w/log") == b"buffered", "the open file")
    os.close(fd)
    before = fingerprint("w")
    for mount in (c.mount, other):
        for command in ("chattr -i w/log", "echo >w/log", "rm -r w", "mv out w/log", "chmod 0 w/log",
                        "mv w/log w/old", "mv w/d w/e", "mv w v"):
            fails(command, DENIED, cwd=mount)
    same(before, fingerprint("w"), "the tree")
    check("/w/d/a/f" in c.admin("audit", "search", "--op", "worm-seal"), "the seal is recorded")


def only_the_cluster_key_releases() -> None:
    key = f"{c.root}/admin.key"
    c.admin("key", "create", "operator", key, "--role", "admin")
    ends = listed("w", "until")
    c.cairn("worm", "seal", "w", "--for", "1s", "--key", key)
    c.cairn("worm", "seal", "w/log", "--for", "forever", "--key", key)
    check(listed("w", "until") == ends | {"w/log": None}, "a retention only grows")
    fails(f"{CAIRN} worm release w --key {key}", "cluster's key")
    c.cairn("trash", "set", "w", "--keep", "1d")
    c.cairn("worm", "release", "w")
    sh(f"rm w/log && {CAIRN} trash restore w/log")
    fails("echo >w/log", DENIED)
    sh("rm -r w", cwd=other)
    check(c.admin("worm", "status", "--json").strip() == "[]", "the rule ends with its directory")


def bad_requests() -> None:
    sh(f"mkdir -p full/empty; {CAIRN} view create kv keys")
    make("outer")
    check("2557d" in c.cairn("worm", "set", "outer", "--keep", "7y"), "leap days count")
    sh("mkdir outer/inner full/.snap/one")
    for words, says in (("worm set full --keep 1d", "cairn cp"), ("worm set full/empty", "--keep"),
                        ("worm set . --keep 1d", "root"), ("worm set keys --keep 1d", "views"),
                        ("worm set outer/inner --keep 1d", "lies in"), ("worm set outer --keep 6m", "min"),
                        ("worm seal full", "not in a write-once"), ("snapshot clone full@one outer/c", "write-once")):
        fails(f"{CAIRN} {words}", says)
    c.cairn("readonly", "set", ".")
    fails(f"{CAIRN} worm set full/empty --keep 1d", "read-only")
    c.cairn("worm", "set", "outer", "--keep", "1d")  # its times can still change
    c.cairn("readonly", "unset", ".")


def rollback_and_expiry() -> None:
    make("home/w", keep="10d")
    sh(f"echo 1 | tee home/f home/w/f; {CAIRN} worm seal home/w; mkdir home/.snap/one; rm home/f")
    c.cairn("snapshot", "rollback", "home", "one")
    sh(f"rm home/f; echo 2 >home/w/new; {CAIRN} expire set home --after 1d")
    before = fingerprint("home")
    fails(f"{CAIRN} snapshot rollback home one", "write-once")
    same(before, fingerprint("home"), "the tree after a refused rollback")
    for within, due in (("9d", False), ("11d", True)):
        check(("w/f" in c.cairn("expire", "ls", "home", "--within", within)) == due, f"expiry within {within}")


def a_bucket() -> None:
    make("s3/records")
    with gateway(c) as served:
        s3, one, parts = served.s3, {"Bucket": "records", "Key": "a/one"}, {"Bucket": "records", "Key": "parts"}
        for body in (b"draft", b"final"):
            s3.put_object(**one, Body=body)
        parts["UploadId"] = s3.create_multipart_upload(**parts)["UploadId"]
        tag = s3.upload_part(**parts, PartNumber=1, Body=b"part")["ETag"]
        check(c.cairn("worm", "seal", "s3/records") == "Sealed 1 file.\n", "an unfinished upload is left out")
        s3.complete_multipart_upload(**parts, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": tag}]})
        for _ in ("without versioning", "with versioning"):
            refused("AccessDenied", s3.put_object, **one, Body=b"forged")
            refused("AccessDenied", s3.delete_object, **one)
            check(s3.get_object(**one)["Body"].read() == b"final", "the object stays")
            s3.put_bucket_versioning(Bucket="records", VersioningConfiguration={"Status": "Enabled"})
        c.cairn("worm", "release", "s3/records")
        s3.put_object(**one, Body=b"next")

        make("s3/mixed/w")
        large = os.urandom(9 << 20)  # two parts
        s3.upload_fileobj(io.BytesIO(large), "mixed", "w/large")
        check(read("s3/mixed/w/large") == large, "an upload in parts into a write-once directory inside a bucket")


need("chattr")
with Cluster("worm", osds=1, replicas=1, osd_size="512MiB") as c, \
        another_mount(c, "other", "-o", "batch,parallel") as other, contextlib.chdir(c.mount):
    for part in (root_cannot_undo_a_seal, only_the_cluster_key_releases, bad_requests, rollback_and_expiry, a_bucket):
        say(part.__name__.replace("_", " "))
        part()
