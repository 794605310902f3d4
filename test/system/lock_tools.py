"""Controls the processes of lock_agent.py."""
import os
import select
import signal
import subprocess
import sys

from harness import check, eventually

AGENT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "lock_agent.py")
AT_ONCE = 30.0  # for what needs no timer, whatever the machine is busy with
F_SETLKW, FLOCK = 72, 73  # system calls

barriers = {}  # an agent on each mount that takes no locks


class Agent:
    def __init__(self, mount, path="f"):
        self.mount = mount
        self.process = subprocess.Popen([sys.executable, "-S", AGENT], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if path:
            self("open", "f", os.path.join(mount, path))

    def start(self, *words):
        self.process.stdin.write((" ".join(map(str, words)) + "\n").encode())
        self.process.stdin.flush()

    def answer(self, seconds=AT_ONCE):
        """The result, and when it was there."""
        ready, _, _ = select.select([self.process.stdout], [], [], seconds)
        check(ready, f"an agent on {self.mount} answers within {seconds} s")
        words = self.process.stdout.readline().split()
        check(len(words) == 2, f"an agent on {self.mount} has ended")
        return words[0].decode(), float(words[1])

    def silent(self):
        return not select.select([self.process.stdout], [], [], 0)[0]

    def __call__(self, *words):
        self.start(*words)
        return self.answer()[0]

    def waits(self, *words):
        """Starts a request that has to wait; returns when it does."""
        self.start(*words, "wait")

        def asleep():
            with open(f"/proc/{self.process.pid}/syscall", encoding="ascii") as f:
                call = f.read().split()[0]
            with open(f"/proc/{self.process.pid}/stat", encoding="utf-8") as f:
                state = f.read().rsplit(")", 1)[1].split()[0]
            return not self.silent() or (call in (str(F_SETLKW), str(FLOCK)) and state in "SD")
        eventually(asleep, "the request sleeps")
        if self.mount not in barriers:
            barriers[self.mount] = Agent(self.mount, "barrier")
        other = barriers[self.mount]
        check(other("test", "f", "w") == "free", "the mount's requests are answered in order")
        check(self.silent(), f"{words} waits")

    def end(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()

    def __enter__(self):
        return self

    def __exit__(self, *what):
        if self.process.poll() is None:
            self.end()
