#!/usr/bin/env python3
"""Block volumes for other machines: only clients with a key or certificate get in, and a late write does not undo a newer one."""
import json
import os
import shlex
import shutil
import socket
import subprocess

from harness import CAIRN, SHORT_LEASE, Cluster, check, eventually, need, say, sh, write
from namespaces import Machines, setns
from nbd_client import LIST, STRUCTURED, TLS_REQUIRED, WRITE, TlsClient, option, request_bytes

BLOCK = 4096
PORT = 10809
need("nbdinfo", "nbdcopy", "qemu-io", "openssl")
machines = Machines(["storage", "a", "b"])
HOST = machines.address("storage")


def move_to(name: str) -> None:
    with open(f"/run/netns/{machines.ns(name)}", "rb") as there:
        setns(there)


def dial(name: str) -> socket.socket:
    move_to(name)
    try:
        return socket.create_connection((HOST, PORT), timeout=30)
    finally:
        move_to("storage")


def remote(*command: str) -> str:
    return sh([*machines.on("a"), *command], timeout=60)


def refused(*command: str) -> str:
    run = subprocess.run(command, text=True, capture_output=True, timeout=60, check=False)
    check(run.returncode != 0, f"{command} must fail: {run.stdout}")
    return run.stderr


def qemu_io(printed: list[str], *commands: str) -> None:
    """With the options that `cairn volume export` has printed."""
    words = shlex.split(printed[1])
    remote("qemu-io", "--object", words[words.index("-object") + 1], "--image-opts", words[words.index("-blockdev") + 1],
           *(word for command in commands for word in ("-c", command)))


def make_authority(directory: str) -> None:
    os.makedirs(directory)
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    sh(f"{new} -keyout ca-key.pem -out ca-cert.pem -subj /CN=authority -addext keyUsage=keyCertSign,cRLSign", cwd=directory)
    for end in ("server", "client"):
        sh(f"{new} -keyout {end}-key.pem -out {end}-cert.pem -subj /CN={end} -CA ca-cert.pem -CAkey ca-key.pem "
           f"-addext basicConstraints=CA:FALSE -addext extendedKeyUsage={end}Auth -addext subjectAltName=IP:{HOST}", cwd=directory)


move_to("storage")
with Cluster("nbd_tls", osds=1, replicas=1, mounted=False, settings=SHORT_LEASE) as c:
    export = ["volume", "export", "vm1", "--listen", f"{HOST}:{PORT}"]
    keys, pki = f"{c.root}/keys.psk", f"{c.root}/pki"

    def logged(text: str) -> None:
        eventually(lambda: text in sh(["cat", f"{c.data}/log/nbd-vm1.log"]), f"the log says: {text}")

    def shut_out(uri: str, reason: str) -> None:
        refused(*machines.on("a"), "nbdinfo", "--size", uri)
        logged(reason)

    say("other machines are served only with TLS")
    c.admin("volume", "create", "vm1", "16MiB")
    check("--tls-psk" in refused(CAIRN, *export, "--data", c.data), "the refusal names the way out")
    printed = c.admin(*export, "--tls-psk", keys).splitlines()
    uri = printed[0]
    check(os.stat(keys).st_mode & 0o777 == 0o600, "the new key is private")
    attached = json.loads(c.admin("volume", "ls", "--json"))[0]["attached"]
    check([a["uri"] for a in attached] == [f"nbds://{HOST}:{PORT}/vm1"], f"ls shows the address: {attached}")
    image = f"{c.root}/image"
    write(image, os.urandom(16 << 20))
    remote("nbdcopy", "--connections=4", "--threads=4", image, uri)
    c.down()
    c.up()
    remote("nbdcopy", "--connections=4", "--threads=4", uri, image + ".back")
    sh(["cmp", image, image + ".back"])
    qemu_io(printed, "write -P 7 1M 2M", "write -z 2M 64k", "read -P 7 1M 1M", "read -P 0 2M 64k")

    say("a wrong key is refused, and changed keys need no restart")
    other = f"{c.root}/other.psk"
    write(other, f"qemu:{'12' * 32}\nsecond:{'34' * 32}\n".encode())
    second = uri.replace(keys, other).replace("qemu@", "second@")
    shut_out(f"nbd://{HOST}:{PORT}/vm1", "TLS\"")
    shut_out(uri.replace(keys, other), "client=qemu reason")
    shut_out(second, "client=second reason")
    write(keys, f"\nsecond:{'34' * 32}\n".encode())
    remote("nbdinfo", "--size", second)
    write(keys, b"")
    shut_out(second, "has no key")
    c.admin("volume", "unexport", "vm1")

    say("a client needs a certificate of the authority")
    make_authority(pki)
    printed = c.admin(*export, "--tls-certificates", pki).splitlines()
    uri = printed[0]
    qemu_io(printed, "read -P 7 1M 1M")
    foreign = f"{c.root}/foreign"
    make_authority(foreign)
    sh(f"cat {pki}/ca-cert.pem >> {foreign}/ca-cert.pem")
    shut_out(uri.replace(pki, foreign), "certificate verify failed")
    os.makedirs(f"{c.root}/bare")
    shutil.copy(f"{pki}/ca-cert.pem", f"{c.root}/bare")
    shut_out(uri.replace(pki, f"{c.root}/bare"), "did not return a certificate")

    def client_on(name: str) -> TlsClient:
        return TlsClient(lambda: dial(name), "vm1", pki)

    say("plain text gets no answer, and has no effect inside TLS")
    client = client_on("a")
    client.open_plain()
    for number in (LIST, STRUCTURED):
        client.socket.sendall(option(number))
        kind, text = client.option_reply()
        check(kind == TLS_REQUIRED and b"vm1" not in text, f"option {number} is refused: {kind:#x} {text!r}")
    try:
        client.start_tls(behind=option(LIST))
        check(False, "plain text behind STARTTLS must end the connection")
    except OSError:
        client.close()

    say("silent connections keep no client out")
    slow = client_on("a")
    slow.open_plain()
    silent = [dial("b") for _ in range(150)]
    remote("nbdinfo", "--size", uri)
    slow.start_tls()
    logged("too many connections wait")
    for connection in (slow, *silent):
        connection.close()

    say("an older connection goes on if it is open, but the late write of a closed one is dropped")
    old, new = client_on("a"), client_on("b")
    old.write(0, b"1" * BLOCK)
    new.write(0, b"2" * BLOCK)
    old.write(0, b"3" * BLOCK)
    check(new.read(0, BLOCK) == b"3" * BLOCK, "both connections write")
    new.close()
    machines.cut_one_way("a", "storage")
    old.socket.sendall(request_bytes(WRITE, 0, BLOCK, b"4" * BLOCK))
    old.close()
    for data in (b"4", b"5"):
        new.write(0, data * BLOCK)
    machines.heal_one_way("a", "storage")
    logged("late writes of an older connection were dropped")
    check(new.read(0, BLOCK) == b"5" * BLOCK, "the newer write stays")
    new.close()

    say("a revoked certificate is refused")
    write(f"{pki}/ca.conf", b"[ca]\ndefault_ca = own\n[own]\ndatabase = index\ndefault_md = sha256\ndefault_crl_days = 1\n")
    authority = "openssl ca -config ca.conf -cert ca-cert.pem -keyfile ca-key.pem"
    sh(f"touch index && {authority} -revoke client-cert.pem && {authority} -gencrl -out ca-crl.pem", cwd=pki)
    c.kill("nbd-vm1")
    check(c.admin("volume", "export", "vm1").splitlines() == printed, "a killed export restarts with TLS")
    shut_out(uri, "certificate revoked")
