"""A load for tests of a group of metadata servers: it notices lost, repeated and stale changes."""
import fcntl
import multiprocessing
import os
import threading
import time

from harness import check, eventually, write


class Chain:
    """Two mounts take turns to rename one file from N to N+1 and to write N+1 into it. Each must see the other's step.
    The first mount holds a lock all the time."""

    def __init__(self, first: str, second: str) -> None:
        self.directories = [f"{first}/chain", f"{second}/chain"]
        self.steps = 0
        self.longest = 0.0
        self.error: Exception | None = None
        self.stopped = False
        os.mkdir(self.directories[0])
        write(f"{first}/chain/0", b"0")
        # The steps run in another process. A command that the test starts would otherwise inherit a file with unsaved
        # data, and closing that file waits for the cluster, which may be waiting for that command.
        self.worker = multiprocessing.get_context("fork").Pool(1)
        self.lock = os.open(f"{first}/chain.lock", os.O_CREAT | os.O_RDWR)
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    @staticmethod
    def step(directory: str, n: int) -> None:
        check(os.listdir(directory) == [str(n)], f"step {n} is visible")
        os.rename(f"{directory}/{n}", f"{directory}/{n + 1}")
        with open(f"{directory}/{n + 1}", "rb") as f:
            check(f.read() == b"%d" % n, f"the data of step {n} is visible")
        write(f"{directory}/{n + 1}", b"%d" % (n + 1))

    def run(self) -> None:
        try:
            while not self.stopped:
                begun = time.monotonic()
                self.worker.apply(self.step, (self.directories[self.steps % 2], self.steps))
                self.longest = max(self.longest, time.monotonic() - begun)
                self.steps += 1
        except (OSError, AssertionError) as error:
            self.error = error

    def goes_on(self) -> float:
        """Waits for some steps. Returns the seconds of the longest step since the last call."""
        wanted = self.steps + 5
        eventually(lambda: self.error or self.steps >= wanted, "the load goes on", 60)
        check(self.error is None, f"the load failed: {self.error}")
        longest, self.longest = self.longest, 0.0
        return longest

    def end(self) -> None:
        self.goes_on()
        self.stopped = True
        self.thread.join()
        self.worker.close()
        self.worker.join()
        check(self.error is None, f"the load failed: {self.error}")
        with open(self.directories[1] + ".lock", "rb") as f:
            try:
                fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
                check(False, "the lock has survived")
            except BlockingIOError:
                os.close(self.lock)
