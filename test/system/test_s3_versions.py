#!/usr/bin/python3
"""Versions, tags, lifecycle rules and object lock through several gateways, beside a mount of the same files."""
import concurrent.futures
import contextlib
import fcntl
import glob
import os
import random
import subprocess
from collections.abc import Iterator

import botocore.exceptions

from harness import CAIRN, Cluster, check, error_of, eventually, reserved_port, say, sh, write
from s3_tools import gateway, refused

DAY_NS = 86400 * 10**9
NAME_LOCKS, FIRST_KEY_LOCK = 4096, 2**33  # tools/gateway/s3/README.md
EXPIRED = {"Date": "2020-01-01T00:00:00Z"}


class Bucket:
    """Writes through one gateway, and reads through the other."""

    def __init__(self, name: str, versioning: str = "Enabled", **more: bool) -> None:
        self.name, self.top = name, f"{c.mount}/s3/{name}"
        s3.create_bucket(Bucket=name, **more)
        if versioning:
            self.set(versioning)

    def set(self, status: str) -> None:
        two.s3.put_bucket_versioning(Bucket=self.name, VersioningConfiguration={"Status": status})

    def at(self, key: str, version: str = "") -> dict[str, str]:
        return {"Bucket": self.name, "Key": key, **({"VersionId": version} if version else {})}

    def put(self, key: str, body: bytes = b"x", **more: str) -> str:
        return s3.put_object(**self.at(key), Body=body, **more).get("VersionId", "null")

    def get(self, key: str, version: str = "") -> bytes:
        return two.s3.get_object(**self.at(key, version))["Body"].read()

    def delete(self, key: str, version: str = "") -> str:
        return s3.delete_object(**self.at(key, version))["VersionId"]

    def tags(self, key: str, version: str = "") -> dict[str, str]:
        return {t["Key"]: t["Value"] for t in two.s3.get_object_tagging(**self.at(key, version))["TagSet"]}

    def pages(self, **query: object) -> Iterator[dict]:
        return two.s3.get_paginator("list_object_versions").paginate(Bucket=self.name, **query)

    def listed(self, kind: str = "Versions", **query: object) -> list[tuple[str, str, bool]]:
        return [(v["Key"], v["VersionId"], v["IsLatest"]) for page in self.pages(**query) for v in page.get(kind, [])]

    def bodies(self, key: str) -> list[bytes]:
        return [self.get(key, version) for _, version, _ in self.listed(Prefix=key)]

    def history(self, key: str) -> str:
        return f"{self.top}/.cairn-s3/versions/.cairn-s3/{key}"

    def age(self, key: str, days: int) -> None:
        for path in glob.glob(self.history(key) + "/*"):
            since, rest = os.path.basename(path).split(".", 1)
            os.rename(path, f"{self.history(key)}/{int(since) - days * DAY_NS}.{rest}")

    def rules(self, *rules: dict) -> None:
        whole = [{"ID": str(n), "Status": "Enabled", "Filter": {}, **rule} for n, rule in enumerate(rules)]
        s3.put_bucket_lifecycle_configuration(Bucket=self.name, LifecycleConfiguration={"Rules": whole})


def pages_continue_after_names_that_are_not_utf8() -> None:
    for b in (Bucket("latin", ""), Bucket("latin-versions")):
        # The replacement character sorts after two of these, and before two.
        for name in (b"a\xe9", b"a\xea", b"a\xfc", b"a\xfd", b"z"):
            write(b.top.encode() + b"/" + name, b"x")
        for form, kind in (("list_objects", "Contents"), ("list_object_versions", "Versions")):
            pages = s3.get_paginator(form).paginate(Bucket=b.name, PaginationConfig={"PageSize": 1, "MaxItems": 9})
            keys = [row["Key"] for page in pages for row in page.get(kind, [])]
            check(keys == ["a\ufffd"] * 4 + ["z"], f"{form} of {b.name}: {keys}")


