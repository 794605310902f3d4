#!/usr/bin/env python3
"""Volumes over NVMe/TCP: only admitted hosts reach the disk, and a host's old writes never follow its new ones."""
import json
import os
import select
import signal
import socket
import struct
import urllib.request
from collections.abc import Callable

import nvme_host as nvme
from harness import CAIRN, SHORT_LEASE, Cluster, check, error_of, eventually, fails, reserved_port, say, sh, write
from nvme_host import Host, Key, Queue

MIB = 1 << 20
OUT_OF_RANGE, PROTECTED, DAMAGED, BAD_CONNECT, NOT_PROVED = 0x80, 0x20, 0x22, 0x182, 0x191
OTHER_SECRET = "DHHC-1:00:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAACtVQoZ:"


def export(name: str, *options: str) -> str:
    """Returns the subsystem's name."""
    return c.admin("volume", "export", name, "--nvme", "--listen", f"127.0.0.1:{port}", *options).split()[0].split("/")[-1]


def logged(text: str) -> None:
    eventually(lambda: text in sh(["cat", f"{c.data}/log/nbd-vm1.log"]), f"the log says: {text}")


def is_cut(action: Callable[[], object]) -> bool:
    try:
        action()
    except ConnectionError:
        return True
    return False


def writes_in_flight() -> bool:
    with urllib.request.urlopen(f"http://127.0.0.1:{metrics_port}/metrics", timeout=30) as page:
        return any(b"in_flight" in line and b'"write"' in line and float(line.split()[-1]) > 0 for line in page)


