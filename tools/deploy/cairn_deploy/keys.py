"""Gives servers the cluster's key, and each other user of the cluster a client key of its own (cairn-keys(7))."""
from collections.abc import Iterator
from functools import partial
from typing import Any

from .cluster import Cluster
from .host import KEY, Host
from .steps import Failure, Step

DRAFT = "/run/cairn-deploy.key"


def cluster_keys(host: Host) -> set[str]:
    return {line.strip() for line in host.files.get(KEY, "").splitlines() if line.startswith("cairn1:")}


def store(host: Host, key: str) -> None:
    # The packages of the daemons create the group.
    host.write(KEY, key, *((0o640, "cairn") if host.spec.daemons_need_key else (0o600, "root")))


def take_draft(host: Host, *command: str) -> str:
    host.call("remove", DRAFT)
    host.run(*command)
    key = host.read(DRAFT)
    host.call("remove", DRAFT)
    return key


def server_steps(cluster: Cluster, is_new: bool) -> Iterator[Step]:
    holders = [host for host in cluster.hosts if cluster_keys(host)]
    source = cluster.admin if cluster.admin in holders or not holders else holders[0]
    for host in holders:
        if not cluster_keys(host) & cluster_keys(source):
            raise Failure(f"{source.name} and {host.name} have different keys in {KEY}, so they belong to different "
                          "clusters; remove one of the hosts from the file")
    if is_new and source not in cluster.mds_hosts:
        raise Failure(f"{source.name} has the key of a cluster, but no host in the file has metadata; "
                      f"add that cluster's servers to the file, or remove {KEY} there to begin a new cluster")
    if not holders and not is_new:
        raise Failure(f"the cluster has data, but no host has its key; put the key into {KEY} on {source.name}")

    def create() -> None:
        store(source, take_draft(source, "cairn", "key", "new", DRAFT))

    def copy(origin: Host, host: Host) -> None:
        store(host, origin.read(KEY))

    for host in sorted(cluster.hosts, key=lambda host: host is not source):
        if host.spec.is_server and host not in holders:
            if KEY in host.files:
                raise Failure(f"{host.name} has a client key, but needs the cluster's; "
                              f"unmount Cairn there, stop its gateway, and remove {KEY}")
            yield (Step(host.name, "create the key of a new cluster", create) if host is source else
                   Step(host.name, "copy the cluster's key", partial(copy, source, host)))
        elif KEY in host.files and host.spec.daemons_need_key:
            if host.attempt("setpriv", "--reuid=cairn", "--regid=cairn", "--clear-groups", "test", "-r", KEY).code:
                yield Step(host.name, "let the daemons read the key", partial(copy, host, host))


def named(cluster: Cluster, name: str) -> list[Any]:
    return [key for key in cluster.ask("key", "ls") if key["name"] == name and not key["revoked"]]


def client_key(cluster: Cluster, name: str, role: str, remedy: str) -> str:
    """The text of that key, which is created if it does not exist."""
    exists = named(cluster, name)
    if any((key["role"], key["dir"], key["uid"]) != (role, "/", None) for key in exists):
        raise Failure(f"a key '{name}' with other rights exists; rename the host, or {remedy}")
    words = ["export"] if exists else ["create", "--role", role]
    return take_draft(cluster.admin, *cluster.command("key", *words, name, DRAFT))


def revoke(cluster: Cluster, host: Host, name: str, path: str) -> None:
    """A plan finds the key by its file, so the file is removed last."""
    if named(cluster, name):
        cluster.run("key", "revoke", name)
    host.call("remove", path)


def client_steps(cluster: Cluster) -> Iterator[Step]:
    def create(host: Host) -> None:
        store(host, client_key(cluster, host.name, "mount", f"put a key into its {KEY}"))

    for host in cluster.hosts:
        if (host.spec.mount or host.spec.daemons_need_key) and not host.spec.is_server and KEY not in host.files:
            yield Step(host.name, f"install the client key '{host.name}'", partial(create, host))
