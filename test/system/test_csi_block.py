#!/usr/bin/python3
# mypy: allow-untyped-calls
"""Block volumes of the driver for Kubernetes. Two mounts, each with a driver, act as two nodes."""
import contextlib
import fcntl
import json
import mmap
import os
import signal
import stat
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from csi_tools import MIB, WRITE, Driver, act_as_node, fails, outcome
from cairn_csi import loops, messages as m, mounts  # csi_tools has set the path
from harness import SHORT_LEASE, Cluster, check, eventually, say, sh, skip
from view_tools import another_mount

ONCE, MANY = (m.Access(m.Empty(), None, m.Number(mode)) for mode in (m.Mode.ONE_NODE_WRITES, m.Mode.ALL_WRITE))
LOOP_CLR_FD, LOOP_CTL_ADD, LOOP_CTL_REMOVE = 0x4C01, 0x4C80, 0x4C81
TAKEN = "FAILED_PRECONDITION: another node"
made: set[str] = set()
published: dict[str, tuple[str, str]] = {}  # the node and the volume of each target
nodes: dict[str, Driver] = {}


def start(node: str) -> None:
    nodes[node] = Driver(f"{c.root}/{node}", "--node", f"{node}-{os.getpid()}")


def create(name: str, size: int = 4 * MIB, source: m.Source | None = None, **parameters: str) -> str:
    made.add(volume := nodes["b"].create(name, size, source, ONCE, **parameters))
    return volume


def publish(node: str, volume: str, pod: str, access: m.Access = ONCE, read_only: bool = False) -> str:
    target = f"{c.root}/pods/{pod}"
    for _ in range(2):
        nodes[node].NodePublishVolume(m.Publish(volume, target, access, read_only))
    published[target] = node, volume
    return target


def unpublish(*targets: str) -> None:
    for target in targets:
        node, volume = published.pop(target)
        for _ in range(2):
            nodes[node].NodeUnpublishVolume(m.Published(volume, target))
        check(not os.path.lexists(target), f"{target} is left")


def stats(target: str) -> m.Stats:
    node, volume = published[target]
    reply: m.Stats = nodes[node].NodeGetVolumeStats(m.Published(volume, target))
    return reply


def is_ours(entry: Path) -> bool:
    """`entry` is a device's directory in /sys."""
    try:
        return bool(made & set((entry / "loop/backing_file").read_text(errors="replace").split("/")))
    except OSError:
        return False


def devices() -> list[str]:
    return ["/dev/" + entry.name for entry in Path("/sys/block").iterdir() if is_ours(entry)]


