"""Matches the disks that the cluster file names with the OSDs that a host has.

An OSD is recognized by its device, or by its directory if it has no device. So the order in the file means nothing.
"""
import itertools
import re
from dataclasses import dataclass

from .agent import HOLDS_STORE
from .copies import copies_in
from .host import KEY, UNITS, Host
from .service import Service, check_directory, is_managed, metrics_at, settings_file
from .spec import Settings, Spec, port_of
from .steps import Failure

# Instance N listens on port 7800 + N, and serves its metrics on 7900 + N.
INSTANCES = 100
DEVICE_ACCESS = "[Service]\nPrivateDevices=no\nDeviceAllow={} rw\nSupplementaryGroups=disk\n"


def conf_of(instance: str) -> str:
    return f"/etc/cairn/osd-{instance}.conf"


def drop_in_of(instance: str) -> str:
    return f"{UNITS}/cairn-osd@{instance}.service.d/deploy.conf"


def place_of(settings: Settings) -> str:
    return str(settings.get("device") or settings.get("data", ""))


@dataclass
class Disk:
    instance: str
    old: Settings  # empty for a new disk
    new: Settings  # empty for a disk that the file does not name
    service: Service

    @property
    def place(self) -> str:
        return place_of(self.new or self.old)

    def is_listed_as(self, osd: Settings) -> bool:
        """Whether `osd`, from `cairn status`, is this disk's OSD before or after its restart."""
        for settings in filter(None, (self.old, self.new)):
            if osd["addr"] == settings.get("advertise"):
                return True
            same_host = osd["host"] == settings.get("host", self.service.host.hostname)
            # A new machine can have the name and the port of a retired one. So they count only if the address is unknown.
            if same_host and osd["addr"].endswith(f":{port_of(settings, 7800)}"):
                if "advertise" not in settings or (self.old and self.new and not self.service.has_read_files()):
                    return True
        return False


def device_class(host: Host, settings: Settings) -> str:
    if "device" not in settings:
        return "ssd"
    return "hdd" if host.attempt("lsblk", "-dno", "ROTA", settings["device"]).output.strip() == "1" else "ssd"


def check_new(host: Host, settings: Settings) -> None:
    check_directory(host, settings["data"])
    if "device" in settings and not host.call("entries", settings["data"]):
        use = host.call("device_use", settings["device"])
        if use == HOLDS_STORE:
            raise Failure(f"{host.name}: {settings['device']} holds the store of an OSD. If the device has only changed "
                          "its name, correct device in that OSD's /etc/cairn/osd-N.conf. If the cluster has removed "
                          "that OSD, erase the first MiB of the device with dd(1)")
        if re.fullmatch(r"/dev/(sd[a-z]+\d*|nvme\w+)", settings["device"]):
            raise Failure(f"{host.name}: {settings['device']} can be another disk after a boot; "
                          "use its name in /dev/disk/by-id or /dev/disk/by-path")
        if use:
            raise Failure(f"{host.name}: {settings['device']} cannot become an OSD: {use}; name an empty device "
                          "(`wipefs --all` empties one, and destroys its data)")


def disk_on(spec: Spec, host: Host, instance: str, old: Settings, wanted: Settings) -> Disk:
    number = int(instance) if instance.isdecimal() else 0
    new = {"data": old.get("data", f"/var/lib/cairn/osd-{instance}"), "listen": host.spec.listen(7800 + number),
           "class": old.get("class", "ssd") if old else device_class(host, wanted), "host": host.name,
           "mds": spec.servers, "key": KEY} | metrics_at(spec, host, 7900 + number) | wanted
    new["advertise"] = host.spec.endpoint(port_of(new, 0))
    if host.spec.rack:
        new["rack"] = host.spec.rack
    files = settings_file(host, conf_of(instance), "osd", new)
    if "device" in new:
        files[drop_in_of(instance)] = DEVICE_ACCESS.format(new["device"])
    if not old:
        check_new(host, new)
    elif host.call("real_path", old.get("data", "")) != host.call("real_path", new["data"]):
        raise Failure(f"{host.name}: the OSD on {place_of(new)} cannot move its directory; keep data = \"{old.get('data')}\"")
    service = Service(host, f"cairn-osd@{instance}.service", "cairn-osd", files, "" if old else new["data"],
                      settings=new, copies=copies_in(conf_of(instance), new))
    return Disk(instance, old, new, service)


def check_distinct(host: Host, disks: list[Disk]) -> None:
    seen = set()
    for settings in (disk.new or disk.old for disk in disks):
        paths = [host.call("real_path", settings[key]) for key in ("device", "data") if key in settings]
        for resource in (*paths, f"port {port_of(settings, 7800)}"):
            if resource in seen:
                raise Failure(f"{host.name}: two disks would use {resource}; give each its own")
            seen.add(resource)


def disks_on(spec: Spec, host: Host) -> list[Disk]:
    """Includes the disks that the host has and the file does not name."""
    matches = (re.fullmatch(r"/etc/cairn/osd-(.+)\.conf", path) for path in sorted(host.files))
    present = {match[1]: host.settings(match[0], "osd") for match in matches if match}
    places = {instance: host.call("real_path", place_of(old)) for instance, old in present.items()}
    ports = [port_of(settings, 0) for settings in itertools.chain(present.values(), host.spec.disks)]
    # The directory of a removed OSD stays, so its number is not used again.
    free = (str(n) for n in range(INSTANCES) if str(n) not in present and 7800 + n not in ports
            and not host.call("entries", f"/var/lib/cairn/osd-{n}"))
    disks = []
    for wanted in host.spec.disks:
        place = host.call("real_path", place_of(wanted))
        instance = next((name for name in places if places[name] == place), "") or next(free, "")
        if not instance:
            raise Failure(f"{host.name} has had {INSTANCES} OSDs; delete the directories of removed ones in /var/lib/cairn")
        disks.append(disk_on(spec, host, instance, present.get(instance, {}), wanted))
    for instance in sorted(present.keys() - {disk.instance for disk in disks}):
        if not is_managed(host, conf_of(instance)):
            raise Failure(f"{host.name} has an OSD on {place_of(present[instance])} that was set up by hand; add it to disks")
        disks.append(Disk(instance, present[instance], {}, Service(host, f"cairn-osd@{instance}.service")))
    check_distinct(host, disks)
    return disks