def versions_agree_with_a_model() -> None:
    b, dice, status = Bucket("model", ""), random.Random(3), "Enabled"
    # For each key: the id and the body of each version, newest first. A marker has no body.
    model: dict[str, list[tuple[str, bytes | None]]] = {k: [(b.put(k), b"x")] for k in ("a-", "a/b/c", "a/d", "a0", "z/é")}
    for step in range(80):
        if step % 20 == 0:
            b.set(status := "Suspended" if step % 60 == 40 else "Enabled")
        key, action = dice.choice(list(model)), dice.random()
        if action < 0.35 and model[key]:
            b.delete(key, model[key].pop(dice.choice([0, dice.randrange(len(model[key]))]))[0])
        else:
            body = b"%d" % step if action < 0.75 else None
            version = b.put(key, body) if body else b.delete(key)
            check((version == "null") == (status == "Suspended"), f"{status} gives the id {version}")
            model[key] = [(version, body)] + [v for v in model[key] if v[0] != version]
        if model[key] and model[key][0][1]:
            check(b.get(key) == model[key][0][1] and os.stat(f"{b.top}/{key}").st_nlink == 1, "the latest version is a plain file")
        else:
            refused("NoSuchKey", b.get, key=key)
    rows = [(k, version, n == 0, body) for k in model for n, (version, body) in enumerate(model[k])]
    for size, prefix in ((1000, ""), (3, ""), (2, "a/")):
        for kind in ("Versions", "DeleteMarkers"):
            expected = [r[:3] for r in rows if r[0].startswith(prefix) and bool(r[3]) == (kind == "Versions")]
            check(b.listed(kind, MaxKeys=size, Prefix=prefix) == expected, f"{kind} {size=} {prefix=}")
    check(all(b.get(k, version) == body for k, version, _, body in rows if body), "each version has its own data")
    for key in model:
        refused("MethodNotAllowed", b.get, key=key, version=b.delete(key))
    check(os.listdir(b.top) == [".cairn-s3"], "deleted keys leave no directory")
    prefixes = [p["Prefix"] for page in b.pages(Delimiter="/", MaxKeys=2) for p in page.get("CommonPrefixes", [])]
    check(prefixes == ["a/", "z/"], f"deleted keys have prefixes: {prefixes}")
    refused("BucketNotEmpty", s3.delete_bucket, Bucket=b.name)
    for page in b.pages(MaxKeys=4):  # each page continues after a version that is gone
        doomed = [{"Key": v["Key"], "VersionId": v["VersionId"]} for v in page.get("Versions", []) + page.get("DeleteMarkers", [])]
        check("Errors" not in s3.delete_objects(Bucket=b.name, Delete={"Objects": doomed}), "a page is deleted")
    check(os.listdir(f"{b.top}/.cairn-s3") == ["locks"], "no history is left")
    s3.delete_bucket(Bucket=b.name)


def in_parts(b: Bucket, key: str, **more: str) -> str:
    at = {**b.at(key), "UploadId": s3.create_multipart_upload(**b.at(key), **more)["UploadId"]}
    parts = {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**at, PartNumber=1, Body=b"part")["ETag"]}]}
    first, again = (g.s3.complete_multipart_upload(**at, MultipartUpload=parts)["VersionId"] for g in (one, two))
    check(first == again, "a repeated completion makes no second version")
    return first


