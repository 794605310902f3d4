"""A systemd unit on a host, with the files that it should have."""
import base64
import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field

from .copies import LIVE, Copy, is_binary, keys_only_in
from .host import KEY, NOTES, UNITS, Host
from .spec import DERIVED, Settings, Spec
from .steps import Failure, Step, wait_while

HEADER = "# Written by cairn-deploy(8). Change the cluster file instead of this one.\n"


def is_managed(host: Host, path: str) -> bool:
    return host.files.get(path, "").startswith(HEADER)


def literal(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


def settings_file(host: Host, path: str, section: str, settings: Settings) -> dict[str, str]:
    """Returns {path: text}. Refuses to replace a handwritten file if one of its settings would change."""
    settings = {key: value.path_for(path) if isinstance(value, Copy) else value for key, value in settings.items()}
    if path in host.files and not is_managed(host, path):
        old = host.settings(path, section)
        lost = [f"{key} = {literal(value)}" for key, value in old.items()
                if settings.get(key) != value and (key not in DERIVED or key == "rack")]
        if old.get("key", KEY) != KEY or (section == "mds" and "key" not in old):
            raise Failure(f"{host.name}: {path} does not name the key {KEY}; set that up first, see cairn-mds(8)")
        if lost:
            raise Failure(f"{host.name}: {path} was written by hand, and has settings that the cluster file lacks; "
                          f"add them there: {', '.join(lost)}")
    return {path: f"[{section}]\n" + "".join(f"{key} = {literal(value)}\n" for key, value in sorted(settings.items()))}


def metrics_at(spec: Spec, host: Host, port: int) -> Settings:
    return {"metrics_listen": host.spec.listen(port) if spec.metrics else f"127.0.0.1:{port}"}


def check_directory(host: Host, directory: str) -> None:
    """Refuses a new data directory that the daemon could not use, or that holds other files."""
    parent = directory.rpartition("/")[0] or "/"
    if re.match(r"/(home|root|tmp|var/tmp|usr|etc|boot|dev|run)(/|$)", host.call("real_path", directory)):
        raise Failure(f"{host.name}: the daemons cannot keep data in {directory}; choose a directory below /srv")
    if parent != "/var/lib/cairn" and host.call("entries", parent) is None:
        raise Failure(f"{host.name}: {parent} does not exist; mount its disk, or create the directory")
    if host.call("entries", directory) and host.run("stat", "-L", "-c%U", directory).strip() != "cairn":
        raise Failure(f"{host.name}: {directory} is not empty; name a new directory below it. "
                      f"If it is the data of this daemon, run: chown -R cairn: {directory}")


@dataclass
class Service:
    host: Host
    unit: str
    package: str = ""
    files: dict[str, str] = field(default_factory=dict)  # without the header
    directory: str = ""  # to be created for the user cairn
    secrets: dict[str, str] = field(default_factory=dict)  # files only for root: they get no header, and are never shown
    settings: Settings = field(default_factory=dict)  # those that the daemon should run with
    copies: dict[str, Copy] = field(default_factory=dict)  # like secrets, but for the unit's user

    @property
    def renewal_note(self) -> str:
        """Exists from a change of the live files until the unit has accepted them."""
        return f"{NOTES}/{self.unit}.renewal"

    def live_files(self) -> set[str]:
        return {path for path, copy in self.copies.items() if copy.setting in LIVE}

    def key_copies(self) -> dict[str, Copy]:
        return {path: copy for path, copy in self.copies.items() if copy.setting == "disk_key"}

    def state(self) -> dict[str, str]:
        names = "ActiveState,UnitFileState,InvocationID,SourcePath,NeedDaemonReload,StatusText"
        return dict(line.split("=", 1) for line in self.host.run("systemctl", "show", "-p", names, self.unit).splitlines())

    def runs(self) -> bool:
        return self.state()["ActiveState"] == "active"

    def has_read_files(self) -> bool:
        """False if an earlier run has written files, and no start with them is known to have succeeded."""
        note = self.host.files.get(f"{NOTES}/{self.unit}")
        return note is None or (self.runs() and note != self.state()["InvocationID"])

    def contents(self) -> dict[str, str]:
        copied = {path: copy.text for path, copy in self.copies.items()}
        return copied | self.secrets | {path: HEADER + text for path, text in self.files.items()}

    def write(self, path: str, text: str) -> None:
        owner = "cairn" if path in self.copies and not self.unit.endswith(".mount") else "root"
        content: str | bytes = base64.b64decode(text) if is_binary(path) else text
        self.host.write(path, content, 0o644 if path in self.files else 0o600, owner=owner)

    def write_files(self) -> None:
        for path in self.changed_files():
            self.write(path, self.contents()[path])

    def changed_files(self) -> list[str]:
        return [path for path, text in self.contents().items() if self.host.files.get(path) != text]

    def differences(self) -> list[str]:
        lines = []
        for path in self.changed_files():
            if path in self.secrets:
                lines.append(f"{path}: a new secret")
            elif path in self.copies:
                lines.append(f"{path}: a new copy of {self.copies[path].source}")
            elif path in self.host.files and path.endswith(".py"):
                lines.append(f"{path}: a new release")
            elif path in self.host.files:
                old, new = self.host.files[path].splitlines(), self.files[path].splitlines()
                lines += [f"{path}: - {line}" for line in old if line and line[0] != "#" and line not in new]
                lines += [f"{path}: + {line}" for line in new if line and line not in old]
        return lines

    def restart_reason(self, upgraded: list[str]) -> str:
        """Why the running unit needs a restart; empty if it needs none. `upgraded`: packages to be installed."""
        state = self.state()
        if self.package in upgraded or self.unit in self.host.call("outdated_units"):
            return "new release"
        unread = set(self.changed_files()) - self.live_files()
        if unread or self.host.files.get(f"{NOTES}/{self.unit}") == state["InvocationID"]:
            return "new settings"
        if self.host.restart_requested:
            return "as requested"
        return "" if state["UnitFileState"] == "enabled" else "not enabled"

    def step(self, text: str, run: Callable[[], object], interrupts: str = "") -> Step:
        return Step(self.host.name, text, run, self.differences(), interrupts=interrupts)

    def start_step(self, text: str, run: Callable[[], object]) -> Step:
        return Step(self.host.name, text, run, self.differences(), resumes=not self.changed_files())

    def revival_step(self, what: str) -> Step:
        """Starts a retired member of a stopped group, whose majority may need it. The unit's files do not change."""
        return self.start_step(f"start {what} until its removal", lambda: self.host.attempt("systemctl", "start", self.unit))

    def configure(self) -> None:
        """Writes the files, and enables the unit. Call configured() when the unit has read them."""
        self.host.write(f"{NOTES}/{self.unit}", self.state()["InvocationID"])
        if self.directory:
            self.host.call("make_data_directory", self.directory)
        self.write_files()
        state = self.state()
        has_unit_files = any(path.startswith(UNITS) for path in self.files)
        if has_unit_files or state["NeedDaemonReload"] == "yes" or state["UnitFileState"] != "enabled":
            self.host.run("systemctl", "enable", self.unit)  # also reloads the unit files

    def configured(self) -> None:
        self.host.call("remove", f"{NOTES}/{self.unit}")
        self.host.call("remove", self.renewal_note)

    def restore_files(self) -> None:
        """New disk keys stay, behind the old ones: a daemon may have rewritten its data before it failed."""
        for path in self.changed_files():
            if (old := self.host.files.get(path)) is not None:
                added = keys_only_in(self.copies[path].text, old) if path in self.key_copies() else []
                self.write(path, old + "".join(f"\n{key}\n" for key in added))
        self.host.run("systemctl", "daemon-reload")

    def start(self, absence: Callable[[], str] = str, converted: Callable[[], bool] = bool, ran: bool = False) -> None:
        """Starts or restarts the unit, and waits while `absence` returns a reason.

        If a unit that ran fails with its new files, it gets the old ones back, unless it has `converted` its data.
        Pass `ran` if the same step has stopped the unit. A unit that `absence` has disabled stays stopped.
        """
        ran = ran or self.runs()
        self.configure()
        self.host.attempt("systemctl", "reset-failed", self.unit)
        try:
            if self.host.attempt("systemctl", "restart", self.unit).code:
                raise Failure(f"{self.host.name}: {self.unit} does not start:\n{self.log()}")
            self.wait_while(absence)
        except Failure as failure:
            if ran and self.changed_files() and not converted() and self.state()["UnitFileState"] != "disabled":
                self.restore_files()
                if self.host.attempt("systemctl", "restart", self.unit).code == 0:
                    raise Failure(f"{failure}\n{self.unit} runs with its previous settings again.") from None
                if self.key_copies():  # the old settings may not name the key that the data now needs
                    self.configure()
                    self.host.attempt("systemctl", "restart", self.unit)
            raise
        self.configured()

    def log(self, lines: int = 6) -> str:
        self.host.attempt("journalctl", "--sync")
        return self.host.attempt("journalctl", "-q", "-ocat", f"-n{lines}", "-u", self.unit).output.rstrip()

    def wait_while(self, obstacle: Callable[[], str], seconds: float | None = 120) -> None:
        """Like steps.wait_while(), but fails as soon as the unit has ended."""
        def watched() -> str:
            reason = obstacle()
            if reason and not self.runs():
                raise Failure(f"{self.host.name}: {self.unit} has ended:\n{self.log()}")
            return reason
        wait_while(watched, seconds)

    def stop(self) -> None:
        if self.host.attempt("systemctl", "stop", self.unit).code and self.runs():
            raise Failure(f"{self.host.name}: {self.unit} does not stop:\n{self.log()}")

    def remove(self, *paths: str) -> None:
        """Name the file by which a plan finds the unit last, so that an interrupted removal is repeated."""
        self.stop()
        self.host.attempt("systemctl", "disable", self.unit)
        self.host.attempt("systemctl", "reset-failed", self.unit)
        for path in (f"{NOTES}/{self.unit}", self.renewal_note, *paths):
            self.host.call("remove", path)
        self.host.run("systemctl", "daemon-reload")
