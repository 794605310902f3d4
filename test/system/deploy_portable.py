#!/usr/bin/env python3
"""cairn-deploy installs and upgrades one cluster with the portable .deb, the portable RPM and native packages.

This takes minutes, so tools/check leaves it out. Run it like a test: test/system/deploy_portable.py build
The first run downloads Debian 11 and 12 with mmdebstrap, into system/roots in the build directory.
"""
# mypy: allow-untyped-calls
import atexit
import os
import pathlib
import shutil
import subprocess

from booted_hosts import SOURCE, BootedHosts, make_packages, put, stanza
from harness import BUILD, check, need, say, sh
from test_deploy import SETTINGS, WRITER, Site

# RHEL 9 has the Python and rpm of Debian 11, and the dnf, systemd and OpenSSL of Debian 12. Host c is like this machine.
RELEASES = {"a": "bullseye", "b": "bookworm", "d": "bullseye"}
LIKE_RHEL = "bd"
FILE = SETTINGS + """\
[hosts.a]
roles = ["mds", "tierd"]
disks = [{ data = "/srv/a" }]
mount = "/mnt/my-files"
[hosts.b]
roles = ["mds", "backup", "web"]
disks = [{ data = "/srv/b" }]
[hosts.c]
roles = ["mds"]
disks = [{ data = "/srv/c" }]
[hosts.d]
mount = "/mnt/my-files"
"""


def bootstrapped(release: str) -> pathlib.Path:
    root = pathlib.Path(BUILD, "system/roots", release)
    if not root.exists():
        draft = root.with_suffix(".draft")
        shutil.rmtree(draft, ignore_errors=True)
        draft.mkdir(parents=True)
        sh(["mmdebstrap", "--variant=apt", "--include=systemd-sysv,dbus,openssh-server,openssl,procps,dnf,rpm,createrepo-c",
            release, draft, f"deb http://deb.debian.org/debian {release} main"])
        draft.rename(root)
    return root


def empty_rpm(directory: pathlib.Path, name: str, architecture: str = "noarch", more: str = "") -> None:
    put(directory / "spec",
        f"Name: {name}\nVersion: 99\nRelease: 1\nSummary: none\nLicense: none\n{more}\n%description\n%files\n")
    sh(["rpmbuild", "-bb", "--target", architecture, f"-D_topdir {directory}/work", f"-D_dbpath {directory}/work",
        f"-D_rpmdir {directory}", f"-D_rpmfilename {name}.rpm", directory / "spec"])


class MixedHosts(BootedHosts):
    def install(self, host: str) -> None:
        super().install(host)
        if host not in RELEASES:
            return
        root, plain = self.path(host), self.root / host / "plain"
        root.rename(plain)
        sh(["cp", "-a", f"{bootstrapped(RELEASES[host])}/.", root])
        sh(["cp", "-a", "--parents", "etc/id", "etc/id.pub", "etc/hosts", "etc/machine-id", "etc/systemd", root], cwd=plain)
        put(root / "etc/hostname", host)
        put(root / "etc/apt/sources.list", "")
        if host in LIKE_RHEL:
            put(root / "usr/lib/os-release", 'ID="rocky"\nID_LIKE="rhel centos fedora"\nVERSION_ID="9.4"\n')
            put(root / "etc/rpm/macros", "%_dbpath /var/lib/rpm\n")
            put(root / "etc/yum.repos.d/base.repo", "[base]\nname=base\nbaseurl=file:///srv/base\ngpgcheck=0\n")
            # The root already has the files of these packages.
            empty_rpm(root / "srv/base", "system", more="Provides: /bin/sh, system-release(releasever) = 9")
            empty_rpm(root / "srv/base", "openssl")
            empty_rpm(root / "srv/base", "procps-ng")
            sh(["chroot", root, "sh", "-ec", "createrepo_c /srv/base; rpm --install --force-debian /srv/base/system.rpm"])

    def options(self, host: str) -> list[str]:
        return [] if host in RELEASES else super().options(host)


def pack(site: Site, seconds: int) -> list[str]:
    return str(sh([SOURCE / "packaging/build-portable", "--build", BUILD, "--output", site.hosts.root / "packages",
                   "--no-compression", "deb", "rpm"], env=os.environ | {"SOURCE_DATE_EPOCH": str(seconds)})).splitlines()


