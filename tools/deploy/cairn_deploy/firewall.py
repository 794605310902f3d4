"""Names the ports that a host's firewall must let through. It neither reads nor changes the rules."""
from .etcd import PEER_PORT
from .host import Host
from .plan import Plan
from .spec import port_of


def ports_on(plan: Plan, host: Host) -> list[int]:
    ports = [port_of(disk.new, 7800) for disk in plan.storage.on(host)]
    if host in plan.cluster.mds_hosts:
        ports.append(port_of(host.spec.settings["mds"], 7700))
    if host in plan.cluster.etcd_hosts:
        ports.append(PEER_PORT)
    return sorted(ports)


def firewall_on(host: Host) -> str:
    def runs(unit: str) -> bool:
        return host.attempt("systemctl", "is-active", unit).code == 0
    # The unit of ufw is active even while ufw is disabled.
    if "ENABLED=yes" in host.read("/etc/ufw/ufw.conf").split() and runs("ufw"):
        return "ufw"
    return "firewalld" if runs("firewalld") else ""


def firewall_warning(plan: Plan, host: Host) -> str:
    """Empty if the host has no firewall, or needs no open port."""
    ports = ", ".join(map(str, ports_on(plan, host)))
    firewall = ports and firewall_on(host)
    return firewall and f"{host.name} runs {firewall}; make sure that it lets the other hosts reach these TCP ports: {ports}"
