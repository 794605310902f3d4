#!/usr/bin/env python3
"""What an administrator meets: strange names, commands that find their cluster, monitoring."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import pty
import re
import signal
import socket
import subprocess

from harness import BUILD, CAIRN, CAIRN_MDS, Cluster, check, eventually, reserved_port, say, sh, write
from nbd_client import Client

# Not UTF-8, a command to a terminal, a line feed, a quote.
STRANGE = b"caf\xe9 \x1b[31m\nit's"
PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "packaging"


def on_terminal(command):
    """What the command shows on a terminal, as bytes."""
    ours, theirs = pty.openpty()
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs) as child:
        os.close(theirs)
        shown = b""
        try:
            while data := os.read(ours, 65536):
                shown += data
        except OSError:  # EIO: the other end is closed
            pass
        check(child.wait() == 0, f"{command}: {shown}")
    os.close(ours)
    return shown


def names(c):
    say("names are any bytes")
    path = os.fsencode(c.mount) + b"/" + STRANGE
    os.mkdir(path)
    write(path + b"/file", b"x")
    for command in (["stat"], ["why"], ["layout", "get"]):
        told = json.loads(sh([CAIRN, *command, "--json", path]))
        check(told["path"] == path.decode(errors="replace") and base64.b64decode(told["path_base64"]) == path, f"{command}: {told}")
        told = json.loads(sh([CAIRN, *command, "--json", c.mount]))
        check(told["path"] == c.mount and "path_base64" not in told, f"{command}: {told}")
    quoted = sh(["ls", "-d", "--quoting-style=shell-escape", path], env={**os.environ, "LC_ALL": "C.UTF-8"}).strip()
    shown = on_terminal([CAIRN, "stat", path]).decode()
    check(shown.splitlines()[0] == quoted, f"{shown} begins with {quoted}")
    gone = subprocess.run([CAIRN, "stat", path + b"/none"], capture_output=True, check=False)
    check(gone.returncode == 1 and gone.stderr.count(b"\n") == 1 and gone.stderr.startswith(f"cairn: {quoted[:-1]}/none':".encode()),
          f"an error is one line, and quotes the name too: {gone}")
    refused = subprocess.run([CAIRN, "key", "new", path + b"/none/key"], capture_output=True, check=False)
    check(b"$'\\033'" in refused.stderr and refused.stderr[:-1].decode().isprintable(), f"so does one from a library: {refused}")


def mount_with_such_a_name(c):
    say("so are those of mount points")
    point = os.fsencode(c.root) + b"/" + STRANGE
    os.mkdir(point)
    sh([CAIRN, "mount", "--log", f"{c.root}/mount.log", c.status()["mds"][0]["addr"], point])
    try:
        bytes_of = [base64.b64decode(client["mount_base64"]) for client in c.status()["clients"] if "mount_base64" in client]
        check(bytes_of == [point], f"status names it: {bytes_of}")
        check(b"\x1b[31m" not in on_terminal([CAIRN, "status", "--data", c.data]), "a terminal is not told what to do")
    finally:
        sh(["umount", point])


def found(c):
    say("commands find the cluster")
    uuid = c.status()["cluster"]
    addr = c.status()["mds"][0]["addr"]
    empty = f"{c.root}/empty"
    os.mkdir(empty)
    home = {**os.environ, "HOME": empty}
    home.pop("CAIRN_CLUSTER", None)

    def cluster(**more):
        return json.loads(sh([CAIRN, "status", "--json"], **more))["cluster"]

    check(cluster(cwd=c.mount, env=home) == uuid, "in its mount")
    check(cluster(cwd="/", env={**home, "CAIRN_CLUSTER": addr}) == uuid, "in the environment")
    os.makedirs(f"{empty}/.local/share")
    os.symlink(c.data, f"{empty}/.local/share/cairn")
    check(cluster(cwd="/", env=home) == uuid, "in the default data directory")
    os.unlink(f"{empty}/.local/share/cairn")
    if os.geteuid() != 0:
        return
    # A machine of the cluster that mounts nothing.
    machine = "umount -l -a -t fuse.cairn; mount -t tmpfs none /etc && mkdir /etc/cairn && cd / && "
    isolated = ["unshare", "-m", "sh", "-c"]
    for name, text in (("mds.conf", f"[mds]\nlisten = '0.0.0.0:{addr.rsplit(':', 1)[1]}'\n"), ("osd-7.conf", f"[osd]\nmds = '{addr}'\n")):
        write(f"{c.root}/{name}", text.encode())
        told = sh([*isolated, f"{machine} cp '{c.root}/{name}' /etc/cairn/ && '{CAIRN}' status --json"], env=home)
        check(json.loads(told)["cluster"] == uuid, f"in {name}")
    none = subprocess.run([*isolated, f"{machine} '{CAIRN}' status"], env=home, capture_output=True, text=True, check=False)
    check(none.returncode == 1 and "--cluster" in none.stderr and "cairn up" in none.stderr, f"without any: {none}")

    def with_mounts(*lists):
        """No process serves these mounts: the command needs only the table of mounts."""
        options = "fd=3,rootmode=40000,user_id=0,group_id=0"
        mounts = "".join(f"mount -cim -t fuse.cairn -o {options} {servers} /etc/{n} 3<>/dev/fuse && " for n, servers in enumerate(lists))
        return sh([*isolated, f"{machine} {mounts} '{CAIRN}' status --json 2>&1 || true"], env=home)

    with Cluster("admin-other", osds=1, replicas=1, osd_size="512MiB", mounted=False) as other:
        second = other.status()["mds"][0]["addr"]
        alias = addr.replace("127.0.0.1", "[::ffff:127.0.0.1]")
        check(uuid in (told := with_mounts(addr, alias)), f"in mounts with two names of a server: {told}")
        check("several clusters are" in with_mounts(addr, second), "not in mounts of two clusters")
        other.kill("mds")
        check(uuid in with_mounts(f"{addr},{second}", second), "in a mount that names the dead server of another")
        check("not all answer" in with_mounts(addr, second), "not if a silent server may belong to another cluster")


def monitoring(c):
    say("status for monitoring")

    def look():
        return subprocess.run([CAIRN, "status", "--check", "--data", c.data], capture_output=True, text=True, check=False)

    def fine():
        told = look()
        return told.returncode == 0 and told.stdout == "ok\n"

    # A busy machine may have an OSD called down for a moment.
    eventually(fine, "all is well", 60)
    told = c.admin("osd", "out", "1")
    check("cannot move" in told and "cairn osd in 1" in told, f"no other OSD can take the data: {told}")
    with subprocess.Popen([CAIRN, "status", "--watch", "--data", c.data], stdout=subprocess.PIPE, text=True) as watch:
        watched = watch.stdout.readline()
        watch.terminate()
    check(told.strip() in watched and told.strip() in look().stdout, f"the status says so, too: {watched}")
    c.admin("osd", "in", "1")
    c.kill("osd1")
    eventually(lambda: "osd.1" in look().stdout, "that an OSD is down is noticed when its lease is over", 60)
    wrong = look()
    check(wrong.returncode == 1 and wrong.stdout.count("\n") == 1, f"an OSD is down: {wrong}")
    c.kill("mds")
    away = look()
    check(away.returncode == 1 and "no metadata server answers" in away.stderr, f"the server is down: {away}")
    c.up()
    eventually(fine, "all is well again", 60)


def http_ask(port, path, body=None, **headers):
    """The status and the body of the answer."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request("POST" if body else "GET", path, body, headers)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def mds_restart(c):
    say("monitoring shows that the metadata server is away, and goes on when it is back")
    c.cairn("view", "create", "timeseries", f"{c.mount}/ts")
    c.cairn("view", "create", "kv", f"{c.mount}/kv")
    c.admin("volume", "create", "vm", "1MiB")
    with contextlib.ExitStack() as stack:
        def start(*command, terminal=False):
            ours, theirs = pty.openpty() if terminal else os.pipe()
            process = stack.enter_context(subprocess.Popen(command, stdout=theirs, stderr=theirs))
            os.close(theirs)
            process.stdout = os.fdopen(ours, encoding="utf-8")
            stack.callback(process.terminate)
            return process

        def await_line(process, text):
            line = next((line for line in process.stdout if text in line), None)
            check(line, f"{process.args} prints {text!r}")
            return line

        def daemon(name, *settings):
            """The port of its metrics, and the addresses that it serves."""
            port = reserved_port()
            settings += (f"mds={c.status()['mds'][0]['addr']}", f"metrics_listen=127.0.0.1:{port}", "log_level=error")
            process = start(f"{BUILD}/tools/{name}/cairn-{name}", *(f"--set={name}.{s}" for s in settings))
            return port, await_line(process, "ready ").split()[1:]

        watch = start(CAIRN, "status", "--watch", "--data", c.data, terminal=True)
        top = start(CAIRN, "top", "--interval=1", "--data", c.data, terminal=True)
        piped = start(CAIRN, "status", "--watch", "--data", c.data)
        nbd, _ = daemon("nbd", "file=/.volumes/vm", f"socket={c.root}/vm.sock")
        gateway, served = daemon("gateway", "views=ts=/ts", "redis_views=/kv", "listen=127.0.0.1:0", "redis_listen=127.0.0.1:0",
                                 f"token={c.root}/token")
        web, redis = (int(address.rsplit(":", 1)[1]) for address in served)
        token = pathlib.Path(f"{c.root}/token").read_text(encoding="ascii").strip()
        Client(f"{c.root}/vm.sock", "vm").write(0, bytes(4096))
        http_ask(web, "/ts/input.prom", b"up 1\n", Authorization=f"Bearer {token}")
        with socket.create_connection(("127.0.0.1", redis)) as client:
            client.sendall(f"AUTH {token}\r\nSET a 1\r\nGET a\r\nQUIT\r\n".encode())
            client.makefile("rb").read()
        for port, op, count in ((nbd, "write", 1), (gateway, "text_write", 1), (gateway, "redis", 2)):
            metrics = http_ask(port, "/metrics")[1]
            check(f'cairn_op_total{{op="{op}"}} {count}\n' in metrics and f'cairn_op_errors_total{{op="{op}"}} 0\n' in metrics,
                  f"{op} is counted: {metrics}")

        def health_is(status):
            eventually(lambda: all(http_ask(port, "/healthz")[0] == status for port in (nbd, gateway)), f"/healthz answers {status}")

        health_is(200)
        await_line(watch, "clean")
        await_line(top, "REQUESTS/S")
        await_line(piped, "clean")
        c.kill("mds")
        health_is(503)
        check(piped.wait(30) == 1, "a script that watches gets an exit code")
        for process in (watch, top):
            await_line(process, "no metadata server answers")
        c.up()
        health_is(200)
        await_line(watch, "clean")
        await_line(top, "REQUESTS/S")


