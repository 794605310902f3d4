"""A QEMU process with shared memory, a monitor and a line-based socket, for the tests of block volumes."""
import atexit
import json
import os
import socket
import subprocess
from typing import Any, TextIO

from harness import check, eventually


class Qemu:
    """`options` may use the character device `lines`; `self.lines` is its other end."""

    def __init__(self, memory_mib: int, options: list[str]) -> None:
        self.memory_fd = os.memfd_create("guest")
        os.ftruncate(self.memory_fd, memory_mib << 20)
        (monitor, its_monitor), (lines, its_lines) = socket.socketpair(), socket.socketpair()
        self.errors = os.memfd_create("errors")
        with its_monitor, its_lines:
            self.process = subprocess.Popen(
                ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-m", str(memory_mib), "-machine", "pc,memory-backend=ram",
                 "-object", f"memory-backend-file,id=ram,share=on,size={memory_mib}M,mem-path=/proc/self/fd/{self.memory_fd}",
                 "-chardev", f"socket,id=monitor,fd={its_monitor.fileno()}", "-mon", "monitor,mode=control",
                 "-chardev", f"socket,id=lines,fd={its_lines.fileno()}", *options],
                pass_fds=[self.memory_fd, its_monitor.fileno(), its_lines.fileno()], stderr=self.errors)
        atexit.register(self.process.kill)
        monitor.settimeout(120)
        lines.settimeout(300)
        self.monitor: TextIO = monitor.makefile("rw")
        self.lines: TextIO = lines.makefile("rw", errors="replace")
        check(self.monitor.readline(), f"QEMU starts: {self.stderr()}")
        self.ask("qmp_capabilities")

    def stderr(self) -> str:
        return os.pread(self.errors, 1 << 16, 0).decode(errors="replace")

    def ask(self, command: str, **arguments: object) -> Any:
        print(json.dumps({"execute": command, "arguments": arguments}), file=self.monitor, flush=True)
        while True:
            line = self.monitor.readline()
            check(line, f"QEMU answers {command}: {self.stderr()}")
            if "event" not in (reply := json.loads(line)):
                check("return" in reply, f"{command}: {reply}")
                return reply["return"]

    def await_migration(self) -> None:
        def reached() -> bool:
            now = self.ask("query-migrate")
            check(now.get("status") != "failed", f"the migration goes on: {now} {self.stderr()}")
            return bool(now.get("status") == "completed")
        eventually(reached, "the migration ends", 120)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def vhost_options(printed: str, more: str = "") -> list[str]:
    """The options in the output of `cairn volume export --vhost`. `more` is appended to the device's properties."""
    line = next(line for line in printed.splitlines() if line.startswith("QEMU:"))
    return (line.removeprefix("QEMU:") + more).split()
