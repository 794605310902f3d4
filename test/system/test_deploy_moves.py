#!/usr/bin/env python3
"""cairn-deploy moves a floating address while units fail, hang or are stopped. The hosts and the clock are imitated."""
# mypy: allow-untyped-calls
import contextlib
import itertools
import math
from collections.abc import Iterator
from functools import partial
from typing import Any
from unittest import mock

from harness import check, say
from test_deploy_planning import CLUSTER, EXPORT, S3, ImitatedHost, Site

from cairn_deploy import gateway, power
from cairn_deploy.addresses import UNCHECKED, Address
from cairn_deploy.clients import Clients
from cairn_deploy.file_server import START_SECONDS
from cairn_deploy.holder import (ELECTION_SECONDS, FAILED, HOLDS, LISTENS, REST_SECONDS, STANDS_BY, STARTS, UNHEALTHY,
                                 Health, parse_settings)
from cairn_deploy.host import Done
from cairn_deploy.service import Service
from cairn_deploy.steps import Failure

UNIT, DIRECTORY = "cairn-address-s3.service", "/etc/cairn/addresses/s3"
GOOD = CLUSTER + S3 + EXPORT
BAD = GOOD + "root_squash = false\n"  # the imitated NFS server fails with it
NO_GATEWAY = f"{UNHEALTHY}gateway: no answer"
STARTING, RESTING = f"{STARTS}NFS", f"{UNHEALTHY}the NFS{FAILED}"
SECONDS = {UNCHECKED: 1, LISTENS: ELECTION_SECONDS, STARTING: 6, RESTING: REST_SECONDS}


class RunningSite(Site):
    """The hosts match GOOD. Their units pass through the statuses of holder.py, on a clock that tick() advances."""

    def __init__(self) -> None:
        super().__init__(GOOD)
        self.a, self.b, _ = self.hosts
        self.disks = {host: dict(host.files) for host in self.hosts}
        self.since = dict.fromkeys(self.hosts, 0)
        self.now = 0
        self.interruption = math.inf
        self.hangs: dict[ImitatedHost, str] = {}  # the status that the unit does not leave
        self.failure_seconds = SECONDS[STARTING]  # how long a start with bad files takes
        self.output: list[str] = []

    def has_good_files(self, host: ImitatedHost) -> bool:
        return "Squash = Root_Squash;" in self.disks[host][f"{DIRECTORY}/ganesha"]

    def next_status(self, host: ImitatedHost) -> str:
        status, disk = host.statuses[UNIT], self.disks[host]
        seconds = self.failure_seconds if status == STARTING and not self.has_good_files(host) else SECONDS.get(status, 0)
        if self.hangs.get(host) == status or self.now - self.since[host] < seconds:
            return status
        checked = parse_settings(disk[f"{DIRECTORY}/settings"])["gateway"]
        if gateway.UNIT not in host.statuses or checked not in disk["/etc/cairn/gateway.conf"]:
            return NO_GATEWAY
        if status.startswith(UNHEALTHY):
            return LISTENS
        if status.startswith(HOLDS):
            return HOLDS if self.has_good_files(host) else RESTING
        return STANDS_BY if any(other.statuses.get(UNIT, "").startswith(HOLDS) for other in self.hosts) else STARTING

    def tick(self) -> None:
        self.now += 1
        if self.now == self.interruption:
            raise KeyboardInterrupt
        for host in self.hosts:
            if UNIT in host.statuses and (status := self.next_status(host)) != host.statuses[UNIT]:
                host.statuses[UNIT], self.since[host] = status, self.now

    def attempt(self, host: ImitatedHost, *words: str, given: str = "") -> Done:
        verb, unit = words[:2], words[-1]
        if verb == ("systemctl", "stop"):
            host.statuses.pop(unit, None)
        elif verb == ("systemctl", "restart") or (verb == ("systemctl", "start") and unit not in host.statuses):
            host.statuses[unit], self.since[host] = UNCHECKED, self.now
        return ImitatedHost.attempt(host, *words)

    def write(self, host: ImitatedHost, path: str, text: str, *_: object, **__: object) -> None:
        self.disks[host][path] = text

    def call(self, host: ImitatedHost, name: str, *arguments: Any) -> Any:
        return self.disks[host].pop(arguments[0], None) if name == "remove" else ImitatedHost.call(host, name, *arguments)

    def apply(self, text: str) -> str:
        """Returns the failure."""
        with (contextlib.ExitStack() as patches, mock.patch("builtins.print", lambda line, **_: self.output.append(line)),
              mock.patch.multiple("time", sleep=lambda _: self.tick(), monotonic=lambda: self.now),
              mock.patch.object(Clients, "start", lambda _, service: service.start())):
            for host in self.hosts:
                host.files = dict(self.disks[host])
                patches.enter_context(mock.patch.multiple(host, attempt=partial(self.attempt, host),
                                                          write=partial(self.write, host), call=partial(self.call, host)))
            try:
                for step in self.steps(text):
                    step.run()
            except Failure as failure:
                return str(failure)
            except KeyboardInterrupt:
                return "interrupted"
        return ""


