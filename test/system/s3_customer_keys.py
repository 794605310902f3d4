"""S3's encryption with the client's key (SSE-C). test_s3.py runs this on its cluster."""
# mypy: allow-untyped-calls
import base64
import hashlib
import hmac
import http.client
import io
import os
import struct
import zlib
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from harness import Cluster, check, sh
from s3_tools import Gateway, refused, with_key

AT = {"Bucket": "ssec"}
SECRET, OTHER = os.urandom(32), os.urandom(32)
KEY, WRONG = with_key(SECRET), with_key(OTHER)
NO_KEY: dict[str, str] = {}
FRAME = 65536
DATA = os.urandom(17 * FRAME + 5)
PREFIX = "x-amz-server-side-encryption-customer-"
HEADERS = {f"{PREFIX}algorithm": "AES256", f"{PREFIX}key": KEY["SSECustomerKey"],
           f"{PREFIX}key-md5": KEY["SSECustomerKeyMD5"]}


def decrypt(file: bytes, key: bytes) -> bytes:
    """Follows tools/gateway/s3/ssec/FORMAT.md."""
    magic, salt, key_check, size, count, trailer_length, mac = struct.unpack(">16s32s32sQQQ32s", file[-136:])

    def derive(purpose: bytes) -> bytes:
        return hmac.digest(key, magic + salt + purpose, "sha256")

    stream, trailer, plain = io.BytesIO(file), file[-trailer_length:], b""
    check(stream.read(16) == magic == b"\x89CAIRN-SSE-C-1\r\n" and len(file) % 4096 == 4079, "the magic and the size")
    check(key_check == derive(b"check") and mac == hmac.digest(derive(b"trailer"), trailer[:-32], "sha256"), "the mac")
    for number, segment_id, length in struct.iter_unpack(">8s16sQ", trailer[:32 * count]):
        cipher = AESGCM(derive(b"segment" + number + segment_id))
        for index, at in enumerate(range(0, length, FRAME)):
            plain += cipher.decrypt(index.to_bytes(12, "big"), stream.read(min(FRAME, length - at) + 16), None)
    check(stream.read() == trailer and len(plain) == size, "the segments fill the file")
    return plain


def get(g: Gateway, key: str, **more: Any) -> bytes:
    return bytes(g.s3.get_object(**AT, Key=key, **more)["Body"].read())


def crc(data: bytes) -> str:
    return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()


def holds(g: Gateway, top: Path, key: str, data: bytes, secret: bytes = SECRET) -> None:
    check(get(g, key, **with_key(secret)) == data == decrypt((top / key).read_bytes(), secret), f"the data of {key}")
    listed = g.s3.list_objects_v2(**AT, Prefix=key)["Contents"][0]
    head = g.s3.head_object(**AT, Key=key, ChecksumMode="ENABLED", **with_key(secret))
    check(listed["Size"] == head["ContentLength"] == len(data), f"the plain size of {key}")
    check(head["SSECustomerAlgorithm"] == "AES256", "the reply confirms the key")
    check("ChecksumCRC32" not in head and hashlib.md5(data).hexdigest() not in head["ETag"], f"{key} has no digest")
    refused("InvalidRequest", get, g=g, key=key)


def whole_objects(g: Gateway, top: Path) -> None:
    for data in (b"", b"x", DATA[:FRAME], DATA):
        reply = g.s3.put_object(**AT, Key="k", Body=data, ChecksumCRC32=crc(data), **KEY)
        check(reply["SSECustomerKeyMD5"] == HEADERS[f"{PREFIX}key-md5"], "the reply confirms the key")
        holds(g, top, "k", data)
    names = [line.split(b":")[0] for line in os.getxattr(top / "k", "trusted.cairn.s3").splitlines()]
    check(names == [b"1", b"stamp", b"etag", b"plain-size"], f"the record has nothing about the key: {names}")
    check(get(g, "k", PartNumber=1, **KEY) == DATA and get(g, "k", Range="bytes=-7", **KEY) == DATA[-7:], "ranges")
    refused("InvalidRange", get, g=g, key="k", Range=f"bytes={len(DATA)}-", **KEY)
    attributes = g.s3.get_object_attributes(**AT, Key="k", ObjectAttributes=["ObjectSize"], **KEY)
    check(attributes["ObjectSize"] == len(DATA), "the attributes have the plain size")
    url = g.s3.generate_presigned_url("get_object", {**AT, "Key": "k", **KEY})
    check(g.send("GET", url.removeprefix(g.url), b"", HEADERS) == (200, DATA), "a presigned URL")


