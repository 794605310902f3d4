#!/usr/bin/python3
"""S3 through two gateways, beside a mount of the same files. Runs on Debian's Python, which has boto3."""
import base64
import concurrent.futures
import contextlib
import fcntl
import hashlib
import http.client
import os
import random
import re
import signal
import socket
import subprocess
import zlib

from harness import CAIRN, Cluster, check, error_of, eventually, need, say, sh, write
from s3_classes import classes_are_pools
from s3_customer_keys import clients_bring_keys
from s3_events import events_reach_webhooks
from s3_part_reads import objects_are_read_by_part
from s3_parts import Upload, parts_share_blocks
from s3_tools import Gateway, command, gateway, make_certificate, refused, sha256
from s3_transitions import transitions_move_objects

MIB = 1 << 20
need("curl", "rclone", "openssl")


def bucket(name: str) -> str:
    s3.create_bucket(Bucket=name)
    return f"{c.mount}/s3/{name}"


def get(name: str, key: str, **more: str) -> bytes:
    return two.s3.get_object(Bucket=name, Key=key, **more)["Body"].read()


def keys(name: str, prefix: str = "") -> list[str]:
    return [o["Key"] for o in two.s3.list_objects_v2(Bucket=name, Prefix=prefix).get("Contents", [])]


def read(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()


def objects_are_files() -> None:
    top, data = bucket("files"), os.urandom(3 * MIB + 5)
    os.chown(top, 1234, 99)
    os.chmod(top, 0o750)
    key = "a/b c/ü+&<%41>.bin"
    etag = s3.put_object(Bucket="files", Key=key, Body=data, ContentType="image/png", Metadata={"by": "me"})["ETag"]
    check(etag == f'"{hashlib.md5(data).hexdigest()}"' and read(f"{top}/{key}") == data == get("files", key), "an object is a file")
    st = os.stat(f"{top}/{key}")
    check((st.st_uid, st.st_gid, st.st_mode & 0o7777, st.st_nlink) == (1234, 99, 0o640, 1), f"it follows its directory: {st}")
    for spec, part in (("1048570-1048580", data[1048570:1048581]), ("-7", data[-7:]), (f"{3 * MIB}-", data[3 * MIB:])):
        check(get("files", key, Range="bytes=" + spec) == part, f"the range {spec}")
    refused("InvalidRange", s3.get_object, Bucket="files", Key=key, Range=f"bytes={len(data)}-")
    refused("304", s3.get_object, Bucket="files", Key=key, IfNoneMatch=etag)
    s3.copy_object(Bucket="files", Key="copy", CopySource={"Bucket": "files", "Key": key})
    head = s3.head_object(Bucket="files", Key="copy")
    check((head["ETag"], head["ContentType"], head["Metadata"]) == (etag, "image/png", {"by": "me"}), f"a copy keeps metadata: {head}")
    for name in ("x+y", "x y"):
        s3.put_object(Bucket="files", Key=name, Body=name.encode())
    for source, name in (("x%2By", "x+y"), ("x+y", "x y")):
        status, _ = one.signed("PUT", "/files/z", x_amz_copy_source=f"files/{source}")
        check(status == 200 and get("files", "z") == name.encode(), f"the source {source} is {name!r}")
    s3.delete_objects(Bucket="files", Delete={"Objects": [{"Key": k} for k in ("x+y", "x y", "z")]})

    c.cairn("snapshot", "create", top, "before")
    with open(f"{top}/copy", "r+b", buffering=0) as f:
        f.write(b"new")
        check(get("files", "copy") == b"new" + data[3:], "a write on a mount is seen at once")
        refused("PreconditionFailed", s3.get_object, Bucket="files", Key="copy", IfMatch=etag)
    check(get("files", ".snap/before/copy") == data and keys("files", ".snap/before/c") == [".snap/before/copy"], "snapshots are readable")
    refused("AccessDenied", s3.put_object, Bucket="files", Key=".snap/made/", Body=b"")
    refused("AccessDenied", s3.delete_object, Bucket="files", Key=".snap/before/")

    os.mkdir(f"{top}/mine")
    for name in ("mine/f", "marked/", "marked/f", "empty"):
        s3.put_object(Bucket="files", Key=name, Body=b"")
    s3.delete_objects(Bucket="files", Delete={"Objects": [{"Key": k} for k in (key, "mine/f", "marked/f", "copy", "absent")]})
    check(sorted(os.listdir(top)) == [".cairn-s3", "empty", "marked", "mine"], "only the directories that keys implied are removed")
    check(keys("files") == ["empty", "marked/"] and get("files", "empty") == b"", "a directory is an object only if it was put")
    for header, value in (("If-None-Match", "*"), ("If-Match", '"other"')):
        status, why = one.signed("PUT", "/files/empty", **{header.lower(): value})
        check(status == 412 and f"<Condition>{header}<" in why.decode(), f"the error names {header}: {why}")
    s3.delete_object(Bucket="files", Key="empty")
    os.makedirs(f"{top}/table/year")
    write(f"{top}/table/year/f", b"")
    for names in (["table/year/", "table/", "elsewhere"], ["table/year/f"]):
        s3.delete_objects(Bucket="files", Delete={"Objects": [{"Key": k} for k in names]})
    check(os.path.isdir(f"{top}/table/year"), "a directory from a mount stays if a client only clears the markers above a file")
    for name in "fg":
        write(f"{top}/table/year/{name}", b"")
    for names in (["table/", "table/year/", "table/year/f"], ["table/year/g"]):
        s3.delete_objects(Bucket="files", Delete={"Objects": [{"Key": k} for k in names]})
    check(not os.path.exists(f"{top}/table"), "a directory from a mount may be deleted before its contents")
    refused("BucketNotEmpty", s3.delete_bucket, Bucket="files")
    s3.delete_object(Bucket="files", Key="marked/")
    refused("BucketNotEmpty", s3.delete_bucket, Bucket="files")
    check(os.path.isdir(f"{top}/mine"), "a bucket with a snapshot is left as it is")
    c.cairn("snapshot", "rm", top, "before")
    s3.delete_bucket(Bucket="files")
    check(not os.path.exists(top), "the bucket is removed")


def keys_stay_in_their_bucket() -> None:
    top = bucket("fence")
    write(f"{c.mount}/secret", b"secret")
    os.symlink("../../secret", f"{top}/link")
    os.symlink("../..", f"{top}/up")
    c.cairn("view", "create", "kv", f"{top}/view")
    write(f"{top}/view/k", b"v")
    for _ in range(2):  # an overwrite makes the work directory
        s3.put_object(Bucket="fence", Key="d/file", Body=b"x")
    for key in ("link", "up/secret", "../../secret", "d/../d/file", "d//file", "d", "view/k", ".cairn-s3/locks"):
        check(one.signed("GET", f"/fence/{key}")[0] == 404, f"{key} is no object")
    check(one.signed("GET", "/../secret")[0] == 404, "nor is .. a bucket")
    listed = s3.list_objects_v2(Bucket="fence", Delimiter="/")
    check(keys("fence") == ["d/file"] and listed["CommonPrefixes"] == [{"Prefix": "d/"}], f"links and views are not listed: {listed}")
    for key, status in (("link", 409), ("up/x", 409), ("view/x", 409), ("d", 409), ("d/file/x", 409), ("../x", 400), ("a//b", 400),
                        ("n" * 256, 400), (".cairn-s3/x", 403), ("d/file?acl=", 400), ("d/file?partNumber=1", 501)):
        check(one.signed("PUT", f"/fence/{key}", b"bad")[0] == status, f"PUT {key} gives {status}")
    refused("NotImplemented", s3.put_object, Bucket="fence", Key="d/file", Body=b"bad", ServerSideEncryption="AES256")
    refused("NotImplemented", s3.put_bucket_logging, Bucket="fence", BucketLoggingStatus={})
    refused("ReplicationConfigurationNotFoundError", s3.get_bucket_replication, Bucket="fence")
    for ask, fixed in ((s3.get_bucket_logging, {}), (s3.get_bucket_accelerate_configuration, {}),
                       (s3.get_bucket_request_payment, {"Payer": "BucketOwner"}),
                       (s3.get_bucket_ownership_controls,
                        {"OwnershipControls": {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}})):
        answer = ask(Bucket="fence")
        del answer["ResponseMetadata"]
        check(answer == fixed, f"a setting that cannot be changed: {answer}")
    check(get("fence", "d/file") == b"x" and read(f"{c.mount}/secret") == b"secret", "refused requests change nothing")


def only_the_private_acl_can_be_set() -> None:
    bucket("acl")
    s3.put_object(Bucket="acl", Key="k", Body=b"x")
    everyone = {"Grantee": {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AllUsers"}, "Permission": "FULL_CONTROL"}
    own, = s3.get_bucket_acl(Bucket="acl")["Grants"]
    check(own["Grantee"]["DisplayName"] == "cairn", "the grantee has a name")
    for put, at in ((s3.put_bucket_acl, {"Bucket": "acl"}), (s3.put_object_acl, {"Bucket": "acl", "Key": "k"})):
        put(**at, ACL="private")
        put(**at, AccessControlPolicy={"Grants": [own]})
        refused("NotImplemented", put, **at, ACL="public-read")
        for grants in ([], [everyone], [own, everyone], [{**own, "Permission": "READ"}]):
            refused("NotImplemented", put, **at, AccessControlPolicy={"Grants": grants})
    refused("NoSuchKey", s3.put_object_acl, Bucket="acl", Key="absent", ACL="private")
    check(get("acl", "k") == b"x", "the object is unchanged")


def listings_agree_with_a_model() -> None:
    top, dice = bucket("list"), random.Random(7)
    stored: set[str] = set()
    while len(stored) < 60:  # '-' and '.' sort before '/', and '0' after it
        directories = dice.choices(["a", "a-", "a.b", "a0", "é"], k=dice.randrange(4))
        stored.add("".join(d + "/" for d in directories) + dice.choice(["a!", "a-x", "a1", "z z", "z z", "" if directories else "b"]))
    for key in stored:
        s3.put_object(Bucket="list", Key=key, Body=b"")
    for _ in range(40):
        prefix, after = (dice.choice(sorted(stored))[:dice.randrange(n)] for n in (5, 8))
        delimiter, size, v2 = dice.choice(["", "/", "/", "-", "/a"]), dice.choice([2, 7, 1000]), dice.random() < 0.6
        cut = (prefix + "".join(k[len(prefix):].partition(delimiter)[:2]) if delimiter else k for k in stored if k.startswith(prefix))
        expected = sorted({k for k in cut if k > after})
        found, position = [], {"StartAfter" if v2 else "Marker": after}
        while position:
            client = dice.choice([one, one, two]).s3
            page = (client.list_objects_v2 if v2 else client.list_objects)(Bucket="list", Prefix=prefix, Delimiter=delimiter,
                                                                           MaxKeys=size, **position)
            found += sorted([o["Key"] for o in page.get("Contents", [])] + [p["Prefix"] for p in page.get("CommonPrefixes", [])])
            position = {name: page["Next" + name] for name in ("ContinuationToken", "Marker") if "Next" + name in page}
        check(found == expected, f"{prefix=} {delimiter=} {after=} {size=} {v2=}:\n{found}\n{expected}")
    s3.delete_objects(Bucket="list", Delete={"Objects": [{"Key": k} for k in stored]})
    check(os.listdir(top) == [".cairn-s3"], f"no directory outlives its keys: {os.listdir(top)}")


def listings_pass_huge_keys() -> None:
    def page(gate: Gateway, token: str, size: int = 1) -> tuple[list[str], str]:
        reply = gate.s3.list_objects_v2(Bucket="huge", MaxKeys=size, ContinuationToken=token)
        return [o["Key"].removeprefix(f"{name}/" * 70) for o in reply["Contents"]], reply.get("NextContinuationToken", "")

    top, name = bucket("huge"), "n" * 255
    os.mknod(f"{top}/z")
    with contextlib.chdir(top):
        for _ in range(70):
            os.mkdir(name)
            os.chdir(name)
        for file in "abc":
            os.mknod(file)
        found, token = [], ""
        for gate in (one, one, two, one):  # the same gateway has the paused listing, and the other one has not
            more, token = page(gate, token)
            found += more
        check(found == list("abcz") and not token, f"pages of one key: {found}")
        token = page(one, "", 2)[1]
        os.unlink("b")
        check(page(two, token, 9)[0] == list("acz"), "without the last key, the listing repeats keys and misses none")
        check(page(one, token, 9)[0] == list("cz"), "a paused listing does not need the last key")


def buckets_are_listed_in_pages() -> None:
    for name in ("page-c", "page-a", "page-b"):
        bucket(name)
    token = ""
    for expected in (["page-a", "page-b"], ["page-c"]):
        page = one.signed("GET", f"/?bucket-region=anywhere&continuation-token={token}&max-buckets=2&prefix=page")[1].decode()
        check(re.findall("<Name>(.*?)<", page) == expected, page)
        token = "".join(re.findall("<ContinuationToken>(.*?)<", page))
    check(not token, "the last page has no token")


def cached_listings_show_changes() -> None:
    def first() -> str:
        return s3.list_objects(Bucket="large", Marker="200", MaxKeys=1)["Contents"][0]["Key"]

    top = bucket("large")
    for n in range(100, 360):
        os.mknod(f"{top}/{n}")
    check(first() == first() == "201", "a page is repeated from the cache")
    os.rename(f"{top}/300", f"{top}/200b")
    check(first() == "200b", "a change on a mount is listed at once")
    s3.put_object(Bucket="large", Key="200a")
    check(first() == "200a", "so is an upload")


def later_pages_miss_no_keys() -> None:
    def first_page(prefix: str) -> dict[str, str]:
        page = s3.list_objects_v2(Bucket="pages", Prefix=prefix, MaxKeys=1)
        return {"Bucket": "pages", "Prefix": prefix, "ContinuationToken": page["NextContinuationToken"]}

    top = bucket("pages")
    sh("mkdir d new; touch d/a d/b d/c new/a new/b new/c; mkdir .snap/s", cwd=top)
    live, kept = first_page("d/"), first_page(".snap/s/d/")
    sh("mv d old; mv new d; rm -r old; rmdir .snap/s", cwd=top)
    check([o["Key"] for o in s3.list_objects_v2(**live).get("Contents", [])] == ["d/b", "d/c"], "a replaced directory is listed")
    refused("NoSuchKey", s3.list_objects_v2, **kept)
    os.mkdir(f"{top}/.snap/above")
    check(keys("pages", "d/.snap/above/") == [f"d/.snap/above/{n}" for n in "abc"], "an inherited snapshot is listed")


def uploads_in_parts() -> None:
    top, pieces = bucket("parts"), [os.urandom(n) for n in (2 * MIB, MIB + 3, 10)]
    at = {"Bucket": "parts", "Key": "x/whole"}
    at["UploadId"] = s3.create_multipart_upload(**at, Metadata={"a": "b"})["UploadId"]
    stale = s3.upload_part(**at, PartNumber=2, Body=b"replaced")["ETag"]
    s3.put_object(Bucket="parts", Key="source", Body=b"--" + pieces[2])
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**at, PartNumber=1, Body=pieces[0])["ETag"]},
             {"PartNumber": 2, "ETag": two.s3.upload_part(**at, PartNumber=2, Body=pieces[1])["ETag"]},
             {"PartNumber": 10, "ETag": s3.upload_part_copy(**at, PartNumber=10, CopySource="parts/source",
                                                            CopySourceRange="bytes=2-11")["CopyPartResult"]["ETag"]}]
    check([p["Size"] for p in two.s3.list_parts(**at)["Parts"]] == list(map(len, pieces)), "the parts are listed")
    check([u["Key"] for u in s3.list_multipart_uploads(Bucket="parts")["Uploads"]] == ["x/whole"] and keys("parts") == ["source"],
          "an upload is not yet an object")
    refused("InvalidPart", s3.complete_multipart_upload, **at, MultipartUpload={"Parts": [{"PartNumber": 2, "ETag": stale}]})
    chosen = "<Complete>" + "".join("<Part><PartNumber>{PartNumber}</PartNumber><ETag>{ETag}</ETag></Part>".format(**p) for p in parts)
    status, why = one.signed("POST", f"/parts/x/whole?uploadId={at['UploadId']}", chosen.encode() + b"</Complete>",
                             x_amz_checksum_crc32="AAAAAA==", x_amz_checksum_type="FULL_OBJECT")
    check(b"BadDigest" in why, f"a wrong checksum of the whole object: {status} {why}")
    etag = '"' + hashlib.md5(b"".join(hashlib.md5(p).digest() for p in pieces)).hexdigest() + '-3"'
    sh(f"cp -a .cairn-s3/{at['UploadId']} ../parts.kept", cwd=top)
    with concurrent.futures.ThreadPoolExecutor() as pool:  # a client repeats a request whose reply is late
        for reply in pool.map(lambda g: g.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts}), (one, two, one)):
            check(reply["ETag"] == etag, "the ETag is that of S3")
    check(read(f"{top}/x/whole") == b"".join(pieces) and s3.head_object(Bucket="parts", Key="x/whole")["Metadata"] == {"a": "b"},
          "the parts are joined")
    os.rename(f"{top}/../parts.kept", f"{top}/.cairn-s3/{at['UploadId']}")  # as an interrupted completion leaves it
    refused("NoSuchUpload", s3.list_parts, **at)
    refused("NoSuchUpload", s3.complete_multipart_upload, **at, MultipartUpload={"Parts": parts[:1]})
    s3.abort_multipart_upload(**at)
    at["UploadId"] = s3.create_multipart_upload(Bucket="parts", Key="x/whole")["UploadId"]
    s3.upload_part(**at, PartNumber=1, Body=b"x")
    s3.abort_multipart_upload(**at)
    refused("NoSuchUpload", s3.upload_part, **at, PartNumber=1, Body=b"x")
    check(os.listdir(f"{top}/.cairn-s3") == ["locks"], "no part is left")


