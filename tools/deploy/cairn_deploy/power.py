"""Stops a whole cluster, or reboots its hosts one at a time."""
import contextlib
import json
from functools import partial

from .cluster import Cluster
from .host import Host
from .plan import Plan
from .service import Service
from .steps import Failure, Step, say, wait_while

BOOT_ID = "/proc/sys/kernel/random/boot_id"
BOOT_SECONDS = 1800


def unmount(service: Service) -> None:
    service.host.run("cairn", "sync", service.host.spec.mount)
    service.stop()


def check_unused(cluster: Cluster) -> None:
    def users() -> str:
        done = cluster.attempt("status", "--json")
        if done.code:  # a stop must work without a leader too
            say(f"    warning: clients may be left, because the cluster cannot list them: {done.complaint}")
            return ""
        clients = json.loads(done.output)["clients"]
        names = ", ".join(f"{client['mount']} on {client['host']}" for client in clients)
        return names and f"these clients may have buffered data: {names}; end them, or see `cairn client evict`"
    wait_while(users, 10)  # the process of a mount ends shortly after umount(8)


def stop_steps(plan: Plan) -> list[Step]:
    """Mounts come first: one that is in use then ends the run before any daemon has stopped.

    The metadata servers stop before the OSDs, so that all OSDs remain in sync.
    """
    def stops(services: list[Service]) -> list[Step]:
        return [Step(service.host.name, f"stop {service.unit}", service.stop) for service in services
                if service.state()["ActiveState"] not in ("inactive", "failed")]
    steps = [Step(s.host.name, f"unmount {s.host.spec.mount}", partial(unmount, s)) for s in plan.clients.mounts if s.runs()]
    steps += plan.addresses.stops()
    steps += stops(plan.notify.services + plan.web.services + plan.clients.daemons)
    if metadata := stops(plan.metadata.services + plan.metadata.retired_services):
        steps += [Step("cluster", "check that no client is left", partial(check_unused, plan.cluster)), *metadata]
    steps += stops([disk.service for disk in plan.storage.disks + plan.storage.retired])
    return steps + stops(plan.etcd.services + plan.etcd.retired_services)


def wait_for_boot(host: Host, old_boot: str) -> None:
    def absence() -> str:
        try:
            if host.process.poll() is not None:
                host.connect()
            return f"{host.name} is shutting down" if host.read(BOOT_ID) == old_boot else ""
        except Failure:
            return f"{host.name} does not answer"
    wait_while(absence, BOOT_SECONDS)
    host.lock()
    host.attempt("systemctl", "is-system-running", "--wait")


def leave_addresses(plan: Plan, host: Host) -> None:
    """If one address cannot move, the host does not reboot, so the units of the others start again."""
    units = plan.addresses.on(host)
    try:
        for address, service in units:
            address.leave(service)
    except Failure:
        with contextlib.suppress(Failure):
            for _, service in units:
                host.attempt("systemctl", "start", service.unit)
        raise


def reboot(plan: Plan, host: Host) -> None:
    def inactive() -> str:
        return "\n".join(f"{s.unit} does not run:\n{s.log()}" for s in plan.services if s.host is host and not s.runs())

    def wait_for_metadata() -> None:
        plan.etcd.wait_healthy()
        plan.metadata.wait_in_sync()

    wait_for_metadata()
    with plan.storage.maintenance(host, plan.storage.on(host)):
        wait_for_metadata()  # the wait for the OSDs can have been long
        leave_addresses(plan, host)
        boot = host.read(BOOT_ID)
        complaint = ""
        with contextlib.suppress(Failure):  # the connection can end before the answer
            done = host.attempt("systemctl", "reboot")
            complaint = done.complaint if done.code > 0 else ""
        if complaint:
            raise Failure(f"{host.name}: {complaint}")
        wait_for_boot(host, boot)
        wait_while(inactive)
        wait_for_metadata()
    for address, service in plan.addresses.on(host):
        service.wait_while(partial(address.unreadiness, service))


def remaining_reboots(steps: list[Step]) -> str:
    return "To continue, run `cairn-deploy apply`, and then reboot: " + " ".join(step.where for step in steps)


def reboot_steps(plan: Plan, names: list[str]) -> list[Step]:
    hosts = [host for host in plan.cluster.hosts
             if (host.name in names if names else host.spec.is_server or host.spec.is_witness)]
    if plan.steps():
        raise Failure("the cluster differs from the file; run `cairn-deploy apply` first")
    with contextlib.suppress(FileNotFoundError), open(BOOT_ID, encoding="ascii") as file:
        own_boot = file.read()
        for host in hosts:
            if host.read(BOOT_ID) == own_boot:
                raise Failure(f"{host.name} is this machine; name only the other hosts, or run the command elsewhere")
    return [Step(host.name, "reboot" + ("; clients pause meanwhile" if plan.cluster.mds_hosts == [host] else "")
                 + "".join(f"; move {address} away first" for address, _ in plan.addresses.on(host)),
                 partial(reboot, plan, host)) for host in hosts]
