#!/usr/bin/env python3
"""Volumes over vhost-user, with a real QEMU: every request of the guest finishes exactly once, and with the right data."""
import errno
import os
import signal
import socket
import struct
import subprocess

from harness import BUILD, CAIRN, SHORT_LEASE, Cluster, alive, check, error_of, eventually, fails, need, say, sh
from qemu import vhost_options
from virtio_driver import DATA, DISCARD, FLUSH, IO_ERROR, NEXT, OK, READ, SERIAL, TABLES, UNSUPPORTED, WRITE, ZEROES, Driver

MIB, BLOCK = 1 << 20, 4096
need("qemu-system-x86_64")


def stored(offset: int, length: int) -> bytes:
    with open(f"{c.mount}/.volumes/vm1", "rb") as f:
        return os.pread(f.fileno(), length, offset)


def logged(text: str) -> int:
    return sh(["cat", f"{c.data}/log/nbd-vm1.log"]).count(text)


def zeroing(offset: int, length: int, flags: int) -> bytes:
    return struct.pack("<QII", offset // 512, length // 512, flags)


def start_stalled_writes(guest: Driver) -> list[bytes]:
    """Stops the OSD and starts 20 writes. A later request finishes before them. Returns their data."""
    check(guest.run(WRITE, 0, bytes(BLOCK)) == OK, "the daemon has the write lease")
    c.kill("osd1", signal.SIGSTOP)
    blocks = [os.urandom(BLOCK) for _ in range(20)]
    for i, block in enumerate(blocks):
        guest.start(i, WRITE, i * BLOCK, block)
    guest.start(20, SERIAL, 0, 20)
    check(guest.wait(keep=20) == {20: OK}, "only the last request finishes")
    return blocks


def check_written(guest: Driver, blocks: list[bytes]) -> None:
    check(guest.wait() == dict.fromkeys(range(len(blocks)), OK), "each write succeeds")
    check(guest.read(0, len(blocks) * BLOCK) == b"".join(blocks) == stored(0, len(blocks) * BLOCK), "and is stored")


def migrate(guest: Driver, printed: str, offset: int, restart: bool) -> Driver:
    """A read at `offset` finishes after QEMU has sent its pages. The volume grows meanwhile."""
    target = Driver(printed, "-incoming", f"unix:{c.root}/move.sock")
    size = guest.size() + MIB
    c.admin("volume", "resize", "vm1", str(size))
    # QEMU cannot see this script's changes of the memory, so the request must be there before the migration.
    guest.memory[DATA:DATA + 48 * MIB] = b"\1" * 48 * MIB
    c.kill("osd1", signal.SIGSTOP)
    guest.start(0, READ, offset, MIB)
    guest.qemu.ask("migrate-set-parameters", **{"max-bandwidth": 4 * MIB, "downtime-limit": 1})
    guest.qemu.ask("migrate", uri=f"unix:{c.root}/move.sock")
    # QEMU sends the memory in order, so by then it has sent the rings and the buffer.
    eventually(lambda: guest.qemu.ask("query-migrate").get("ram", {}).get("normal-bytes", 0) > 2 * MIB, "memory is sent")
    guest.qemu.ask("migrate-set-parameters", **{"max-bandwidth": MIB // 4})
    check(guest.data(0, MIB) == b"\1" * MIB, "the read has not finished")
    c.kill("osd1", signal.SIGCONT)
    expected = stored(offset, MIB)
    eventually(lambda: guest.data(0, MIB) == expected, "the read finishes")
    if restart:
        c.kill("nbd-vm1", signal.SIGTERM)
        c.up()
        eventually(lambda: "memfd:vhost-log" in sh(["cat", f"/proc/{c.pid('nbd-vm1')}/maps"]), "QEMU reconnects")
    guest.qemu.ask("migrate-set-parameters", **{"max-bandwidth": 1024 * MIB, "downtime-limit": 300})
    guest.qemu.await_migration()
    eventually(lambda: target.qemu.ask("query-status")["running"], "the target runs")
    guest.qemu.kill()
    target.offered, target.seen, target.running = guest.offered, guest.seen, guest.running
    check(target.finished() == {0: OK} and target.data(0, MIB) == expected, "it has the read's result")
    check(target.run(WRITE, size - BLOCK, bytes(BLOCK)) == OK, "it can use the whole volume")
    eventually(lambda: target.size() == size, "and learns its size")
    return target


with Cluster("vhost", osds=1, replicas=1, osd_size="512MiB", settings=SHORT_LEASE) as c:
    say("a guest and the mount see the same bytes")
    c.admin("volume", "create", "vm1", "100MiB")
    printed = c.admin("volume", "export", "vm1", "--vhost", "--shared")
    with socket.socket(socket.AF_UNIX) as starting, socket.socket(socket.AF_UNIX) as silent:  # a slow QEMU; an NBD client
        starting.connect(printed.splitlines()[0])
        silent.connect(printed.splitlines()[0])
        get_features = struct.pack("<III", 1, 1, 0)
        eventually(lambda: sh(["ss", "-xlH", "src", printed.splitlines()[0] + "*"]).split()[2] == "0", "both are accepted")
        starting.sendall(get_features)
        check(len(starting.recv(20, socket.MSG_WAITALL)) == 20, "a silent client does not displace an earlier one")
        starting.close()
        guest = Driver(printed).reset()  # nor does it keep a guest out
    check(guest.size() == 100 * MIB, "the disk has the volume's size")
    eventually(lambda: guest.interrupts() & 1, "a queue begins with an interrupt")
    data = os.urandom(9 * MIB + 512)
    check(guest.run(WRITE, 60 * MIB + 512, data) == OK and guest.run(FLUSH) == OK, "a long, unaligned write succeeds")
    eventually(lambda: guest.interrupts() & 1, "the guest is interrupted")
    check(guest.read(60 * MIB, len(data) + 512) == bytes(512) + data == stored(60 * MIB, len(data) + 512), "both read it")
    for i, (kind, flags) in enumerate(((DISCARD, 0), (ZEROES, 0), (ZEROES, 1))):
        check(guest.run(kind, 0, zeroing((61 + i) * MIB, MIB, flags)) == OK, f"request {kind} with flags {flags} succeeds")
    check(guest.read(61 * MIB, 3 * MIB + 512) == bytes(3 * MIB) + data[4 * MIB - 512:4 * MIB], "exactly those ranges are zero")
    check(guest.run(SERIAL, 0, 20) == OK and guest.data(0, 20) == b"vm1".ljust(20, b"\0"), "the serial number is the name")

    say("a running guest learns that its volume has grown")
    c.admin("volume", "resize", "vm1", "128MiB")
    eventually(lambda: guest.interrupts() & 2 and guest.size() == 128 * MIB, "the guest is told")
    check(guest.run(WRITE, 127 * MIB, bytes(MIB)) == OK, "it can use the new part")

    say("wrong requests fail, and a broken queue works again after a reset")
    for what, status in (((WRITE, 128 * MIB - 512, bytes(1024)), IO_ERROR), ((READ, 1 << 72, 512), IO_ERROR),
                         ((READ, 0, 100), IO_ERROR), ((READ, 0, 512, 1 << 40), IO_ERROR), ((99,), UNSUPPORTED),
                         ((DISCARD, 0, zeroing(127 * MIB, 2 * MIB, 0)), IO_ERROR), ((DISCARD, 0, zeroing(0, MIB, 1)), UNSUPPORTED)):
        check(guest.run(*what) == status, f"{what[:2]} gets the status {status}")
    guest.offer(0, [(TABLES, 16, NEXT, 0)])
    eventually(lambda: logged("they form a loop"), "the daemon says what is wrong")
    check(guest.reset().read(60 * MIB + 512, 512) == data[:512], "the disk works again")

    say("a second guest is refused")
    second = subprocess.run(["qemu-system-x86_64", "-nodefaults", "-display", "none", "-S", *vhost_options(printed)],
                            capture_output=True, timeout=60, check=False)
    check(second.returncode == 1 and logged("another hypervisor is connected"), f"its QEMU ends: {second.stderr!r}")

    say("the next daemon finishes the requests of a killed one")
    blocks = start_stalled_writes(guest)
    c.kill("nbd-vm1")
    c.kill("osd1", signal.SIGCONT)
    guest.start(20, WRITE, 20 * BLOCK, data[:BLOCK])
    c.up()
    check_written(guest, [*blocks, data[:BLOCK]])

    say("after a lost session, the requests run again")
    pid, complaints, losses = c.pid("nbd-vm1"), guest.qemu.stderr(), logged("the session was lost")
    blocks = start_stalled_writes(guest)
    c.kill("nbd-vm1", signal.SIGSTOP)
    c.kill("osd1", signal.SIGCONT)
    stored(0, 1)  # needs the lease, so the MDS expires the silent daemon
    c.kill("nbd-vm1", signal.SIGCONT)
    eventually(lambda: logged("the session was lost") > losses, "the daemon attaches the volume again")
    check_written(guest, blocks)
    check(alive(pid) and guest.qemu.stderr() == complaints, "QEMU has noticed nothing")

    say("writes wait for space, also through a restart")
    with open(f"{c.mount}/flood", "wb") as flood:
        taken = 0
        while not (error := error_of(os.posix_fallocate, flood.fileno(), taken, 4 * MIB)):
            taken += 4 * MIB
    check(error == errno.ENOSPC, "the pool is full")
    for head in range(5):  # together, they exceed the daemon's memory for requests
        guest.start(head, WRITE, 80 * MIB, data, DATA + MIB)
    guest.start(5, READ, 0, BLOCK)
    check(guest.wait(keep=5) == {5: OK}, "a read does not wait behind them")
    eventually(lambda: logged("wait for space"), "the daemon says so")
    guest.qemu.ask("stop")
    guest.qemu.ask("cont")
    check(guest.wait() == dict.fromkeys(range(5), IO_ERROR), "QEMU can pause the guest, which fails the writes")
    waits = logged("wait for space")
    for head in range(5):
        guest.start(head, WRITE, 80 * MIB, data, DATA + MIB)
    eventually(lambda: logged("wait for space") > waits, "later writes wait again")
    c.kill("nbd-vm1", signal.SIGTERM)
    waits = logged("wait for space")
    c.up()
    eventually(lambda: logged("wait for space") > waits, "the next daemon waits too")
    check(not guest.finished(), "the guest gets no error")
    os.remove(f"{c.mount}/flood")
    check(guest.wait() == dict.fromkeys(range(5), OK) and stored(80 * MIB, len(data)) == data, "they succeed when there is room")

    say("a guest migrates while it reads, and while its daemon restarts")
    elsewhere = f"{c.root}/elsewhere.sock"
    with subprocess.Popen([os.path.join(BUILD, "tools/nbd/cairn-nbd"), "--config", f"{c.data}/nbd/vm1.conf",
                           "--set", f"nbd.socket={elsewhere}"], stdout=subprocess.PIPE) as other:
        try:
            check(other.stdout.readline().startswith(b"ready"), "a second daemon shares the volume")
            guest = migrate(guest, printed.replace(printed.splitlines()[0], elsewhere), 65 * MIB, restart=True)
            say("it migrates back")
            guest = migrate(guest, printed, 67 * MIB, restart=False)
            check(guest.run(WRITE, 0, data[:BLOCK]) == OK and stored(0, BLOCK) == data[:BLOCK], "the guest goes on there")
        finally:
            other.terminate()
        check(other.wait(60) == 0, "the second daemon ends in order")
    guest.qemu.kill()
    c.admin("volume", "unexport", "vm1")

    say("a read-only export refuses changes")
    guest = Driver(c.admin("volume", "export", "vm1", "--vhost", "--read-only")).reset()
    check(guest.features() & 1 << 5 and guest.run(WRITE, 0, bytes(512)) == IO_ERROR, "a write fails")
    check(guest.read(0, BLOCK) == data[:BLOCK], "a read works")
    c.kill("nbd-vm1", signal.SIGTERM)
    c.admin("volume", "export", "vm1", "--vhost")
    check(guest.run(WRITE, 0, bytes(512)) == IO_ERROR, "a restart keeps the options")
    fails(f"{CAIRN} volume export vm1 --vhost --listen 127.0.0.1:0 --data {c.data}", "excludes")
