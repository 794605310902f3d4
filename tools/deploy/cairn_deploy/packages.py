"""Installs the packages that each host needs: the native ones of Debian, or the portable one (cairn-install(7))."""
import glob
import os
import pathlib
from collections.abc import Iterator

from .host import NOTES, Host
from .managers import Package, manager_of
from .spec import Spec
from .steps import Failure, Step, in_parallel

# A witness needs the unit of etcd and the user cairn, which come with cairn-mds.
ROLE_PACKAGES = {"mds": "cairn-mds", "backup": "cairn-mds", "tierd": "cairn-tierd", "gateway": "cairn-gateway",
                 "web": "cairn-tools", "witness": "cairn-mds"}
# Debian would start these units of a new package, and they would take their ports on all addresses.
MASKED = {"nfs-ganesha": ("nfs-ganesha.service",), "samba": ("smbd.service", "nmbd.service")}
UPLOADS = "/var/cache/cairn-deploy"
PORTABLE = "cairn-portable"
# The portable package conflicts with these, and has the programs of CONTAINED.
NATIVE = {"cairn-client", "cairn-csi", "cairn-nbd", "cairn-osd", *ROLE_PACKAGES.values()}
CONTAINED = NATIVE - {"cairn-csi"} | {"etcd-server", "etcd-client"}


def needed_on(spec: Spec, host: Host) -> set[str]:
    names = {ROLE_PACKAGES[role] for role in host.spec.roles}
    if host.spec.disks:
        names.add("cairn-osd")
    if host.spec.mount:
        names.add("cairn-client")
    if host.name == spec.notify.get("host"):
        names.add("cairn-tools")
    if any(host.name in address.hosts for address in spec.addresses):
        names.add("keepalived")
    if "nfs" in host.spec.protocols:
        names |= {"nfs-ganesha", "nfs-ganesha-vfs"}
    if "smb" in host.spec.protocols:
        names |= {"samba"} if host.uses_dnf else {"samba", "samba-vfs-modules"}
    if host.spec in spec.etcd_hosts:
        names |= {"etcd-server", "etcd-client", "openssl"}
    return names and names | {"cairn-tools"}


