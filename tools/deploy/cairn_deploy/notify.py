"""The service that reports the cluster's problems (cairn-notify(7)), with a monitor key of its own."""
import re
from collections.abc import Iterator
from functools import partial

from . import keys
from .cluster import Cluster
from .host import NOTIFY_OPTIONS, NOTIFY_SECRETS, Host
from .packages import Packages
from .service import Service, is_managed
from .steps import Failure, Step

UNIT = "cairn-notify.service"
KEY = f"{NOTIFY_SECRETS}/monitor.key"
# An older release has put a read-only key here. It stays valid until the unit runs with the monitor key.
OLD_KEY = f"{NOTIFY_SECRETS}/key"
# New secrets lie here during the test message.
TRIAL = "/run/cairn-deploy.notify"
# These settings go into files, because all users can see a command line. The values are the options that name a file.
SECRETS = {"webhook": "--webhook-file=", "exec": "--exec=sh "}


def quoted(text: str) -> str:
    """systemd removes such quotes once when it reads a variable, and again when it splits the variable into words."""
    return text if re.fullmatch(r"[\w.:/=@,+-]+", text) else '"' + re.sub(r'["\\$`]', r"\\\g<0>", text) + '"'


def key_name(host: Host) -> str:
    return f"monitor-{host.name}"


class Notify:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.settings = cluster.spec.notify
        chosen = [host for host in cluster.hosts if host.name == self.settings.get("host")]
        self.services = [self.service_on(host) for host in chosen]
        self.retired = [host for host in cluster.hosts
                        if host not in chosen and (is_managed(host, NOTIFY_OPTIONS) or KEY in host.files)]

    def options(self, directory: str) -> list[str]:
        words = [f"--cluster={self.cluster.spec.servers}", f"--key={KEY}"]
        for name, value in sorted(self.settings.items()):
            if name in SECRETS:
                words.append(f"{SECRETS[name]}{directory}/{name}")
            elif name != "host":
                words += [f"--{name.replace('_', '-')}={item}" for item in (value if isinstance(value, list) else [value])]
        return words

    def secrets(self, directory: str) -> dict[str, str]:
        return {f"{directory}/{name}": self.settings[name] + "\n" for name in SECRETS if name in self.settings}

    def service_on(self, host: Host) -> Service:
        if NOTIFY_OPTIONS in host.files and not is_managed(host, NOTIFY_OPTIONS):
            raise Failure(f"{host.name}: {NOTIFY_OPTIONS} was written by hand; move its options to [notify], and remove it")
        line = " ".join(map(quoted, self.options(NOTIFY_SECRETS)))
        return Service(host, UNIT, "cairn-tools", {NOTIFY_OPTIONS: f"OPTIONS={quoted(line)}\n"},
                       secrets=self.secrets(NOTIFY_SECRETS))

    def send_test(self, host: Host) -> None:
        """The unit would start even with a wrong receiver, and nobody would learn of it."""
        try:
            for path, text in self.secrets(TRIAL).items():
                host.write(path, text, 0o600)
            complaint = host.attempt("cairn", "notify", *self.options(TRIAL), "--test").complaint
        finally:
            host.run("rm", "-rf", TRIAL)
        if complaint:
            if "webhook" in self.settings:
                complaint = complaint.replace(self.settings["webhook"], "URL")
            raise Failure(f"{host.name}: the test message failed: {complaint}\n"
                          f"{UNIT} was not changed. Correct [notify], or repair the receiver.")

    def set_up(self, service: Service) -> None:
        host = service.host
        host.write(KEY, keys.client_key(self.cluster, key_name(host), "monitor", "revoke it"), 0o600)
        self.send_test(host)
        service.start()
        for name in SECRETS.keys() - self.settings.keys():
            host.call("remove", f"{NOTIFY_SECRETS}/{name}")

    def retire(self, host: Host) -> None:
        if is_managed(host, NOTIFY_OPTIONS):
            Service(host, UNIT).remove(NOTIFY_OPTIONS)
        for name in SECRETS:
            host.call("remove", f"{NOTIFY_SECRETS}/{name}")
        keys.revoke(self.cluster, host, key_name(host), KEY)

    def steps(self, packages: Packages) -> Iterator[Step]:
        for service in self.services:
            if service.changed_files() or KEY not in service.host.files:
                yield service.step(f"send a test message, and set up {UNIT}", partial(self.set_up, service))
            elif not service.runs():
                yield service.start_step(f"start {UNIT}", service.start)
            elif reason := service.restart_reason(packages.names(service.host)):
                yield service.step(f"restart {UNIT} ({reason})", service.start)
        for host in self.retired:
            yield Step(host.name, f"stop {UNIT}, and revoke its key", partial(self.retire, host))
        for host in self.cluster.hosts:
            if OLD_KEY in host.files:
                name = f"notify-{host.name}"
                yield Step(host.name, f"revoke the read-only key '{name}'", partial(keys.revoke, self.cluster, host, name, OLD_KEY))
