#!/usr/bin/env python3
"""The files of packaging/build-portable work in a root that has BusyBox, Red Hat's paths and no C library."""
# mypy: allow-untyped-calls
import contextlib
import http.server
import os
import pathlib
import shutil
import signal
import ssl
import threading
from collections.abc import Iterator

from booted_hosts import SOURCE, hide_other_mounts, put
from harness import BUILD, SANITIZED, SETTINGS, alive, check, eventually, need, say, sh, skip

WORK = pathlib.Path(BUILD, "system/portable").resolve()
ROOT = WORK / "root"
UP = "up --mount /mnt --osds 1 --replicas 1 --osd-size 1GiB"
DATA = ROOT / "root/.local/share/cairn"


def inside(script: str) -> str:
    return str(sh([shutil.which("chroot"), ROOT, "sh", "-ec", script], timeout=120,
                  env={"HOME": "/root", "PATH": "/usr/bin:/bin"}))


def processes() -> list[int]:
    found = []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has ended
            if (process / "root").readlink() == ROOT:
                found.append(int(process.name))
    return found


def mount_process(file: str) -> str:
    return pathlib.Path("/proc", (DATA / "run/mount.pid").read_text().strip(), file).read_text()


@contextlib.contextmanager
def bare_root() -> Iterator[None]:
    hide_other_mounts()
    shutil.rmtree(WORK, ignore_errors=True)
    for directory in ("bin", "dev", "proc", "run", "tmp"):
        (ROOT / directory).mkdir(parents=True)
    sh(["mount", "--bind", ROOT, ROOT])
    try:
        sh(["mount", "-t", "proc", "proc", ROOT / "proc"])
        sh(["mount", "-t", "tmpfs", "tmpfs", ROOT / "dev"])
        sh(["cp", "-a", "/dev/fuse", "/dev/null", ROOT / "dev"])
        sh(["cp", shutil.which("busybox"), ROOT / "bin"])
        sh(["chroot", ROOT, "/bin/busybox", "--install", "/bin"])
        put(ROOT / "etc/hosts", "127.0.0.1 webhook.test\n")
        put(ROOT / "etc/nsswitch.conf", "hosts: files\n")
        put(DATA / "cairn.conf", SETTINGS)
        yield
    finally:
        left = processes()
        for pid in left:
            os.kill(pid, signal.SIGKILL)
        eventually(lambda: not any(map(alive, left)), "the processes in the root end")
        sh(["umount", "-l", ROOT])
        shutil.rmtree(WORK)


class Accepting(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response_only(204)
        self.end_headers()


def check_authorities() -> None:
    certificate, key = ROOT / "certificate", WORK / "key"
    sh(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=webhook.test", "-out", certificate, "-keyout", key])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server = http.server.HTTPServer(("127.0.0.1", 0), Accepting)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    post = f"cairn notify --test --webhook https://webhook.test:{server.server_port}/"
    check("certificate" in inside(f"! {post} 2>&1"), "a host without authorities trusts no server")
    for path in ("/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem"):
        inside(f"mkdir -p {os.path.dirname(path)}; cp /certificate {path}; {post}; rm {path}")


def rpm(*words: str | pathlib.Path) -> None:
    """No package of the root provides /bin/sh, hence --nodeps. Digests would only cost time."""
    sh(["rpm", "--root", ROOT, "--dbpath", "/var/lib/rpm", "--nodeps", "--noplugins", "--nodigest", "--nosignature", *words])


if SANITIZED:
    skip("only a release build is packed")
if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
    skip("needs /dev/fuse and a mount namespace: run as root")
need("busybox", "etcd", "etcdctl", "jq", "openssl", "rpmbuild")
if "INTERP" in sh(["readelf", "-l", shutil.which("busybox")]):
    skip("needs a static BusyBox: apt install busybox-static")
with bare_root():
    made = sh([SOURCE / "packaging/build-portable", "--build", BUILD, "--output", WORK, "--no-compression"])
    packed = {path.suffix: path for path in map(pathlib.Path, made.splitlines())}
    check("./sbin/mount.cairn -> /usr/bin/cairn" in sh(["dpkg-deb", "-c", packed[".deb"]]), "the .deb has the mount helper")

    say("the archive runs from any directory, also through a link")
    sh(["tar", "-C", ROOT, "-xf", packed[".tar"]])
    inside("mv cairn-portable 'a b:c'; ln -s 'a b:c/bin/cairn' link; for program in a*/bin/*; do \"$program\" --version; done")
    inside(f"/link {UP}; cp /bin/busybox /mnt/file")
    check(mount_process("comm") == "cairn\n", "the mount's process has the name of its program")
    check(mount_process("cmdline").startswith("/a b:c/bin/cairn\0mount\0"), "its command line shows no loader")

    say("LD_LIBRARY_PATH has no effect on Cairn, and reaches its children unchanged")
    inside("touch /tmp/libc.so.6; LD_LIBRARY_PATH=/tmp /link notify --test --exec 'env | grep ^LD_ >/seen'; /link down")
    check((ROOT / "seen").read_text() == "LD_LIBRARY_PATH=/tmp\n", "the child has the caller's variables")
    check("unpack the whole archive" in inside("cp /link /tmp/cairn; ! /tmp/cairn 2>&1"), "a copied launcher explains its failure")

    say("the RPM serves the same data")
    rpm("--install", "--nofiledigest", packed[".rpm"])
    inside("cairn up; mkdir /second; /sbin/mount.cairn $(awk '$2 == \"/mnt\" {print $1}' /proc/mounts) /second")
    inside("cmp /bin/busybox /second/file; umount /second")
    inside("grep -q '^ExecStart=/usr/bin/cairn-mds ' /usr/lib/systemd/system/cairn-mds.service")
    inside("test -x \"$(sed -n 's/^ExecStop=-//p' /usr/lib/systemd/system/cairn-unmount.service)\"")
    inside("cd /usr/share/doc/cairn-portable; grep -q '^libcurl' libraries.txt; test -s licenses/libc6")

    say("etcd is included, with its sources, but not in the PATH")
    inside("$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/cairn-etcd.service | cut -d ' ' -f 1) --version")
    inside("/usr/libexec/cairn-etcdctl version; ! ls /usr/bin/*etcd*")
    inside("cd /usr/share/doc/cairn-portable; grep -q '^golang-.*bbolt ' libraries.txt; test -s licenses/etcd")

    say("libcurl finds the authorities of Red Hat and SUSE")
    check_authorities()

    say("a file stays open while the package is replaced and the mount is reloaded")
    with open(ROOT / "mnt/file", "rb") as held:
        rpm("--reinstall", "--nofiledigest", packed[".rpm"])
        check("libc.so.6 (deleted)" in mount_process("maps"), "the mount still runs the old files")
        inside("cairn reload /mnt")
        check("libc.so.6 (deleted)" not in mount_process("maps"), "the mount runs the new files")
        check(held.read() == (ROOT / "bin/busybox").read_bytes(), "the open file is readable")

    say("a removal leaves only the data")
    inside("cairn down; touch /var/lib/cairn/data")
    rpm("--erase", "cairn-portable")
    check(inside("find /etc /sbin /usr -name '*cairn*'; ls /var/lib/cairn") == "data\n", "the data stays, and no other file")
say("ok")