def parts_give_the_object_a_checksum() -> None:
    def crc(data: bytes) -> str:
        return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()

    bucket("joined")
    at, pieces = {"Bucket": "joined", "Key": "k"}, [b"one", b"two"]
    composite, whole = crc(b"".join(base64.b64decode(crc(p)) for p in pieces)) + "-2", crc(b"onetwo")
    check(s3.create_multipart_upload(**at, ChecksumAlgorithm="CRC32")["ChecksumAlgorithm"] == "CRC32", "the kind is confirmed")
    for kind, given, expected in (("FULL_OBJECT", None, whole), ("", whole, whole), ("", composite[:-2], composite),
                                  ("COMPOSITE", composite, composite), ("", None, composite)):
        begun = one.signed("POST", "/joined/k?uploads=", x_amz_checksum_type=kind)[1].decode()
        upload = {**at, "UploadId": re.findall("<UploadId>(.*?)<", begun)[0]}
        parts = [{"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=p, ChecksumCRC32=crc(p))["ETag"]}
                 for n, p in enumerate(pieces, 1)]
        check([p["ChecksumCRC32"] for p in s3.list_parts(**upload)["Parts"]] == list(map(crc, pieces)), "the parts' checksums")
        refused("BadDigest", s3.complete_multipart_upload, **upload, MultipartUpload={"Parts": parts[1:]}, ChecksumCRC32=expected)
        for _ in range(2):
            done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts}, **({"ChecksumCRC32": given} if given else {}))
            check(done["ChecksumCRC32"] == s3.head_object(**at, ChecksumMode="ENABLED")["ChecksumCRC32"] == expected, f"{kind} {given}")
        check(s3.head_object(**at, ChecksumMode="ENABLED", PartNumber=2)["ChecksumCRC32"] == crc(b"two"), "a part has its own checksum")
    listed = s3.get_object_attributes(**at, ObjectAttributes=["ObjectParts"])["ObjectParts"]["Parts"]
    check([p["ChecksumCRC32"] for p in listed] == list(map(crc, pieces)), "the attributes have the parts' checksums")
    os.removexattr(f"{c.mount}/s3/joined/k", "trusted.cairn.s3.parts")  # as an older gateway stores it
    old = s3.get_object(**at, ChecksumMode="ENABLED", PartNumber=1)
    check(old["Body"].read() == b"onetwo" and "ChecksumCRC32" not in old, "a part has no composite checksum")