def copies_and_tags() -> None:
    b = Bucket("tags")
    old, new = b.put("k", b"old", Tagging="a=%C3%A9%26"), in_parts(b, "k", Tagging="b=")
    copy = s3.copy_object(**b.at("k"), CopySource=b.at("k", old))
    check(copy["CopySourceVersionId"] == old and b.bodies("k") == [b"old", b"part", b"old"], "a copy restores a version")
    tag_set = [{"Key": "c", "Value": "3"}]
    s3.put_object_tagging(**b.at("k", old), Tagging={"TagSet": tag_set})
    refused("InvalidTag", s3.put_object_tagging, **b.at("k"), Tagging={"TagSet": tag_set * 2})
    check([b.tags("k", v) for v in (old, new, copy["VersionId"])] == [{"c": "3"}, {"b": ""}, {"a": "é&"}], "each version has its tags")
    s3.delete_object_tagging(**b.at("k"))
    check(not b.tags("k"), "tags are removed")
    os.link(f"{b.top}/k", f"{b.top}/linked")
    refused("InvalidRequest", s3.put_object_tagging, **b.at("k"), Tagging={"TagSet": tag_set})
    os.unlink(f"{b.top}/linked")
    s3.put_bucket_tagging(Bucket=b.name, Tagging={"TagSet": tag_set})
    check(two.s3.get_bucket_tagging(Bucket=b.name)["TagSet"] == tag_set, "a bucket has tags")
    s3.delete_bucket_tagging(Bucket=b.name)
    refused("NoSuchTagSet", two.s3.get_bucket_tagging, Bucket=b.name)
    c.cairn("snapshot", "create", b.top, "s")
    b.delete("k", new)
    check(b.get(".snap/s/k", new) == b"part", "a snapshot has the versions")
    b.delete("k", old)
    check(b.bodies(".snap/s/k") == [b"old", b"part", b"old"], "also after the bucket's last older version is gone")
    refused("AccessDenied", b.delete, key=".snap/s/k")
    refused("NoSuchKey", s3.list_object_versions, Bucket=b.name, Prefix=".snap/removed/")


def mounts_change_only_the_current_version() -> None:
    b = Bucket("mount", "")
    b.put("k", b"first")
    b.set("Enabled")
    overwritten = b.put("k", b"second")
    write(f"{b.top}/k", b"edited")
    refused("NoSuchVersion", b.get, key="k", version=overwritten)
    edited = s3.head_object(**b.at("k"))["VersionId"]
    b.put("k", b"removed")
    os.unlink(f"{b.top}/k")
    check(b.get("k", edited) == b"edited" and b.get("k", "null") == b"first", "a file from a mount is kept like an upload")
    [(_, marker, latest)] = b.listed("DeleteMarkers")
    b.put("k/below")
    refused("PathConflict", b.delete, key="k", version=marker)
    b.delete("k/below")
    b.delete("k", marker)
    check(latest and s3.head_object(**b.at("k"))["VersionId"] == edited, "rm acts as a marker that can be deleted")


def a_moved_file_leaves_null_to_the_older_version() -> None:
    b = Bucket("moved", "Suspended")
    b.put("data", b"old")
    b.delete("marker")
    for key in ("data", "marker"):
        b.put(f"to-{key}", b"moved")
    b.set("Enabled")
    b.delete("data")
    for key in ("data", "marker"):
        os.rename(f"{b.top}/to-{key}", f"{b.top}/{key}")
    check(b.get("data", "null") == b"old", "the older version keeps its id")
    for key in ("data", "marker"):
        moved = s3.head_object(**b.at(key))["VersionId"]
        for _ in range(2):  # a client may repeat the request
            b.delete(key, "null")
        check(b.listed(Prefix=key) == [(key, moved, True)] and b.get(key, moved) == b"moved", "the moved file stays, with one id")


def interrupted_changes_lose_nothing() -> None:
    """Makes on the mount what a gateway leaves if it dies between two steps."""
    b = Bucket("steps")
    b.put("k", b"1")
    second = b.put("k", b"2")
    os.link(f"{b.top}/k", f"{b.history('k')}/{4 * 10**18}.{second}")
    check(b.bodies("k") == [b"2", b"1"], "an interrupted upload doubles no version")
    s3.put_object_tagging(**b.at("k"), Tagging={"TagSet": [{"Key": "one", "Value": "name"}]})
    b.delete("k", second)
    check(b.bodies("k") == [b"1"], "a deleted version does not come back")
    marker = b.delete("k")
    os.unlink(*glob.glob(b.history("k") + "/*.marker"))
    b.put("k", b"3")
    check(b.listed("DeleteMarkers") == [("k", marker, False)] and b.bodies("k") == [b"3", b"1"], "an interrupted deletion is completed")


