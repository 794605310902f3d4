#!/usr/bin/python3
"""The driver for Kubernetes and Nomad, on a real mount. Runs on Debian's Python, which has gRPC."""
import json
import os
import re
import resource
import signal
import subprocess
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from csi_tools import MIB, SOURCE, WRITE, Driver, act_as_node, fails, m, outcome
from harness import CAIRN, Cluster, check, eventually, fingerprint, same, say, sh, write
from view_tools import another_mount


def data(volume: str) -> str:
    return f"{home}/trees/{volume}/data"


def publish(volume: str, pod: str, read_only: bool = False) -> str:
    target = f"{pods}/{pod}"
    d.NodePublishVolume(m.Publish(volume, target, WRITE, read_only))
    return target


def unpublish(volume: str, *targets: str) -> None:
    for target in targets * 2:
        d.NodeUnpublishVolume(m.Published(volume, target))
        check(not os.path.lexists(target), f"{target} is left")


def delete_all() -> None:
    for entry in d.ListVolumes(m.ListVolumes()).entries * 2:
        d.DeleteVolume(m.Id(entry.volume.id))
    for entry in d.ListSnapshots(m.ListSnapshots()).entries * 2:
        d.DeleteSnapshot(m.Id(entry.snapshot.id))
    left = list(Path(home).glob("*/*"))
    check(not left, f"left behind: {left}")


def volumes_are_limited_and_grow() -> None:
    c.admin("pool", "create", "other", "--replicas", "1")
    volume = d.create("a", pool="other", inodes="50")
    check(d.create("a", pool="other", inodes="50") == volume, "a repeated call makes another volume")
    fails("ALREADY_EXISTS", lambda: d.create("a"))
    pod, reader = publish(volume, "with blank"), publish(volume, "reader", read_only=True)
    check(os.statvfs(pod).f_flag & os.ST_NODEV and os.stat(pod).st_mode & 0o777 == 0o777, "flags or mode")
    fails("ALREADY_EXISTS", lambda: publish(volume, "reader"))
    fails("Read-only", lambda: write(reader + "/f", b""))
    fails("Disk quota", lambda: write(pod + "/f", bytes(5 * MIB)))
    for size in (8 * MIB, MIB):
        check(d.ControllerExpandVolume(m.ExpandVolume(volume, m.SizeRange(size))).size == 8 * MIB, "the new size")
    d.NodeExpandVolume(m.ExpandOnNode(volume, pod))
    write(pod + "/f", bytes(5 * MIB))
    check(json.loads(c.cairn("layout", "get", pod + "/f", "--json"))["pool"] == "other", "the pool is not used")
    usage = [m.Usage(3 * MIB, 8 * MIB, 5 * MIB, m.Unit.BYTES), m.Usage(49, 50, 1, m.Unit.INODES)]
    eventually(lambda: d.NodeGetVolumeStats(m.Published(volume, reader)).usage == usage, "the usage is reported")
    check(0 < d.GetCapacity(m.GetCapacity()).value < 1024 * MIB, "the capacity")
    unpublish(volume, pod, reader)


def bad_requests_change_nothing() -> None:
    for parameters in ({"pool": "missing"}, {"inodes": "-1"}, {"pol": "other"}, {"trash": "7"}, {"expire": "1m"},
                       {"snapshot-every": "53w"}, {"snapshot-keep": "7d"}):
        fails("INVALID_ARGUMENT", lambda: d.create("bad", **parameters))
    for access in (m.Access(None, None, WRITE.mode), m.Access(None, m.MountAccess(flags=["suid"]), WRITE.mode)):
        fails("INVALID_ARGUMENT", lambda: d.CreateVolume(m.CreateVolume("bad", access=[access])))
    volume = d.create("../odd name")
    fails("INVALID_ARGUMENT", lambda: d.create("bad", source=m.Source(volume=m.Id(volume)), pool="other"))
    for wrong in ("..", volume + "/data", "../trees/" + volume):
        d.DeleteVolume(m.Id(wrong))
        fails("NOT_FOUND", lambda: publish(wrong, "bad"))
    check(os.path.isdir(data(volume)), "a wrong id has deleted the volume")
    fails("FAILED_PRECONDITION", lambda: unpublish(volume, c.mount))
    os.chmod(home, 0o755)
    fails("FAILED_PRECONDITION", lambda: d.create("bad"))
    os.chmod(home, 0o700)
    second = subprocess.run(d.command, capture_output=True, text=True, timeout=30, check=False)
    check("another driver" in second.stderr, second.stderr)


