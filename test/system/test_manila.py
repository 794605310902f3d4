#!/usr/bin/python3
"""The share driver for OpenStack Manila, with Manila's own base class and two NFS servers. The test acts as manila-share."""
# mypy: allow-untyped-calls
import atexit
import contextlib
import ctypes
import fcntl
import json
import os
import re
import signal
import struct
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import nfs_calls as nfs
from harness import BUILD, CAIRN, SHORT_LEASE, Cluster, alive, check, eventually, need, say, sh, skip, write
from namespaces import CLONE_NEWNET

SOURCE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "tools/manila"))
sys.dont_write_bytecode = True
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
try:
    from manila import exception
    from manila.share.configuration import Configuration
    from oslo_config import cfg

    from cairn_manila.driver import CairnDriver
except ModuleNotFoundError as absent:
    skip(f"{absent}; tools/install-deps installs python3-manila")

# -S: only the standard library. The many calls share compiled modules.
PROGRAM = ["/usr/bin/python3", "-S", "-X", f"pycache_prefix={BUILD}/system/manila/pycache",
           str(SOURCE / "tools/manila/cairn-manila")]
GIB = 1 << 30
V4, V6 = "127.0.0.1", "::1"  # of the two servers
# A server meets no service of this machine, and keeps no mount of another test alive.
PRIVATE = """findmnt -lnt fuse.cairn -o TARGET | xargs -rd '\\n' umount -lcq; mount -t tmpfs tmpfs /run; exec "$@" """
Model = dict[str, Any]


class Server:
    def __init__(self, name: str, address: str) -> None:
        self.name, self.address, self.log = name, address, Path(c.root, "data/log", f"nfs-{name}.log")
        self.start()
        atexit.register(lambda: self.process.kill())

    def start(self, *options: str) -> None:
        with open(self.log, "wb") as log:
            self.process: subprocess.Popen[bytes] = subprocess.Popen(
                ["unshare", "--mount", "sh", "-c", PRIVATE, "sh", *PROGRAM, "serve", servers, "--key", f"{c.root}/nfs.key",
                 "--cairn", CAIRN, "--name", self.name, "--address", self.address, "--state", f"{c.root}/{self.name}", *options],
                stderr=log)

    def await_start(self) -> None:
        eventually(lambda: f"{self.name} serves" in self.log.read_text() or self.process.poll(), "the server starts")
        check(self.process.poll() is None, "the server has ended")

    def ganesha(self) -> int:
        return int(Path(c.root, self.name, "ganesha.pid").read_text())

    def stop(self) -> None:
        self.process.terminate()
        check(self.process.wait(30) == 0, "the server ends in order")


@contextlib.contextmanager
def helper(*options: str) -> Iterator[None]:
    usual = driver.configuration.cairn_helper
    cfg.CONF.set_override("cairn_helper", " ".join([usual, *options]), "cairn")
    yield
    cfg.CONF.set_override("cairn_helper", usual, "cairn")


def refused(words: str, action: Callable[..., object], *arguments: object) -> None:
    try:
        action(*arguments)
    except exception.ManilaException as error:
        check(words in str(error), f"{words!r} is not in: {error}")
    else:
        check(False, f"no error with {words!r}")


def model(**fields: object) -> Model:
    return {"id": str(uuid.uuid4()), "share_id": "s", "size": 1, "share_proto": "NFS", "host": "h@cairn#default", **fields}


def create(*rules: str, **fields: object) -> Model:
    driver.create_share(None, share := model(**fields))
    if rules:
        allow(share, *rules)
    return share


def snapshot_of(share: Model) -> Model:
    return model(share_instance_id=share["id"], snapshot_id="n")


def allow(share: Model, *rules: str) -> object:
    """A rule is like "192.0.2.0/24 rw"."""
    return driver.update_access(None, share, [
        {"access_id": rule, "access_type": "user" if rule.startswith("ann") else "ip", "access_to": rule.split()[0],
         "access_level": rule.split()[1]} for rule in rules], add_rules=[], delete_rules=[], share_server=None)


def data(share: Model) -> Path:
    return next(home.glob(f"trees/{share['id']}.*/data"))


def limit(share: Model) -> object:
    return json.loads(c.cairn("quota", "ls", str(data(share)), "--json"))[0]["bytes"]["hard"]


def top(share: Model) -> list[bytes]:
    return [nfs.ROOT, nfs.lookup(share["id"])]