def hopeless_service():
    say("a service manager is told that settings are wrong")
    for wrong, named in (("--set=mds.replicas=99", "replicas"), ("--config=/nowhere/mds.conf", "/nowhere/mds.conf"),
                         ("--set=mds.key=/nowhere/key", "mds.key: /nowhere/key")):
        for manager, code in (({}, 1), ({"NOTIFY_SOCKET": "/nowhere"}, 78)):
            r = subprocess.run([CAIRN_MDS, wrong], env={**os.environ, **manager}, capture_output=True, text=True, check=False)
            check(r.returncode == code and named in r.stderr, f"{manager}: {r}")


def load(c):
    say("the live load")
    with subprocess.Popen(["sh", "-c", f"while dd if=/dev/zero of='{c.mount}/load' bs=64k count=16 conv=fsync; do :; done"],
                          stderr=subprocess.DEVNULL, start_new_session=True) as writer:
        def busy():
            told = json.loads(c.admin("top", "--json"))
            loads = [part["load"] for part in (told["mds"][0], told["osds"][0], told["mounts"][0])]
            return all(part and part["ops_per_sec"] > 0 for part in loads) and all(part["written_bytes_per_sec"] > 0 for part in loads[1:])

        try:
            eventually(busy, "top shows a server, an OSD and a mount that work", 60)
        finally:
            os.killpg(writer.pid, signal.SIGTERM)
    check("REQUESTS/S" in c.admin("top"), "it is a table, too")
    status = c.status()
    versions = {part["version"] for part in (*status["mds"], *status["osds"], *status["tierds"], *status["clients"])}
    check(status["tierds"] and versions == {c.cairn("--version").split()[1]}, f"status says which release runs: {versions}")


