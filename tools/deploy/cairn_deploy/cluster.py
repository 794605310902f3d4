"""The hosts of a cluster file, and the `cairn` commands that ask or change their cluster."""
import ipaddress
import json
from typing import Any

from .host import KEY, Done, Host
from .spec import HostSpec, Spec
from .steps import Failure, in_parallel, wait_while


class NoAnswer(Failure):
    """No metadata server answers."""


class Cluster:
    def __init__(self, spec: Spec, ssh: list[str], locked: bool) -> None:
        def reach(wanted: HostSpec) -> Host:
            host = Host(wanted, ssh)
            if locked:
                host.lock()
            host.survey()
            return host
        self.spec = spec
        self.hosts = in_parallel(reach, spec.hosts)
        self.mds_hosts = [host for host in self.hosts if "mds" in host.spec.roles]
        self.etcd_hosts = [host for wanted in spec.etcd_hosts for host in self.hosts if host.spec is wanted]
        # Commands run here. A plan can ask the cluster only through a host that is set up.
        self.admin = max(self.mds_hosts, key=lambda host: "/etc/cairn/mds.conf" in host.files)

    def check_addresses(self, host: Host) -> None:
        for other in self.spec.hosts:
            if not other.disks and "mds" not in other.roles and not (other.is_witness and host in self.etcd_hosts):
                continue
            found = host.call("addresses", other.address)
            if not found or (other is not host.spec and any(ipaddress.ip_address(a).is_loopback for a in found)):
                raise Failure(f"{host.name} cannot find {other.name} by the address {other.address}; "
                              f'set address = "IP" in [hosts.{other.name}], or add the name to DNS')

    def command(self, *words: str) -> list[str]:
        return ["cairn", *words, "--cluster", self.spec.servers, "--key", KEY]

    def attempt(self, *words: str) -> Done:
        return self.admin.attempt(*self.command(*words))

    def run(self, *words: str) -> str:
        return self.admin.run(*self.command(*words))

    def ask(self, *words: str) -> Any:
        """The JSON output of a command that changes nothing. Waits for a metadata server to answer."""
        answers: list[Done] = []

        def silence() -> str:
            answers.append(self.attempt(*words, "--json"))
            return answers[-1].complaint
        try:
            wait_while(silence)
        except Failure as failure:
            raise NoAnswer(str(failure)) from None
        return json.loads(answers[-1].output)