def access(share: Model, client: str = V4) -> str:
    server = V6 if client == V6 else V4
    if nfs.call(server, client, *top(share), nfs.LIST)[0] != nfs.OK:
        return "none"
    status, _ = nfs.call(server, client, *top(share), nfs.mkdir("probe"), nfs.PARENT, nfs.remove("probe"))
    return {nfs.OK: "rw", nfs.ROFS: "ro", nfs.NOENT: "none"}[status]  # a rule can end between the calls


def url(share: Model, name: str) -> str:
    return f"nfs://{V4}/{share['id']}/{name}?version=4"


def a_share_has_a_size_and_a_pool() -> None:
    pools = driver.get_share_stats(refresh=True)["pools"]
    check([pool["cairn_pool"] for pool in pools] == ["default", "fast"] and pools[1]["free_capacity_gb"] > 0, str(pools))
    share = model(host="h@cairn#fast")
    paths = [location["path"] for location in driver.create_share(None, share)]
    check(paths == [f"{V4}:/{share['id']}", f"[{V6}]:/{share['id']}"], str(paths))
    allow(share, f"{V4} rw")
    write(sample := f"{c.root}/sample", b"text")  # libnfs 4.0 cannot encode a large write of NFS 4
    sh(["nfs-cp", sample, url(share, "file")])
    check(sh(["nfs-cat", url(share, "file")]) == "text", "the file differs")
    check(json.loads(c.cairn("layout", "get", str(data(share) / "file"), "--json"))["pool"] == "fast", "another pool")
    os.truncate(data(share) / "file", GIB)
    check(subprocess.run(["nfs-cp", sample, url(share, "more")], capture_output=True, check=False).returncode, "no quota")
    driver.extend_share(share, 3)
    os.truncate(data(share) / "file", 2 * GIB)
    refused("data loss", driver.shrink_share, share, 1)
    driver.shrink_share(share, 2)
    check(os.statvfs(data(share)).f_bfree == 0, "the share has not shrunk")
    gone = model()
    check([each["used_size"] for each in driver.update_share_usage_size(None, [share, gone])] == [2], "wrong usage")
    updates = driver.ensure_shares(None, [share, gone])
    check([update.get("status") for update in updates.values()] == [None, "error"], str(updates))
    refused("choose NFS", driver.create_share, None, model(share_proto="CIFS"))
    refused("no valid name", driver.create_share, None, {**gone, "id": "../x"})


def rules_are_in_force_on_return() -> None:
    share, ganeshas = create(), [a.ganesha(), b.ganesha()]
    clients = (V4, "127.0.0.2", "127.1.0.1", V6)
    cases: dict[str, list[str]] = {
        "rw ro none ro": ["127.0.0.0/24 rw", "127.0.0.2 ro", "::1 ro"],
        "ro rw ro none": ["0.0.0.0/0 ro", "127.0.0.2/32 rw", "127.0.0.1 rw", "127.0.0.1/32 ro"],
        "none none none rw": ["::/0 rw", "0.0.0.0/8 rw", "2001:db8::/99 ro"],
        "none none none none": []}
    for expected, rules in cases.items():
        check(allow(share, *rules) == {}, "a rule is refused")
        found = " ".join(access(share, client) for client in clients)
        check(found == expected, f"{rules}: {found}")
    bad = ["ann rw", "0.0.0.0 rw", "::/112 rw", "127.0.0.1;} rw"]
    check(allow(share, *bad, "127.0.0.2 rw") == dict.fromkeys(bad, {"state": "error"}), "bad rules are accepted")
    handle = nfs.handle_of(V4, "127.0.0.2", *top(share))
    allow(share, "::1 rw")
    check(nfs.call(V4, "127.0.0.2", nfs.at(handle), nfs.LIST)[0] == nfs.ACCESS, "a mounted client keeps its access")
    check(nfs.handle_of(V6, V6, *top(share)) == handle, "the servers have different handles")
    driver.delete_share(None, share)
    check(nfs.call(V6, V6, nfs.at(handle), nfs.LIST)[0] == nfs.STALE, "a deleted share is served")
    check([a.ganesha(), b.ganesha()] == ganeshas, "Ganesha has restarted")


