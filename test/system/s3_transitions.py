"""Lifecycle transitions. test_s3.py runs this on its cluster, after s3_classes.py has made the pool "cold"."""
# mypy: allow-untyped-calls
import json
import os
from pathlib import Path
from typing import Any

from harness import Cluster, check, eventually, write
from s3_tools import Gateway, gateway, refused

COOL, COLD = "STANDARD_IA", "GLACIER_IR"
SETTINGS = {"s3_storage_classes": f"{COOL}=cool,{COLD}=cold"}
AT = {"Bucket": "transitions"}
DATA = os.urandom(128 << 10)
MINIMUM = "x-amz-transition-default-minimum-object-size"
DUE = {"Date": "2020-01-01T00:00:00Z", "StorageClass": COOL}


def rules(*steps: dict[str, Any], **more: Any) -> dict[str, Any]:
    return {**AT, "LifecycleConfiguration": {"Rules": [{"ID": "r", "Status": "Enabled", "Filter": {}, "Transitions": list(steps), **more}]}}


def rules_are_checked(g: Gateway) -> None:
    put, get = g.s3.put_bucket_lifecycle_configuration, g.s3.get_bucket_lifecycle_configuration
    refused("InvalidStorageClass", put, **rules(DUE | {"StorageClass": "GLACIER"}))
    refused("InvalidArgument", put, **rules(DUE | {"StorageClass": "STANDARD"}))
    refused("MalformedXML", put, **rules(DUE | {"Days": 1}))
    refused("InvalidArgument", put, **rules({"Days": 1, "StorageClass": COLD}, {"Days": 2, "StorageClass": COOL}))
    good = rules({"Days": 2, "StorageClass": COLD}, {"Days": 0, "StorageClass": COOL})
    put(**good)
    check(get(**AT)["Rules"] == good["LifecycleConfiguration"]["Rules"], "the rules are read back")
    target = "/transitions?lifecycle="
    for minimum in ("varies_by_storage_class", "all_storage_classes_128K"):  # the boto3 of Debian 12 cannot send these
        g.signed("PUT", target, g.signed("GET", target)[1], **{MINIMUM: minimum})
        check(get(**AT)["ResponseMetadata"]["HTTPHeaders"][MINIMUM] == minimum, f"{minimum} is read back")


def transitions_move_objects(c: Cluster) -> None:
    c.admin("pool", "create", "cool", "--replicas", "2")
    top = f"{c.mount}/s3/transitions"
    with gateway(c, **SETTINGS, s3_lifecycle_interval="100ms") as g, gateway(c, **SETTINGS, s3_lifecycle_interval="100ms"):
        s3 = g.s3
        s3.create_bucket(**AT, ObjectLockEnabledForBucket=True)
        rules_are_checked(g)
        s3.delete_bucket_lifecycle(**AT)
        s3.put_object(**AT, Key="colder", Body=DATA, StorageClass=COLD)
        s3.put_object(**AT, Key="small", Body=DATA[1:])
        s3.put_object(**AT, Key="tiered/")
        c.cairn("tier", "set", f"{top}/tiered", "--stage", "pool=default")
        for key in ("tiered/k", "versions", "versions"):
            s3.put_object(**AT, Key=key, Body=DATA, Tagging="t=1", ObjectLockLegalHoldStatus="ON")
        (old,) = Path(top, ".cairn-s3/versions/.cairn-s3/versions").iterdir()
        since, rest = old.name.split(".", 1)
        old.rename(old.with_name(f"{int(since) - 3 * 86400 * 10**9}.{rest}"))
        with open(f"{top}/wide", "wb") as f:
            for offset in (0, 2 << 30):
                os.pwrite(f.fileno(), DATA, offset)
        before = s3.list_object_versions(**AT)["Versions"]

        s3.put_bucket_lifecycle_configuration(**rules(DUE, {"Days": 1, "StorageClass": COLD},
                                                      NoncurrentVersionTransitions=[{"NoncurrentDays": 1, "StorageClass": COLD}]))
        classes = [COLD, "STANDARD", "STANDARD", "STANDARD", COOL, COLD, COOL]
        after = [version | {"StorageClass": name} for version, name in zip(before, classes, strict=True)]
        eventually(lambda: s3.list_object_versions(**AT)["Versions"] == after, "the due versions change only their class")
        eventually(lambda: {chunk["pool"] for chunk in json.loads(c.cairn("stat", f"{top}/wide", "--json"))["chunks"]} == {"cool"},
                   "all chunks move")
        for version in after[4:6]:
            got = s3.get_object(**AT, Key="versions", VersionId=version["VersionId"])
            check((got["Body"].read(), got["TagCount"], got["ObjectLockLegalHoldStatus"]) == (DATA, 1, "ON"), f"a moved version: {got}")
        write(f"{top}/written", DATA)
        eventually(lambda: s3.head_object(**AT, Key="written").get("StorageClass") == COOL, "a later sweep moves a new file")
        check(s3.list_object_versions(**AT)["Versions"][:-1] == after, "nothing else has moved")
