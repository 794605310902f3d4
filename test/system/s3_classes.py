"""S3's storage classes. test_s3.py runs this on its cluster."""
# mypy: allow-untyped-calls
import json
import os

from harness import Cluster, check, sh, write
from s3_tools import Gateway, gateway, refused

COLD = "STANDARD_IA"
DATA = os.urandom(200_000)


def classes_are_pools(c: Cluster, without_classes: Gateway) -> None:
    c.admin("pool", "create", "cold", "--ec", "2+1")
    with gateway(c, s3_storage_classes=f"{COLD}=cold") as g:
        s3, top, at = g.s3, f"{c.mount}/s3/classes", {"Bucket": "classes"}

        def expect(key: str, storage_class: str | None) -> None:
            got = s3.get_object(**at, Key=key)
            check(got["Body"].read() == DATA and got.get("StorageClass") == storage_class, f"{key}: {got}")
            pools = {chunk["pool"] for chunk in json.loads(c.cairn("stat", f"{top}/{key}", "--json"))["chunks"]}
            check(pools == {"cold" if storage_class else "default"}, f"{key} lies in {pools}")

        s3.create_bucket(**at)
        refused("InvalidStorageClass", s3.put_object, **at, Key="put", StorageClass="GLACIER_IR")
        refused("InvalidStorageClass", without_classes.s3.create_multipart_upload, **at, Key="put", StorageClass=COLD)
        s3.put_object(**at, Key="empty", StorageClass=COLD)
        put = s3.put_object(**at, Key="put", Body=DATA, StorageClass=COLD, ChecksumAlgorithm="CRC32")
        told = s3.get_object_attributes(**at, Key="put", ObjectAttributes=["ETag", "Checksum", "ObjectSize", "StorageClass"])
        check([told["ETag"], told["Checksum"]["ChecksumCRC32"], told["ObjectSize"], told["StorageClass"]]
              == [put["ETag"].strip('"'), put["ChecksumCRC32"], len(DATA), COLD], f"the attributes: {told}")
        expect("put", COLD)
        s3.copy_object(**at, Key="copy", CopySource="classes/put")
        expect("copy", None)
        s3.copy_object(**at, Key="copy", CopySource="classes/copy", StorageClass=COLD)
        expect("copy", COLD)

        upload = {**at, "Key": "parts", "UploadId": s3.create_multipart_upload(**at, Key="parts", StorageClass=COLD)["UploadId"]}
        parts = {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=DATA)["ETag"]}]}
        check(s3.list_parts(**upload)["StorageClass"] == s3.list_multipart_uploads(**at)["Uploads"][0]["StorageClass"] == COLD,
              "an upload shows its class")
        refused("InvalidStorageClass", without_classes.s3.complete_multipart_upload, **upload, MultipartUpload=parts)
        s3.complete_multipart_upload(**upload, MultipartUpload=parts)
        expect("parts", COLD)

        field = {"x-amz-storage-class": COLD}
        form = s3.generate_presigned_post("classes", "form", dict(field), [field])
        write(f"{top}/mount", DATA)
        sh(["curl", "-fsS", *(f"-F{name}={value}" for name, value in form["fields"].items()), f"-Ffile=@{top}/mount", form["url"]])
        expect("form", COLD)

        s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
        s3.put_object(**at, Key="old/moved", Body=DATA)
        (before,) = s3.list_object_versions(**at, Prefix="old/")["Versions"]
        c.cairn("tier", "pin", f"{top}/old", "--pool", "cold")
        c.cairn("tier", "run", f"{top}/old")
        expect("old/moved", COLD)
        check(s3.list_object_versions(**at, Prefix="old/")["Versions"] == [before | {"StorageClass": COLD}], "a move changes only the class")
        listed = {entry["Key"]: entry["StorageClass"] for entry in s3.list_objects_v2(**at)["Contents"]}
        check(listed.pop("mount") == "STANDARD" and list(listed.values()) == [COLD] * 6, f"the listing: {listed}")
        os.mkdir(f"{top}/.snap/s")
        s3.put_object(**at, Key="put", Body=DATA)
        check(s3.head_object(**at, Key=".snap/s/put")["StorageClass"] == COLD, "an object in a snapshot has its class")