def interrupted_rollbacks() -> Iterator[tuple[RunningSite, str]]:
    """Interrupts a run with BAD at each second. Yields the site, and a description of the moment."""
    for second in itertools.count(1):
        site = RunningSite()
        site.interruption = second
        if site.apply(BAD) != "interrupted":
            break
        yield site, f"after an interruption at {second} s ({site.a.statuses.get(UNIT)}; {site.b.statuses.get(UNIT)})"
    check(second > 10, "the interruptions reach the rollback")


def an_interrupted_rollback_keeps_the_good_files() -> None:
    for site, when in interrupted_rollbacks():
        told = site.apply(BAD)
        check(site.has_good_files(site.a), f"the old holder has its files {when}")
        check(FAILED in told and site.a.statuses[UNIT] == HOLDS, f"the old holder serves {when}: {told}")
        check(not site.apply(GOOD) and site.has_good_files(site.b), f"the old cluster file mends the standby {when}")


def new_files_cure_an_address_that_no_host_serves() -> None:
    for second, stopped in itertools.product(range(20), (False, True)):
        site = RunningSite()
        for host, broken in zip(site.hosts, Site(BAD).hosts):
            site.disks[host] = broken.files
        for _ in range(second):
            site.tick()
        if stopped:
            del site.a.statuses[UNIT]
        told = site.apply(GOOD)
        check(not told and site.has_good_files(site.a) and site.has_good_files(site.b), f"after {second} s: {told}")


def a_standby_follows_the_new_port_of_its_stopped_gateway() -> None:
    site = RunningSite()
    del site.b.statuses[gateway.UNIT]
    site.tick()
    told = site.apply(GOOD.replace("[gateway]", '[gateway]\nmetrics_listen = "127.0.0.1:7710"'))
    check(not told and "warning" not in "".join(site.output), f"a standby takes the address: {told}; {site.output}")
    check((site.a.statuses[UNIT], site.b.statuses[UNIT]) == (STANDS_BY, HOLDS), "both hosts are healthy")


def a_hanging_standby_ends_the_run() -> None:
    site = RunningSite()
    site.b.statuses[UNIT] = site.hangs[site.b] = LISTENS
    told = site.apply(GOOD.replace("[hosts.a]", '[hosts.a]\ngateway.s3_listen = "0.0.0.0:443"'))
    check(all(words in told for words in ("gave up", "address s3", f"b: {LISTENS}", f"stop {UNIT}")), f"the run says why: {told!r}")
    check(site.a.statuses[UNIT] == HOLDS, "the holder still serves")


def a_hanging_rollback_is_reported() -> None:
    site = RunningSite()
    site.hangs[site.a] = LISTENS
    told = site.apply(BAD)
    check(all(words in told for words in (FAILED, "gave up", "address s3", f"a: {LISTENS}", f"journalctl -u {UNIT}")),
          f"the run names both failures: {told!r}")


