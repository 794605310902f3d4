#!/usr/bin/env python3
"""OSDs in a bucket. The S3 service is the gateway of a second cluster, so its objects are files that the test can damage."""
# mypy: allow-untyped-calls
import glob
import json
import os
import re
import shutil
import signal
import subprocess

from harness import CAIRN, CAIRN_OSD, SETTINGS, Cluster, alive, check, eventually, fingerprint, need, same, say, sh, write
from s3_encryption import make_key_for_policies
from s3_tools import gateway, make_certificate

MIB = 1 << 20
DATA = os.urandom(12 * MIB) + b"words for nobody else" * 1000
QUICK = SETTINGS.replace("[osd]", '[osd]\nbucket_spool = "64MiB"\nbucket_delay = "200ms"\nbucket_point_interval = "1s"')


def write_key(path: str, secret: str) -> None:
    write(f"{path}.new", f"aws_access_key_id = {service.id}\naws_secret_access_key = {secret}\nca_bundle = {certificate}\n".encode())
    os.chmod(f"{path}.new", 0o600)
    os.rename(f"{path}.new", path)


def objects(prefix: str = "*") -> list[str]:
    return sorted(glob.glob(f"{far.mount}/s3/cold/{prefix}/*/0*"))


def uploaded(more: int = 0) -> bool:
    used = sum(osd["bytes_used"] for osd in c.status()["osds"] if osd["class"] == "cloud")
    stored = sum(item["Size"] for item in service.s3.list_objects_v2(Bucket="cold")["Contents"] if re.search("/0[^/]*$", item["Key"]))
    return bool(len(DATA) + more < used <= stored)


def restart() -> None:
    """Also empties the caches of the mount and the OSDs."""
    c.down()
    c.up()
    eventually(c.whole, "all groups are whole")


def start_reading() -> subprocess.Popen[bytes]:
    return subprocess.Popen(["dd", f"if={top}/large", "iflag=direct", "bs=1M", "status=none"], stdout=subprocess.PIPE)


def check_read(reader: subprocess.Popen[bytes]) -> None:
    check(reader.communicate(timeout=120)[0] == DATA, "the file has its bytes")


def unfit() -> int:
    return sum("SignatureDoesNotMatch" in problem for problem in c.status()["problems"])


def refuses_bad_settings() -> None:
    write_key(f"{c.root}/wrong", "wrong")
    for cause, url, key in (("https://HOST/BUCKET", "s3://cold", "a"), ("NoSuchBucket", f"{service.url}/typo", "a"),
                            ("SignatureDoesNotMatch", f"{service.url}/cold", "wrong"), ("No such file", f"{service.url}/cold", "none")):
        told = subprocess.run([CAIRN, "osd", "add", "--data", c.data, "--bucket", url, "--credentials", f"{c.root}/{key}", "--size", "1GiB"],
                              capture_output=True, text=True, check=False)
        check(told.returncode == 1 and cause in told.stderr, f"the error names {cause}: {told.stderr}")
    check(c.osd_names() == ["osd1"], "a refused OSD leaves no directory")
    killed_while_it_waits = ["strace", "-o/dev/null", "--inject=/^p?poll$:signal=KILL"]
    subprocess.run([*killed_while_it_waits, CAIRN, "osd", "add", "--data", c.data, "--bucket", f"{service.url}/typo",
                    "--credentials", f"{c.root}/a", "--size", "1GiB"], check=False)
    eventually(lambda: not alive(c.pid("osd2")), "the OSD of an interrupted command fails")
    said = c.up()
    check("osd2 has never joined" in said and "not started" not in said, f"up drops that OSD: {said}")


def moves_files() -> None:
    shutil.copytree("/usr/include/linux/netfilter", top)
    write(f"{top}/large", DATA)
    before = fingerprint(top)
    c.cairn("snapshot", "create", top, "before")
    check(not objects(), "the default pool does not use a bucket")
    c.cairn("tier", "pin", top, "--pool", "archive")
    c.cairn("tier", "run", top)
    for name in ("osd2", "osd3", "osd4"):
        c.kill(name)
    c.up()
    eventually(lambda: c.status()["osds"][0]["bytes_used"] == 0, "the local disk is empty")
    eventually(uploaded, "the data is in the bucket")
    restart()
    same(before, fingerprint(top), "files in the bucket")
    sh(["diff", "-r", top, f"{top}/.snap/before"])
    check(subprocess.run(["grep", "-qs", "nobody else", *objects()], check=False).returncode != 0, "the objects are encrypted")