def snapshots_outlive_their_volume() -> None:
    volume = d.create("a")
    pod = publish(volume, "pod")
    write(pod + "/f", os.urandom(MIB))
    os.chown(pod, 7, 8)
    before = fingerprint(pod)
    snapshot = d.snapshot(volume, "s")
    check(d.snapshot(volume, "s") == snapshot, "a repeated call takes another snapshot")
    fails("Operation not permitted", lambda: os.rmdir(f"{pod}/.snap/{snapshot}"))
    write(pod + "/f", b"newer")
    same(fingerprint(pod), fingerprint(data(d.create("clone", source=m.Source(volume=m.Id(volume))))), "the clone")
    check(os.listdir(pod + "/.snap") == [snapshot], "the clone has left its snapshot")
    unpublish(volume, pod)
    d.DeleteVolume(m.Id(volume))
    check(not os.listdir(data(d.create("a")) + "/.snap"), "a new volume shows the snapshots of its namesake")
    restored = d.create("restored", source=m.Source(m.Id(snapshot)))
    d.DeleteSnapshot(m.Id(snapshot))
    same(before, fingerprint(data(restored)), "the restored volume")
    fails("Disk quota", lambda: write(data(restored) + "/more", bytes(4 * MIB)))


def static_volumes_are_only_mounted() -> None:
    pod = publish("/outside", "pod")
    fails("INVALID_ARGUMENT", lambda: d.DeleteVolume(m.Id("/outside")))
    check(os.listdir(pod) == ["precious"], "the contents")
    unpublish("/outside", pod)
    for path in ("/", "/kubernetes/trees", "//kubernetes", "/outside/..", "/.snap"):
        fails("INVALID_ARGUMENT", lambda: publish(path, "pod"))
    os.symlink("kubernetes", c.mount + "/link")
    fails("NOT_FOUND", lambda: publish("/link/trees", "pod"))


def nomksnap_leaves_snapshots_to_the_driver() -> None:
    with another_mount(c, "node", "-o", "nomksnap") as top:
        volume = d.create("a")
        inside = data(volume).replace(c.mount, top, 1)
        fails("Operation not permitted", lambda: os.mkdir(inside + "/.snap/own"))
        c.cairn("snapshot", "create", inside, "by-command")
        check(os.listdir(inside + "/.snap") == ["by-command"], "the command makes no snapshot")


def deletion_stays_in_the_volume() -> None:
    volume = d.create("a", 512 * MIB)
    top = data(volume)
    os.symlink(outside, top + "/link")
    os.makedirs(top + "/d" * 40)
    write(os.fsencode(top) + b"/\xff\n", b"")
    for directory in (top + "/d/d", top):
        for name in ("own", "--help", "\udcff", "[a,b]"):
            os.mkdir(f"{directory}/.snap/{name}")
    c.cairn("view", "create", "kv", top + "/keys")
    write(top + "/keys/k", b"v")
    d.snapshot(volume, "s")
    os.mkdir(top + "/bound")
    inside_driver = ["nsenter", "--mount", "--target", str(d.process.pid)]
    sh([*inside_driver, "mount", "--bind", outside, top + "/bound"])
    fails("FAILED_PRECONDITION", lambda: d.DeleteVolume(m.Id(volume)))
    fails("NOT_FOUND", lambda: publish(volume, "pod"))
    sh([*inside_driver, "umount", top + "/bound"])
    d.DeleteVolume(m.Id(volume))
    check(os.listdir(outside) == ["precious"], "the deletion has left the volume")


def refuses_deletion(volume: str, cause: str) -> None:
    before = fingerprint(data(volume))
    fails("FAILED_PRECONDITION: " + cause, lambda: d.DeleteVolume(m.Id(volume)))
    same(before, fingerprint(publish(volume, "pod")), "the volume after a refused deletion")
    unpublish(volume, pods + "/pod")