def damaged_bodies_are_not_stored() -> None:
    bucket("sums")
    data = os.urandom(MIB + 100)
    crc = base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()

    def in_signed_chunks(spoil: bytes = b"", to: bytes = b"") -> int:
        headers = {"x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", "content-encoding": "aws-chunked",
                   "x-amz-decoded-content-length": str(len(data)), "x-amz-trailer": "x-amz-checksum-crc32"}
        signature, body = one.sign("PUT", "/sums/k", headers), b""
        for chunk in (data[:70000], data[70000:], b""):
            body += b"%x;chunk-signature=%s\r\n" % (len(chunk), signature("-PAYLOAD", f"{sha256(b'')}\n{sha256(chunk)}").encode())
            body += chunk + b"\r\n" * bool(chunk)
        trailer = f"x-amz-checksum-crc32:{crc}"
        signed = signature("-TRAILER", sha256(trailer.encode() + b"\n"))
        body += f"{trailer}\r\nx-amz-trailer-signature:{signed}\r\n\r\n".encode()
        return one.send("PUT", "/sums/k", body.replace(spoil, to), headers)[0]

    s3.put_object(Bucket="sums", Key="k", Body=b"old")
    for header in ({"content_md5": "A" * 22 + "=="}, {"x_amz_content_sha256": "0" * 64}, {"x_amz_checksum_crc32": "AAAAAA=="}):
        check(one.signed("PUT", "/sums/k", data, **header)[0] == 400, f"a wrong {header}")
    check(in_signed_chunks(data[-20:], bytes(20)) == 403 and in_signed_chunks(crc.encode(), b"AAAAAA==") == 403, "changed chunks")
    check(get("sums", "k") == b"old", "the old object stays")
    check(in_signed_chunks() == 200 and get("sums", "k") == data, "signed chunks")
    two.s3.put_object(Bucket="sums", Key="tls", Body=data, ChecksumAlgorithm="CRC32")  # over TLS, boto3 sends a trailer
    reply = s3.get_object(Bucket="sums", Key="tls", ChecksumMode="ENABLED")
    check(reply["ChecksumCRC32"] == crc and "ContentEncoding" not in reply and reply["Body"].read() == data, "the checksum is kept")