def survives_outages() -> None:
    restart()
    for name in "abc":
        write_key(f"{c.root}/{name}", "revoked")
    reader = start_reading()
    eventually(lambda: unfit() >= 2, "the status gives the service's answer")
    check(reader.poll() is None, "the reader waits")
    resting = eventually(lambda: [osd["id"] for osd in c.status()["osds"] if not osd["up"]], "one OSD rests")
    last = "abc"[resting[0] - 2]
    for name in set("abc") - {last}:
        write_key(f"{c.root}/{name}", service.secret)
    check_read(reader)  # two of the three shards are enough
    write_key(f"{c.root}/{last}", service.secret)
    eventually(lambda: unfit() == 0 and c.whole(), "the OSDs are back")
    check(not any(osd["bad_blocks"] for osd in c.status()["osds"]), "an outage is no damage")


def reads_other_copy() -> None:
    """With min-size 3 no OSD may rest, so the primary itself must fetch the data."""
    path = f"{top}/copies/file"
    c.admin("pool", "create", "copies", "--class", "cloud", "--replicas", "3", "--min-size", "3", "--groups", "8")
    os.mkdir(os.path.dirname(path))
    c.cairn("layout", "set", os.path.dirname(path), "--pool", "copies")
    write(path, DATA[:8 * MIB])
    eventually(lambda: uploaded(more=24 * MIB), "the copies are in the bucket")
    primary = "abc"[json.loads(c.cairn("stat", "--json", path))["chunks"][0]["osds"][0] - 2]
    write_key(f"{c.root}/{primary}", "revoked")
    sh(f"dd if={path} iflag=direct bs=1M | cmp -n {8 * MIB} - {top}/large", timeout=60)
    eventually(unfit, "the primary's own read has failed")
    write_key(f"{c.root}/{primary}", service.secret)


def repairs_objects() -> None:
    second, largest = sorted(objects("a"), key=os.path.getsize)[-2:]
    sh(f"printf damage | dd of={largest} bs=1 seek={MIB} conv=notrunc,fsync")
    os.truncate(second, os.path.getsize(second) - 100_000)
    restart()
    check_read(start_reading())
    c.admin("scrub", "start")
    eventually(lambda: c.status()["osds"][1]["bad_blocks"] and c.status()["scrub"]["groups_left"] == 0, "the scrub ends", 120)
    c.down()
    told = subprocess.run([CAIRN_OSD, "--check", f"{c.data}/osd2", "--set", f"osd.bucket={service.url}/cold/a",
                           "--set", f"osd.bucket_credentials={c.root}/a", "--set", f"osd.disk_key={c.root}/disk.key"],
                          capture_output=True, text=True, check=False)
    # The kills can leave staged chunks (bit 63) behind. They are removed later, and no scrub repairs them.
    damaged = [chunk for chunk in re.findall(r"bad block: chunk (\d+)", told.stdout) if int(chunk) < 1 << 63]
    check(" 0 other errors" in told.stdout and not damaged, f"the store is repaired: {told.stdout}{told.stderr}")
    c.up()


def lose_directory(number: int, how: signal.Signals) -> None:
    c.kill(f"osd{number}", how)
    shutil.rmtree(f"{c.data}/osd{number}")


def rebuilds_directory() -> None:
    single = f"{c.mount}/single"
    c.admin("pool", "create", "single", "--class", "cloud", "--replicas", "1", "--groups", "8")
    os.mkdir(single)
    c.cairn("layout", "set", single, "--pool", "single")
    write(f"{single}/file", DATA[:MIB])
    number = json.loads(c.cairn("stat", "--json", f"{single}/file"))["chunks"][0]["osds"][0]
    lose_directory(number, signal.SIGTERM)  # a clean stop saves a point
    c.admin("osd", "rebuild", str(number))
    eventually(c.whole, "the rebuilt OSD is in sync")
    sh(f"dd if={single}/file iflag=direct bs=1M | cmp -n {MIB} - {top}/large", timeout=60)

    # The OSD may still become the primary of this file's group, and needs its bucket for that.
    sh(f"dd if={top}/large of={top}/copies/file bs=1M seek=1 count=1 conv=notrunc,fsync", timeout=60)
    # Without its key the OSD saves no point. So the second rebuild lacks the next write, and usually the last one.
    key = f"{c.root}/{'abc'[number - 2]}"
    write_key(key, "revoked")
    sh(f"dd if={top}/large of={single}/file bs=1M seek=1 count=1 conv=notrunc,fsync", timeout=60)
    lose_directory(number, signal.SIGKILL)
    write_key(key, service.secret)
    advice = next(line for line in c.admin("osd", "rebuild", str(number)).splitlines() if "cairn fsck" in line).split()[1:]
    eventually(c.whole, "the rebuilt OSD has caught up")
    sh(f"dd if={top}/copies/file iflag=direct bs=1M skip=1 count=1 | cmp -n {MIB} - {top}/large", timeout=60)
    for words, reason in ((advice, "the file changed"), ([*advice[:-1], "2100-01-01T00:00:00Z"], "has holes")):
        told = subprocess.run([CAIRN, *words, "--data", c.data], capture_output=True, text=True, check=False)
        check(re.search(f"doubtful: /single/file.*{reason}", told.stdout), f"fsck names the file: {told.stdout}{told.stderr}")
    check(told.stdout.count("doubtful") == 1, f"no other file has holes: {told.stdout}")