def refuses(site: Site, *reasons: str) -> None:
    told = site.deploy("apply", "--yes", code=1)
    check(all(reason in told for reason in reasons), f"the refusal says: {reasons}")


def unsuitable_hosts(site: Site) -> None:
    packages = site.hosts.root / "packages"
    site.hosts.run("b", "rm /usr/bin/apt* /usr/bin/dpkg*; mv /usr/bin/dnf /srv")
    refuses(site, "b has neither apt nor dnf")
    site.hosts.run("b", "mv /srv/dnf /usr/bin")
    # These files stay, and have the highest version.
    empty_rpm(packages, "cairn-portable", "s390x")
    put(packages / "foreign/DEBIAN/control", stanza("cairn-portable", "99").replace(": all", ": s390x"))
    put(packages / "foreign/DEBIAN/md5sums", "")
    sh(["dpkg-deb", "--build", packages / "foreign", packages])
    refuses(site, "a needs a .deb of Cairn for", "b needs a .rpm of Cairn for")


def create(site: Site) -> None:
    pack(site, 1_700_000_000)
    make_packages(site.hosts.path("c", "srv/packages"), "first")
    site.hosts.run("c", "dpkg --install /srv/packages/cairn-tools.deb")
    refuses(site, "c has cairn-tools", "do not mix")
    make_packages(site.hosts.root / "packages", "first")
    check("[hosts.d]" in site.deploy("init", "--packages", "packages", *"abcd"), "init describes all hosts")
    site.hosts.run("b", "systemd-run --unit firewalld --remain-after-exit true")
    told = site.deploy("apply", "--yes")
    check("b runs firewalld" in told and "hosts: 7700, 7703, 7800" in told, "a warning names the ports")
    site.hosts.run("b", "rpm --query openssl cairn-portable")
    site.hosts.run("d", "rpm --query procps-ng cairn-portable")
    check(site.deploy("apply").startswith("The cluster at"), "a second run takes no step")


def upgrade(site: Site) -> None:
    site.hosts.run("b", "rm -r /srv/base; dnf clean all")  # an upgrade needs no repository
    newer = pack(site, 1_700_000_001)
    make_packages(site.hosts.root / "packages", "second")
    before = site.invocations()
    told = site.deploy("apply", "--yes")
    check(not before & site.invocations(), "all daemons run the new release")
    check([host for host in "abc" if f"{host}: restart etcd" in told] == ["a", "b"], "only the replaced etcd restarts")
    site.deploy("plan")
    for path in newer:
        os.unlink(path)
    refuses(site, "a has cairn-portable", "b has cairn-portable", "d has cairn-portable", "an older release")


def interrupted_reinstallation(site: Site) -> None:
    pack(site, 1_700_000_001)  # the RPM differs in its times
    with subprocess.Popen(site.command("apply", "--yes"), stdout=subprocess.PIPE, text=True) as first:
        reached = any(line.startswith("[2/") for line in first.stdout or ())
        first.kill()
    check(reached, "the packages are installed")
    for host in "abcd":
        site.hosts.run(host, "flock /run/cairn-deploy.lock true")  # its last call has ended
    told = site.deploy("apply", "--yes")
    check("install packages" not in told and "b: restart 1 OSD" in told and "d: reload" in told, "the restarts follow")


def main() -> None:
    need("rpmbuild")
    check(shutil.which("mmdebstrap"), "needs mmdebstrap: apt install mmdebstrap")
    hosts = MixedHosts("deploy_portable", list("abcd"))
    site = Site(hosts, FILE)
    unsuitable_hosts(site)
    create(site)
    hosts.path("d", "srv/writer").write_text(WRITER)
    writer = subprocess.Popen(hosts.ssh("d", "python3 /srv/writer"), stdout=subprocess.PIPE, text=True)
    atexit.register(writer.kill)
    upgrade(site)
    interrupted_reinstallation(site)
    site.deploy("reboot", "a", "b", "--yes")
    hosts.path("d", "srv/end").touch()
    count = writer.communicate(timeout=60)[0].strip()
    check(writer.returncode == 0, "the writer saw no error")
    hosts.run("a", f"seq {count} | cmp - /mnt/my-files/log")
    site.deploy("stop", "--yes")
    say("ok")


if __name__ == "__main__":
    main()