def changes_are_atomic(other: Gateway) -> None:
    top = bucket("race")

    def work(n: int) -> bool:
        through = (one, other)[n % 2]
        first = through.signed("PUT", "/race/counter", b"0", if_none_match="*")[0] == 200
        added = 0
        while added < 5:
            status, value = through.signed("GET", "/race/counter")
            check(status == 200, f"a key that is replaced is never absent: {value}")
            status, why = through.signed("PUT", "/race/counter", b"%d" % (int(value) + 1), if_match=hashlib.md5(value).hexdigest())
            check(status in (200, 412), f"a conditional write: {why}")
            added += status == 200
        for _ in range(5):  # each removal may prune the directories that another thread is about to use
            statuses = [through.signed(method, f"/race/p/q/{n}")[0] for method in ("PUT", "HEAD", "DELETE")]
            check(statuses == [200, 200, 204], f"a key in a directory that comes and goes: {statuses}")
        return first

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        check(sum(pool.map(work, range(4))) == 1, "one request creates the key")
    check(read(f"{top}/counter") == b"20", "no increment is lost")

    write(f"{top}/changing", bytes(24 * MIB))
    with one.connect() as connection:
        one.sign("GET", "/race/changing", headers := {})
        connection.request("GET", "/race/changing", headers=headers)
        reply = connection.getresponse()
        sh("echo x | dd of=changing conv=notrunc,fsync", cwd=top)
        try:
            check(not reply.read(), "a file that changes during a download must not arrive as whole")
        except http.client.IncompleteRead:
            os.unlink(f"{top}/changing")


