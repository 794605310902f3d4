"""Reads of a completed multipart upload by part. A part of test_s3.py."""
from typing import Any

from harness import Cluster, check
from s3_tools import Gateway, refused

PIECES = {1: b"first", 2: b"equal", 7: b"after a gap", 8: b""}
WHOLE = b"".join(PIECES.values())


def listed(g: Gateway, **at: Any) -> dict[str, Any]:
    return dict(g.s3.get_object_attributes(**at, ObjectAttributes=["ObjectParts"]).get("ObjectParts", {}))


def has_the_parts(g: Gateway, **at: str) -> None:
    check([p["Size"] for p in listed(g, **at)["Parts"]] == list(map(len, PIECES.values())), f"the sizes of {at}")
    for number, piece in enumerate(PIECES.values(), 1):
        first = WHOLE.index(piece)
        span = f"bytes {first}-{first + len(piece) - 1}/{len(WHOLE)}" if piece else None
        got, head = g.s3.get_object(**at, PartNumber=number), g.s3.head_object(**at, PartNumber=number)
        check((got["Body"].read(), got.get("ContentRange")) == (piece, span), f"part {number}: {got}")
        check(head["ContentLength"] == len(piece) and head["PartsCount"] == got["PartsCount"] == len(PIECES), f"its head: {head}")
    refused("InvalidPartNumber", g.s3.get_object, **at, PartNumber=len(PIECES) + 1)


def is_one_part(g: Gateway, data: bytes, **at: str) -> None:
    got = g.s3.get_object(**at, PartNumber=1)
    check(got["Body"].read() == data and "PartsCount" not in got and not listed(g, **at), f"one part: {got}")
    refused("InvalidPartNumber", g.s3.get_object, **at, PartNumber=2)


def objects_are_read_by_part(c: Cluster, writer: Gateway, reader: Gateway) -> None:
    s3, at, copy = writer.s3, {"Bucket": "by-part", "Key": "k"}, {"Bucket": "by-part", "Key": "copy"}
    s3.create_bucket(Bucket="by-part")
    s3.put_bucket_versioning(Bucket="by-part", VersioningConfiguration={"Status": "Enabled"})
    upload = {**at, "UploadId": s3.create_multipart_upload(**at)["UploadId"]}
    s3.upload_part(**upload, PartNumber=3, Body=b"not chosen")
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=p)["ETag"]} for n, p in PIECES.items()]
    version = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})["VersionId"]
    for marker, numbers, more in ((0, [1, 2], True), (2, [3, 4], False), (2**64 - 1, [], False)):
        page = listed(reader, **at, MaxParts=2, PartNumberMarker=marker)
        check([p["PartNumber"] for p in page.get("Parts", [])] == numbers and page["IsTruncated"] == more
              and page["TotalPartsCount"] == 4 and page["NextPartNumberMarker"] == (2 if more else 4), f"a page: {page}")
    refused("InvalidArgument", listed, g=reader, **at, MaxParts=-1)
    refused("InvalidArgument", s3.get_object, **at, PartNumber=0)
    refused("InvalidRequest", s3.get_object, **at, PartNumber=1, Range="bytes=0-1")

    s3.copy_object(**copy, CopySource="by-part/k")
    s3.put_object_tagging(**copy, Tagging={"TagSet": []})
    has_the_parts(reader, **copy)
    s3.put_object(**at, Body=b"")
    is_one_part(reader, b"", **at)
    has_the_parts(reader, **at, VersionId=version)

    with open(f"{c.mount}/s3/by-part/copy", "r+b") as f:
        f.write(WHOLE.upper())
    is_one_part(reader, WHOLE.upper(), **copy)
    s3.put_object_tagging(**copy, Tagging={"TagSet": []})  # stores a valid record beside the old table
    is_one_part(reader, WHOLE.upper(), **copy)

    upload = {**at, "UploadId": s3.create_multipart_upload(**at)["UploadId"]}
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=p)["ETag"]} for n, p in ((1, b""), (2, WHOLE))]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    is_one_part(reader, WHOLE, **at)  # an empty part 1 would look like an empty object
