"""A guest's driver for a virtio disk, without a guest: it reaches the device through QEMU's qtest protocol.

It uses the legacy PCI interface (virtio 1.2, section 4.1.4.10), one queue, and indirect descriptors.
"""
import mmap
import struct
import tempfile
import time

from harness import check
from qemu import Qemu, vhost_options

READ, WRITE, FLUSH, SERIAL, DISCARD, ZEROES = 0, 1, 4, 8, 11, 13
OK, IO_ERROR, UNSUPPORTED = 0, 1, 2
NEXT, DEVICE_WRITES, INDIRECT = 1, 2, 4
HALT = b"\xf4"  # the processor's only instruction

MEMORY_MIB, ENTRIES, PORTS, SLOT = 64, 128, 0xC000, 4
DESCRIPTORS = 1 << 20
AVAILABLE, USED, TABLES, DATA = DESCRIPTORS + 16 * ENTRIES, DESCRIPTORS + 4096, 2 << 20, 4 << 20
SLOT_BYTES = 64 << 10  # of data for each head; a longer request needs the following heads to be unused


class Driver:
    """Starts a QEMU with the disk that `cairn volume export --vhost` has printed."""

    def __init__(self, printed: str, *options: str) -> None:
        with tempfile.NamedTemporaryFile() as firmware:
            firmware.write(HALT * (64 << 10))
            firmware.flush()
            self.qemu = Qemu(MEMORY_MIB, ["-accel", "tcg", "-bios", firmware.name, "-object", "qtest,id=q,chardev=lines,log=none",
                                          *vhost_options(printed, f",addr={SLOT}"), *options])
        self.memory = mmap.mmap(self.qemu.memory_fd, 0)
        self.offered = self.seen = 0
        self.running: set[int] = set()

    def port(self, command: str, *numbers: int) -> int:
        print(command, *numbers, file=self.qemu.lines, flush=True)
        reply = self.qemu.lines.readline().split()
        check(reply[:1] == ["OK"], f"{command}: {reply} {self.qemu.stderr()}")
        return int(reply[1], 0) if reply[1:] else 0

    def reset(self) -> "Driver":
        for register, value in ((0x10, PORTS), (0x04, 5)):  # the first BAR; I/O ports and bus mastering
            self.port("outl", 0xCF8, 1 << 31 | SLOT << 11 | register)
            self.port("outl", 0xCFC, value)
        for status in (0, 3):
            self.port("outb", PORTS + 18, status)
        self.port("outl", PORTS + 4, self.features())
        self.memory[DESCRIPTORS:USED + 4096] = bytes(8192)
        self.port("outl", PORTS + 8, DESCRIPTORS >> 12)
        self.port("outb", PORTS + 18, 7)
        self.offered = self.seen = 0
        self.running.clear()
        return self

    def features(self) -> int:
        return self.port("inl", PORTS)

    def size(self) -> int:
        return self.port("inl", PORTS + 20) * 512

    def interrupts(self) -> int:
        """Since the last call. Bit 0: a request has finished; bit 1: the configuration has changed."""
        return self.port("inb", PORTS + 19)

    def offer(self, head: int, descriptors: list[tuple[int, int, int, int]]) -> None:
        table = TABLES + 4096 * head
        for i, descriptor in enumerate(descriptors):
            struct.pack_into("<QIHH", self.memory, table + 16 * i, *descriptor)
        struct.pack_into("<QIHH", self.memory, DESCRIPTORS + 16 * head, table, 16 * len(descriptors), INDIRECT, 0)
        struct.pack_into("<H", self.memory, AVAILABLE + 4 + 2 * (self.offered % ENTRIES), head)
        self.running.add(head)
        self.offered = (self.offered + 1) % 65536
        self.memory[AVAILABLE + 2:AVAILABLE + 4] = struct.pack("<H", self.offered)  # pack_into would write zeros first
        self.port("outw", PORTS + 16, 0)

    def start(self, head: int, kind: int, offset: int = 0, data: bytes | int = b"", address: int = 0) -> None:
        """`data`: the bytes for the device, or the number of bytes to get from it."""
        header, address = TABLES + 4096 * head + 2048, address or DATA + SLOT_BYTES * head
        struct.pack_into("<IIQB", self.memory, header, kind, 0, offset // 512, 0xFF)
        if isinstance(data, bytes):
            self.memory[address:address + len(data)] = data
        length, flags = (len(data), NEXT) if isinstance(data, bytes) else (data, NEXT | DEVICE_WRITES)
        half = length // 3
        self.offer(head, [(header, 16, NEXT, 1), (address, half, flags, 2), (address + half, length - half, flags, 3),
                          (header + 16, 1, DEVICE_WRITES, 0)])

    def finished(self) -> dict[int, int]:
        """The statuses of the requests that have finished since the last call, by head."""
        statuses = {}
        while self.seen != struct.unpack_from("<H", self.memory, USED + 2)[0]:
            head = struct.unpack_from("<I", self.memory, USED + 4 + 8 * (self.seen % ENTRIES))[0]
            check(head in self.running, f"request {head} finishes only once")
            self.running.remove(head)
            statuses[head] = self.memory[TABLES + 4096 * head + 2048 + 16]
            self.seen = (self.seen + 1) % 65536
        struct.pack_into("<H", self.memory, AVAILABLE + 4 + 2 * ENTRIES, self.seen)  # asks for the next interrupt
        return statuses

    def wait(self, keep: int = 0) -> dict[int, int]:
        """Waits until at most `keep` requests run."""
        statuses, deadline = self.finished(), time.monotonic() + 60
        while len(self.running) > keep:
            check(time.monotonic() < deadline, f"the requests {self.running} finish: {self.qemu.stderr()}")
            time.sleep(0.001)
            statuses |= self.finished()
        return statuses

    def data(self, head: int, length: int) -> bytes:
        return self.memory[DATA + SLOT_BYTES * head:DATA + SLOT_BYTES * head + length]

    def run(self, kind: int, offset: int = 0, data: bytes | int = b"", address: int = 0) -> int:
        self.start(0, kind, offset, data, address)
        return self.wait()[0]

    def read(self, offset: int, length: int) -> bytes:
        check(self.run(READ, offset, length) == OK, f"{length} bytes at {offset} are read")
        return self.data(0, length)