def a_killed_gateway_stores_nothing(victim: Gateway) -> None:
    top = bucket("kill")
    victim.s3.put_object(Bucket="kill", Key="k", Body=b"acknowledged")
    inodes = os.statvfs(top).f_files - os.statvfs(top).f_ffree
    with victim.connect() as connection:
        victim.sign("PUT", "/kill/k", headers := {"content-length": str(64 * MIB)})
        connection.request("PUT", "/kill/k", bytes(24 * MIB), headers)
        victim.process.send_signal(signal.SIGKILL)
        victim.process.wait()
    with gateway(c, s3_keys=f"{c.root}/keys2"):
        check(get("kill", "k") == b"acknowledged" and os.listdir(top) == ["k"], "the old object is whole")
        eventually(lambda: os.statvfs(top).f_files - os.statvfs(top).f_ffree <= inodes, "the draft is freed")


def a_stop_ends_the_wait_for_a_lock() -> None:
    top = bucket("stop")
    for _ in range(2):
        s3.put_object(Bucket="stop", Key="k", Body=b"old")
    with open(f"{top}/.cairn-s3/locks", "r+b") as locks, gateway(c) as waiter, concurrent.futures.ThreadPoolExecutor() as pool:
        fcntl.lockf(locks, fcntl.LOCK_EX)
        reply = pool.submit(waiter.signed, "PUT", "/stop/k", b"new")
        why = [CAIRN, "why", locks.name]
        eventually(lambda: b"waiting" in subprocess.run(why, capture_output=True, check=False).stdout, "the request waits")
        waiter.process.terminate()
        check(reply.result()[0] == 503 and waiter.process.wait(30) == 0, "the client is told to repeat its request")


