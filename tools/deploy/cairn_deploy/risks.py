"""Finds the single failures that a cluster file seems to guard against, but that would stop the cluster."""
from collections.abc import Iterator

from .spec import HostSpec, Spec


def rack_risks(spec: Spec, rack: str) -> Iterator[str]:
    def outside(hosts: list[HostSpec]) -> int:
        return sum(host.rack != rack for host in hosts)

    voters, members = spec.etcd_hosts, spec.mds_hosts
    if voters and 2 * outside(voters) <= len(voters):
        yield (f"the loss of rack {rack} would stop etcd, and so the cluster: {outside(voters)} of {len(voters)} members "
               "would be left, which is no majority; spread the role mds evenly, and put a witness into a third place")
    needed = 2 if len(members) >= 3 else 1  # GroupRecord::takeOut()
    if outside(members) < needed:
        yield (f"the loss of rack {rack} would stop the metadata servers: {outside(members)} of {len(members)} would be "
               f"left, and {needed} must work; give the role mds to more hosts outside that rack")


def risks(spec: Spec) -> Iterator[str]:
    racks = {host.rack for host in spec.hosts if host.is_server or host.is_witness}
    if len(racks) > 1:
        for rack in sorted(racks - {""}):
            yield from rack_risks(spec, rack)
    copies = str(spec.mds_hosts[0].settings["mds"].get("replicas", 2))
    if spec.is_pair and copies != "2":
        yield (f"with replicas = {copies} on two hosts with disks, the loss of one host can stop the first pool; "
               "set replicas = 2 in [mds], and change an existing pool with `cairn pool set`")
