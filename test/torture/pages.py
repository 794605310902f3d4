#!/usr/bin/env python3
"""Processes on all mounts change the same pages at once, through mappings and with write(2).

    pages.py DIR [DIR ...] [--seconds N] [--seed SEED] [--unguarded] [--parallel]

Each file has a team of workers, and a twin in memory. A worker locks a range of bytes in a local file, and then changes
or compares that range in both. So the mounts see no locks, and the other bytes of a page stay in use meanwhile.
"""
import argparse
import contextlib
import ctypes
import fcntl
import itertools
import mmap
import multiprocessing
import os
import random
import struct
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

PAGE = mmap.PAGESIZE
STAMP = struct.Struct("=BBBxI")  # worker, mount, whether it was a store, number of the worker's change
TEAMS = (2, 2, 2, 3, 4, 6)  # workers of each file
BALLAST = 512 << 10  # zeros at each end of a file; while they are dirty, a recall takes long
END = BALLAST + 6 * PAGE  # of the bytes that change
SIZE = END + BALLAST
HANG_SECONDS = 60  # far longer than any recall may take
LIBC = ctypes.CDLL(None, use_errno=True)
FORK = multiprocessing.get_context("fork")


@dataclass(frozen=True)
class Rules:
    seed: str
    guarded: bool = True  # see Worker.guard
    parallel: bool = False  # see Worker.share


def describe(stamp: bytes) -> str:
    worker, mount, stored, number = STAMP.unpack(stamp)
    return f"{'store' if stored else 'write'} {number} of worker {worker} on mount {mount}" if number else "zeros"


class Team:
    """What the workers of one file share."""

    def __init__(self, number: int, workers: int) -> None:
        self.number = number
        self.twin = mmap.mmap(-1, SIZE)
        self.locks = tempfile.TemporaryFile()
        self.barrier = FORK.Barrier(workers)

    @contextlib.contextmanager
    def locked(self, start: int, end: int, exclusive: bool) -> Iterator[None]:
        fcntl.lockf(self.locks, fcntl.LOCK_EX if exclusive else fcntl.LOCK_SH, end - start, start)
        yield
        fcntl.lockf(self.locks, fcntl.LOCK_UN, end - start, start)

    def mismatch(self, found: bytes, start: int, end: int) -> str | None:
        wanted = self.twin[start:end]
        if found == wanted:
            return None
        if len(found) != len(wanted):
            return f"{len(found)} bytes instead of {len(wanted)} at {start}"
        at = next(at for at in range(len(found)) if found[at] != wanted[at]) // STAMP.size * STAMP.size
        return f"{describe(found[at:at + STAMP.size])} instead of {describe(wanted[at:at + STAMP.size])} at {start + at}"