def quotas_apply() -> None:
    top = bucket("quota")
    c.cairn("quota", "set", top, "--size", "1MiB", "--inodes", "3")
    refused("QuotaExceeded", s3.put_object, Bucket="quota", Key="large", Body=bytes(2 * MIB))
    eventually(lambda: os.statvfs(top).f_ffree == 3, "the refused draft is refunded")
    sh("touch a b c", cwd=top)
    s3.delete_object(Bucket="quota", Key="a")
    check(keys("quota") == ["b", "c"], "a full bucket allows removals")
    c.cairn("quota", "set", top, "--inodes", "5")
    for key in ("1/2/3/file", "1/2/3/4/"):
        refused("QuotaExceeded", s3.put_object, Bucket="quota", Key=key, Body=b"")
        check(not os.path.exists(f"{top}/1"), f"a refused upload of {key} leaves no directory")

    c.cairn("quota", "set", bucket("full"), "--inodes", "4")
    at = {"Bucket": "full", "Key": "k", "UploadId": s3.create_multipart_upload(Bucket="full", Key="k")["UploadId"]}
    s3.upload_part(**at, PartNumber=1, Body=b"x")
    refused("QuotaExceeded", s3.upload_part, **at, PartNumber=2, Body=b"x")
    for directory in (f"{c.mount}/s3", f"{c.mount}/s3/full"):
        sh(["chattr", "+a", directory])
        refused("AccessDenied", s3.delete_bucket, Bucket="full")
        sh(["chattr", "-a", directory])
    check(len(s3.list_parts(**at)["Parts"]) == 1, "a refused removal of the bucket keeps its uploads")
    s3.abort_multipart_upload(**at)