def future_protections_keep_a_volume_whole() -> None:
    volume = d.create("a")
    top, worm = data(volume), data(volume) + "/w\udcff"
    os.mkdir(worm)
    c.cairn("worm", "set", worm, "--keep", "1d")
    write(worm + "/f", b"record")
    for verb in ("seal", "release"):
        refuses_deletion(volume, f"{worm!r} is write-once")
        c.cairn("worm", verb, worm)
    os.unlink(worm + "/f")
    c.cairn("snapshot", "schedule", top, "--every", "1d", "--lock", "1d")
    refuses_deletion(volume, f"'{top}' has a schedule")
    c.cairn("snapshot", "schedule", "rm", top)
    for name in os.listdir(top + "/.snap"):
        c.cairn("snapshot", "unlock", top, name)


def snapshots_in_a_realm_are_explained() -> None:
    volume = d.create("a")
    c.admin("key", "create", "tenant", f"{c.root}/tenant.key", "--dir", data(volume).removeprefix(c.mount))
    os.makedirs(data(volume) + "/d" * 20)
    os.mkdir(data(volume) + "/d/.snap/own")
    fails("FAILED_PRECONDITION: " + repr(data(volume)) + " is partly deleted", lambda: d.DeleteVolume(m.Id(volume)))
    os.rmdir(data(volume) + "/d/.snap/own")
    d.DeleteVolume(m.Id(volume))


def a_protected_volume_stays_whole() -> None:
    volume = d.create("a")
    top, deep = data(volume), "/d" * 20
    os.makedirs(top + deep)
    sh(f"mkdir a z; touch f a/f z/f .{deep}/log; mkfifo pipe; ln -s {outside}/precious link; chattr +i {outside}/precious", cwd=top)
    sh(f"{CAIRN} view create documents v; echo [] > v/one.json; touch v/README", cwd=top)
    before = fingerprint(top)
    sh(["chattr", "+a", home + "/trees"])
    refuses_deletion(volume, f"'{home}/trees' is append-only")
    sh(["chattr", "-a", home + "/trees"])
    for name, flag, word in ((deep + "/log", "a", "append-only"), ("/z", "i", "immutable"), ("", "i", "immutable"),
                             ("/v/README", "i", "immutable")):
        sh(["chattr", "+" + flag, top + name])
        refuses_deletion(volume, f"'{top}{name}' is {word}")
        d.DeleteVolume(m.Id(d.create("clone", source=m.Source(volume=m.Id(volume)))))
        sh(["chattr", "-" + flag, top + name])
    for path in (top + "/z", os.path.dirname(top), home + "/trees"):
        c.cairn("readonly", "set", path)
        refuses_deletion(volume, f"'{path}' is read-only")
        c.cairn("readonly", "unset", path)
    c.cairn("readonly", "set", os.path.dirname(top))
    d.DeleteVolume(m.Id(d.create("clone", source=m.Source(volume=m.Id(volume)))))
    c.cairn("readonly", "unset", os.path.dirname(top))
    snapshot = d.snapshot(volume, "locked")
    c.cairn("snapshot", "lock", os.path.dirname(top), snapshot)
    c.cairn("snapshot", "create", top + "/z", "inner", "--lock", "1d")
    fails("FAILED_PRECONDITION: the snapshot 'inner'", lambda: d.DeleteVolume(m.Id(volume)))
    same(before, fingerprint(top), "the volume with a locked snapshot")
    c.cairn("snapshot", "unlock", top + "/z", "inner")
    d.DeleteVolume(m.Id(volume))
    fails("FAILED_PRECONDITION: the snapshot", lambda: d.DeleteSnapshot(m.Id(snapshot)))
    d.DeleteVolume(m.Id(d.create("restored", source=m.Source(snapshot=m.Id(snapshot)))))
    c.cairn("snapshot", "unlock", os.path.dirname(top), snapshot)
    d.DeleteSnapshot(m.Id(snapshot))
    sh(["chattr", "-i", outside + "/precious"])


def a_snapshot_is_deleted_without_a_list_of_all() -> None:
    wrapper = Path(c.root, "narrow")
    wrapper.write_text(f'#!/bin/sh\ncase "$*" in "snapshot ls"*--cluster*) exit 1;; esac\nexec "{CAIRN}" "$@"\n')
    wrapper.chmod(0o755)
    narrow = Driver(c.mount, program=str(wrapper))
    volume = d.create("a")
    narrow.DeleteSnapshot(m.Id(d.snapshot(volume, "s")))
    gone = d.snapshot(volume, "gone")
    c.cairn("snapshot", "rm", os.path.dirname(data(volume)), gone)
    d.DeleteVolume(m.Id(volume))
    narrow.DeleteSnapshot(m.Id(gone))
    narrow.kill()