def moved_files_survive() -> None:
    """Only the mover's request can cause a point here."""
    moved = f"{c.mount}/moved"
    os.mkdir(moved)
    sizes = range(1000, 130_000, 4000)
    for size in sizes:
        write(f"{moved}/{size}", DATA[:size])
    write(f"{c.data}/cairn.conf", QUICK.replace('interval = "1s"', 'interval = "1h"').encode())
    c.kill("osd2", signal.SIGTERM)
    c.up()
    eventually(c.whole, "the OSD is back")
    write(f"{c.data}/cairn.conf", QUICK.encode())
    c.cairn("tier", "pin", moved, "--pool", "single")
    lose_directory(2, signal.SIGKILL)
    c.admin("osd", "rebuild", "2")
    eventually(c.whole, "the rebuilt OSD is in sync")
    for size in sizes:
        got = subprocess.check_output(["dd", f"if={moved}/{size}", "iflag=direct", "bs=1M", "status=none"], timeout=60)
        check(got == DATA[:size], f"the moved file of {size} bytes has its data")


def frees_objects() -> None:
    """All removals follow the last rebuild, because a rebuild brings back the chunks that were removed after its point."""
    service.s3.put_bucket_policy(Bucket="cold", Policy=json.dumps({"Statement": [
        {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::cold/a/*/point-*"}]}))
    c.cairn("snapshot", "rm", top, "before")
    for name in ("top", "single", "moved"):
        shutil.rmtree(f"{c.mount}/{name}")
    notice = eventually(lambda: [text for text in c.status()["notices"] if "recovery points" in text], "refused points are noticed")
    check(notice[0].startswith("osd.2 ") and "AccessDenied" in notice[0], "the status gives the OSD and the service's answer")
    service.s3.delete_bucket_policy(Bucket="cold")
    eventually(lambda: not objects(), "the bucket is empty", 60)
    eventually(lambda: not any("recovery points" in text for text in c.status()["notices"]), "the notice ends")
    with open(f"{c.data}/targets.json", encoding="utf-8") as f:
        address = next(group["targets"][0] for group in json.load(f) if group["labels"]["instance"] == "osd2")
    served = sh(["curl", "-sf", "--noproxy", "*", f"http://{address}/metrics"])
    check("cairn_osd_bucket_point_overdue_seconds " in served, "the alert finds the state of recovery points")
    for name in ("requests", "errors"):
        check(f'cairn_osd_bucket_{name}_total{{method="DELETE"}}' in served, f"the alert finds the {name} of removals")


need("strace")
with Cluster("cloud-service", osds=1, replicas=1) as far:
    os.makedirs(f"{far.mount}/s3/cold")
    make_key_for_policies(far)
    certificate, private = make_certificate(far.root)
    c = Cluster("cloud", osds=1, replicas=1, settings=QUICK)
    c.cairn("key", "new", "--disk", f"{c.root}/disk.key")
    c.options += ["--metrics", "--disk-key", f"{c.root}/disk.key"]
    top = f"{c.mount}/top"
    with gateway(far, s3_certificate=certificate, s3_private_key=private) as service, c:
        for osd_name in "abc":
            write_key(f"{c.root}/{osd_name}", service.secret)
        refuses_bad_settings()
        for osd_name in "abc":
            c.admin("osd", "add", "--bucket", f"{service.url}/cold/{osd_name}", "--credentials", f"{c.root}/{osd_name}", "--size", "1GiB")
        c.admin("pool", "create", "archive", "--class", "cloud", "--ec", "2+1", "--groups", "8")
        for step in (moves_files, survives_outages, repairs_objects, reads_other_copy, rebuilds_directory, moved_files_survive,
                     frees_objects):
            say(step.__name__)
            step()