def a_waiting_upload_obeys_new_versioning() -> None:
    b = Bucket("late", "Suspended")
    os.removexattr(b.top, "trusted.cairn.s3.versioning")  # the lock file stays
    b.put("k", b"old")
    with concurrent.futures.ThreadPoolExecutor() as pool, open(f"{b.top}/.cairn-s3/locks", "r+b") as locks:
        fcntl.lockf(locks, fcntl.LOCK_EX)
        reply = pool.submit(b.put, "k", b"new")
        why = [CAIRN, "why", locks.name]
        eventually(lambda: b"waiting" in subprocess.run(why, capture_output=True, check=False).stdout, "the upload waits")
        os.setxattr(b.top, "trusted.cairn.s3.versioning", b"enabled")
    check(b.get("k", reply.result()) == b"new" and b.get("k", "null") == b"old", "both versions exist")


def a_deletion_spares_what_a_mount_puts_at_the_key() -> None:
    """The mount acts while the gateway makes a deep history. If it comes too late, tries again with a deeper one."""
    for depth in (100, 250, 500):
        b, above = Bucket(f"replaced-{depth}"), "d/" * depth
        os.makedirs(f"{b.top}/{above}")
        old = b.put(above + "k", b"old")
        write(f"{b.top}/{above}new", b"new")
        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            stack.callback(os.close, parent := os.open(f"{b.top}/{above}", os.O_RDONLY))
            reply = pool.submit(one.signed, "DELETE", f"/{b.name}/{above}k")
            while not os.path.exists(f"{b.top}/.cairn-s3/versions") and not reply.done():
                pass
            os.rename("new", "k", src_dir_fd=parent, dst_dir_fd=parent)
            in_time = not reply.done() and not os.path.exists(f"{b.top}/.cairn-s3/versions/{above}")
        if in_time:
            break
    check(in_time, "the file is replaced during the deletion")
    refused("NoSuchVersion", b.get, key=above + "k", version=old)
    check(reply.result()[0] == 503 and b.get(above + "k") == b"new", "the new file stays at the key")


def removing_a_bucket_spares_new_versions() -> None:
    """A history appears while the gateway removes empty directories. If it comes too late, tries again with more of them."""
    for count in (200, 800, 3200):
        b, other = Bucket(f"removed-{count}", ""), Bucket(f"history-{count}")
        version = other.put("k")
        other.delete("k")
        for n in range(count):
            os.mkdir(f"{b.top}/{n}")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reply = pool.submit(one.signed, "DELETE", f"/{b.name}")
            in_time = False
            with contextlib.suppress(FileNotFoundError):
                while os.stat(b.top).st_nlink == count + 2 and not reply.done():
                    pass
                os.rename(f"{other.top}/.cairn-s3", f"{b.top}/.cairn-s3")
                in_time = os.stat(b.top).st_nlink > 3
        if in_time:
            break
    check(in_time, "the history appears during the removal")
    check(b"BucketNotEmpty" in reply.result()[1], f"the removal fails: {reply.result()}")
    b.set("Enabled")
    check(b.get("k", version) == b"x", "the version stays")


def an_early_reply_has_the_version_id_or_fails() -> None:
    b = Bucket("early")
    at = {**b.at("k"), "UploadId": s3.create_multipart_upload(**b.at("k"))["UploadId"]}
    etag = s3.upload_part(**at, PartNumber=1, Body=b"part")["ETag"]
    target = f"/{b.name}/k?uploadId={at['UploadId']}"
    body = f"<Complete><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></Complete>".encode()
    with one.connect() as first, two.connect() as second:
        with open(f"{b.top}/.cairn-s3/locks", "r+b") as locks:
            fcntl.lockf(locks, fcntl.LOCK_EX)
            for through, connection in ((one, first), (two, second)):
                through.sign("POST", target, headers := {})
                connection.request("POST", target, body, headers)
            replies = [first.getresponse(), second.getresponse()]
        ends = [(reply.getheader("x-amz-version-id"), reply.read()) for reply in replies]
    [(_, version, _)] = b.listed()
    check([named for named, text in ends if b"<ETag>" in text] == [version], f"one completion succeeds, with the id: {ends}")
    again = s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    check(any(b"ServiceUnavailable" in text for _, text in ends) and again["VersionId"] == version, "the other can be repeated")