with Cluster("nvme", osds=2, replicas=2, settings=SHORT_LEASE) as c:
    port, metrics_port, secrets, file = reserved_port(), reserved_port(), f"{c.root}/secrets", f"{c.mount}/.volumes/vm1"
    c.admin("volume", "create", "vm1", "100MiB")

    say("wrong options are refused")
    start = f"{CAIRN} volume export vm1 --data {c.data} --nvme --listen"
    fails(f"{start} 0.0.0.0:{port}", "--secrets or --from")
    fails(f"{start} 127.0.0.1:{port} --from 10.0.0.0/33", "is not a network")
    fails(f"{start} 127.0.0.1:{port} --shared", "excludes")

    say("a host reads what it wrote, and so does the mount")
    nqn = export("vm1", "--secrets", secrets, "--from", "127.0.0.1,10.0.0.0/8")
    secret = sh(["cat", secrets]).strip()
    check(json.loads(c.admin("volume", "ls", "--json"))[0]["attached"][0]["uri"] == f"nvme+tcp://127.0.0.1:{port}", "ls shows it")
    host, data = Host(port, nqn, secret), bytearray(os.urandom(2 * MIB))
    first = 63 * MIB // 512  # the data spans two chunks
    for at, size in ((0, 512), (512, 16384), (16896, MIB), (MIB + 16896, MIB - 16896)):
        check(host.write(first + at // 512, data[at:at + size]) == 0, f"{size} bytes are written")
    check(host.io.ask(nvme.ZERO, 1, first + 3, 0, 9).status == 0, "sectors are zeroed")
    trims = struct.pack("<4xIQ4xIQ", 2, first + 21, 2048, first + 1001)
    check(host.io.ask(nvme.TRIM, 1, 1, 4, data=trims).status == 0 == host.io.ask(nvme.FLUSH, 1).status, "sectors are trimmed")
    for at, count in ((3, 10), (21, 2), (1001, 2048)):
        data[at * 512:(at + count) * 512] = bytes(count * 512)
    check(host.read(first, MIB) + host.read(first + 2048, MIB) == data, "the host reads it")
    with open(file, "rb") as mounted:
        check(os.pread(mounted.fileno(), 2 * MIB, 63 * MIB) == data, "the mount reads it")
    check(host.write(host.sectors() - 1, bytes(1024)) == OUT_OF_RANGE and os.path.getsize(file) == 100 * MIB, "the end holds")

    say("more writes than the daemon has memory for wait their turn")
    host.io.socket.sendall(b"".join(host.write_command(n * 2048, bytes([n]) * MIB) for n in range(24)))
    check(all(host.io.reply().status == 0 for _ in range(24)) and host.read(23 * 2048, 512) == b"\x17" * 512, "all are stored")

    say("digests catch damage")
    careful = Host(port, nqn, secret, "nqn.careful", digests=True)
    check(careful.write(0, b"a" * 24576) == 0, "data with digests is written")
    careful.io.socket.sendall(careful.write_command(0, b"b" * 512).replace(b"bbbb", b"bbbc", 1))
    check(careful.io.reply().status == DAMAGED and careful.read(0, 512) == b"a" * 512, "damaged data is not stored")
    command = bytearray(careful.write_command(0, b"b" * 512))
    command[48] ^= 1
    careful.io.socket.sendall(command)
    check(careful.io.closed() and host.read(0, 1024) == b"a" * 1024, "nor is data with a damaged sector number")

    say("strangers get nothing, and disturb no host")
    finder = Queue(port)
    finder.connect(nvme.DISCOVERY, "nqn.host")
    finder.enable()
    check(nqn.encode() in finder.ask(nvme.LOG, 0, 0x70 | 511 << 16, wants=2048).data, "discovery tells the name")
    check(finder.ask(nvme.IDENTIFY, 1, 0, wants=4096).status != 0, "but nothing about the disk")
    check(is_cut(lambda: Queue(port, source="127.0.0.2")), "another address is refused")
    logged("not in nbd.nvme_networks")
    for number, controller in ((0, 0xffff), (2, host.controller)):
        stranger = Queue(port)
        stranger.connect(nqn, "nqn.host", number, controller)
        check(stranger.ask(nvme.WRITE, 1, data=bytes(512)).status == NOT_PROVED, "a secret is required")
        check(not stranger.prove(nqn, "nqn.host", OTHER_SECRET) and stranger.closed(), "another secret is refused")
    logged("is not in the file of secrets")
    check(host.read(0, 512) == b"a" * 512, "the host of that name goes on")

    say("the file of secrets can change")
    write(secrets, b"nonsense\n")
    check(is_cut(lambda: Host(port, nqn, secret, "nqn.new")), "an invalid file admits no host")
    logged("line 1 is not a secret")
    write(secrets, f"{secret}\n{OTHER_SECRET}\n".encode())
    quiet = Host(port, nqn, OTHER_SECRET, "nqn.new", keep_alive_ms=2000)

    say("a host hears that the volume has grown")
    host.admin.ask(nvme.SET_FEATURE, 0, 0xb, 1 << 8)
    host.admin.socket.sendall(host.admin.command(nvme.EVENT, 0))
    c.admin("volume", "resize", "vm1", "128MiB")
    check(host.admin.reply().result == 0x40002 and host.sectors() == 128 * 2048, "it gets an event")
    check(host.write(127 * 2048, b"z" * 512) == 0, "it can use the new space")
    check(quiet.admin.closed() and quiet.io.closed(), "a host without keep-alives is disconnected")

    say("a daemon that is killed has lost no write, and comes back under the same name")
    with open(f"{c.data}/nbd/vm1.conf", "a", encoding="ascii") as settings:
        print(f'metrics_listen = "127.0.0.1:{metrics_port}"', file=settings)
    c.kill("nbd-vm1")
    c.up()
    check(Host(port, nqn, secret).read(127 * 2048, 512) == b"z" * 512, "the host goes on")

    for successor, byte in (("nqn.host", b"o"), ("nqn.other", b"p")):
        say(f"{successor} connects during a stall, and waits for the writes of the old connection")
        host = Host(port, nqn, secret)
        check(host.write(0, b"a" * 512) == 0, "the daemon has the write lease")
        late = host.write_command(8, b"l" * 512)
        for name in c.osd_names():
            c.kill(name, signal.SIGSTOP)
        host.io.socket.sendall(host.write_command(0, byte * 512) + late[:100])
        eventually(writes_in_flight, "the write stalls")
        if successor != "nqn.host":
            host.admin.socket.shutdown(socket.SHUT_WR)
            check(host.admin.closed(), "the first host has left")
        again = Queue(port)
        again.connect(nqn, successor)
        again.send_proof(nqn, successor, secret)
        check(host.admin.closed() and host.io.closed(), "the old connections are closed")
        check(not select.select([again.socket], [], [], 1)[0], "the new controller waits while an old write runs")
        error_of(host.io.socket.sendall, late[100:])
        for name in c.osd_names():
            c.kill(name, signal.SIGCONT)
        check(again.reply().status == 0, "then the new controller starts")
        host = Host(port, nqn, secret, successor)
        check(host.read(0, 512) == byte * 512 and host.read(8, 512) == b"a" * 512, "only the write that had begun has run")

    say("a host can connect a queue again")
    older, host.io = host.io, Queue(port)
    host.io.connect(nqn, "nqn.other", 1, host.controller)
    check(host.io.prove(nqn, "nqn.other", secret) and older.closed() and host.read(0, 512) == b"p" * 512, "it replaces the older one")

    say("a daemon that has lost its session drops its hosts, and serves them again")
    c.kill("nbd-vm1", signal.SIGSTOP)
    sh(f"printf m | dd of={file} conv=notrunc,fsync")
    c.kill("nbd-vm1", signal.SIGCONT)
    check(host.io.closed(), "the connection ends")
    eventually(lambda: not is_cut(lambda: Host(port, nqn, secret)), "a host is admitted")
    check(Host(port, nqn, secret).read(0, 512).startswith(b"mp"), "it reads the present data")
    c.admin("volume", "unexport", "vm1")

    say("with TLS, only the hosts with a key are admitted")
    keys = f"{c.root}/keys"
    fails(f"{start} 127.0.0.1:{port} --tls-psk {secrets}", "line 1 is not a key of the form NVMeTLSkey-1:01:")
    check("--tls --tls-key=KEY" in c.admin("volume", "export", "vm1", "--nvme", "--listen", f"0.0.0.0:{port}", "--tls-psk", keys),
          "a key allows any address")
    silent = socket.create_connection(("127.0.0.1", port), 120)
    text = sh(["cat", keys]).strip()
    key = Key.derive(text, nqn, "nqn.host")
    host = Host(port, nqn, "", key=key)
    check(host.write(2048, data[:MIB]) == 0 and host.read(2048, MIB) == data[:MIB], "a host reads what it wrote")
    check(is_cut(lambda: Queue(port)), "plain text is refused")
    logged("the host needs --tls")
    check(is_cut(lambda: Queue(port, key=Key.derive(OTHER_SECRET, nqn, "nqn.host"))), "another key is refused")
    logged("is not in the file of keys")
    check(is_cut(lambda: Queue(port, key=Key(key.identity, bytes(32)))), "an overheard identity is of no use")
    with socket.create_connection(("127.0.0.1", port), 120) as stranger:
        stranger.sendall(nvme.hello_with([f"NVMe1R01 nqn.try{n} {nqn} x" for n in range(100)]))
        check(stranger.recv(1) == b"\x15", "many identities get an alert")
    logged("nqn.try3 ")  # the last one that was looked at
    finder = Queue(port, key=Key.derive(text, nvme.DISCOVERY, "nqn.host"))
    finder.connect(nvme.DISCOVERY, "nqn.host")
    finder.enable()
    entry = finder.ask(nvme.LOG, 0, 0x70 | 511 << 16, wants=2048).data[1024:]
    check((entry[3], entry[768]) == (1, 2), "discovery says that TLS 1.3 is required")

    say("a key can be reserved for one host, or withdrawn")
    write(keys, f"{text} nqn.second\r\n".encode())
    check(is_cut(lambda: Queue(port, key=key)), "the first host cannot connect again")
    second = Key.derive(text, nqn, "nqn.second")
    check(Queue(port, key=second).connect(nqn, "nqn.host").status == BAD_CONNECT, "the second cannot take the first one's name")
    check(Host(port, nqn, "", "nqn.second", key=second).read(2048, 512) == data[:512] == host.read(2048, 512), "both read")
    write(keys, b"# none\n")
    check(is_cut(lambda: Queue(port, key=second)), "an invalid file admits no host")
    logged("has no key")
    with silent:
        check(silent.recv(1) == b"", "a silent connection is closed")
    logged("has not started TLS in time")
    c.admin("volume", "unexport", "vm1")

    say("a read-only export")
    check(export("vm1", "--read-only") == nqn, "a new export has the same name")
    host = Host(port, nqn, "")
    check(host.write(0, bytes(512)) == PROTECTED == host.io.ask(nvme.ZERO, 1).status and host.read(0, 512)[0], "nothing changes")
    c.admin("volume", "unexport", "vm1")

    say("a new volume of the same name is another disk")
    c.admin("volume", "rm", "vm1")
    c.admin("volume", "create", "vm1", "100MiB")
    check(export("vm1") != nqn and Queue(port).connect(nqn, "nqn.host").status == BAD_CONNECT, "a waiting host cannot resume on it")
