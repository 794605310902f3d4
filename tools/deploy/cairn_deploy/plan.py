"""Compares the hosts with the cluster file, and orders the steps that make them match. Planning changes nothing."""
import re

from . import distribution, keys, smart
from .addresses import Addresses
from .clients import Clients
from .cluster import Cluster
from .etcd import Etcd
from .metadata import Metadata
from .notify import Notify
from .packages import Packages
from .steps import Failure, Step, in_parallel
from .storage import Storage
from .web import Web


def client_side_steps(clients: Clients, web: Web, addresses: Addresses, packages: Packages) -> list[Step]:
    """The steps of the floating addresses, and of the units that use the cluster.

    A restart ends with the address's new health checks, so the stopped and the new daemons start first.
    A gateway or a web page is removed only when no address checks it.
    """
    steps = [*clients.steps(packages), *web.steps(packages)]
    starts, restarts = [step for step in steps if not step.interrupts], [step for step in steps if step.interrupts]
    return [*addresses.directory_steps(), *clients.removals(of_gateways=False), *starts, *addresses.removals(),
            *addresses.rollbacks(), *addresses.around(restarts), *addresses.steps(packages),
            *clients.removals(of_gateways=True), *web.removals()]


class Plan:
    def __init__(self, cluster: Cluster, may_pause: bool) -> None:
        in_parallel(cluster.check_addresses, cluster.hosts)
        self.cluster = cluster
        self.metadata = Metadata(cluster)
        self.etcd = Etcd(cluster)
        self.storage = Storage(cluster, may_pause)
        self.clients = Clients(cluster)
        # In the order in which they start.
        self.services = [*self.etcd.services, *self.metadata.services, *(disk.service for disk in self.storage.disks),
                         *self.clients.mounts, *self.clients.daemons]
        self.web = Web(cluster, distribution.holders(self.services, cluster.hosts))
        self.notify = Notify(cluster)
        self.addresses = Addresses(cluster, self.clients.daemons)
        self.services += self.web.services + self.notify.services + self.addresses.services

    def check_new_filesystem(self) -> None:
        for disk in self.storage.disks + self.storage.retired:
            if disk.old or disk.service.host.call("entries", disk.new["data"]):
                raise Failure(f"{disk.service.host.name} has an OSD on {disk.place}, but no host with the role mds has "
                              "metadata; correct the roles, mount the metadata's disk, or restore it: see cairn-deploy(8)")
        copies = str(self.metadata.settings_on(self.cluster.admin)["replicas"])
        if copies.isdecimal() and len(self.storage.disks) < int(copies):
            raise Failure(f"{copies} copies need {copies} disks, but the file names {len(self.storage.disks)}; "
                          "add disks, or set replicas in [mds]")

    def check_settings(self) -> None:
        """Any daemon checks the sections of all programs."""
        for service in self.services:
            for path in service.changed_files():
                if re.fullmatch(r"/etc/cairn/.*\.conf", path):
                    done = self.cluster.admin.attempt("cairn-mds", "--check-config", "--config", "/dev/stdin",
                                                      given=service.files[path])
                    if done.code:
                        raise Failure(re.sub(r"^cairn-mds: (/dev/stdin[:\d]* )?", f"{service.host.name}: ", done.complaint))

    def steps(self) -> list[Step]:
        for service in self.services:
            distribution.check(service)
        self.addresses.read_passwords()
        self.addresses.check()
        is_new = not self.metadata.holders
        if is_new:
            self.check_new_filesystem()
        packages = Packages(self.cluster.spec, self.cluster.hosts)
        steps = list(packages.steps())
        if "cairn-mds" not in packages.names(self.cluster.admin):
            self.check_settings()
        elif any(service.changed_files() for service in self.services):
            steps.append(Step("cluster", "check the settings", self.check_settings))
        return [*steps, *keys.server_steps(self.cluster, is_new), *self.etcd.steps(packages),
                *self.metadata.steps(packages), *self.metadata.removals(), *self.etcd.removals(), *self.storage.steps(packages),
                *keys.client_steps(self.cluster), *client_side_steps(self.clients, self.web, self.addresses, packages),
                *self.notify.steps(packages), *distribution.renewals(self.services, packages),
                *distribution.removals(self.cluster.hosts, self.services), *smart.steps(self.cluster.hosts, packages)]
