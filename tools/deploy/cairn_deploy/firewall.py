"""Names the ports that a host's firewall must let through. It neither reads nor changes the rules."""
from . import web
from .etcd import PEER_PORT
from .file_server import PORTS
from .host import Host
from .plan import Plan
from .spec import port_of, public_port

GATEWAY_LISTENERS = ("s3_listen", "website_listen", "dav_listen", "hdfs_listen", "sftp_listen")


def ports_on(plan: Plan, host: Host) -> list[int]:
    ports = [port_of(disk.new, 7800) for disk in plan.storage.on(host)]
    if host in plan.cluster.mds_hosts:
        ports.append(port_of(host.spec.settings["mds"], 7700))
    if host in plan.cluster.etcd_hosts:
        ports.append(PEER_PORT)
    return sorted(ports)


def ports_of_settings(plan: Plan, host: Host, *keys: str) -> set[int]:
    services = [service for service in plan.services if service.host is host]
    return {public_port(service.settings.get(key)) for service in services for key in keys} - {0}


def web_ports(host: Host) -> set[int]:
    return set(map(public_port, web.listeners(host))) - {0} if "web" in host.spec.roles else set()


def firewall_on(host: Host) -> str:
    def runs(unit: str) -> bool:
        return host.attempt("systemctl", "is-active", unit).code == 0
    # The unit of ufw is active even while ufw is disabled.
    if "ENABLED=yes" in host.read("/etc/ufw/ufw.conf").split() and runs("ufw"):
        return "ufw"
    return "firewalld" if runs("firewalld") else ""


def firewall_warning(plan: Plan, host: Host) -> str:
    """Empty if the host has no firewall, or needs no open port."""
    groups = {"the other hosts": set(ports_on(plan, host)),
              "the gateway's clients": ports_of_settings(plan, host, *GATEWAY_LISTENERS),
              "the web page's users": web_ports(host),
              **{f"the {protocol.upper()} clients": {PORTS[protocol]} for protocol in sorted(host.spec.protocols)},
              "Prometheus only": ports_of_settings(plan, host, "metrics_listen")}
    needs = "".join(f"\n  for {users}: {', '.join(map(str, sorted(ports)))}"
                    for users, ports in groups.items() if ports)
    if peers := {peer for address, _ in plan.addresses.on(host) for peer in address.spec.hosts} - {host.name}:
        needs += f"\n  and IP protocol 112 (VRRP), for {', '.join(sorted(peers))} only"
    firewall = needs and firewall_on(host)
    return firewall and f"{host.name} runs {firewall}; make sure that these TCP ports are open:{needs}"
