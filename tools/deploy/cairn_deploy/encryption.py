"""Refuses the changes of disk keys that would lock a daemon out of its data (cairn-encryption(7))."""
from collections.abc import Iterator

from .copies import COPIES, disk_keys, is_disk_key, key_lines, keys_only_in
from .host import Host
from .service import Service
from .spec import Settings
from .steps import Failure

MANUAL = "see ENCRYPTION in cairn-deploy(8)"


def encrypts(settings: Settings) -> bool:
    return bool(settings.get("disk_key") or settings.get("disk_key_command"))


def check_switch(service: Service) -> None:
    """The host's settings show whether the data is encrypted only if the daemon runs with them."""
    host, section = service.host, service.package.removeprefix("cairn-")
    confs = [path for path in service.files if path.startswith("/etc/cairn/") and path in host.files]
    if section not in ("mds", "osd") or not confs:
        return
    encrypted = encrypts(host.settings(confs[0], section))
    if encrypted == encrypts(service.settings) or not service.runs() or not service.has_read_files():
        return
    where = f"{host.name}: the data on {service.settings.get('device') or service.settings['data']}"
    if encrypted:
        raise Failure(f"{where} is encrypted, which cannot be turned off; put disk_key or disk_key_command back")
    if section == "osd" and service.key_copies():
        raise Failure(f'{where} cannot be encrypted in place; add disk_key = "" to its entry in disks, and {MANUAL}')


def check(service: Service) -> None:
    host = service.host
    check_switch(service)
    for copy in service.copies.values():
        if copy.setting in ("disk_key", "disk_cache_key"):
            if not (lines := key_lines(copy.text)) or not all(map(is_disk_key, lines)):
                raise Failure(f"{copy.setting}: {copy.source} is damaged, or is no disk key; compare it with your "
                              "backup. For new data, `cairn key new --disk FILE` creates a key")
    for path, copy in service.key_copies().items():
        dropped = keys_only_in(host.files.get(path, ""), copy.text)
        if dropped and disk_keys(host.files[path])[0] in dropped:
            raise Failure(f"{host.name}: {copy.source} lacks the first key of {path}, which the data may need; put "
                          "that line back, and use `cairn key rotate`. If no data needs it, remove the host's file")
        if dropped and not service.has_read_files():
            raise Failure(f"{host.name}: {service.unit} has not started since its files changed, and may need all keys "
                          f"of {path}; add the missing lines to the end of {copy.source}, and apply that first")


def filesystem_of(host: Host, path: str) -> str:
    """The path need not exist yet."""
    done = host.attempt("stat", "-L", "-c%d", path or "/")
    return filesystem_of(host, path.rpartition("/")[0]) if done.code and path else done.output


def warnings(services: list[Service]) -> Iterator[str]:
    shortened = set()
    for service in services:
        host, data = service.host, service.settings.get("data", "")
        for path, copy in service.key_copies().items():
            if keys_only_in(host.files.get(path, ""), copy.text):
                shortened.add(copy.source)
            is_new_directory = path not in host.files and "device" not in service.settings
            if is_new_directory and filesystem_of(host, data) == filesystem_of(host, COPIES):
                yield (f"{host.name}: the disk key will be on the same disk as {data}, so a thief of that disk can "
                       f"read the data; {MANUAL}")
    for source in sorted(shortened):
        yield f"the hosts will lose the old keys that {source} lacks; keep a backup, because earlier dumps need them"