def races_and_a_kill_lose_nothing() -> None:
    b, stored = Bucket("race"), {}

    def work(n: int) -> None:
        through = (one, two, victim, victim)[n]
        try:
            for step in range(10):
                body = b"%d %d" % (n, step)
                version = through.s3.put_object(**b.at("d/k"), Body=body)["VersionId"]
                stored[version] = body
                marker = through.s3.delete_object(**b.at("d/k"))["VersionId"]
                check(b.get("d/k", version) == body, "a version is readable while it moves")
                through.s3.delete_object(**b.at("d/k", marker))
        except botocore.exceptions.BotoCoreError:
            check(through is victim, "only the killed gateway drops connections")

    with gateway(c, s3_keys=f"{c.root}/keys2") as victim, concurrent.futures.ThreadPoolExecutor(4) as pool:
        results = pool.map(work, range(4))
        eventually(lambda: len(stored) >= 16, "the race runs")
        victim.process.kill()
        victim.process.wait()
        with gateway(c, s3_keys=f"{c.root}/keys2"):  # ends the victim's session
            list(results)
    listed = [version for _, version, _ in b.listed() if version in stored]
    check(sorted(listed) == sorted(stored) and all(b.get("d/k", v) == stored[v] for v in stored), "each version exists once")


def a_full_bucket_can_be_emptied() -> None:
    b = Bucket("full")
    versions = [b.put("k", body) for body in (b"1", b"2", b"3")]
    c.cairn("quota", "set", b.top, "--inodes", "2")
    refused("QuotaExceeded", b.put, key="k")
    b.set("Suspended")
    b.delete("k", b.delete("k"))
    check(b.get("k") == b"3", "the reply names the marker, also with suspended versioning")
    b.set("Enabled")
    marker = b.delete("k")
    check(b.listed("DeleteMarkers") == [("k", marker, True)] and len(b.listed()) == 3, "a marker needs no room")
    for version in versions:
        b.delete("k", version)
    s3.delete_bucket(Bucket=b.name)


def a_marker_in_a_full_bucket_keeps_its_id() -> None:
    b = Bucket("brim")
    b.put("k", b"1")
    second = b.put("k", b"2")
    c.cairn("quota", "set", b.top, "--inodes", "12")
    check(any(error_of(os.mknod, f"{b.top}/{n}") for n in range(12)), "the bucket is full")
    marker = b.delete("k")
    check(not glob.glob(b.history("k") + "/*.marker"), "the marker finds no room")
    b.delete("k", second)
    b.delete("k", marker)
    check(b.get("k") == b"1", "the older version comes back")


def the_first_deletion_of_a_key_needs_inodes() -> None:
    b = Bucket("first")
    b.put("d/k")
    only = b.put("other")
    c.cairn("quota", "set", b.top, "--inodes", "100")
    used = 100 - os.statvfs(b.top).f_ffree
    c.cairn("quota", "set", b.top, "--inodes", str(used + 3))
    refused("QuotaExceeded", b.delete, key="d/k")
    check(b.get("d/k") == b"x", "the key stays")
    b.delete("other", only)
    eventually(lambda: os.statvfs(b.top).f_ffree == 4, "a deletion by id makes room")
    b.delete("d/k")


