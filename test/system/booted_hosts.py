"""Hosts that boot systemd and accept ssh: containers on one bridge, with this machine's /usr below an overlay.

Also Debian packages of a build directory, because packaging/build-deb would compile everything again.
"""
# mypy: allow-untyped-calls
import atexit
import hashlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

from harness import BUILD, check, eventually, need, sh, skip
from namespaces import Machines, libc

SOURCE = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = {"cairn": "tools", "cairn-mds": "mds", "cairn-osd": "osd", "cairn-tierd": "tools/tierd",
            "cairn-gateway": "tools/gateway"}
PACKAGES = ("cairn-tools", "cairn-client", "cairn-mds", "cairn-osd", "cairn-tierd")
# The overlay has the files of these packages.
PRESENT = ("etcd-server", "etcd-client", "openssl")
# Each daemon-reload would start these, although a host has nothing for them to do.
IDLE_GENERATORS = ("cryptsetup", "debug", "getty", "gpt-auto", "hibernate-resume", "integritysetup", "rc-local", "run",
                   "system-update", "veritysetup")
CLONE_NEWNS, MNT_DETACH = 0x20000, 2
REBOOTED = 133  # the exit code of systemd-nspawn


def put(path: pathlib.Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def stanza(name: str, version: str) -> str:
    return f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: none\nDescription: for a test\n"


def make_packages(directory: pathlib.Path, build_name: str, names: tuple[str, ...] = PACKAGES) -> None:
    """The programs and units that packaging/debian lists. Packages with another `build_name` differ in one file."""
    for name in names:
        tree = directory / name
        for line in (SOURCE / f"packaging/debian/{name}.install").read_text().split():
            target = tree / "usr" / line.removeprefix("usr/")
            target.parent.mkdir(parents=True, exist_ok=True)
            if line.startswith("usr/bin/"):
                os.link(f"{BUILD}/{PROGRAMS[target.name]}/{target.name}", target)
            elif line.startswith("usr/sbin/"):
                target.symlink_to("../bin/cairn")
            elif line.startswith("usr/libexec/"):
                shutil.copy(SOURCE / "packaging" / target.name, target)
            elif ".wants/" in line:
                target.symlink_to("../" + target.name)
            elif line.endswith(".service"):
                unit, = (SOURCE / "packaging/systemd").glob(target.name + "*")
                put(target, unit.read_text().replace("@bindir@", "/usr/bin").replace("@libexecdir@", "/usr/libexec"))
            elif "sysusers.d" in line:
                shutil.copy(SOURCE / "packaging/systemd/sysusers.conf", target)
                put(tree / "DEBIAN/postinst", f"#!/bin/sh\nsystemd-sysusers {target.name}\n")
                (tree / "DEBIAN/postinst").chmod(0o755)
        put(tree / f"usr/share/{name}.build", build_name)
        put(tree / "DEBIAN/md5sums", f"{hashlib.md5(build_name.encode()).hexdigest()}  usr/share/{name}.build\n")
        put(tree / "DEBIAN/control", stanza(name, "1"))
        # Compression costs less than it saves: each host gets the package through JSON and ssh, and hashes it four times.
        sh(["dpkg-deb", "-Zzstd", "-z1", "--build", tree, directory / f"{name}.deb"])
        shutil.rmtree(tree)


def own_cgroups() -> list[str]:
    """The directories of this process's groups in the hierarchies that systemd uses."""
    places = {"": ("unified", ""), "name=systemd": ("systemd",)}
    lines = (line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    found = [f"/sys/fs/cgroup/{place}{path}" for _, kind, path in lines for place in places.get(kind, ())]
    return [directory for directory in found if os.access(directory + "/cgroup.procs", os.W_OK)]


def hide_other_mounts() -> None:
    """A container copies the table of mounts, which would keep the filesystems of other tests from ending."""
    check(libc.unshare(CLONE_NEWNS) == 0, "this process gets its own table of mounts")
    sh(["mount", "--make-rprivate", "/"])
    mounts = [line.split() for line in pathlib.Path("/proc/self/mounts").read_bytes().splitlines()]
    for _, directory, kind, *_ in reversed(mounts):
        if kind == b"fuse.cairn" or directory.startswith(os.fsencode(BUILD + "/")):
            libc.umount2(re.sub(rb"\\(\d{3})", lambda code: bytes([int(code[1], 8)]), directory), MNT_DETACH)


class BootedHosts:
    """Commands that reach the hosts run on the machine "admin", with `ssh_config`."""

    def __init__(self, name: str, hosts: list[str]) -> None:
        need("systemd-nspawn", "/usr/sbin/sshd", "ssh", "etcd", "etcdctl")
        self.machines = Machines(["admin", *hosts])
        if not own_cgroups():
            skip("containers need a writable /sys/fs/cgroup")
        hide_other_mounts()
        self.root = pathlib.Path(BUILD, "system", name)
        self.names = hosts
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.destroy()
        atexit.register(self.destroy)
        self.ssh_config = self.root / "ssh_config"
        put(self.ssh_config, "".join(f"Host {host}\nHostName {self.machines.address(host)}\n" for host in hosts)
            + f"Host *\nIdentityFile {self.root}/id\nUserKnownHostsFile {self.root}/known\nKexAlgorithms curve25519-sha256\n"
              "Ciphers aes128-gcm@openssh.com\n")
        sh(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.root / "id"])
        put(self.root / "known", "* " + (self.root / "id.pub").read_text())
        for host in hosts:
            self.install(host)
        self.boot(*hosts)

    def path(self, host: str, path: str = "") -> pathlib.Path:
        return self.root / host / "root" / path.lstrip("/")

    def install(self, host: str) -> None:
        """Gives a host that is off a new system."""
        shutil.rmtree(self.root / host, ignore_errors=True)
        for directory in ("../usr", "usr", "srv", "var/log/apt", "var/lib/dpkg/updates", "var/lib/dpkg/info",
                          "etc/apt/apt.conf.d", "etc/apt/preferences.d", "etc/apt/sources.list.d", "var/cache/apt/archives",
                          "var/lib/apt/lists/partial"):
            self.path(host, directory).resolve().mkdir(parents=True)
        for link in ("bin", "sbin", "lib", "lib64"):
            self.path(host, link).symlink_to("usr/" + link)
        sh(["cp", "-L", "--parents", "/etc/os-release", "/etc/ld.so.cache", "/etc/ssl/openssl.cnf", self.path(host)])
        sh(["cp", self.root / "id", self.root / "id.pub", self.path(host, "etc")])
        for path, text in {
            "etc/passwd": "root:*:0:0::/:/bin/sh\nsshd:*:100:100::/:/bin/false\n",
            "etc/group": "root:x:0:\ndisk:x:6:\n",
            "etc/machine-id": os.urandom(16).hex() + "\n",
            "etc/hosts": "".join(f"{self.machines.address(name)} {name}\n" for name in self.names),
            "etc/systemd/system/default.target": "[Unit]\nWants=multi-user.target remote-fs.target ssh.service\n",
            # KillMode is Debian's. With cgroup v1, a container's systemd can miss the end of a session, and wait 90 s for it.
            "etc/systemd/system/ssh.service": "[Service]\nKillMode=process\nRuntimeDirectory=sshd\nExecStart=/usr/sbin/sshd -D "
                                              "-f /dev/null -h /etc/id -oAuthorizedKeysFile=/etc/id.pub\n",
            "var/lib/dpkg/status": "".join(stanza(name, "1") + "Status: install ok installed\n\n" for name in PRESENT),
            # An empty unit is masked.
            **{f"etc/systemd/system/{unit}": "" for unit in ("getty.target", "timers.target", "ldconfig.service")},
            **{f"etc/systemd/system-generators/systemd-{name}-generator": "" for name in IDLE_GENERATORS},
        }.items():
            put(self.path(host, path), text)

    def cgroups(self, host: str) -> list[str]:
        return [f"{parent}/{self.machines.ns(host)}" for parent in own_cgroups()]

    def options(self, host: str) -> list[str]:
        return [f"--overlay=/usr:{self.root / host}/usr:/usr"]

    def boot(self, *hosts: str) -> None:
        for host in hosts:
            # A container leaves groups below its own, and cannot boot again among them.
            enter = "".join(f"mkdir -p {group}/$$ && echo 0 >{group}/$$/cgroup.procs; " for group in self.cgroups(host))
            with open(self.root / f"{host}.log", "ab") as log:
                self.running[host] = subprocess.Popen(
                    ["sh", "-c", f'while "$@"; test $? = {REBOOTED}; do :; done', "sh", "sh", "-c", enter + 'exec "$@"', "sh",
                     "systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--resolv-conf=off", "--link-journal=no",
                     "--console=read-only", f"--machine={self.machines.ns(host)}", f"--hostname={host}",
                     f"--directory={self.path(host)}", f"--network-namespace-path=/run/netns/{self.machines.ns(host)}",
                     "--rlimit=MEMLOCK=8M", "--bind=/dev/fuse", *self.options(host)],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        for host in hosts:
            eventually(lambda host=host: self.running[host].poll() is not None
                       or subprocess.run(self.ssh(host, "true"), capture_output=True, check=False).returncode == 0,
                       f"{host} boots", 60)
            if self.running[host].poll() is not None:
                skip("containers do not start here: " + (self.root / f"{host}.log").read_text().strip().splitlines()[-1])

    def ssh(self, host: str, command: str) -> list[str]:
        return [*self.machines.on("admin"), "ssh", "-n", "-F", str(self.ssh_config), host, command]

    def run(self, host: str, command: str) -> str:
        return str(sh(self.ssh(host, command), timeout=120))

    def power_off(self, host: str) -> None:
        def emptied() -> bool:
            pids = [pid for group in self.cgroups(host) for members in pathlib.Path(group).rglob("cgroup.procs")
                    for pid in members.read_text().split()]
            subprocess.run(["kill", f"-{signal.SIGKILL}", *pids], capture_output=True, check=False)
            return not pids
        eventually(emptied, f"the processes of {host} end")
        self.running.pop(host).wait()
        # A killed systemd-nspawn 257 leaves this mount, and does not start again while it exists.
        export = f"/run/systemd/nspawn/unix-export/{self.machines.ns(host)}"
        libc.umount2(export.encode(), MNT_DETACH)
        shutil.rmtree(export, ignore_errors=True)
        sh(["find", *self.cgroups(host), "-depth", "-type", "d", "-delete"])

    def destroy(self) -> None:
        for host in list(self.running):
            self.power_off(host)
        shutil.rmtree(self.root, ignore_errors=True)