def interrupt(command: str, call: Callable[[Driver], object]) -> None:
    """Kills a second driver after its `cairn COMMAND`, and repeats the call on the first."""
    wrapper = Path(c.root, "killer")
    wrapper.write_text(f'#!/bin/sh\n"{CAIRN}" "$@" || exit\n'
                       f'if [ "$1 $2" = "{command}" ]; then kill -9 $PPID; exec sleep 600; fi\n')
    wrapper.chmod(0o755)
    victim = Driver(c.mount, program=str(wrapper))
    fails("UNAVAILABLE", lambda: call(victim))
    fails("ABORTED", lambda: call(d))  # the command still runs
    victim.kill()
    eventually(lambda: not outcome(lambda: call(d)).startswith("ABORTED"), "the lock is released")


def interrupted_calls_can_be_repeated() -> None:
    volume = d.create("a")
    write(data(volume) + "/f", b"contents")
    source = m.Source(volume=m.Id(volume))
    for command in ("snapshot clone", "quota set"):
        interrupt(command, lambda driver: driver.create(command, source=source))
        same(fingerprint(data(volume)), fingerprint(data(d.create(command, source=source))), command)
    interrupt("snapshot create", lambda driver: driver.snapshot(volume, "s"))
    check(os.listdir(data(volume) + "/.snap") == [d.snapshot(volume, "s")], "other snapshots are left")
    keyless = Driver(c.mount, "--key", c.root + "/missing")
    fails("UNAVAILABLE", lambda: keyless.create("failed"))
    keyless.process.terminate()
    check(keyless.process.wait() == 0, "the exit status after SIGTERM")


def a_class_gives_rules() -> None:
    def row(path: str, *command: str) -> dict[str, object]:
        return next(each for each in json.loads(c.admin(*command, "--json")) if each["dir"] == path[len(c.mount):])

    rules = {"trash": "1h", "expire": "2h", "snapshot-every": "1d", "snapshot-keep": "3d"}
    interrupt("expire set", lambda driver: driver.create("a", **rules))
    top = data(volume := d.create("a", **rules))
    fails("ALREADY_EXISTS", lambda: d.create("a", trash="1h"))
    record = os.getxattr(home + "/volumes/a", "user.cairn.csi")
    check(b"rules" not in record and b"block" not in record, "an older release refuses the record")
    d.ControllerExpandVolume(m.ExpandVolume(volume, m.SizeRange(8 * MIB)))
    trash = row(os.path.dirname(top), "trash", "status")
    check(trash.items() >= {"keep_seconds": 3600, "limit": 8 * MIB}.items(), "the trash")
    check(row(top, "expire", "status")["after_seconds"] == 7200, "the expiry")
    check(row(top, "snapshot", "schedule", "ls")["keep"] == "3d", "the schedule")
    os.makedirs(deep := top + "/d" * 20)
    write(deep + "/deepest", b"contents")
    eventually(lambda: os.listdir(top + "/.snap"), "the schedule takes a snapshot")
    d.DeleteVolume(m.Id(volume))
    check("/data" + "/d" * 20 + "/deepest" in c.cairn("trash", "ls", "--all", os.path.dirname(top)), "a deep file is misplaced")
    check(not json.loads(c.admin("snapshot", "schedule", "ls", "--json")), "the schedule is left")


def a_controller_without_its_lock_changes_no_record() -> None:
    gate, wrapper = Path(c.root, "gate"), Path(c.root, "waiter")
    os.mkfifo(gate)
    wrapper.write_text(f'#!/bin/sh\n"{CAIRN}" "$@" || exit\nif [ "$1 $2" = "quota set" ]; then cat "{gate}"; fi\n')
    wrapper.chmod(0o755)
    with another_mount(c, "paused") as mount, ThreadPoolExecutor() as pool:
        pid = next(client["pid"] for client in c.status()["clients"] if client["mount"] == mount)
        slow = Driver(mount, program=str(wrapper))
        call = pool.submit(outcome, lambda: slow.create("a"))
        with open(gate, "wb"):
            os.kill(pid, signal.SIGSTOP)
            try:
                eventually(lambda: outcome(lambda: d.create("a")) == "OK", "the other controller takes over")
                volume = d.create("a")
            finally:
                os.kill(pid, signal.SIGCONT)
        check(call.result().startswith("UNAVAILABLE"), f"the late call: {call.result()}")
        slow.kill()
    unpublish(volume, publish(volume, "pod"))