def a_tenant_stays_in_its_share() -> None:
    own, other = create(f"{V4} rw"), create("127.0.0.2 rw")
    driver.create_snapshot(None, snapshot_of(own))
    names = nfs.call(V4, V4, *top(own), nfs.PARENT, nfs.LIST)[1]
    check(own["id"].encode() in names and other["id"].encode() not in names, "the top shows another share")
    name, = os.listdir(data(own) / ".snap")
    os.chown(data(own), 7, 7)
    for uid in (0, 7):
        for change in (nfs.mkdir("mine"), nfs.remove(name)):
            check(nfs.call(V4, V4, *top(own), nfs.lookup(".snap"), change, uid=uid)[0] != nfs.OK, "a tenant changes snapshots")
    handle = nfs.handle_of(V4, V4, *top(own))
    back = nfs.handle_of(V4, V4, *top(own), nfs.lookup(".snap"), nfs.lookup(name), nfs.PARENT, nfs.PARENT)
    check(back == handle, ".snap leads out")
    # A handle ends with the inode's number and generation. Only the top of a mount has a known generation.
    start = handle.index(struct.pack("II", 0, data(own).stat().st_ino))
    for inode, status in ((data(other).stat().st_ino, nfs.STALE), (1, nfs.ACCESS)):
        wrong = handle[:start] + struct.pack("III", 0, inode, 0) + handle[start + 12:]
        for step in (nfs.LIST, nfs.lookup("trees")):
            check((found := nfs.call(V4, V4, nfs.at(wrong), step)[0]) == status, f"a wrong handle gives {found}")
    allow(other, f"{V4} rw")
    mixed = nfs.handle_of(V4, V4, *top(other))[:4] + handle[4:]  # begins with the export's id
    for levels in (1, 2, 3):
        check(nfs.call(V4, V4, nfs.at(mixed), *[nfs.PARENT] * levels, nfs.LIST)[0] == nfs.ACCESS, "a directory above is open")


def killed_and_repeated(action: Callable[[], object], undo: Callable[[], object]) -> None:
    """Kills the helper after its first command, then after its second, and so on. Ends with the action done."""
    counter, program = Path(c.root, "counter"), Path(c.root, "killer")
    program.write_text(f'#!/bin/sh\n{CAIRN} "$@" || exit\nread n <{counter}\n'
                       f'echo $((n - 1)) >{counter}\n[ $n != 1 ] || kill -9 $PPID\n')
    program.chmod(0o755)
    for number in range(1, 20):
        counter.write_text(f"{number}\n")
        with helper("--cairn", str(program)), contextlib.suppress(exception.ManilaException):
            action()
            return
        check(int(counter.read_text()) == 0, "the call fails without a kill")
        action()
        undo()
    check(False, "the call does not end")


def snapshots_clones_and_reverts_survive_kills() -> None:
    def spoil() -> None:
        check(os.listdir(data(share)) == ["file"] and (data(share) / "file").read_bytes() == b"old", "not reverted")
        check(len(os.listdir(data(share) / ".snap")) == 1, "a snapshot is left")
        write(data(share) / "file", b"new")
        write(data(share) / "later", b"")

    share, clone = create(f"{V4} rw"), model(size=2)
    write(data(share) / "file", b"old")
    snapshot = snapshot_of(share)
    killed_and_repeated(lambda: driver.create_snapshot(None, snapshot), lambda: driver.delete_snapshot(None, snapshot))
    spoil()
    killed_and_repeated(lambda: driver.create_share_from_snapshot(None, clone, snapshot), lambda: driver.delete_share(None, clone))
    check(os.listdir(data(clone)) == ["file"] and access(clone) == "none", "the clone is wrong")
    refused("share type of its source", driver.create_share_from_snapshot, None, model(host="h@cairn#fast"), snapshot)
    refused("keep or delete", driver.unmanage_snapshot, snapshot)
    handle = nfs.handle_of(V4, V4, *top(share))
    driver.extend_share(share, 2)
    killed_and_repeated(lambda: driver.revert_to_snapshot(None, snapshot, [], []), spoil)
    check(sh(["nfs-cat", url(share, "file")]) == "old" and nfs.handle_of(V4, V4, *top(share)) == handle, "clients miss the revert")
    check(limit(share) == GIB, "not the snapshot's size")


def a_revert_keeps_the_snapshots_of_an_administrator() -> None:
    def roll_back_by_hand() -> None:
        write(data(share) / "file", b"precious")
        c.cairn("snapshot", "rollback", str(data(share)), name)
        write(data(share) / "file", b"unwanted")

    share = create()
    driver.create_snapshot(None, snapshot := snapshot_of(share))
    name, = os.listdir(data(share) / ".snap")
    roll_back_by_hand()
    (program := Path(c.root, "killer")).write_text(f'#!/bin/sh\n{CAIRN} "$@" || exit\n[ $2 != rollback ] || kill -9 $PPID\n')
    program.chmod(0o755)
    with helper("--cairn", str(program)):
        refused("", driver.revert_to_snapshot, None, snapshot, [], [])
    roll_back_by_hand()
    driver.revert_to_snapshot(None, snapshot, [], [])
    kept = [file.read_bytes() for file in data(share).glob(".snap/before-rollback-*/file")]
    check(kept == [b"precious"] * 2, f"the snapshots hold {kept}")