@contextlib.contextmanager
def open_ours(path: str, flags: int = os.O_RDONLY) -> Iterator[int]:
    """Another test can take a released device at any time, but not an open one."""
    with mounts.closing(os.open(path, flags)) as fd:
        number = os.fstat(fd).st_rdev
        if not is_ours(Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")):
            raise LookupError(f"{path} shows no volume of this test")
        yield fd


def detach_all() -> None:
    for device in devices():
        with contextlib.suppress(OSError, LookupError), open_ours(device) as fd:
            fcntl.ioctl(fd, LOOP_CLR_FD)


def disk(volume: str) -> str:
    return f"{c.root}/b/kubernetes/trees/{volume}/data/.cairn-disk"


def put(target: str, byte: bytes, offset: int = 0) -> None:
    with open_ours(target, os.O_WRONLY | os.O_DIRECT) as fd, mmap.mmap(-1, 512) as sector:
        sector[:] = byte * 512
        os.pwritev(fd, [sector], offset)


def get(target: str, offset: int = 0) -> bytes:
    with open_ours(target, os.O_DIRECT) as fd, mmap.mmap(-1, 512) as sector:
        os.preadv(fd, [sector], offset)
        return bytes(set(sector[:]))


def a_volume_stays_on_one_node() -> None:
    volume = create("one", 1_000_000, trash="1h", expire="1s", inodes="1")
    check(create("one", 1_000_000, trash="1h", expire="1s", inodes="1") == volume, "a repetition makes another volume")
    check(not json.loads(c.admin("expire", "status", "--json")), "a disk can expire")
    reader = publish("a", volume, "reader", read_only=True)
    first, second = publish("a", volume, "first"), publish("a", volume, "second")
    check(os.stat(first).st_rdev == os.stat(second).st_rdev, "two pods have two caches")
    check(stats(first).usage[0].total == 1_000_448 and not stats(first).condition.abnormal, "the size or the health")
    unpublish(first)
    put(second, b"1")
    fails("Operation not permitted", lambda: put(reader, b"2"))
    fails("ALREADY_EXISTS", lambda: publish("a", volume, "reader"))
    unpublish(second)
    for access in (ONCE, MANY):
        fails(TAKEN, lambda: publish("b", volume, "far", access))
    fails("FAILED_PRECONDITION: a node uses", lambda: nodes["b"].DeleteVolume(m.Id(volume)))
    _, _, command = outcome(lambda: publish("b", volume, "far")).partition("run with an admin key: cairn ")
    check(command and "read lock" in c.cairn(*command.split()), "the advice does not show the node")
    with open_ours(reader):
        unpublish(reader)
        fails(TAKEN, lambda: publish("b", volume, "far"))
        publish("a", volume, "reader", read_only=True)
    check(get(reader) == b"1", "a device that is published again has gone with its last close")


def nodes_share_a_volume_that_grows() -> None:
    volume = create("shared")
    here = publish("a", volume, "here", MANY)
    fails(TAKEN, lambda: publish("b", volume, "there"))
    there = publish("b", volume, "there", MANY)
    for byte in (b"1", b"2"):
        put(here, byte)
        put(there, byte, 512)
        check(get(there) == get(here, 512) == byte, "a node reads old data")
    with open_ours(here):
        sh(["blkdiscard", "-f", here])
    with open(disk(volume), "rb", buffering=0) as file:
        fails("No such device or address", lambda: file.seek(0, os.SEEK_DATA))
        fcntl.lockf(file, fcntl.LOCK_SH, 1)
        fails("ABORTED", lambda: nodes["b"].ControllerExpandVolume(m.ExpandVolume(volume, m.SizeRange(5 * MIB))))
    mounts.unbind(c.root + "/b")  # the device keeps this mount alive
    cleanup.enter_context(another_mount(c, "b"))
    os.truncate(disk(volume), 8 * MIB)  # as by an interrupted growth
    for wanted, size in ((6 * MIB, 8 * MIB), (9 * MIB, 9 * MIB)):
        reply = nodes["b"].ControllerExpandVolume(m.ExpandVolume(volume, m.SizeRange(wanted)))
        check(reply == m.Expanded(size, needs_node=True), str(reply))
    for node, target in (("a", here), ("b", there)):
        check(nodes[node].NodeExpandVolume(m.ExpandOnNode(volume, target)).value == 9 * MIB, "the new size")
    put(here, b"3", 9 * MIB - 512)
    check(get(there, 9 * MIB - 512) == b"3", "the last sector")
    check(os.stat(publish("b", volume, "later", MANY)).st_rdev == os.stat(there).st_rdev, "a new mount adds a cache")


def a_key_that_cannot_delete_creates_nothing() -> None:
    os.mkdir(c.root + "/a/team")
    c.admin("key", "create", "team", key := c.root + "/team.key", "--dir", "/team")
    with another_mount(c, "team", "-o", f"key={key}") as team:
        confined = Driver(team, "--key", key)
        fails("UNAVAILABLE: cairn: this key is confined", lambda: confined.create("disk", access=ONCE))
        confined.kill()
        check(not list(Path(team).glob("kubernetes/*/*")), "a part of the volume is left")


def copies_keep_their_mode() -> None:
    d, volume = nodes["b"], create("source")
    put(pod := publish("a", volume, "pod"), b"1")
    snapshot = m.Source(m.Id(d.snapshot(volume, "s")))
    put(pod, b"2")
    for name, source, byte in (("restored", snapshot, b"1"), ("clone", m.Source(volume=m.Id(volume)), b"2")):
        fails("INVALID_ARGUMENT", lambda: d.create(name, source=source))
        copy = publish("b", create(name, 8 * MIB, source), name)
        check(get(copy) == byte and stats(copy).usage[0].total == 8 * MIB, name)
    directory = d.create("directory")
    fails("ALREADY_EXISTS", lambda: create("directory"))
    fails("INVALID_ARGUMENT", lambda: create("bad", source=m.Source(volume=m.Id(directory))))
    for wrong, access in ((volume, WRITE), (directory, ONCE), ("/static", ONCE)):
        fails("INVALID_ARGUMENT", lambda: publish("a", wrong, "bad", access))
        check(not d.ValidateVolumeCapabilities(m.Validate(wrong, [access])).confirmed, "the other mode is confirmed")
    fails("INVALID_ARGUMENT", lambda: d.CreateVolume(m.CreateVolume("bad", access=[ONCE, WRITE])))
    for size in (m.SizeRange(1000, 1000), m.SizeRange(1 << 51)):
        fails("OUT_OF_RANGE", lambda: d.CreateVolume(m.CreateVolume("bad", size, [ONCE])))
    unpublish(pod)
    eventually(lambda: outcome(lambda: d.DeleteVolume(m.Id(volume))) == "OK", "the unused volume is deleted")
    check(get(publish("a", create("late", source=snapshot), "late")) == b"1", "the snapshot of a deleted volume")


def only_bound_devices_survive_the_driver() -> None:
    kept, left = (publish("a", create(name), name) for name in ("kept", "left"))
    nodes["a"].kill()
    mounts.unbind(left)  # as by a kill in the middle of a call
    put(kept, b"1")
    start("a")
    eventually(lambda: len(devices()) == 1, "the next driver releases the device")
    check(get(publish("a", create("kept"), "kept")) == b"1", "the write without a driver")


def a_renamed_disk_is_released() -> None:
    publish("b", volume := create("renamed"), "pod")
    os.rename(disk(volume), disk(volume) + ".old")


def a_released_number_gets_no_other_volume() -> None:
    """A kubelet that restarts can release the volume of a container that still runs."""
    number = os.stat(pod := publish("a", create("first"), "pod")).st_rdev
    entry = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    with open_ours(pod):
        unpublish(pod)
    eventually(lambda: not devices(), "the last close releases the device")
    (scratch := Path(c.root, "scratch")).write_bytes(bytes(512))
    with contextlib.ExitStack() as stack:
        for _ in range(16):  # as the kubelet does for each pod that starts
            taken = sh(["losetup", "--find", "--show", str(scratch)]).strip()
            stack.callback(sh, ["losetup", "--detach", taken])
            check(os.stat(taken).st_rdev != number, "the old container has the device of a new pod")
    check(os.stat(publish("a", create("second"), "pod")).st_rdev != number, "the old container has the new volume")

    def is_removed() -> bool:  # udev may have the device open for a moment
        unpublish(publish("a", create("second"), "other"))
        return not entry.exists()
    eventually(is_removed, "the kubelet's own `losetup --find` cannot take the device")


def a_recreated_device_keeps_its_path() -> None:
    """A container can open its device, and so recreate it, right after the removal."""
    pod = publish("a", create("recreated"), "pod")
    path, ioctl = devices()[0], fcntl.ioctl
    with open_ours(pod):
        unpublish(pod)
    eventually(lambda: not devices(), "the last close releases the device")

    def recreate(control: int, request: int, number: int) -> None:
        ioctl(control, request, number)
        if request == LOOP_CTL_REMOVE:
            ioctl(control, LOOP_CTL_ADD, number)
    name = os.path.basename(path)
    others = set(os.listdir("/sys/block")) - {name}
    with mock.patch("fcntl.ioctl", recreate):
        loops.remove_free(keep=others)
    eventually(lambda: os.path.exists(path) or not os.path.exists("/sys/block/" + name), "the device has its path", 5)
    loops.remove_free(keep=others)


def a_copy_of_dev_gets_the_devices() -> None:
    """As on a node that is a container."""
    numbers = {path: os.stat(path).st_rdev for path in ("/dev/loop-control", "/dev/null", "/dev/urandom")}
    sh(["mount", "-t", "tmpfs", "dev", "/dev"])
    try:
        for path, number in numbers.items():
            os.mknod(path, stat.S_IFCHR | 0o600, number)
        put(pod := publish("a", create("nested"), "pod"), b"1")
        check(get(pod) == b"1", "the device does not work")
        check(os.stat(devices()[0]).st_mode & stat.S_ISVTX, "the driver will not remove the path")
        unpublish(pod)
        eventually(lambda: not devices(), "the device is released")
    finally:
        mounts.unbind("/dev")


def a_node_that_was_cut_off_never_writes_again() -> None:
    volume = create("fenced")
    put(old := publish("a", volume, "old"), b"1")
    pid = next(client["pid"] for client in c.status()["clients"] if client["mount"] == c.root + "/a")
    with ThreadPoolExecutor() as pool:
        os.kill(pid, signal.SIGSTOP)
        try:
            late = pool.submit(put, old, b"2")
            put(new := publish("b", volume, "new"), b"3")
        finally:
            os.kill(pid, signal.SIGCONT)
        fails("Input/output", late.result)
    check(stats(old).condition.abnormal, "the device counts as healthy")
    eventually(lambda: outcome(lambda: publish("a", volume, "next")).startswith(TAKEN), "the old node is refused")
    unpublish(new)
    eventually(lambda: outcome(lambda: publish("a", volume, "next")) == "OK", "the other node leaves")
    fresh = publish("a", volume, "next")
    fails("Input/output", lambda: put(publish("a", volume, "old"), b"4"))
    check(get(fresh) == b"3", "the other node's data is harmed")
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: stats(fresh).condition.abnormal, "a dead mount is reported")


if not os.access("/dev/loop-control", os.W_OK):
    skip("no loop devices: run as root, after modprobe loop")
act_as_node()
c = Cluster("csi_block", osds=1, replicas=1, osd_size="512MiB", mounted=False, settings=SHORT_LEASE)
with c, contextlib.ExitStack() as cleanup:
    os.mkdir(c.root + "/pods")
    for each in "ab":
        cleanup.enter_context(another_mount(c, each, "-o", "nodev"))
        start(each)
    cleanup.callback(detach_all)
    for case in (a_volume_stays_on_one_node, nodes_share_a_volume_that_grows, copies_keep_their_mode,
                 only_bound_devices_survive_the_driver, a_renamed_disk_is_released,
                 a_released_number_gets_no_other_volume, a_recreated_device_keeps_its_path,
                 a_copy_of_dev_gets_the_devices, a_key_that_cannot_delete_creates_nothing,
                 a_node_that_was_cut_off_never_writes_again):
        say(case.__name__.replace("_", " "))
        case()
        unpublish(*published)
        eventually(lambda: not devices(), "all devices are released")
