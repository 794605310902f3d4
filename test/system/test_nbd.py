#!/usr/bin/env python3
"""Block volumes: NBD's own clients read what they wrote, one owner at a time, and no answered write is lost with its server."""
import fcntl
import json
import os
import random
import signal
import subprocess
import threading
from socket import AF_UNIX, create_server

from harness import BUILD, Cluster, alive, check, eventually, need, say, sh, write
from nbd_client import READ, Client, request_bytes

MIB = 1 << 20
BLOCK = 4096
need("nbdinfo", "nbdcopy", "qemu-img", "qemu-io", "strace")


def refused(command):
    """What a command says that has to fail."""
    run = subprocess.run(command, text=True, capture_output=True, timeout=60, check=False)
    check(run.returncode == 1, f"{command}: exit {run.returncode}\n{run.stdout}")
    return run.stderr


with Cluster("nbd", osds=3, replicas=2) as c:
    cairn = os.path.join(BUILD, "tools/cairn")
    here = ["--data", c.data]

    def volumes():
        return {v["name"]: v for v in json.loads(c.admin("volume", "ls", "--json"))}

    def export(name):
        uri = c.admin("volume", "export", name).splitlines()[0]
        return uri, uri.split("socket=")[1]

    def clients_agree(name, size):
        """What each client writes is what the others and the mount read."""
        uri, _ = export(name)
        check(int(sh(["nbdinfo", "--size", uri])) == size, "the exact size is exported")
        image = os.path.join(c.root, "image")
        with open(image, "wb") as f:
            f.truncate(size)
            for at in (0, 5 * MIB + 512, 63 * MIB):
                f.seek(at)
                f.write(os.urandom(3 * MIB))
        sh(["nbdcopy", "--connections=4", "--flush", image, uri])
        sh(["qemu-img", "compare", "-f", "raw", "-F", "raw", image, uri])
        sh(["nbdcopy", "--connections=4", uri, image + ".back"])
        sh(["cmp", image, image + ".back"])
        extents = json.loads(sh(["nbdinfo", "--map", "--json", uri]))
        check(any(e["type"] & 1 for e in extents), f"holes stay holes: {extents}")
        sh(["qemu-io", "-f", "raw", "-t", "none", "-c", "write -f -P 7 1M 64k", "-c", "write -z 1100k 100k", "-c", "discard 2M 1M",
            "-c", "read -P 7 1M 64k", "-c", "read -P 0 1100k 100k", "-c", "read -P 0 2M 1M", uri])
        with open(f"{c.mount}/.volumes/{name}", "rb") as f:
            f.seek(MIB)
            data = f.read(2 * MIB)
        check(data[:65536] == b"\7" * 65536 and not any(data[MIB:]), "the mount shows the same bytes")

    say("volumes are made, shown and changed")
    c.admin("volume", "create", "vm1", "100MiB")
    check(volumes()["vm1"]["size"] == 100 * MIB, "ls shows its size")
    check("already" in refused([cairn, "volume", "create", "vm1", "1G", *here]), "a name is taken once")
    c.admin("volume", "resize", "vm1", "128MiB")
    clients_agree("vm1", 128 * MIB)

    say("one owner at a time, named when others are refused")
    pid = c.pid("nbd-vm1")
    check(volumes()["vm1"]["attached"][0]["pid"] == pid, "ls shows the owner")
    told = refused([cairn, "volume", "rm", "vm1", *here])
    check(f"process {pid}" in told, f"the owner is named: {told}")

    say("a clone shares the blocks of its source, and changes by itself")
    directory = f"{c.mount}/.volumes"
    check("NAME@SNAPSHOT" in refused([cairn, "volume", "clone", "vm1", "copy", *here]), "an attached volume is not cloned")
    check("no snapshot" in refused([cairn, "volume", "clone", "vm1@none", "copy", *here]), "nor is a missing snapshot")
    c.cairn("snapshot", "create", directory, "first")
    sh(["qemu-io", "-f", "raw", "-c", "write -P 9 64M 4k", export("vm1")[0]])
    c.admin("volume", "clone", "vm1@first", "copy")
    sh("cmp .snap/first/vm1 copy && ! cmp -s vm1 copy", cwd=directory)
    c.cairn("snapshot", "rm", directory, "first")
    c.admin("pool", "create", "other", "--ec", "2+1")
    c.admin("volume", "create", "image", "1GiB", "--pool", "other")
    sh("dd if=copy of=image bs=1M count=8 conv=notrunc,fsync", cwd=directory)
    c.admin("volume", "clone", "image", "guest")
    image, guest = (json.loads(c.cairn("stat", "--json", f"{directory}/{name}"))["chunks"] for name in ("image", "guest"))
    check([k["pg"] for k in guest] == [image[0]["pg"]] and volumes()["guest"]["pool"] == "other", f"it is thin, and beside its source: {guest}")
    sh("echo changed | dd of=image conv=notrunc,fsync", cwd=directory)
    c.admin("volume", "rm", "image")
    sh("cmp -n 8M copy guest", cwd=directory)
    for name in ("copy", "guest"):
        c.admin("volume", "rm", name)

    say("a refused down leaves the exports running")
    with open(f"{c.mount}/held", "wb"):
        check("in use" in refused([cairn, "down", *here]) and alive(pid), "the volume is still served")

    say("an export takes nothing that belongs to another file")
    c.admin("volume", "create", "small", "1MiB")
    precious = f"{c.mount}/vm1"
    write(precious, b"precious")
    for verb in ("export", "unexport"):
        check("/.volumes/vm1" in refused([cairn, "volume", verb, precious, *here]), f"{verb} does not confuse two files of one name")
    small = [cairn, "volume", "export", "small", *here]
    check("not a socket" in refused([*small, "--socket", precious]) and sh(["cat", precious]) == "precious", "a file stays")
    check("vm1 uses" in refused([*small, "--socket", export("vm1")[1]]), "so does the socket of another export")
    with create_server(f"{c.root}/foreign.sock", family=AF_UNIX):
        check("another server" in refused([*small, "--socket", f"{c.root}/foreign.sock"]), "and that of another server")
    c.kill("mds", signal.SIGSTOP)
    with subprocess.Popen(small) as waiting:
        eventually(lambda: os.path.exists(f"{c.data}/nbd/small.conf"), "the export waits for the MDS")
        waiting.terminate()  # like Ctrl-C, which a test in the background would ignore
    left = os.path.exists(f"{c.data}/nbd/small.conf") or alive(c.pid("nbd-small"))
    c.kill("mds", signal.SIGCONT)
    check(waiting.returncode == -signal.SIGTERM and not left, "an interrupted export leaves no settings and no daemon")
    check("no such group" in refused([*small, "--group", "no-such-group"]), "an unknown group is named")
    shared = sh([*small, "--shared", "--socket", f"{c.root}/small.sock", "--group", "daemon"])
    check(sh(["stat", "-c", "%G %a", f"{c.root}/small.sock"]) == "daemon 660\n", "the group may use the socket")
    c.kill("nbd-small", signal.SIGTERM)
    check("--shared" in refused(small), "a volume is shared again only on request")
    check("unexport" in refused([*small, "--shared", "--group", "bin"]), "another group alone does not replace its settings")
    check("not a socket" in refused([*small, "--socket", precious]), "nor do options with which it cannot start")
    second_rename_fails = ["strace", "-ELSAN_OPTIONS=detect_leaks=0", "-o/dev/null", "--inject=/^rename:error=EIO:when=2"]
    told = refused([*second_rename_fails, *small, "--socket", precious])
    settings = told.partition("rename that file to ")[2].strip()
    check(os.path.exists(f"{settings}.old"), f"settings that cannot be restored are lost: {told}")
    os.rename(f"{settings}.old", settings)
    check(sh([*small, "--shared", "--group", "daemon"]) == shared, "it restarts on its previous socket")
    sh(["qemu-io", "-f", "raw", "-c", "write 512k 4k", shared.splitlines()[0]])
    c.admin("volume", "ls")  # takes the write lease from the export
    c.admin("volume", "unexport", "small")
    check(os.stat(f"{c.mount}/.volumes/small").st_blocks == 8, "the export counts the stored blocks when it ends")
    c.admin("volume", "rm", "small")

    say("the longest name fits into a socket's path")
    c.admin("volume", "create", "n" * 64, "1MiB")
    check(sh(["nbdinfo", "--size", export("n" * 64)[0]]).strip() == str(MIB), "it is served")
    for verb in ("unexport", "rm"):
        c.admin("volume", verb, "n" * 64)

    say("the server, the MDS and an OSD are killed under writes")
    _, socket = export("vm1")
    client, written, over = Client(socket, "vm1"), {}, threading.Event()

    def work():
        order = random.Random(1)
        number = 0
        while not over.is_set():
            number += 1
            at = order.randrange(64) * BLOCK
            client.write(at, number.to_bytes(8, "big") * (BLOCK // 8))
            written[at] = number

    writer = threading.Thread(target=work, daemon=True)
    writer.start()
    eventually(lambda: len(written) > 20, "blocks are written")
    for name in ("nbd-vm1", "mds", "osd1"):
        c.kill(name)
    c.up()
    eventually(lambda: client.connections > 1, "the client goes on")
    over.set()
    writer.join()
    for at, number in written.items():
        check(client.read(at, BLOCK) == number.to_bytes(8, "big") * (BLOCK // 8), f"block {at} is the last that was answered")

    say("a host that stood still does not go on after another one")
    first = c.pid("nbd-vm1")
    client.write(100 * MIB, os.urandom(MIB))
    c.cairn("snapshot", "create", f"{c.mount}/.volumes", "before")
    client.zero(100 * MIB, MIB)
    os.kill(first, signal.SIGSTOP)
    elsewhere = f"{c.root}/elsewhere.sock"
    with subprocess.Popen([os.path.join(BUILD, "tools/nbd/cairn-nbd"), "--config", f"{c.data}/nbd/vm1.conf", "--take-over",
                           "--set", "nbd.machine=elsewhere", "--set", f"nbd.socket={elsewhere}"], stdout=subprocess.PIPE) as other:
        try:
            check(other.stdout.readline().startswith(b"ready"), "another host takes it when the first is silent")
            there = Client(elsewhere, "vm1")
            check(not any(there.read(100 * MIB, MIB)), "zeros that were answered stay, in what a snapshot holds too")
            there.write(0, b"there" + bytes(BLOCK - 5))
            there.close()
        finally:
            other.terminate()
        check(other.wait(60) == 0, "it ends in order")
    os.kill(first, signal.SIGCONT)
    eventually(lambda: not alive(first), "the first ends by itself")
    with open(f"{c.data}/log/nbd-vm1.log", encoding="utf-8") as log:
        check("has attached the volume since" in log.read(), "it says why")
    client.close()
    check("--take-over" in refused([cairn, "volume", "export", "vm1", *here]), "a plain restart does not revive the guest")
    c.admin("volume", "export", "vm1", "--take-over")
    check(client.read(0, 5) == b"there", "who asks for it goes on with what is there")
    client.close()
    c.admin("volume", "unexport", "vm1")
    check(not os.path.exists(socket), "its socket goes with it")

    say("a guest whose server stood still does not go on after a rollback, a shrink, or, if it only reads, a write")
    names = ("rolled", "shrunk", "read")
    for name in names:
        c.admin("volume", "create", name, "2MiB")
    export("shrunk")
    c.cairn("snapshot", "create", f"{c.mount}/.volumes", "empty")
    sh(["qemu-io", "-f", "raw", "-cwrite 0 4k", export("rolled")[0]])
    reader = Client(c.admin("volume", "export", "read", "--read-only").splitlines()[0].split("socket=")[1], "read")
    reader.read(0, BLOCK)
    pids = {name: c.pid(f"nbd-{name}") for name in names}
    for pid in pids.values():
        os.kill(pid, signal.SIGSTOP)
    reader.socket.sendall(request_bytes(READ, MIB, BLOCK))  # this read is repeated in the server's next session
    c.cairn("snapshot", "rollback", f"{c.mount}/.volumes", "empty")
    c.admin("volume", "resize", "shrunk", "1MiB")
    with open(f"{c.mount}/.volumes/read", "r+b") as owned:
        fcntl.lockf(owned, fcntl.LOCK_EX | fcntl.LOCK_NB)
        owned.write(b"new")
    for name, why in zip(names, ("was rolled back", "has shrunk", "was written")):
        os.kill(pids[name], signal.SIGCONT)
        eventually(lambda pid=pids[name]: not alive(pid), f"the server of {name} ends")
        check(why in sh(["cat", f"{c.data}/log/nbd-{name}.log"]), f"its log says: {why}")
        c.admin("volume", "unexport", name)
        c.admin("volume", "rm", name)
    reader.close()

    say("a volume's snapshot can be exported by its path")
    old = f"{c.mount}/.volumes/.snap/before/vm1"
    uri = c.admin("volume", "export", old, "--read-only").splitlines()[0]
    check(int(sh(["nbdinfo", "--size", uri])) == 128 * MIB, "it has the volume's size")
    c.cairn("snapshot", "rm", f"{c.mount}/.volumes", "before")
    c.admin("volume", "unexport", old)

    say("a guest does not go on after a restore of older metadata, nor on a file that replaced its own")
    for name in ("restored", "replaced", "idle"):
        c.admin("volume", "create", name, "1MiB")
    sockets = {name: export(name)[1] for name in ("restored", "replaced", "idle")}
    sh("mv replaced moved", cwd=f"{c.mount}/.volumes")
    c.admin("mds", "dump", f"{c.root}/old.dump")
    client = Client(sockets["restored"], "restored")
    client.write(0, b"x" * BLOCK)
    client.close()
    pids = {name: c.pid(f"nbd-{name}") for name in sockets}
    c.kill("mds")
    c.admin("mds", "restore", f"{c.root}/old.dump")
    c.up()
    eventually(lambda: "no such file" in sh(["cat", f"{c.data}/log/nbd-replaced.log"]), "the server waits for its missing file")
    sh("cp moved new && rm moved && mv new replaced", cwd=f"{c.mount}/.volumes")
    for name in ("restored", "replaced"):
        eventually(lambda pid=pids[name]: not alive(pid), f"the server of {name} ends")
        again = subprocess.run([os.path.join(BUILD, "tools/nbd/cairn-nbd"), "--config", f"{c.data}/nbd/{name}.conf"],
                               text=True, capture_output=True, timeout=60, check=False)
        check(again.returncode == 3 and f"was {name} while" in again.stderr, f"and does not start by itself: {again.stderr}")
    check("cairn volume unexport restored --data" in c.up(), "up says how to give up an export that does not start")
    client = Client(sockets["idle"], "idle")
    check(not any(client.read(0, BLOCK)) and alive(pids["idle"]), "an unchanged volume goes on")
    client.close()
    for name in sockets:
        c.admin("volume", "unexport", name)
        c.admin("volume", "rm", name)
    c.admin("volume", "rm", "vm1")
    check(not volumes(), "it is gone")

    say("the same on an erasure code")
    c.admin("pool", "create", "coded", "--ec", "2+1")
    c.admin("volume", "create", "vm2", "70MiB", "--pool", "coded")
    check(volumes()["vm2"]["pool"] == "coded", "it lies where it was told to")
    clients_agree("vm2", 70 * MIB)

    say("an export detaches although it cannot count the blocks of a volume")
    c.admin("pool", "create", "single", "--replicas", "1")
    c.admin("volume", "create", "vm3", "1GiB", "--pool", "single")
    sh(["qemu-io", "-f", "raw", *(f"-cwrite {at}M 4k" for at in range(0, 1024, 64)), export("vm3")[0]])
    c.kill("osd1")
    c.admin("volume", "unexport", "vm3")
    check(not volumes()["vm3"]["attached"], "the export has given up its lock")
    c.up()