def a_revert_copes_with_the_quota() -> None:
    share = create(size=3)
    sh(["truncate", "--size=2049M", str(file := data(share) / "file")])
    driver.extend_share(share, 2)  # like a shrink while a client writes
    driver.create_snapshot(None, snapshot := snapshot_of(share))
    os.truncate(file, 0)
    driver.shrink_share(share, 1)
    with open(file, "wb") as locked:
        fcntl.lockf(locked, fcntl.LOCK_EX)
        refused("is locked", driver.revert_to_snapshot, None, snapshot, [], [])
        fcntl.lockf(locked, fcntl.LOCK_UN)
    check(limit(share) == GIB, "a failed revert extends the share")
    driver.revert_to_snapshot(None, snapshot, [], [])
    check((file.stat().st_size, limit(share)) == (2049 << 20, 2 * GIB), "not reverted")


def a_share_leaves_and_returns() -> None:
    share = create(f"{V4} rw", size=3)
    write(data(share) / "file", b"kept")
    driver.unmanage(share)
    allow(share)  # with unmanage_remove_access_rules
    check(access(share) == "none", "an unmanaged share is served")
    for path, host, words in (("x:/absent", "default", "is no directory"), ("x:/../trees", "default", "no valid name"),
                              (f"x:/{share['id']}", "fast", "#default")):
        refused(words, driver.manage_existing, model(export_locations=[{"path": path}], host="h@cairn#" + host), {})
    again = model(export_locations=[{"path": f"{V4}:/{share['id']}"}])

    def leave() -> None:
        driver.unmanage(again)
        os.rename(home / "unmanaged" / again["id"], home / "unmanaged" / share["id"])

    killed_and_repeated(lambda: check(driver.manage_existing(again, {})["size"] == 3, "another size"), leave)
    check((data(again) / "file").read_bytes() == b"kept", "the file differs")
    (home / "unmanaged/plain").mkdir()
    sh(["truncate", "--size=1025M", str(home / "unmanaged/plain/file")])
    check(driver.manage_existing(model(export_locations=[{"path": "x:/plain"}]), {})["size"] == 2, "not the size of the files")
    record = home / "volumes" / again["id"]  # as an interrupted deletion leaves it
    os.setxattr(record, "user.cairn.csi", os.getxattr(record, "user.cairn.csi").replace(b'"ready": true', b'"ready": false'))
    driver.unmanage(again)
    check((home / "unmanaged" / again["id"] / "file").exists(), "unmanage has finished the deletion")
    sh(["rm", "-r", str(home / "unmanaged" / again["id"])])


def nothing_goes_to_the_local_disk() -> None:
    (empty := Path(c.root, "empty")).mkdir()
    with helper("--mount", str(empty)):
        refused("is not mounted", driver.check_for_setup_error)
        refused("is not mounted", create)
    check(not os.listdir(empty), "the local disk was written")


def a_helper_without_a_caller_gives_up() -> None:
    share, (ours, theirs) = model(), os.pipe()
    os.close(ours)
    request = json.dumps({"operation": "create", "share": share["id"], "gib": 1, "pool": ""})
    subprocess.run(driver.configuration.cairn_helper.split(), input=request.encode(), stdout=theirs, check=False)
    os.close(theirs)
    check(not (home / "volumes" / share["id"]).exists(), "an old request takes effect")


def a_damaged_share_stops_no_other() -> None:
    share, damaged = create(), create(f"{V4} rw")
    os.rmdir(place := data(damaged))
    place.symlink_to("/")
    refused("cannot export", allow, damaged, f"{V4} ro")
    allow(share, f"{V4} rw")
    check((access(share), access(damaged)) == ("rw", "none"), "wrong access")
    updates = driver.ensure_shares(None, [share, damaged])
    check([update.get("status") for update in updates.values()] == [None, "error"], str(updates))
    place.unlink()


def a_removal_needs_no_record_and_no_room() -> None:
    share = create(f"{V4} rw")
    refused("too many", allow, share, *[f"10.0.{number // 256}.{number % 256} rw" for number in range(3000)])
    eventually(lambda: access(share) == "none", "the rule that was removed in the same call ends")
    allow(share, f"{V4} rw")
    (home / "exports" / share["id"]).unlink()  # like an unmanage that is killed before it raises the serial number
    allow(share)
    check(access(share) == "none", "the last rule stays in force")