def bad_keys(g: Gateway, top: Path) -> None:
    refused("AccessDenied", get, g=g, key="k", **WRONG)
    refused("400", g.s3.head_object, **AT, Key="k")
    refused("InvalidEncryptionAlgorithmError", get, g=g, key="k", **KEY | {"SSECustomerAlgorithm": "DES"})
    refused("InvalidArgument", g.s3.put_object, **AT, Key="bad", **with_key(b"short"))
    refused("InvalidArgument", g.s3.put_object, **AT, Key="bad", ServerSideEncryption="AES256", **KEY)
    for change in (*({name: ""} for name in HEADERS), dict.fromkeys(HEADERS, ""), {f"{PREFIX}key": "A" * 43 + "="}):
        check(b"InvalidArgument" in g.signed("PUT", "/ssec/bad", b"x", **HEADERS | change)[1], f"{change} is refused")
    check(not (top / "bad").exists(), "nothing is stored")


def copies(g: Gateway, top: Path) -> None:
    g.s3.put_object(**AT, Key="copy", Body=DATA, ChecksumCRC32=crc(DATA))
    refused("InvalidRequest", get, g=g, key="copy", **KEY)
    onto_itself = {**AT, "Key": "copy", "CopySource": "ssec/copy"}
    g.s3.copy_object(**onto_itself, **KEY)
    holds(g, top, "copy", DATA)
    refused("InvalidRequest", g.s3.copy_object, **onto_itself, **KEY)
    refused("AccessDenied", g.s3.copy_object, **onto_itself, **with_key(OTHER, "CopySource"))
    g.s3.copy_object(**onto_itself, **with_key(SECRET, "CopySource"), **with_key(OTHER))
    holds(g, top, "copy", DATA, OTHER)
    etag = g.s3.copy_object(**onto_itself, **with_key(OTHER, "CopySource"))["CopyObjectResult"]["ETag"]
    check(get(g, "copy") == DATA and hashlib.md5(DATA).hexdigest() in etag, "a copy without a key is plain")
    g.s3.put_object(**AT, Key="empty", **KEY)
    reply = g.s3.copy_object(**AT, Key="dir/", CopySource="ssec/empty", **with_key(SECRET, "CopySource"))
    check(hashlib.md5().hexdigest() in reply["CopyObjectResult"]["ETag"], "a directory does not get a random ETag")


def parts(g: Gateway, top: Path) -> None:
    def begin(**key: Any) -> dict[str, str]:
        return {**AT, "Key": "parts", "UploadId": g.s3.create_multipart_upload(**AT, Key="parts", **key)["UploadId"]}

    refused("InvalidRequest", g.s3.upload_part, **begin(), PartNumber=1, **KEY)
    upload, cut, etags, attempts = begin(**KEY), FRAME + 9, {}, set()
    for key in (WRONG, NO_KEY):
        refused("InvalidRequest", g.s3.upload_part, **upload, PartNumber=1, **key)
    for number, body in ((1, DATA[:cut]), (1, DATA[:cut]), (2, b"")):
        etags[number] = g.s3.upload_part(**upload, PartNumber=number, Body=body, **KEY)["ETag"]
        attempts.add((top / ".cairn-s3" / upload["UploadId"] / "1").read_bytes()[:16])
    check(len(attempts) == 2, "a part that is sent again has another key stream")
    etags[7] = g.s3.upload_part_copy(**upload, PartNumber=7, CopySource="ssec/k", **with_key(SECRET, "CopySource"),
                                     CopySourceRange=f"bytes={cut}-{len(DATA) - 1}", **KEY)["CopyPartResult"]["ETag"]
    check([p["Size"] for p in g.s3.list_parts(**upload)["Parts"]] == [cut, 0, len(DATA) - cut], "the sizes of parts")
    chosen = [{"PartNumber": number, "ETag": etag} for number, etag in etags.items()]
    g.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": chosen})
    holds(g, top, "parts", DATA)
    check([get(g, "parts", PartNumber=n, **KEY) for n in (1, 2, 3)] == [DATA[:cut], b"", DATA[cut:]], "reads by part")
    for first, last in ((0, 0), (FRAME - 1, FRAME), (cut - 1, cut), (cut, cut + FRAME - 1), (cut + 1, len(DATA))):
        check(get(g, "parts", Range=f"bytes={first}-{last}", **KEY) == DATA[first:last + 1], f"bytes {first}-{last}")

    upload = begin(**KEY)
    etag = g.s3.upload_part(**upload, PartNumber=1, Body=DATA, ChecksumCRC32=crc(DATA), **KEY)["ETag"]
    xml = f"<C><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></C>".encode()
    for data, headers, word in ((DATA, NO_KEY, b"InvalidRequest"), (b"", HEADERS, b"BadDigest"),
                                (DATA, HEADERS, b"ETag")):
        reply = g.signed("POST", f"/ssec/parts?uploadId={upload['UploadId']}", xml, **headers,
                         x_amz_checksum_type="FULL_OBJECT", x_amz_checksum_crc32=crc(data))
        check(word in reply[1], f"a checksum of the whole object: {reply}")
    holds(g, top, "parts", DATA)