def object_lock_survives_a_late_versioning_change() -> None:
    b = Bucket("relocked")
    s3.put_object_lock_configuration(Bucket=b.name, ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
    versions = [b.put("k")]
    for late in (b"enabled", b"suspended"):
        os.setxattr(b.top, "trusted.cairn.s3.versioning", late)  # as a stalled PutBucketVersioning does
        versions.append(b.put("k"))
        for version in versions:
            refused("AccessDenied", b.delete, key="k", version=version)
        check(two.s3.head_object(**b.at("k"))["ObjectLockMode"] == "COMPLIANCE", "the retention is reported")
        refused("InvalidBucketState", b.set, status="Suspended")


def a_refused_change_leaves_no_version() -> None:
    b = Bucket("appending")
    b.put("d/k")
    sh(["chattr", "+a", f"{b.top}/d"])
    for change in (b.delete, b.put):
        refused("AccessDenied", change, key="d/k")
        check(os.stat(f"{b.top}/d/k").st_nlink == 1, "the history has no link to the file")
    sh(["chattr", "-a", f"{b.top}/d"])


def object_lock() -> None:
    refused("InvalidRequest", Bucket("unlocked").put, key="k", ObjectLockLegalHoldStatus="ON")
    b, admin = Bucket("locked", ObjectLockEnabledForBucket=True), one.client("admin", "admin" * 4)
    os.setxattr(b.top, "trusted.cairn.s3.versioning", b"enabled")  # as a copy from another bucket does
    refused("InvalidBucketState", b.set, status="Suspended")
    s3.put_object_lock_configuration(Bucket=b.name, ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}})
    governed, held = b.put("k"), b.put("k", ObjectLockLegalHoldStatus="ON")
    strict = in_parts(b, "k", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate="2300-01-01")
    b.put("linked", ObjectLockLegalHoldStatus="ON")
    os.link(f"{b.top}/linked", f"{b.top}/other")
    refused("InvalidRequest", s3.put_object_legal_hold, **b.at("linked"), LegalHold={"Status": "OFF"})
    refused("InvalidRequest", admin.put_object_retention, **b.at("linked"), Retention={}, BypassGovernanceRetention=True)
    b.delete("k")
    refused("AccessDenied", admin.delete_object, **b.at("k", governed))
    for client, version in ((s3, governed), (admin, held), (admin, strict)):
        refused("AccessDenied", client.delete_object, **b.at("k", version), BypassGovernanceRetention=True)
    refused("AccessDenied", admin.put_object_retention, **b.at("k", strict), Retention={}, BypassGovernanceRetention=True)
    s3.put_object_retention(**b.at("k", strict), Retention={"Mode": "COMPLIANCE", "RetainUntilDate": "2400-01-01"})
    check(two.s3.head_object(**b.at("k", strict))["ObjectLockRetainUntilDate"].year == 2400, "a retention is extended")
    s3.put_object_legal_hold(**b.at("k", held), LegalHold={"Status": "OFF"})
    admin.delete_object(**b.at("k", held), BypassGovernanceRetention=True)
    admin.put_object_retention(**b.at("k", governed), Retention={}, BypassGovernanceRetention=True)
    b.delete("k", governed)
    check(b.bodies("k") == [b"part"], "only the protected version is left")