def a_path_can_get_another_export_id() -> None:
    share = create(f"{V4} ro")
    (home / "exports" / share["id"]).unlink()  # the advice for a damaged record
    allow(share, f"{V4} rw")
    check(access(share) == "rw", "the share is not served")


def no_server_keeps_an_old_rule() -> None:
    share = create(f"{V4} rw", "::1 rw")
    handle = nfs.handle_of(V4, V4, *top(share))
    b.process.send_signal(signal.SIGSTOP)
    with helper("--wait", "0.3"):
        refused("server b has not applied", allow, share, f"{V4} rw", "127.0.0.2 rw")
    eventually(lambda: access(share, "127.0.0.2") == "none", "the rule in error ends")
    b.process.kill()
    eventually(lambda: not alive(b.ganesha()), "Ganesha ends with its server")
    session, = re.findall(r"event=mounted session=(\d+)", a.log.read_text())
    c.admin("client", "evict", session)
    check(a.process.wait(30) == 1, "a server without its lock goes on")
    eventually(lambda: not alive(a.ganesha()), "Ganesha ends with its server")
    refused("no NFS server runs", allow, share, f"{V4} rw", "127.0.0.3 rw")
    a.start("--no-root-squash")
    a.await_start()
    check(nfs.call(V4, V4, nfs.at(handle), nfs.mkdir("root"))[0] == nfs.OK, "a handle has not survived the restart")
    check((data(share) / "root").stat().st_uid == 0, "root is squashed")
    check(access(share, "127.0.0.3") == "none", "a rule in error is in force")


def options_are_documented() -> None:
    page = (SOURCE / "man/cairn-manila.7").read_text().replace("\\-", "-").split(".SH OPTIONS")[1].split(".SH")[0]
    told = sh([*PROGRAM, "serve", "--help"]) + sh([*PROGRAM, "call", "--help"])
    check(set(re.findall("--[a-z-]+", page)) == set(re.findall("--[a-z-]+", told)) - {"--help"}, "they differ")


need("ganesha.nfsd", "nfs-cp")
if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
    skip("network namespaces cannot be made here: run as root")
# Ganesha binds only addresses of the families that the machine has beside those of the loopback.
sh("ip link set lo up && ip address add 192.0.2.1 dev lo && ip address add 2001:db8::1 dev lo")
with Cluster("manila", osds=1, replicas=1, settings=SHORT_LEASE) as c:
    servers, home = c.status()["mds"][0]["addr"], Path(c.mount, "manila")
    home.mkdir(0o700)
    c.admin("pool", "create", "fast", "--replicas", "1", "--groups", "8")
    c.admin("key", "create", "nfs", f"{c.root}/nfs.key", "--dir", "/manila")
    c.admin("key", "create", "manila", f"{c.root}/manila.key", "--role", "admin")
    Path(c.root, "manila.conf").write_text(f"""\
[cairn]
driver_handles_share_servers = false
cairn_helper = {" ".join(PROGRAM)} call --mount {c.mount} --cairn {CAIRN} --key {c.root}/manila.key
cairn_nfs_addresses = {V4}, {V6}
cairn_pools = default, fast
""")
    cfg.CONF([], default_config_files=[f"{c.root}/manila.conf"], default_config_dirs=[])
    cfg.CONF.register_group(cfg.OptGroup("cairn"))
    driver = CairnDriver(configuration=Configuration([], config_group="cairn"))
    driver.check_for_setup_error()
    a, b = Server("a", V4), Server("b", V6)
    a.await_start()
    b.await_start()
    for case in (a_share_has_a_size_and_a_pool, rules_are_in_force_on_return, a_tenant_stays_in_its_share,
                 snapshots_clones_and_reverts_survive_kills, a_revert_keeps_the_snapshots_of_an_administrator,
                 a_revert_copes_with_the_quota, a_share_leaves_and_returns,
                 nothing_goes_to_the_local_disk, a_helper_without_a_caller_gives_up, a_damaged_share_stops_no_other,
                 a_removal_needs_no_record_and_no_room, a_path_can_get_another_export_id, no_server_keeps_an_old_rule,
                 options_are_documented):
        say(case.__name__.replace("_", " "))
        case()
    say("all can be deleted at once")
    with ThreadPoolExecutor(4) as threads:
        for records, delete in (("snapshots", driver.delete_snapshot), ("volumes", driver.delete_share)):
            list(threads.map(partial(delete, None), [{"id": key} for key in os.listdir(home / records)]))
    left = {str(path.relative_to(home)) for path in home.glob("*/*")} - {"exports/.serial", "servers/a", "servers/b"}
    check(not left, f"left behind: {left}")
    a.stop()
