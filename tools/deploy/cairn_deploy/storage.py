"""Adds, restarts and removes OSDs."""
import contextlib
from collections.abc import Iterator
from functools import partial
from typing import Any

from .cluster import Cluster
from .disks import Disk, conf_of, disks_on, drop_in_of
from .host import NOTES, Host
from .packages import Packages
from .steps import Failure, Step, in_parallel, wait_while

# The ids of the host's OSDs whose maintenance a run has begun, and not ended.
MAINTENANCE = f"{NOTES}/maintenance"


def osds_of(disks: list[Disk], status: Any) -> list[Any]:
    return [osd for osd in status["osds"] if any(disk.is_listed_as(osd) for disk in disks)]


def unfinished_moves(status: Any) -> str:
    groups = sum(count for pool in status["pools"] for state, count in pool["pgs"].items() if state != "clean")
    left = f"{groups} placement groups are not complete, {status['recovery']['bytes_left'] >> 20} MiB are left to move"
    paused = ["moves are paused until `cairn osd rebalance resume`"] if status["rebalance_paused"] else []
    return "; ".join([left, *paused, *status["problems"]]) if groups else ""


class Storage:
    def __init__(self, cluster: Cluster, may_pause: bool) -> None:
        self.cluster = cluster
        self.may_pause = may_pause
        disks = [disk for found in in_parallel(partial(disks_on, cluster.spec), cluster.hosts) for disk in found]
        self.disks = [disk for disk in disks if disk.new]
        self.retired = [disk for disk in disks if not disk.new]

    def on(self, host: Host) -> list[Disk]:
        return [disk for disk in self.disks if disk.service.host is host]

    def start(self, disk: Disk) -> None:
        def absence() -> str:
            osds = osds_of([disk], self.cluster.ask("status"))
            return "" if any(osd["up"] for osd in osds) else f"the OSD {disk.new['advertise']} is down:\n{disk.service.log()}"
        self.cluster.ask("status")
        disk.service.start(absence)

    def maintain(self, *words: str) -> str:
        """Waits up to 10 s in the command, because each new attempt adds an audit record. Returns the obstacle."""
        done = self.cluster.admin.attempt("timeout", "10", *self.cluster.command("osd", "maintenance", *words, "--wait"))
        if done.code not in (0, 124):
            raise Failure(done.complaint)
        return done.complaint.removeprefix("waiting: ")

    def end_maintenance(self, host: Host) -> None:
        noted = host.read(MAINTENANCE).split()
        if ids := [str(osd["id"]) for osd in osds_of(self.on(host), self.cluster.ask("status")) if str(osd["id"]) in noted]:
            wait_while(partial(self.maintain, "end", *ids), None)
        host.call("remove", MAINTENANCE)

    @contextlib.contextmanager
    def maintenance(self, host: Host, disks: list[Disk]) -> Iterator[None]:
        """Begins when the cluster can do without the disks, and ends when they have caught up."""
        if ids := [str(osd["id"]) for osd in osds_of(disks, self.cluster.ask("status"))]:
            host.write(MAINTENANCE, " ".join(ids))
            try:
                wait_while(partial(self.maintain, "begin", *ids), None)
            except Failure as refusal:
                if "(min-size)" not in str(refusal):
                    raise
                if not self.may_pause:
                    host.call("remove", MAINTENANCE)
                    raise Failure(f"{host.name}: {str(refusal).partition(';')[0].removeprefix('cairn: ')}; "
                                  "to let that pool's clients wait meanwhile, add --allow-pause") from None
                wait_while(lambda: unfinished_moves(self.cluster.ask("status")), None)
                self.cluster.run("osd", "maintenance", "begin", *ids, "--force")
        yield
        self.end_maintenance(host)

    def restart(self, host: Host, disks: list[Disk]) -> None:
        with self.maintenance(host, disks):
            for disk in disks:
                self.start(disk)

    def steps(self, packages: Packages) -> Iterator[Step]:
        stopped = [disk for disk in self.disks if not disk.service.runs()]
        for disk in sorted(stopped, key=lambda disk: not disk.old):
            text = f"start the OSD on {disk.place}" if disk.old else f"add an OSD on {disk.place} ({disk.new['class']})"
            if not disk.old and "device" in disk.new:
                text += "; THIS OVERWRITES THE DEVICE"
            yield disk.service.start_step(text, partial(self.start, disk))
        for host in self.cluster.hosts:
            if MAINTENANCE in host.files:
                yield Step(host.name, "end the maintenance that an earlier run began", partial(self.end_maintenance, host))
        # A failed disk must be replaced before the cluster can do without another host.
        if self.retired:
            yield Step("cluster", "remove these OSDs; those that work first hand over their data", self.retire,
                       [f"{disk.service.host.name}: {disk.place}" for disk in self.retired])
        for host in self.cluster.hosts:
            reasons = [(disk, disk.service.restart_reason(packages.names(host)))
                       for disk in self.on(host) if disk not in stopped]
            if disks := [disk for disk, reason in reasons if reason]:
                why = ", ".join(sorted({reason for _, reason in reasons if reason}))
                yield Step(host.name, f"restart {'1 OSD' if len(disks) == 1 else f'{len(disks)} OSDs'} ({why})",
                           partial(self.restart, host, disks), [line for disk in disks for line in disk.service.differences()])

    def drain(self, osds: list[Any]) -> None:
        taken_out = [str(osd["id"]) for osd in osds if osd["in"]]
        for number in taken_out:
            self.cluster.run("osd", "out", number)
        stuck = tuple(f"osd.{osd['id']} is out, but" for osd in osds)
        if problems := [problem for problem in self.cluster.ask("status")["problems"] if problem.startswith(stuck)]:
            for number in taken_out:
                self.cluster.run("osd", "in", number)
            raise Failure(f"{problems[0]}\nNo working OSD was removed. Add another disk to the file, or keep these.")
        wait_while(lambda: unfinished_moves(self.cluster.ask("status")), None)

    def revive(self, disk: Disk) -> None:
        """Starts a retired OSD if it is only stopped, so that it can hand over its data."""
        service = disk.service
        if osds_of([disk], self.cluster.ask("status")) and not service.runs():
            service.host.attempt("systemctl", "start", service.unit)
            wait_while(lambda: f"{service.unit} is starting" if service.runs() and not self.still_up(disk) else "")

    def retire(self) -> None:
        for disk in self.retired:
            self.revive(disk)
        status = self.cluster.ask("status")
        for disk in self.retired:
            if disk.service.runs() and not osds_of([disk], status):
                raise Failure(f"{disk.service.host.name}: {disk.service.unit} runs, but the cluster does not list it "
                              f"as {disk.old.get('advertise')}; restart it, or stop it if it has never joined")
        # An OSD that is down cannot hand over its data. `cairn osd rm` refuses it if the others lack some.
        failed = [disk for disk in self.retired if not disk.service.runs() or not self.still_up(disk)]
        self.remove(failed, status)
        if working := [disk for disk in self.retired if disk not in failed]:
            self.drain(osds_of(working, status))
            self.remove(working, status)

    def remove(self, disks: list[Disk], status: Any) -> None:
        for disk in disks:
            disk.service.stop()
            wait_while(partial(self.still_up, disk))
            for osd in osds_of([disk], status):
                if complaint := self.cluster.attempt("osd", "rm", str(osd["id"])).complaint:
                    disk.service.host.attempt("systemctl", "start", disk.service.unit)  # its data is still needed
                    raise Failure(complaint)
            disk.service.remove(drop_in_of(disk.instance), conf_of(disk.instance))

    def still_up(self, disk: Disk) -> str:
        return ", ".join(f"osd.{osd['id']} is up" for osd in osds_of([disk], self.cluster.ask("status")) if osd["up"])

    def notices(self, status: Any) -> Iterator[str]:
        named = osds_of(self.disks, status)
        for osd in status["osds"]:
            if osd not in named and osd not in osds_of(self.retired, status):
                yield (f"osd.{osd['id']} at {osd['addr']} is not in the file, and was left alone"
                       + ("" if osd["up"] else f"; if it is lost, run: cairn osd rm {osd['id']}"))
            elif osd in named and not osd["in"]:
                yield f"osd.{osd['id']} is in the file, but out; to use it, run: cairn osd in {osd['id']}"