class Packages:
    def __init__(self, spec: Spec, hosts: list[Host]) -> None:
        self.spec = spec
        pattern = glob.escape(spec.packages) + "/*cairn*"
        self.offered = {manager: in_parallel(manager.read, sorted(glob.glob(pattern + manager.suffix)) if spec.packages else [])
                        for manager in set(map(manager_of, hosts))}
        # The packages to install, by name. None stands for a package from the host's repositories.
        self.missing: dict[Host, dict[str, Package | None]] = dict(zip(hosts, in_parallel(self.missing_on, hosts)))

    def names(self, host: Host) -> list[str]:
        """The packages whose programs will be installed or replaced, by their native names."""
        return sorted(self.missing[host].keys() | (CONTAINED if PORTABLE in self.missing[host] else set()))

    def offered_to(self, host: Host, architecture: str) -> dict[str, Package]:
        manager = manager_of(host)
        offered: dict[str, Package] = {}
        for package in self.offered[manager]:
            if package.architecture in (architecture, "all") and offered.setdefault(package.name, package) != package:
                # Each run of build-portable adds a version to its directory.
                if package.name != PORTABLE or package.version == offered[PORTABLE].version:
                    raise Failure(f"{self.spec.packages} has two versions of {package.name}; remove one")
                if manager.is_newer(host, package.version, offered[PORTABLE].version):
                    offered[PORTABLE] = package
        return offered

    def takes_portable(self, host: Host, installed: set[str], offered: set[str]) -> bool:
        """A host keeps its kind of packages, because their removal would stop all its daemons at once."""
        for own, other in ((NATIVE, {PORTABLE}), ({PORTABLE}, NATIVE)):
            if installed & own and offered & other and not offered & own:
                raise Failure(f"{host.name} has {', '.join(sorted(installed & own))}, but {self.spec.packages} has only "
                              f"{', '.join(sorted(offered & other))} for it; native and portable packages do not mix "
                              "on a host, so add the kind that it has")
        return host.uses_dnf or (PORTABLE in installed | offered and not installed & NATIVE)

    def missing_on(self, host: Host) -> dict[str, Package | None]:
        manager = manager_of(host)
        architecture = manager.architecture(host)
        present = manager.installed(host)
        known = {package.name for package in present}
        installed = {package.name: package for package in present if package.version}
        offered = self.offered_to(host, architecture)
        needed = needed_on(self.spec, host)
        if needed and self.takes_portable(host, known, set(offered)):
            # cairn-unmount.service runs ps(1). A mount by root needs no fuse3.
            needed = (needed - CONTAINED) | {PORTABLE} | ({manager.procps} if host.spec.mount else set())
        missing: dict[str, Package | None] = {}
        for name in sorted(needed | (offered.keys() & known)):
            if name in offered:
                if name not in installed or self.differs(host, offered[name], installed[name]):
                    missing[name] = offered[name]
            elif self.spec.packages and name.startswith("cairn-"):
                if not NATIVE & (known | offered.keys()):
                    builders = "packaging/build-portable" + ("" if name == PORTABLE else " or packaging/build-deb")
                    raise Failure(f"{host.name} needs a {manager.suffix} of Cairn for {architecture}, which is not in "
                                  f"{self.spec.packages}; run {builders} on that architecture")
                raise Failure(f"{host.name} needs {name} for {architecture}, which is not in {self.spec.packages}; "
                              "packaging/build-deb builds it")
            elif name not in installed:
                missing[name] = None
        if f"{NOTES}/etcd-server" in host.files and (PORTABLE not in needed or "etcd-server" in known):
            missing["etcd-server"] = None
        elif "etcd-server" in missing and host.attempt("systemctl", "cat", "etcd.service").code == 0:
            raise Failure(f"{host.name} has an etcd.service that Debian's etcd-server would disturb; "
                          "install that package yourself, or name an existing etcd in mds.etcd")
        return missing

    @staticmethod
    def differs(host: Host, package: Package, installed: Package) -> bool:
        if installed.version == package.version:
            return installed.checksums != package.checksums
        if manager_of(host).is_newer(host, installed.version, package.version):
            raise Failure(f"{host.name} has {package.name} {installed.version}, and an older release may refuse its data; "
                          f"replace {package.path} by a newer one")
        return True

    def install(self, host: Host) -> None:
        manager = manager_of(host)
        names, files = [], []
        for name, package in self.missing[host].items():
            if package:
                files.append(f"{UPLOADS}/{name}{manager.suffix}")
                host.write(files[-1], pathlib.Path(package.path).read_bytes())
            else:
                names.append(name)
        if "etcd-server" in names:
            host.write(f"{NOTES}/etcd-server", "")
        if units := [unit for name in names for unit in MASKED.get(name, ())]:
            host.run("systemctl", "mask", *units)
        done = manager.install(host, names, files)
        host.run("rm", "-rf", UPLOADS)
        if done.code:
            told = "\n".join((done.output + done.errors).splitlines()[-12:])
            hint = "" if self.spec.packages else '\nTo upload the packages, set packages = "DIRECTORY" in the file.'
            raise Failure(f"{host.name}: {manager.program} cannot install the packages:\n{told}{hint}")
        if "etcd-server" in names:  # Debian has started an etcd without authentication
            host.run("systemctl", "disable", "--now", "etcd.service")
            host.call("remove", f"{NOTES}/etcd-server")

    def summary(self, host: Host) -> str:
        return f"{host.name}: " + " ".join(os.path.basename(package.path) if package and name == PORTABLE else name
                                           for name, package in sorted(self.missing[host].items()))

    def steps(self) -> Iterator[Step]:
        hosts = [host for host, missing in self.missing.items() if missing]
        if hosts:
            source = f" from {os.path.normpath(self.spec.packages)}" if self.spec.packages else ""
            yield Step("cluster", "install packages" + source, lambda: in_parallel(self.install, hosts),
                       [self.summary(host) for host in hosts])
