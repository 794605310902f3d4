"""The package managers of the hosts, apt and dnf, and their package files."""
import subprocess
from abc import ABC, abstractmethod
from dataclasses import dataclass

from .host import Done, Host
from .steps import Failure


@dataclass
class Package:
    name: str
    version: str  # empty if its installation is unfinished
    architecture: str
    checksums: str  # tells two builds of one version apart
    path: str = ""  # on this machine; empty for an installed package


def inspect(path: str, *command: str) -> str:
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    except OSError as error:
        raise Failure(f"{command[0]}: {error.strerror}; install {command[0].removesuffix('-deb')} on this machine") from None
    if done.returncode:
        raise Failure(f"{path}: {done.stderr.strip() or 'it is not a package'}; build the package again")
    return done.stdout


class Manager(ABC):
    program: str
    suffix: str
    procps: str  # the package of ps(1)

    @abstractmethod
    def read(self, path: str) -> Package:
        """Runs on this machine."""

    @abstractmethod
    def architecture(self, host: Host) -> str:
        """As the packages spell it."""

    @abstractmethod
    def installed(self, host: Host) -> list[Package]:
        """Checksums are known at least for Cairn's packages."""

    @abstractmethod
    def is_newer(self, host: Host, version: str, other: str) -> bool:
        """False if they are equal."""

    @abstractmethod
    def install(self, host: Host, names: list[str], files: list[str]) -> Done:
        """`names` come from the host's repositories. `files` lie on the host, and also replace an equal version."""


class Apt(Manager):
    program, suffix, procps = "apt-get", ".deb", "procps"

    def read(self, path: str) -> Package:
        fields = inspect(path, "dpkg-deb", "--showformat=${Package} ${Version} ${Architecture}", "--show", path)
        name, version, architecture = fields.split()
        return Package(name, version, architecture, inspect(path, "dpkg-deb", "--info", path, "md5sums"), path)

    def architecture(self, host: Host) -> str:
        return host.run("dpkg", "--print-architecture").strip()

    def installed(self, host: Host) -> list[Package]:
        listed = host.run("dpkg-query", "-W", "-f${Package} ${Version} ${Architecture} ${db:Status-Status} ${binary:Package}\n")
        return [Package(name, version if status == "installed" else "", architecture,
                        host.files.get(f"/var/lib/dpkg/info/{qualified}.md5sums", ""))
                for name, version, architecture, status, qualified in (line.split(" ") for line in listed.splitlines())
                if status not in ("not-installed", "config-files")]

    def is_newer(self, host: Host, version: str, other: str) -> bool:
        return host.attempt("dpkg", "--compare-versions", version, "gt", other).code == 0

    def install(self, host: Host, names: list[str], files: list[str]) -> Done:
        apt = ("apt-get", "-q", "-oDPkg::Lock::Timeout=300")
        host.attempt(*apt, "update")  # old lists may do: the installation decides
        return host.attempt(*apt, "install", "-y", "--reinstall", "--no-install-recommends", "--no-remove",
                            "-oDPkg::Options::=--force-confold", *names, *files)


class Dnf(Manager):
    program, suffix, procps = "dnf", ".rpm", "procps-ng"
    QUERY = ("rpm", "--query", "--nosignature", "--queryformat", "%{NAME} %{VERSION}-%{RELEASE} %{ARCH} %{SHA256HEADER}\n")

    def read(self, path: str) -> Package:
        name, version, architecture, checksum = inspect(path, *self.QUERY, "--nomanifest", "--package", path).split()
        return Package(name, version, architecture, checksum, path)

    def architecture(self, host: Host) -> str:
        return host.run("uname", "-m").strip()

    def installed(self, host: Host) -> list[Package]:
        return [Package(*line.split()) for line in host.run(*self.QUERY, "--all").splitlines()]

    def is_newer(self, host: Host, version: str, other: str) -> bool:
        script = '%{lua:print(rpm.vercmp(os.getenv("A"), os.getenv("B")))}'
        return int(host.run("env", f"A={version}", f"B={other}", "rpm", "--eval", script)) > 0

    def install(self, host: Host, names: list[str], files: list[str]) -> Done:
        dnf = ("dnf", "-y", "--setopt=install_weak_deps=False")
        done = host.attempt(*dnf, "install", *names) if names else Done(0, "", "")
        if done.code or not files:
            return done
        releases = host.attempt("rpm", "--query", "--package", *files).output.split()
        verb = "install" if host.attempt("rpm", "--query", *releases).code else "reinstall"
        return host.attempt(*dnf, "--disablerepo=*", verb, *files)  # an unreachable repository would stop dnf


APT, DNF = Apt(), Dnf()


def manager_of(host: Host) -> Manager:
    return DNF if host.uses_dnf else APT