def pods_survive_the_driver() -> None:
    global d
    volume = d.create("a")
    pod = publish(volume, "pod")
    with open(pod + "/f", "wb", buffering=0) as file:
        d.kill()
        file.write(b"no driver runs")
        os.fsync(file)
    check(Path(data(volume), "f").read_bytes() == b"no driver runs", "the write is lost")
    d = Driver(c.mount)
    publish(volume, "pod")
    check(Path("/proc/self/mounts").read_text().count(f" {pod} ") == 1, "the volume is mounted twice")
    unpublish(volume, pod)


def a_driver_starts_while_the_mount_waits() -> None:
    volume = d.create("a")
    pod = publish(volume, "pod")
    os.symlink(c.mount, c.root + "/link")
    os.mkdir(c.mount + "/new")  # the kernel drops the cached attributes of the root
    c.kill("mount", signal.SIGSTOP)
    try:
        late = Driver(c.root + "/link")
        check(late.Probe(m.Empty()).ready.value, "the driver does not find the mount")
        late.NodeUnpublishVolume(m.Published(volume, pod))
    finally:
        c.kill("mount", signal.SIGCONT)
    late.kill()
    check(not os.path.exists(pod), "the volume stays mounted")


def a_lost_mount_is_reported() -> None:
    volume = d.create("a")
    leaving, staying = publish(volume, "leaving"), publish(volume, "staying")
    write(staying + "/f", b"")
    c.kill("mount")
    eventually(lambda: outcome(lambda: os.statvfs(staying)).startswith("Transport"), "the mount is dead")
    check(d.NodeGetVolumeStats(m.Published(volume, staying)).condition.abnormal, "a dead mount counts as healthy")
    fails("UNAVAILABLE", lambda: publish(volume, "new"))
    unpublish(volume, leaving)
    sh(["umount", "-l", c.mount])
    for call in (lambda: d.create("b"), lambda: d.DeleteVolume(m.Id(volume)), lambda: publish(volume, "new")):
        fails("UNAVAILABLE: Cairn is not mounted", call)
    check(not os.listdir(c.mount) and not d.Probe(m.Empty()).ready.value, "the bare mount point is used")
    c.up()
    check(os.listdir(publish(volume, "staying")) == ["f"], "the dead mount is not replaced")
    unpublish(volume, staying)


def holders(name: str) -> list[int]:
    """The sessions that have locked the volume's record."""
    rows = json.loads(c.cairn("client", "files", f"{home}/volumes/{name}", "--json"))
    return [row["client"] for row in rows if row["locks"]]


def a_guard_keeps_mounted_volumes() -> None:
    volume, pod = d.create("a"), pods + "/pod"
    with another_mount(c, "guarded", "-o", "restart,strictlocks") as mount:
        node = Driver(mount, "--guard")
        node.NodePublishVolume(m.Publish(volume, pod, WRITE))
        write(pod + "/f", b"contents")
        session, = eventually(lambda: holders("a"), "the node locks the record")
        fails("FAILED_PRECONDITION: a node has mounted", lambda: d.DeleteVolume(m.Id(volume)))
        d.ControllerExpandVolume(m.ExpandVolume(volume, m.SizeRange(8 * MIB)))
        d.DeleteVolume(m.Id(d.create("clone", source=m.Source(volume=m.Id(volume)))))
        os.kill(next(client["pid"] for client in c.status()["clients"] if client["mount"] == mount), signal.SIGKILL)
        eventually(lambda: holders("a") not in ([], [session]), "the node takes its lost lock again")
        write(pod + "/g", b"strictlocks admits changes again")
        node.kill()
        eventually(lambda: not holders("a"), "the lock ends with the driver")
        node = Driver(mount, "--guard")
        eventually(lambda: holders("a"), "the next driver finds the volume")
        check(Path(pod, "f").read_bytes() == b"contents", "the refused deletion has removed a file")
        node.NodeUnpublishVolume(m.Published(volume, pod))
        eventually(lambda: not holders("a"), "the node releases the record")
        d.DeleteVolume(m.Id(volume))
        node.kill()