def address_families():
    say("the service of an OSD may list the addresses of its host")
    unit = (PACKAGING / "systemd/cairn-osd@.service.in").read_text().splitlines()
    check(all("AF_NETLINK" in line for line in unit if line.startswith("RestrictAddressFamilies=")), "getifaddrs(3) needs AF_NETLINK")


def purge(c):
    if os.geteuid() != 0:  # only root may mount
        return
    say("a purge removes empty directories, and leaves other filesystems alone")
    for daemon in ("gateway", "mds", "nbd", "osd", "tierd"):
        # The script's paths become relative to a scratch directory.
        script = re.sub(r" /(etc|usr|var)/", r" \1/", (PACKAGING / f"debian/cairn-{daemon}.postrm").read_text())
        os.mkdir(f"{c.root}/purge-{daemon}")
        left = sh(["unshare", "-m", "sh", "-ec", """
            mkdir -p var/lib/cairn/empty var/lib/cairn/disk etc/cairn
            for disk in var/lib/cairn/disk etc/cairn; do mount -t tmpfs none $disk; mkdir $disk/lost+found; done
            sh -c "$0" postrm purge
            find etc/cairn var/lib/cairn -mindepth 1""", script], cwd=f"{c.root}/purge-{daemon}").split()
        check(left == ["etc/cairn/lost+found", "var/lib/cairn/disk", "var/lib/cairn/disk/lost+found"], f"{daemon}: {left}")


def killed_mount(c):
    say("a mount whose process was killed is replaced")
    write(f"{c.mount}/kept", b"kept")
    os.kill(c.pid("mount"), signal.SIGKILL)  # it may still be ending when `up` looks
    # The new process must not inherit the lock of a script that runs the command.
    sh(["flock", f"{c.root}/lock", CAIRN, "up", "--data", c.data], timeout=180)
    sh(["flock", "--nonblock", f"{c.root}/lock", "true"])
    check(os.path.ismount(c.mount) and "kept" in os.listdir(c.mount), "it is mounted again")
    with open("/proc/mounts", encoding="utf-8", errors="replace") as f:
        check(f.read().count(f" {c.mount} ") == 1, "once")


with Cluster("admin", osds=1, replicas=1, osd_size="512MiB") as cluster_here:
    names(cluster_here)
    mount_with_such_a_name(cluster_here)
    found(cluster_here)
    monitoring(cluster_here)
    address_families()
    purge(cluster_here)
    hopeless_service()
    load(cluster_here)
    mds_restart(cluster_here)
    killed_mount(cluster_here)