def access_keys() -> None:
    bucket("open")
    bucket("closed")
    s3.put_object(Bucket="closed", Key="k", Body=b"closed")
    with open(f"{c.root}/keys", "a", encoding="ascii") as f:
        for name, rights in (("reader", "read_only = true"), ("writer", "buckets = open")):
            f.write(f"[{name}]\naws_access_key_id = {name}\naws_secret_access_key = {name * 3}\n{rights}\n")
    reader, writer = (one.client(name, name * 3) for name in ("reader", "writer"))

    def path(url: str) -> str:
        return url.removeprefix(one.url)

    upload = path(writer.generate_presigned_url("put_object", {"Bucket": "open", "Key": "k"}))
    eventually(lambda: one.send("PUT", upload, b"by URL", {})[0] == 200, "a new key works without a restart")
    check(reader.get_object(Bucket="open", Key="k")["Body"].read() == b"by URL", "a presigned upload")
    check("s3:writer" in c.admin("audit", "search", "--path", "/s3/open/k"), "the audit trail names the key")
    check([b["Name"] for b in writer.list_buckets()["Buckets"]] == ["open"], "a key sees its buckets")
    os.mkdir(odd := f"{c.mount}/s3/odd\x01")
    check("open" in [b["Name"] for b in one.s3.list_buckets()["Buckets"]], "a control character does not spoil the list")
    os.rmdir(odd)
    refused("AccessDenied", reader.delete_object, Bucket="open", Key="k")
    refused("AccessDenied", writer.get_object, Bucket="closed", Key="k")
    refused("AccessDenied", writer.copy_object, Bucket="open", Key="k", CopySource="closed/k")
    refused("SignatureDoesNotMatch", one.client("writer", "wrong").list_buckets)
    refused("InvalidAccessKeyId", one.client("stranger", "wrong").list_buckets)
    for target, headers in (("/open/k", {}), (upload.replace("/k?", "/other?"), {}), (upload, {"x-amz-copy-source": "open/k"}),
                            (re.sub(r"Expires=\d+", "Expires=9999", upload), {})):
        check(one.send("PUT", target, b"", headers)[0] == 403, f"not what was signed: {target} {headers}")
    check(one.signed("GET", "/", x_amz_date="20200101T000000Z")[1].count(b"RequestTimeTooSkewed") == 1, "an old request")


def rclone_copies_a_tree() -> None:
    top, source = bucket("tree"), "/usr/include/linux/netfilter"
    remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": one.url, "ACCESS_KEY_ID": one.id, "SECRET_ACCESS_KEY": one.secret}
    environment = {"PATH": os.environ["PATH"], "RCLONE_CONFIG": "/dev/null", **{f"RCLONE_CONFIG_C_{k}": v for k, v in remote.items()}}
    sh(f"rclone --retries 1 sync {source} c:tree/t && rclone check {source} c:tree/t && diff -r {source} {top}/t", env=environment)
    sh("rclone --retries 1 purge c:tree", env=environment)
    check(not os.path.exists(top), "rclone removes the bucket")


def wrong_settings() -> None:
    write(f"{c.root}/open-keys", b"")
    os.chmod(f"{c.root}/open-keys", 0o644)
    for settings, words in (({"s3_root": "/absent"}, "not a directory"), ({"s3_listen": "0.0.0.0:0"}, "s3_certificate"),
                            ({"s3_keys": f"{c.root}/open-keys"}, "chmod 600"),
                            ({"s3_storage_classes": "A=absent"}, "no pool"), ({"s3_storage_classes": "A"}, "CLASS=POOL"),
                            ({"s3_storage_classes": "A=p,B=p"}, "only once"), ({"s3_storage_classes": "GLACIER=p"}, "GLACIER_IR"),
                            ({"s3_certificate": certificate, "s3_private_key": certificate}, "private key")):
        result = subprocess.run(command(c, **settings), capture_output=True, text=True, timeout=60, check=False)
        check(result.returncode == 1 and words in result.stderr, f"{settings}: {result.stderr}")