def a_guard_tells_namesakes_apart() -> None:
    old = d.create("a")
    stale = publish(old, "stale")
    d.DeleteVolume(m.Id(old))
    new = d.create("a")
    node = Driver(c.mount, "--guard")
    eventually(lambda: holders("a"), "the node sees the mount of the deleted volume")
    d.DeleteVolume(m.Id(new))
    new = d.create("a")
    pod = publish(new, "pod")
    eventually(lambda: holders("a"), "the node guards the new volume")
    fails("FAILED_PRECONDITION: a node has mounted", lambda: d.DeleteVolume(m.Id(new)))
    node.kill()
    unpublish(old, stale)
    unpublish(new, pod)


def a_failed_guard_ends_the_driver() -> None:
    volume, node = d.create("a"), Driver(c.mount, "--guard")
    first = publish(volume, "first")
    eventually(lambda: holders("a"), "the guard runs")
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (1, 1))  # it cannot open the mount table
    second = publish(volume, "second")
    check(node.process.wait(10) == 1, "the driver hides the failure")
    unpublish(volume, first, second)


def the_jobs_for_nomad_start() -> None:
    for name in ("controller", "node"):
        job = Path(SOURCE, f"../../packaging/nomad/{name}.nomad.hcl").read_text()
        with tempfile.TemporaryDirectory() as task:
            values = {"CSI_ENDPOINT": f"unix://{task}/csi.sock", "NOMAD_SECRETS_DIR": task, "node.unique.id": "n1",
                      "var.mount": c.mount}
            words = [word.replace("${", "%(").replace("}", ")s") % values for word in re.findall(r'"(--.*?)"', job)]
            with subprocess.Popen([d.command[0], "--cairn", CAIRN, *words]) as plugin:
                try:
                    eventually(lambda: plugin.poll() or os.path.exists(task + "/csi.sock"), "the plugin listens")
                    check(plugin.poll() is None, f"the {name} refuses its arguments")
                finally:
                    plugin.kill()


def refusals_advise_users_of_nomad() -> None:
    volume, block = d.create("a"), m.Access(m.Empty(), None, WRITE.mode)
    one_writer = m.Access(m.Empty(), None, m.Number(m.Mode.ALL_READ_ONE_WRITES))
    for advice, call in (("stage_publish_base_dir", lambda: publish(volume, "missing/pod")),
                         ("file-system", lambda: d.NodePublishVolume(m.Publish(volume, pods + "/pod", block))),
                         ("multi-node-multi-writer", lambda: d.create("b", access=one_writer)),
                         ("nomad volume deregister", lambda: d.DeleteVolume(m.Id("/outside")))):
        check(advice in (told := outcome(call)), told)


def options_are_documented() -> None:
    def options(text: str) -> set[str]:
        return set(re.findall(r"--[a-z]+", text))

    page = Path(SOURCE, "../../man/cairn-csi.8").read_text().replace("\\-", "-")
    check(options(page.split(".SH OPTIONS")[1].split(".SH")[0]) == options(sh([d.command[0], "--help"])), "they differ")


act_as_node()
c = Cluster("csi", osds=1, replicas=1)
home, pods, outside = c.mount + "/kubernetes", c.root + "/pods", c.mount + "/outside"
with c:
    os.mkdir(pods)
    os.mkdir(outside)
    write(outside + "/precious", b"")
    d = Driver(c.mount)
    for case in (volumes_are_limited_and_grow, bad_requests_change_nothing, snapshots_outlive_their_volume,
                 static_volumes_are_only_mounted, deletion_stays_in_the_volume, interrupted_calls_can_be_repeated,
                 snapshots_in_a_realm_are_explained, a_protected_volume_stays_whole, a_snapshot_is_deleted_without_a_list_of_all,
                 nomksnap_leaves_snapshots_to_the_driver, a_controller_without_its_lock_changes_no_record,
                 pods_survive_the_driver, a_driver_starts_while_the_mount_waits, a_lost_mount_is_reported,
                 future_protections_keep_a_volume_whole, a_class_gives_rules, a_guard_keeps_mounted_volumes,
                 a_guard_tells_namesakes_apart, a_failed_guard_ends_the_driver, the_jobs_for_nomad_start,
                 refusals_advise_users_of_nomad, options_are_documented):
        say(case.__name__.replace("_", " "))
        case()
        delete_all()
    d.kill()
