"""Multipart uploads that share their blocks. test_s3.py runs this after s3_classes.py has made the pool "cold"."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import os
import zlib
from collections.abc import Iterator

from harness import Cluster, check, eventually
from s3_tools import Gateway, gateway, osd_written_bytes, refused

MIB = 1 << 20
A, B, C, TAIL = (os.urandom(n) for n in (5 * MIB, 5 * MIB, 5 * MIB, MIB + 7))


def crc(data: bytes) -> str:
    return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()


class Upload:
    def __init__(self, c: Cluster, home: Gateway, key: str, bucket: str = "slots") -> None:
        self.c, self.home, self.path = c, home, f"/{bucket}/{key}"
        self.id = home.s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]
        self.at = {"Bucket": bucket, "Key": key, "UploadId": self.id}
        self.directory = f"{c.mount}/s3/{bucket}/.cairn-s3/{self.id}"
        self.parts: dict[int, bytes] = {}

    def target(self, number: int) -> str:
        return f"{self.path}?partNumber={number}&uploadId={self.id}"

    def put(self, number: int, data: bytes, through: Gateway | None = None) -> None:
        checksum = {} if number == 3 else {"x_amz_checksum_crc32": crc(data)}
        status, why = (through or self.home).signed("PUT", self.target(number), data, **checksum)
        check(status == 200, f"part {number}: {why!r}")
        self.parts[number] = data

    @contextlib.contextmanager
    def stalled(self, number: int, through: Gateway) -> Iterator[http.client.HTTPConnection]:
        """Sends C without its last 3 MiB."""
        with through.connect() as connection:
            through.sign("PUT", self.target(number), headers := {"content-length": str(len(C))})
            connection.request("PUT", self.target(number), C[:2 * MIB], headers)
            eventually(lambda: os.path.getsize(f"{self.directory}/data") > (number - 1) * len(C), "the slot is being written")
            yield connection

    def complete(self) -> int:
        """Returns the bytes that the OSDs wrote for the completion."""
        parts = sorted(self.parts.items())
        self.whole = b"".join(data for _, data in parts)
        body = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{hashlib.md5(data).hexdigest()}</ETag></Part>" for n, data in parts)
        before = osd_written_bytes(self.c)
        for checksum, expected in ((crc(b"other"), b"BadDigest"), (crc(self.whole), b"<ETag>")):
            reply = self.home.signed("POST", f"{self.path}?uploadId={self.id}", f"<Complete>{body}</Complete>".encode(),
                                     x_amz_checksum_crc32=checksum, x_amz_checksum_type="FULL_OBJECT")[1]
            check(expected in reply, f"{self.path}: {reply!r}")
        written = osd_written_bytes(self.c) - before
        self.verify()
        return written

    def verify(self) -> None:
        check(self.home.signed("GET", self.path)[1] == self.whole, f"{self.path} consists of its parts")
        check(not os.path.exists(self.directory), "no part is left")


def equal_parts_are_not_copied(u: Upload, other: Gateway) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(u.put, (3, 2, 1), (C, B, A), (other, u.home, other)))
    u.put(4, TAIL)
    os.utime(f"{u.directory}/2")
    check([p["Size"] for p in other.s3.list_parts(**u.at)["Parts"]] == [len(A)] * 3 + [len(TAIL)], "the parts are listed")
    written = u.complete()
    check(written < len(A), f"{u.path}: the completion wrote {written} bytes")


def other_attempts_do_no_damage(u: Upload, victim: Gateway) -> None:
    u.put(1, A)
    for number in (1, 2):
        check(victim.signed("PUT", u.target(number), C, x_amz_checksum_crc32=crc(A))[0] == 400, "a wrong checksum")
    u.put(2, B)
    u.put(3, C)
    u.put(3, A, victim)
    u.put(4, B, victim)
    with u.stalled(5, u.home) as late:
        u.put(5, A)
        with u.stalled(6, victim):
            victim.process.kill()
            victim.process.wait()
        with gateway(u.c, s3_keys=f"{u.c.root}/keys2") as restarted:
            u.put(6, B, restarted)
        u.complete()
        late.send(C[2 * MIB:])
        check(late.getresponse().status == 404, "a part that ends after the completion is refused")
    u.verify()


def irregular_parts_fit_their_quota(c: Cluster, g: Gateway) -> None:
    for bucket, parts in (("gaps", {2: A, 10000: B}), ("short", {1: A, **{n: b"%d" % n for n in range(2, 9)}}),
                          ("late", {**dict.fromkeys(range(1, 9), b"x"), 9: A}),
                          ("empty", {1: A, **dict.fromkeys(range(2, 9), b""), 9: TAIL}),
                          ("long", {1: A + b"odd", 2: B + b"longer", 3: TAIL})):
        g.s3.create_bucket(Bucket=bucket)
        c.cairn("quota", "set", f"{c.mount}/s3/{bucket}", "--size", "28MiB")
        u = Upload(c, g, "k", bucket)
        for number, data in parts.items():
            u.put(number, data)
        u.complete()


def repeated_parts_fit_their_quota(c: Cluster, g: Gateway) -> None:
    g.s3.create_bucket(Bucket="again")
    c.cairn("quota", "set", f"{c.mount}/s3/again", "--size", "21MiB")
    u = Upload(c, g, "k", "again")
    for number, data in ((1, A), (2, B), (1, C)):
        u.put(number, data)
    u.complete()


def parts_count_for_the_owner_of_the_bucket(c: Cluster, g: Gateway) -> None:
    os.mkdir(f"{c.mount}/s3/slots/ann")
    os.chown(f"{c.mount}/s3/slots/ann", 1234, 1234)
    c.admin("quota", "set", "--user", "1234", "--size", "8MiB")
    u = Upload(c, g, "ann/k")
    u.put(1, A)
    u.complete()
    c.admin("quota", "rm", "--user", "1234")


def a_lost_slot_file_gives_no_object(u: Upload) -> None:
    u.put(1, A)
    os.unlink(f"{u.directory}/data")  # as an interrupted abortion does
    u.put(2, B)
    check([p["PartNumber"] for p in u.home.s3.list_parts(**u.at)["Parts"]] == [2], "a lost part is not listed")
    chosen = {"Parts": [{"PartNumber": 1, "ETag": hashlib.md5(A).hexdigest()}]}
    refused("InvalidPart", u.home.s3.complete_multipart_upload, **u.at, MultipartUpload=chosen)
    u.home.s3.abort_multipart_upload(**u.at)


def parts_share_blocks(c: Cluster, one: Gateway) -> None:
    os.makedirs(f"{c.mount}/s3/slots/cold")
    c.cairn("layout", "set", f"{c.mount}/s3/slots/cold", "--pool", "cold")
    with gateway(c, s3_keys=f"{c.root}/keys2", s3_share_parts="false") as other:
        for key in ("copies", "cold/coded"):
            equal_parts_are_not_copied(Upload(c, one, key), other)
        older = Upload(c, other, "older")
        older.put(1, A, one)
        check(len(older.id) == 32 and os.listdir(older.directory) == ["1"], "an upload in the older format stays in it")
        older.complete()
        other_attempts_do_no_damage(Upload(c, one, "attempts"), other)
    irregular_parts_fit_their_quota(c, one)
    repeated_parts_fit_their_quota(c, one)
    parts_count_for_the_owner_of_the_bucket(c, one)
    a_lost_slot_file_gives_no_object(Upload(c, one, "lost"))