def the_first_status_of_a_unit_is_recognized() -> None:
    check(UNHEALTHY + Health({}).complaint == UNCHECKED, "addresses.py and holder.py have the same words")


def a_unit_that_fails_with_new_checks_gets_its_files_back() -> None:
    site = RunningSite()
    del site.b.statuses[gateway.UNIT]
    site.tick()
    site.hangs[site.b] = UNCHECKED
    old = site.disks[site.b][f"{DIRECTORY}/settings"]
    told = site.apply(GOOD.replace("[gateway]", '[gateway]\nmetrics_listen = "127.0.0.1:7710"'))
    check("previous settings" in told and site.disks[site.b][f"{DIRECTORY}/settings"] == old, f"b has its old files: {told}")


def a_failed_move_before_a_reboot_starts_the_other_addresses() -> None:
    def leave(address: Address, service: Service) -> None:
        if address.spec.name == "second":
            raise Failure("no standby")
        service.stop()

    text = GOOD + S3.replace("s3", "second").replace(".100", ".101")
    site = RunningSite()
    plan = mock.MagicMock(addresses=site.parts(text)[2])
    with (mock.patch.object(Address, "leave", leave), mock.patch.object(site.a, "attempt", partial(site.attempt, site.a)),
          contextlib.suppress(Failure)):
        power.reboot(plan, site.a)
        check(False, "the run ends")
    check(site.a.statuses.get(UNIT) == UNCHECKED, "the unit of the first address has started again")


def new_files_do_not_wait_for_a_hanging_file_server() -> None:
    for second, stopped in itertools.product(range(0, 2 * START_SECONDS + 20, 7), (False, True)):
        site = RunningSite()
        site.failure_seconds = START_SECONDS
        for host, broken in zip(site.hosts, Site(BAD).hosts):
            site.disks[host] = broken.files
        site.a.statuses[UNIT] = STARTING
        for _ in range(second):
            site.tick()
        if stopped:
            del site.a.statuses[UNIT]
        told = site.apply(GOOD)
        check(not told and site.now - second < START_SECONDS, f"after {second} s, the cure takes {site.now - second} s: {told}")


def a_corrected_file_follows_an_interrupted_rollback() -> None:
    corrected = GOOD.replace('"192.0.2.0/24"', '"192.0.2.0/25"')
    for text in (corrected, corrected.replace("7712", "443"),
                 corrected.replace("[hosts.a]", '[hosts.a]\ngateway.s3_listen = "0.0.0.0:443"')):
        for site, when in interrupted_rollbacks():
            if text == corrected or site.a.statuses.get(UNIT) != HOLDS:
                told = site.apply(text)
                check(not told and site.has_good_files(site.b), f"the run succeeds {when}: {told}")


def a_second_bad_file_keeps_the_good_files() -> None:
    for site, when in interrupted_rollbacks():
        told = site.apply(BAD.replace('"192.0.2.0/24"', '"192.0.2.0/25"'))
        check(FAILED in told and site.has_good_files(site.a), f"the old holder has its files {when}: {told}")


def main() -> None:
    an_interrupted_rollback_keeps_the_good_files()
    new_files_cure_an_address_that_no_host_serves()
    a_standby_follows_the_new_port_of_its_stopped_gateway()
    a_hanging_standby_ends_the_run()
    a_hanging_rollback_is_reported()
    the_first_status_of_a_unit_is_recognized()
    a_unit_that_fails_with_new_checks_gets_its_files_back()
    a_failed_move_before_a_reboot_starts_the_other_addresses()
    new_files_do_not_wait_for_a_hanging_file_server()
    a_corrected_file_follows_an_interrupted_rollback()
    a_second_bad_file_keeps_the_good_files()
    say("ok")


if __name__ == "__main__":
    main()