def a_lost_part_fails_no_later_part(cluster: Cluster) -> None:
    os.makedirs(f"{cluster.mount}/s3/slots")
    first, second, filler = os.urandom(5 * MIB), os.urandom(5 * MIB), f"{cluster.mount}/filler"
    with gateway(cluster) as g, g.connect() as slow:
        u = Upload(cluster, g, "k")
        g.sign("PUT", u.target(1), headers := {"content-length": str(len(first))})
        slow.request("PUT", u.target(1), None, headers)
        eventually(lambda: os.path.exists(f"{u.directory}/data"), "the part has a slot")
        made = os.stat(f"{u.directory}/data").st_mtime_ns
        with open(filler, "wb") as f:
            for step in (32 * MIB, 4 * MIB, MIB // 2):
                while not error_of(os.posix_fallocate, f.fileno(), f.seek(0, os.SEEK_END), step):
                    pass
        slow.send(first[:MIB])  # the gateway buffers this, unless it already knows that the pool is full
        eventually(lambda: os.stat(f"{u.directory}/data").st_mtime_ns != made, "the gateway tries to store the data")
        os.remove(filler)
        eventually(lambda: (room := os.statvfs(cluster.mount)).f_bavail * room.f_frsize > 64 * MIB, "the space is back")
        u.put(2, second)
        with contextlib.suppress(ConnectionError):  # the reply can come before the end of the body
            slow.send(first[MIB:])
        check(slow.getresponse().status == 507, "the part that has lost data fails")
        u.put(1, first)
        u.complete()


def abandoned_requests_undo_nothing(cluster: Cluster) -> None:
    def abandon(method: str, target: str, body: bytes = b"") -> http.client.HTTPConnection:
        """Closes only the sending side, so that the reply shows when the request has ended."""
        connection = connections.enter_context(g.connect())
        g.sign(method, target, headers := {})
        connection.request(method, target, body, headers)
        connection.sock.shutdown(socket.SHUT_WR)
        return connection

    os.makedirs(top := f"{cluster.mount}/s3/late")
    with gateway(cluster) as g, contextlib.ExitStack() as connections:
        g.s3.create_bucket(Bucket="versions")
        g.s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
        os.kill(osd := cluster.pid("osd1"), signal.SIGSTOP)
        try:
            late = [abandon("PUT", target, bytes(100_000)) for target in ("/late/k", "/late/deleted", "/versions/k")]
            for name in ("late", "versions"):
                g.s3.put_object(Bucket=name, Key="k")
            g.s3.delete_object(Bucket="late", Key="deleted")
        finally:
            os.kill(osd, signal.SIGCONT)
        check([put.getresponse().status for put in late] == [503] * 3, "the late uploads are refused")
        check(read(f"{top}/k") == read(f"{top}/../versions/k") == b"" and not os.path.exists(f"{top}/deleted"), "later changes stay")

        upload = g.s3.create_multipart_upload(Bucket="late", Key="parts")["UploadId"]
        etag = g.s3.upload_part(Bucket="late", Key="parts", UploadId=upload, PartNumber=1, Body=b"x")["ETag"]
        parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
        with open(f"{top}/.cairn-s3/locks", "r+b") as locks:
            fcntl.lockf(locks, fcntl.LOCK_EX)
            deletion, completion = abandon("DELETE", "/late/k"), abandon("POST", f"/late/parts?uploadId={upload}", parts.encode())
        check(deletion.getresponse().status == 503 and os.path.exists(f"{top}/k"), "a late deletion is refused")
        check(b"<ETag>" in completion.getresponse().read() and read(f"{top}/parts") == b"x", "a completion goes on")


with Cluster("s3-full", osds=1, replicas=1, osd_size="512MiB") as c:
    say("abandoned_requests_undo_nothing")
    abandoned_requests_undo_nothing(c)
    say("a_lost_part_fails_no_later_part")
    a_lost_part_fails_no_later_part(c)
with Cluster("s3", replicas=2) as c:
    os.mkdir(f"{c.mount}/s3")
    certificate, private_key = make_certificate(c.root)
    wrong_settings()
    sh("cp -p keys keys2", cwd=c.root)
    with gateway(c) as one, gateway(c, s3_certificate=certificate, s3_private_key=private_key) as two:
        s3 = one.s3
        for test in (objects_are_files, keys_stay_in_their_bucket, listings_agree_with_a_model, uploads_in_parts,
                     damaged_bodies_are_not_stored, a_stop_ends_the_wait_for_a_lock, quotas_apply, access_keys,
                     rclone_copies_a_tree, cached_listings_show_changes, only_the_private_acl_can_be_set, buckets_are_listed_in_pages,
                     parts_give_the_object_a_checksum, listings_pass_huge_keys, later_pages_miss_no_keys):
            say(test.__name__)
            test()
        with gateway(c, s3_keys=f"{c.root}/keys2") as three:
            for test in (changes_are_atomic, a_killed_gateway_stores_nothing):
                say(test.__name__)
                test(three)
        say("classes_are_pools")
        classes_are_pools(c, one)
        say("parts_share_blocks")
        parts_share_blocks(c, one)
        say("objects_are_read_by_part")
        objects_are_read_by_part(c, one, two)
        say("clients_bring_keys")
        clients_bring_keys(c, one)
    say("transitions_move_objects")
    transitions_move_objects(c)
    events_reach_webhooks(c, (certificate, private_key))