def changes_on_a_mount(g: Gateway, top: Path) -> None:
    sh("mkdir .snap/s && touch parts && mv parts moved && cp k bare && cp k copy && cp k tagged", cwd=str(top))
    g.s3.put_object_tagging(**AT, Key="tagged", Tagging={"TagSet": []})
    for key in (".snap/s/k", "moved", "bare", "copy", "tagged"):
        holds(g, top, key, DATA)
    os.rmdir(top / ".snap/s")
    (top / "moved").write_bytes(DATA[:4079])
    check(get(g, "moved") == DATA[:4079], "a mount can replace the contents with plain data")


def ciphertext_as_plain_data(g: Gateway, top: Path) -> None:
    def is_plain(key: str, data: bytes) -> None:
        listed = g.s3.list_objects_v2(**AT, Prefix=key)["Contents"][0]
        check(get(g, key) == data and listed["Size"] == len(data), f"{key} is a plain object")

    file = (top / "k").read_bytes()
    g.s3.put_object(**AT, Key="raw", Body=file, ChecksumCRC32=crc(file))
    sh("cp -a raw raw-kept && cp --preserve=xattr raw raw-touched && cp -a raw-touched raw-tagged", cwd=str(top))
    g.s3.put_object_tagging(**AT, Key="raw-tagged", Tagging={"TagSet": []})
    g.s3.copy_object(**AT, Key="raw-copied", CopySource="ssec/raw-touched")
    for key in ("raw", "raw-kept", "raw-touched", "raw-tagged", "raw-copied"):
        is_plain(key, file)
        check(get(g, key, ChecksumMode="ENABLED", **KEY) == DATA, f"the key decrypts {key}")
    g.s3.copy_object(**AT, Key="raw", CopySource="ssec/raw", **with_key(SECRET, "CopySource"), **KEY)
    holds(g, top, "raw", DATA)
    for piece in (file[:16], file[:4079], file[4096:]):
        (top / "piece").write_bytes(piece)
        is_plain("piece", piece)


def damage(g: Gateway, top: Path) -> None:
    g.s3.put_object(**AT, Key="hurt", Body=DATA[:2 * FRAME], **KEY)
    file, second, end = (top / "hurt").read_bytes(), FRAME + 32, 2 * FRAME + 48
    flips = [file[:at] + bytes([file[at] ^ 1]) + file[at + 1:]
             for at in (0, 16, end - 1, end + 7, end + 31, -137, -136, -49, -48, -41, -33, -2)]
    swapped = file[:16] + file[second:end] + file[16:second] + file[end:]
    for bad in (*flips, swapped, file[:second], file[:second] + file[end:], file[:-4096], file + b"x"):
        for key in ("hurt", "bare"):  # with a stale record, and with none
            (top / key).write_bytes(bad)
            refused("InternalError", get, g=g, key=key, **KEY)
        refused("InvalidRequest", get, g=g, key="hurt")
    file = (top / "k").read_bytes()
    (top / "hurt").write_bytes(file[:-9000] + bytes(16) + file[-8984:])
    try:
        check(False, f"late damage gives status {g.signed('GET', '/ssec/hurt', b'', **HEADERS)[0]}")
    except http.client.IncompleteRead as error:
        check(DATA.startswith(error.partial), "only authentic bytes are sent")


def versions(g: Gateway, top: Path) -> None:
    g.s3.put_bucket_versioning(**AT, VersioningConfiguration={"Status": "Enabled"})
    new = g.s3.put_object(**AT, Key="k", Body=b"new", **with_key(OTHER))["VersionId"]
    check(get(g, "k", VersionId="null", **KEY) == DATA, "each version has its key")
    check([v["Size"] for v in g.s3.list_object_versions(**AT, Prefix="k")["Versions"]] == [3, len(DATA)], "their sizes")
    g.s3.delete_object(**AT, Key="k", VersionId=new)
    holds(g, top, "k", DATA)


def clients_bring_keys(c: Cluster, g: Gateway) -> None:
    g.s3.create_bucket(**AT)
    for test in (whole_objects, bad_keys, copies, parts, changes_on_a_mount, ciphertext_as_plain_data, damage,
                 versions):
        test(g, Path(c.mount, "s3/ssec"))