def lifecycle_rules() -> None:
    plain, b = Bucket("plain", ""), Bucket("aging", ObjectLockEnabledForBucket=True)
    for key, body, tags in (("logs/", b"", ""), ("logs/a/b", b"x", ""), ("logs2", b"x", ""), ("large", b"xx", "t=1"), ("small", b"x", "t=1")):
        plain.put(key, body, Tagging=tags)
    sh("touch -d 2001-01-01 copied", cwd=plain.top)
    old, young = (s3.create_multipart_upload(**plain.at("u"))["UploadId"] for _ in range(2))
    os.rename(f"{plain.top}/.cairn-s3/{old}", f"{plain.top}/.cairn-s3/{int(old[:16], 16) - 2 * DAY_NS:016x}{old[16:]}")
    plain.rules({"Filter": {"Prefix": "logs/"}, "Expiration": EXPIRED}, {"Status": "Disabled", "Expiration": EXPIRED},
                {"Filter": {"And": {"Tags": [{"Key": "t", "Value": "1"}], "ObjectSizeGreaterThan": 1}}, "Expiration": EXPIRED},
                {"Expiration": {"Days": 1}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}})

    for n in range(5):
        b.put("many", b"%d" % n, ObjectLockLegalHoldStatus="ON" if n == 1 else "OFF")
    for key in ("gone", "hidden"):
        b.put(key)
    b.delete("gone")
    for key in ("gone", "many"):
        b.age(key, 2)
    b.rules({"Filter": {"Prefix": "m"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 1}},
            {"Filter": {"Prefix": "g"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}},
            {"Filter": {"Prefix": "h"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}, "Expiration": EXPIRED},
            {"Expiration": {"ExpiredObjectDeleteMarker": True}})
    with gateway(c, s3_lifecycle_interval="100ms"), gateway(c, s3_lifecycle_interval="100ms"):
        eventually(lambda: not os.path.exists(b.history("gone")) and len(b.listed()) <= 4 and len(os.listdir(plain.top)) <= 4,
                   "the rules are applied")
    check(sorted(os.listdir(plain.top)) == [".cairn-s3", "copied", "logs2", "small"], "only the matching objects expire")
    check([u["UploadId"] for u in s3.list_multipart_uploads(Bucket="plain")["Uploads"]] == [young], "only the old upload is aborted")
    check(b.bodies("many") == [b"4", b"3", b"1"], "the newest versions stay, and the one with a legal hold")
    check([m[0] for m in b.listed("DeleteMarkers")] == ["hidden"] and b.bodies("hidden") == [b"x"], "expiration adds one marker")
    s3.delete_bucket_lifecycle(Bucket=b.name)
    refused("NoSuchLifecycleConfiguration", two.s3.get_bucket_lifecycle_configuration, Bucket=b.name)


def expiry_spares_a_file_that_changed_during_its_wait() -> None:
    b = Bucket("waiting", "")
    for _ in range(2):  # the second upload makes the lock file
        b.put("k")
    b.rules({"Filter": {"ObjectSizeLessThan": 2}, "Expiration": EXPIRED})
    with open(f"{b.top}/.cairn-s3/locks", "r+b") as locks:
        fcntl.lockf(locks, fcntl.LOCK_EX, NAME_LOCKS)
        with gateway(c):
            why = [CAIRN, "why", locks.name]
            eventually(lambda: b"waiting" in subprocess.run(why, capture_output=True, check=False).stdout, "the sweep waits")
            write(f"{b.top}/k", b"new")
            fcntl.lockf(locks, fcntl.LOCK_UN)
            fcntl.lockf(locks, fcntl.LOCK_EX, 0, FIRST_KEY_LOCK)  # waits until the sweep has left the key
    check(b.bodies("k") == [b"new"], "the rewritten file stays")


def expiry_reloads_the_file_after_the_older_versions() -> None:
    """A mount writes while the sweep removes older versions. If the write comes too late, tries again with more of them."""
    for count in (200, 800, 3200):
        b = Bucket(f"reload-{count}", "Suspended")
        b.put("k")
        os.makedirs(b.history("k"))
        older = [f"{b.history('k')}/{n + 1}.{n:032x}" for n in range(count)]
        for path in older:
            os.mknod(path)
        with gateway(c, s3_lifecycle_interval="100ms"), open(f"{b.top}/.cairn-s3/locks", "r+b") as locks:
            b.rules({"Filter": {"ObjectSizeLessThan": 2}, "Expiration": EXPIRED, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}})
            eventually(lambda oldest=older[0]: not os.path.exists(oldest), "the sweep begins")
            write(f"{b.top}/k", b"new")
            in_time = os.path.exists(older[-1])
            fcntl.lockf(locks, fcntl.LOCK_EX, 0, FIRST_KEY_LOCK)  # waits until the sweep has left the key
        if in_time:
            break
    check(in_time, "the write comes during the sweep")
    check(b.bodies("k") == [b"new"] and not b.listed("DeleteMarkers"), "the rewritten file stays the current version")


