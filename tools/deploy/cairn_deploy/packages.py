"""Installs the Debian packages that each host needs."""
import glob
import os
import pathlib
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

from .host import NOTES, Host
from .spec import Spec
from .steps import Failure, Step, in_parallel

# A witness needs the unit of etcd and the user cairn, which come with cairn-mds.
ROLE_PACKAGES = {"mds": "cairn-mds", "backup": "cairn-mds", "tierd": "cairn-tierd", "gateway": "cairn-gateway",
                 "web": "cairn-tools", "witness": "cairn-mds"}
UPLOADS = "/var/cache/cairn-deploy"
APT = ("apt-get", "-q", "-oDPkg::Lock::Timeout=300")


@dataclass
class Package:
    path: str
    name: str
    version: str
    architecture: str
    checksums: str  # tells two builds of one version apart


def read_package(path: str) -> Package:
    def ask(*words: str) -> str:
        try:
            done = subprocess.run(["dpkg-deb", *words], capture_output=True, text=True, check=False)
        except OSError as error:
            raise Failure(f"dpkg-deb: {error.strerror}; install dpkg on this machine") from None
        if done.returncode:
            raise Failure(f"{path}: {done.stderr.strip()}; build the package again")
        return done.stdout
    name, version, architecture = ask("--showformat=${Package} ${Version} ${Architecture}", "--show", path).split()
    return Package(path, name, version, architecture, ask("--info", path, "md5sums"))


def needed_on(spec: Spec, host: Host) -> set[str]:
    names = {ROLE_PACKAGES[role] for role in host.spec.roles}
    if host.spec.disks:
        names.add("cairn-osd")
    if host.spec.mount:
        names.add("cairn-client")
    if host.name == spec.notify.get("host"):
        names.add("cairn-tools")
    if host.spec in spec.etcd_hosts:
        names |= {"etcd-server", "etcd-client", "openssl"}
    return names and names | {"cairn-tools"}


class Packages:
    def __init__(self, spec: Spec, hosts: list[Host]) -> None:
        self.spec = spec
        paths = glob.glob(glob.escape(spec.packages) + "/*cairn*.deb") if spec.packages else []
        self.offered = in_parallel(read_package, sorted(paths))
        # The packages to install, by name. None stands for a package from the host's repositories.
        self.missing: dict[Host, dict[str, Package | None]] = dict(zip(hosts, in_parallel(self.missing_on, hosts)))

    def names(self, host: Host) -> list[str]:
        return sorted(self.missing[host])

    def missing_on(self, host: Host) -> dict[str, Package | None]:
        architecture = host.run("dpkg", "--print-architecture").strip()
        listed = host.run("dpkg-query", "-W", "-f${Package} ${db:Status-Status} ${Version}\n").splitlines()
        rows = [line.split(" ") for line in listed]
        installed = {name: version for name, status, version in rows if status == "installed"}
        unfinished = {name for name, status, _ in rows if status not in ("installed", "not-installed", "config-files")}
        offered: dict[str, Package] = {}
        for package in self.offered:
            if package.architecture in (architecture, "all") and offered.setdefault(package.name, package) != package:
                raise Failure(f"{self.spec.packages} has two versions of {package.name}; remove one")
        missing: dict[str, Package | None] = {}
        for name in sorted(needed_on(self.spec, host) | (offered.keys() & (unfinished | installed.keys()))):
            if name in offered:
                if self.differs(host, offered[name], installed.get(name, "")):
                    missing[name] = offered[name]
            elif self.spec.packages and name.startswith("cairn-"):
                raise Failure(f"{host.name} needs {name} for {architecture}, which is not in {self.spec.packages}; "
                              "packaging/build-deb builds it")
            elif name not in installed:
                missing[name] = None
        if f"{NOTES}/etcd-server" in host.files:
            missing["etcd-server"] = None
        elif "etcd-server" in missing and host.attempt("systemctl", "cat", "etcd.service").code == 0:
            raise Failure(f"{host.name} has an etcd.service that Debian's etcd-server would disturb; "
                          "install that package yourself, or name an existing etcd in mds.etcd")
        return missing

    @staticmethod
    def differs(host: Host, package: Package, installed: str) -> bool:
        if installed == package.version:
            names = (package.name, f"{package.name}:{package.architecture}")
            return all(host.files.get(f"/var/lib/dpkg/info/{name}.md5sums") != package.checksums for name in names)
        if host.attempt("dpkg", "--compare-versions", installed, "gt", package.version).code == 0:
            raise Failure(f"{host.name} has {package.name} {installed}, and an older release may refuse its data; "
                          f"replace {package.path} by a newer one")
        return True

    def install(self, host: Host) -> None:
        words = []
        for name, package in self.missing[host].items():
            words.append(f"{UPLOADS}/{name}.deb" if package else name)
            if package:
                host.write(words[-1], pathlib.Path(package.path).read_bytes())
        if "etcd-server" in words:
            host.write(f"{NOTES}/etcd-server", "")
        host.attempt(*APT, "update")  # old lists may do: the installation decides
        done = host.attempt(*APT, "install", "-y", "--reinstall", "--no-install-recommends", "--no-remove",
                            "-oDPkg::Options::=--force-confold", *words)
        host.run("rm", "-rf", UPLOADS)
        if done.code:
            told = "\n".join((done.output + done.errors).splitlines()[-12:])
            hint = "" if self.spec.packages else '\nTo upload the packages, set packages = "DIRECTORY" in the file.'
            raise Failure(f"{host.name}: apt-get cannot install the packages:\n{told}{hint}")
        if "etcd-server" in words:  # Debian has started an etcd without authentication
            host.run("systemctl", "disable", "--now", "etcd.service")
            host.call("remove", f"{NOTES}/etcd-server")

    def steps(self) -> Iterator[Step]:
        hosts = [host for host, missing in self.missing.items() if missing]
        if hosts:
            source = f" from {os.path.normpath(self.spec.packages)}" if self.spec.packages else ""
            yield Step("cluster", "install packages" + source, lambda: in_parallel(self.install, hosts),
                       [f"{host.name}: {' '.join(self.names(host))}" for host in hosts])
