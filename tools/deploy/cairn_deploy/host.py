"""One host: an ssh connection to its agent, and its files as they were before the first step."""
import base64
import contextlib
import json
import pathlib
import re
import shlex
import subprocess
import tempfile
import tomllib
from typing import Any, NamedTuple

from .copies import COPIES, is_binary
from .spec import HostSpec, Settings
from .steps import Failure

KEY = "/etc/cairn/key"
UNITS = "/etc/systemd/system"
# Notes about unfinished work, for the next run.
NOTES = "/var/lib/cairn-deploy"
NOTIFY_OPTIONS, NOTIFY_SECRETS = "/etc/default/cairn-notify", "/etc/cairn/notify.d"
WEB_OPTIONS, WEB_KEY = "/etc/default/cairn-web", "/etc/cairn/web.d/monitor.key"
ADDRESSES = "/etc/cairn/addresses"
SURVEYED = [KEY, "/etc/cairn/*.conf", "/etc/cairn/etcd/*", f"{UNITS}/*.mount", f"{UNITS}/cairn-*.d/deploy.conf",
            f"{NOTES}/*", "/var/lib/dpkg/info/*cairn*.md5sums", NOTIFY_OPTIONS, f"{NOTIFY_SECRETS}/*",
            WEB_OPTIONS, WEB_KEY, f"{COPIES}/*", f"{ADDRESSES}/*/*", f"{UNITS}/cairn-address-*.service"]
SUPPORTED = "use Debian, Ubuntu or RHEL, or set the cluster up by hand: see cairn-install(7)"
OLD_PYTHON = 39  # an exit code that ssh, sudo and sh do not use
PYTHON = ('python3 -I -c "import json, sys; '
          f'exec(json.loads(sys.stdin.readline())) if sys.version_info >= (3, 9) else sys.exit({OLD_PYTHON})"')
LOGIN = "sh -c " + shlex.quote(f'test "$(id -u)" = 0 || set -- sudo -n; exec "$@" {PYTHON}')


class Done(NamedTuple):
    code: int
    output: str
    errors: str

    @property
    def complaint(self) -> str:
        """Empty if the command succeeded."""
        if self.code == 0:
            return ""
        return "\n".join((self.errors or self.output).strip().splitlines()[-12:]) or f"exit code {self.code}"


class Host:
    """Use it from one thread at a time."""

    def __init__(self, spec: HostSpec, ssh: list[str]) -> None:
        self.spec = spec
        self.name = spec.name
        self.ssh = ssh
        self.connect()
        system = self.call("system")
        if not system["systemd"]:
            raise Failure(f"{self.name} does not run systemd; {SUPPORTED}")
        has_apt, has_dnf = {"apt-get", "dpkg"} <= set(system["programs"]), "dnf" in system["programs"]
        if not has_apt and not has_dnf:
            raise Failure(f"{self.name} has neither apt nor dnf; {SUPPORTED}")
        # Each family of distributions also offers the package manager of the other.
        like_debian = re.search(r"(?m)^ID(_LIKE)?=.*(debian|ubuntu)", self.read("/etc/os-release"))
        self.uses_dnf = has_dnf and not (has_apt and like_debian)
        self.hostname: str = system["hostname"]
        self.files: dict[str, str] = {}
        self.restart_requested = False

    def connect(self) -> None:
        self.errors = tempfile.TemporaryFile()
        options = ["-T", "-oBatchMode=yes", "-oConnectTimeout=10", "-oServerAliveInterval=10"]
        try:
            self.process = subprocess.Popen([*self.ssh, *options, "--", self.spec.ssh, LOGIN],
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors)
        except OSError as error:
            raise Failure(f"{self.ssh[0]}: {error.strerror}; install openssh-client") from None
        self.send(pathlib.Path(__file__).with_name("agent.py").read_text(encoding="utf-8"))
        while self.receive() != b"cairn-deploy ready\n":
            pass  # the output of a login script

    def send(self, value: object) -> None:
        assert self.process.stdin
        with contextlib.suppress(BrokenPipeError):  # receive() reports the cause
            self.process.stdin.write(json.dumps(value).encode() + b"\n")
            self.process.stdin.flush()

    def receive(self) -> bytes:
        assert self.process.stdout
        line: bytes = self.process.stdout.readline()
        if line.endswith(b"\n"):
            return line
        if self.process.wait() == OLD_PYTHON:
            raise Failure(f"{self.name}: its python3 is older than 3.9; install a newer one under that name")
        self.errors.seek(0)
        told = " ".join(self.errors.read().decode(errors="replace").strip().splitlines()[-2:])
        raise Failure(f"{self.name}: {told.rstrip('.') or 'the connection has ended'}; `ssh {self.spec.ssh} python3 -V` "
                      "must work without a question, as root or as a user whose sudo needs no password")

    def call(self, name: str, *arguments: object) -> Any:
        """Calls that function of agent.py."""
        self.send([name, arguments])
        answer = json.loads(self.receive())
        if "error" in answer:
            raise Failure(f"{self.name}: {answer['error']}")
        return answer["value"]

    def lock(self) -> None:
        if holder := self.call("lock"):
            raise Failure(f"{self.name}: cairn-deploy already works there (process {holder}); wait for it or end it, "
                          "and check that the file names this machine only once")

    def survey(self) -> None:
        self.files = self.call("read", SURVEYED)
        self.files |= {path: self.call("read_encoded", path) for path in self.files if is_binary(path)}

    def attempt(self, *words: str, given: str = "") -> Done:
        return Done(*self.call("run", words, given))

    def run(self, *words: str, given: str = "") -> str:
        done = self.attempt(*words, given=given)
        if done.code:
            raise Failure(f"{self.name}: `{shlex.join(words)}` failed: {done.complaint}")
        return done.output

    def read(self, path: str) -> str:
        """Empty if the file does not exist."""
        return str(self.call("read", [path]).get(path, ""))

    def write(self, path: str, content: str | bytes, mode: int = 0o644, group: str = "root",
              owner: str = "root") -> None:
        encoded = base64.b64encode(content.encode() if isinstance(content, str) else content)
        self.call("write", path, encoded.decode(), mode, group, owner)

    def settings(self, path: str, section: str) -> Settings:
        """A section of a surveyed file; empty if there is none."""
        try:
            return dict(tomllib.loads(self.files.get(path, "")).get(section, {}))
        except (ValueError, TypeError) as error:
            raise Failure(f"{self.name}: {path}: {error}; correct that file") from None