def rules_spare_the_target_of_a_mirror() -> None:
    copied, demoted, control = (Bucket(name, "") for name in ("mirror-copied", "mirror-demoted", "mirror-control"))
    for b in (copied, demoted, control):
        b.put("k")
        b.rules({"Expiration": EXPIRED, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}})
    upload = s3.create_multipart_upload(**demoted.at("u"))["UploadId"]
    stale = f"{demoted.top}/.cairn-s3/{int(upload[:16], 16) - 2 * DAY_NS:016x}{upload[16:]}"
    os.rename(f"{demoted.top}/.cairn-s3/{upload}", stale)
    source, target = f"{c.mount}/primary", f"{c.mount}/standby"
    os.mkdir(source)
    os.rename(copied.top, f"{source}/{copied.name}")
    c.cairn("mirror", "set", source, target)
    c.cairn("mirror", "run", "--once", source, target)
    c.cairn("mirror", "set", demoted.top, f"{c.mount}/unused")
    c.cairn("mirror", "demote", demoted.top)
    due = (f"{target}/{copied.name}/k", f"{demoted.top}/k", stale)
    with gateway(c, s3_root="/standby", s3_lifecycle_interval="100ms"), gateway(c, s3_lifecycle_interval="100ms"):
        for _ in range(3):
            control.put("k")
            eventually(lambda: not os.path.exists(f"{control.top}/k"), "other buckets are swept")
        check(all(map(os.path.exists, due)), "nothing expires in a target")
        c.cairn("mirror", "run", "--once", source, target)
        for top in (target, demoted.top):
            c.cairn("mirror", "promote", top)
        eventually(lambda: not any(map(os.path.exists, due)), "the rules apply after a promotion")


def rules_pause_after_a_restore_of_the_metadata() -> None:
    b = Bucket("restored", "")
    b.put("k")
    b.rules({"Expiration": EXPIRED})
    c.admin("mds", "dump", f"{c.root}/dump")
    s3.delete_bucket_lifecycle(Bucket=b.name)
    c.kill("mds")
    c.admin("mds", "restore", f"{c.root}/dump")
    c.up()
    metrics = f"127.0.0.1:{reserved_port()}"
    with gateway(c, metrics_listen=metrics) as sweeper:
        eventually(lambda: "lifecycle_sweeps_total 1" in sh(["curl", "-fsS", "--noproxy", "*", f"http://{metrics}/metrics"]),
                   "the first sweep ends")
        check(sweeper.s3.get_object(**b.at("k"))["Body"].read() == b"x", "the withdrawn rule removes nothing")


with Cluster("s3_versions", osds=1, replicas=1) as c:
    os.mkdir(f"{c.mount}/s3")
    sections = (f"[{n}]\naws_access_key_id = {n}\naws_secret_access_key = {n * 4}\n" for n in ("user", "admin"))
    write(f"{c.root}/keys", "".join(sections).encode() + b"bypass_governance = true\n")
    sh("chmod 600 keys && cp -p keys keys2", cwd=c.root)
    with gateway(c) as one, gateway(c) as two:
        s3 = one.s3
        for test in (versions_agree_with_a_model, copies_and_tags, mounts_change_only_the_current_version,
                     a_moved_file_leaves_null_to_the_older_version, pages_continue_after_names_that_are_not_utf8,
                     interrupted_changes_lose_nothing, a_waiting_upload_obeys_new_versioning, races_and_a_kill_lose_nothing,
                     a_full_bucket_can_be_emptied, object_lock, lifecycle_rules, rules_spare_the_target_of_a_mirror,
                     a_deletion_spares_what_a_mount_puts_at_the_key, removing_a_bucket_spares_new_versions,
                     an_early_reply_has_the_version_id_or_fails, a_marker_in_a_full_bucket_keeps_its_id,
                     object_lock_survives_a_late_versioning_change, a_refused_change_leaves_no_version,
                     the_first_deletion_of_a_key_needs_inodes,
                     expiry_spares_a_file_that_changed_during_its_wait, expiry_reloads_the_file_after_the_older_versions,
                     rules_pause_after_a_restore_of_the_metadata):
            say(test.__name__)
            test()