class Worker:
    def __init__(self, path: str, team: Team, number: int, mount: int, rules: Rules) -> None:
        self.path, self.team, self.number, self.mount, self.rules = path, team, number, mount, rules
        self.dice = random.Random(f"{rules.seed} {team.number} {number}")
        self.team_dice = random.Random(f"{rules.seed} {team.number}")  # gives the same values to the whole team
        self.changes = 0

    def open(self) -> None:
        self.fd = os.open(self.path, os.O_RDWR | self.dice.choice([0, 0, os.O_DSYNC]))
        self.memory = mmap.mmap(self.fd, SIZE)

    def close(self) -> None:
        self.memory.close()
        os.close(self.fd)

    def guard(self, start: int, end: int, writes: bool) -> contextlib.AbstractContextManager[None]:
        """Known: on one mount, an access to a page during a write(2) to it can bring back old bytes (cairn-posix(7))."""
        if not self.rules.guarded:
            return contextlib.nullcontext()
        base = (self.mount + 1) * SIZE  # from there on, one byte of the lock file stands for a page
        return self.team.locked(base + start // PAGE, base + (end - 1) // PAGE + 1, writes)

    def change(self, start: int, end: int, mapped: bool) -> None:
        self.changes += 1
        data = STAMP.pack(self.number, self.mount, mapped, self.changes) * ((end - start) // STAMP.size)
        with self.team.locked(start, end, True), self.guard(start, end, not mapped):
            if mapped:
                self.memory[start:end] = data
            elif os.pwrite(self.fd, data, start) != len(data):
                raise AssertionError(f"a short write to {self.path}")
            self.team.twin[start:end] = data

    def verify(self, start: int, end: int, mapped: bool) -> None:
        with self.team.locked(start, end, False), self.guard(start, end, False):
            found = self.memory[start:end] if mapped else os.pread(self.fd, end - start, start)
            if wrong := self.team.mismatch(found, start, end):
                raise AssertionError(f"a {'load from' if mapped else 'read of'} {self.path} finds {wrong}")

    def verify_cached(self) -> None:
        """Any other access could take the lease, and so drop stale pages unseen."""
        state = ctypes.c_ubyte()
        for start in range(BALLAST, END, PAGE):
            if LIBC.mincore(ctypes.byref(ctypes.c_char.from_buffer(self.memory, start)), PAGE, ctypes.byref(state)) != 0:
                raise OSError(ctypes.get_errno(), "mincore", self.path)
            if state.value & 1:
                self.verify(start, start + PAGE, True)

    def disturb(self) -> None:
        """Changes no byte, but writes pages back or drops them."""
        match self.dice.randrange(6):
            case 0:
                self.memory.flush()
            case 1:
                os.fsync(self.fd)
            case 2:
                os.fstat(self.fd)
            case 3:
                self.memory.madvise(mmap.MADV_DONTNEED)
            case 4:
                os.posix_fadvise(self.fd, 0, 0, os.POSIX_FADV_DONTNEED)
            case _:
                self.close()
                self.open()

    def share(self) -> tuple[int, int]:
        """The bytes that this worker uses in a burst. Known: overlapping writes of `parallel` mounts have no order."""
        if not self.rules.parallel:
            return BALLAST, END
        cuts = self.team_dice.sample(range(BALLAST + STAMP.size, END, STAMP.size), self.team.barrier.parties - 1)
        shares = list(itertools.pairwise([BALLAST, *sorted(cuts), END]))
        self.team_dice.shuffle(shares)
        return shares[self.number]

    def some_range(self, low: int, high: int) -> tuple[int, int]:
        """The kernel writes whole pages and parts of pages in different ways, so both must occur."""
        unit = self.dice.choice([STAMP.size, PAGE])
        start = self.dice.randrange(low, high) // unit * unit
        return max(low, start), min(high, start + unit * self.dice.randint(1, self.dice.choice([2, 3 * PAGE // unit])))

    def burst(self) -> None:
        share = self.share()
        time.sleep(self.dice.random() / 100)  # a random start, so that bursts meet each stage of a recall
        for _ in range(self.dice.choice([1, 1, 3, 30])):
            action = self.dice.choice([self.change, self.change, self.change, self.verify])
            action(*self.some_range(*share), self.dice.random() < 0.3)
            if self.dice.random() < 0.1:
                self.disturb()

    def run(self, deadline: float) -> None:
        """Works in rounds, because the next change of the lease would hide most faults of a recall."""
        self.open()
        meet = self.team.barrier.wait
        with contextlib.suppress(threading.BrokenBarrierError):
            while True:  # at least one round, even if the start took until the deadline
                if meet() == 0 and self.dice.random() < 0.8:
                    self.memory[:BALLAST:PAGE] = self.memory[END::PAGE] = bytes(BALLAST // PAGE)
                meet()
                self.burst()
                meet()
                self.verify_cached()
                meet()
                self.verify(BALLAST, END, self.dice.random() < 0.5)
                if time.monotonic() >= deadline:
                    break
        self.close()

    def main(self, deadline: float) -> None:
        try:
            self.run(deadline)
        finally:
            self.team.barrier.abort()  # ends the team


def contend(mounts: list[str], seconds: float, rules: Rules, say: Callable[[str], None] = print) -> list[str]:
    """Returns the problems."""
    say(f"pages, seed {rules.seed}: {sum(TEAMS)} workers on {len(mounts)} mount(s)")
    deadline, teams, processes = time.monotonic() + seconds, {}, []
    for file, size in enumerate(TEAMS):
        name = f"pages-{os.getpid()}-{file}"
        with open(os.path.join(mounts[0], name), "wb") as new:
            new.truncate(SIZE)
        teams[name] = Team(file, size)
        for number in range(size):
            mount = (file + number) % len(mounts)
            worker = Worker(os.path.join(mounts[mount], name), teams[name], number, mount, rules)
            processes.append(FORK.Process(target=worker.main, args=[deadline], name=f"worker {number} of {name}"))
            processes[-1].start()
    problems = []
    for process in processes:
        process.join(max(0, deadline + HANG_SECONDS - time.monotonic()))
        if process.exitcode != 0:
            problems.append(f"{process.name} " + ("hangs" if process.is_alive() else f"ended with {process.exitcode}"))
            process.kill()
    for name, team in teams.items() if not problems else []:
        for path in (os.path.join(mount, name) for mount in mounts):
            with open(path, "rb") as stored:
                if wrong := team.mismatch(stored.read(), 0, SIZE):
                    problems.append(f"afterwards, {path} has {wrong}")
        if not problems:
            os.unlink(os.path.join(mounts[0], name))
    return problems


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mounts", nargs="+", metavar="DIR")
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--seed", default=str(random.randrange(1 << 32)))
    parser.add_argument("--unguarded", action="store_true", help="also use a page while the same mount writes to it")
    parser.add_argument("--parallel", action="store_true", help="for mounts with that option")
    options = parser.parse_args()
    failures = contend(options.mounts, options.seconds, Rules(options.seed, not options.unguarded, options.parallel))
    print("\n".join(failures) or "ok")
    sys.exit(1 if failures else 0)
