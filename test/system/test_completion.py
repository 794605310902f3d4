#!/usr/bin/env python3
"""The Tab key in real shells: commands, options, paths, and the names that only the cluster knows."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import pathlib
import pty
import re
import select
import signal
import time

from harness import CAIRN, Cluster, check, need, say, sh, write

SCRIPTS = pathlib.Path(__file__).resolve().parents[2] / "packaging/completion"
HOSTILE = "x y'$(touch hacked):\\*"  # any user can give a snapshot such a name
SHELLS = {
    "bash": (["bash", "--norc", "-i"], f"source {SCRIPTS}/cairn.bash"),
    "zsh": (["zsh", "-f", "-i"],
            "bindkey -e; unsetopt auto_remove_slash; fpath=(~/functions $fpath); autoload compinit; compinit -u -D"),
    "fish": (["fish", "--no-config", "-i"], f"set fish_autosuggestion_enabled 0; source {SCRIPTS}/cairn.fish"),
}
# What is typed, and the last word after the Tab key. The shell's home is the cluster's directory.
CASES = [
    ("cairn stat", "stat"), ("cairn snapshot roll", "rollback"), ("cairn osd rebalance p", "pause"),
    ("cairn status --data ~/data --ch", "--check"), ("cairn cache wa", "warm"),
    ("cairn key create k f --role re", "read-only"), ("cairn key create k f --role=re", "--role=read-only"),
    ("cairn mount -o batch,strictl", "batch,strictlocks"), ("cairn mount -o local_u", "local_user="),
    ("cairn config set osd.recovery_l", "osd.recovery_limit"),
    ("cairn stat 'my dir'/no", "my dir/notes"), ("cairn trash set my\\ dir/", "my dir/sub/"),
    ("cairn status --data=my", "--data=my dir/"), ("cairn pool create my", "my"),
    ("cairn pool rm --data ~/data fa", "fast"), ("cairn find . --data=~/data --pool default,f", "default,fast"),
    ("cairn snapshot rollback my\\ dir x", HOSTILE), ("cairn snapshot send 'my dir'@mo", "my dir@monday"),
    ("cairn snapshot send my\\ dir@x", f"my dir@{HOSTILE}"), ("cairn snapshot rm my\\ dir 'mo", "monday"),
    ("cairn volume clone --data ~/data vm1@@G", "vm1@@GMT-1"),
    ("cairn snapshot send .volumes@@G", ".volumes@@GMT-1"),
]


class Shell:
    def __init__(self, command: list[str], setup: str) -> None:
        self.pid, self.terminal = pty.fork()
        if self.pid == 0:
            os.chdir(c.mount)
            os.execvpe(command[0], command, {"HOME": c.root, "TERM": "xterm", "LANG": "C.UTF-8",
                                             "PATH": f"{os.path.dirname(os.path.abspath(CAIRN))}:{os.environ['PATH']}"})
        self.words(f"{setup}; printf '<%s>' ready end\n")

    def words(self, keys: str) -> list[str]:
        """Requires: the keys run a command that prints its words in angle brackets, and "end" as the last."""
        os.write(self.terminal, keys.encode())
        shown = b""
        while b"<end>" not in shown:
            check(select.select([self.terminal], [], [], 60)[0], f"the shell answers {keys!r}: {shown!r}")
            shown += os.read(self.terminal, 65536)
        return re.findall(r"<([^<>]*)>", shown[:shown.index(b"<end>")].decode(errors="replace"))

    def completed(self, line: str) -> str:
        return self.words(f"{line}\t\x05 end\x01printf '<%s>' \n")[-1]

    def close(self) -> None:
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)
        os.close(self.terminal)


def offered(line: str, cwd: str = "") -> list[str]:
    return [row.split("\t")[0] for row in sh([CAIRN, "__complete", f"cairn {line}"], cwd=cwd or c.mount).splitlines()[1:]]


def shells() -> None:
    os.mkdir(f"{c.root}/functions")
    os.symlink(SCRIPTS / "cairn.zsh", f"{c.root}/functions/_cairn")
    for name, (command, setup) in SHELLS.items():
        say(name)
        shell = Shell(command, setup)
        try:
            wrong = [(line, got) for line, wanted in CASES if (got := shell.completed(line)) != wanted]
        finally:
            shell.close()
        check(not wrong, f"{name} completes {wrong}")
        check(not os.path.exists(f"{c.mount}/hacked"), "a name is never run")


def names() -> None:
    say("each kind of name comes from the cluster")
    c.admin("key", "create", "laptop", f"{c.root}/laptop.key")
    osd = c.status()["osds"][0]
    for command, wanted in [("volume export", ["vm1"]), ("volume clone vm1", []), ("key revoke", ["laptop"]),
                            ("osd out", ["1"]), ("osd maintenance begin 1", ["1"]), ("mds rm", ["1"]),
                            ("pool migrate fast", ["default", "fast"])]:
        got = offered(f"{command} --data {c.data} ")
        check([word for word in got if not word.startswith("-")] == wanted, f"{command}: {got}")
    check(offered(f"osd out --data {c.data} --host ") == [osd["host"]], "hosts")
    check(offered(f"osd out --data {c.data} --rack ") == [], "no OSD has a rack")
    check(any(word.isdigit() for word in offered(f"client evict --data {c.data} ")), "clients")
    check(offered("snapshot send 'my dir@x' --since m") == ["monday"], "older snapshots")
    for command, rest in [("clone", "vm1@"), ("backup", "vm1@"), ("diff", "vm1@own --since ")]:
        got = offered(f"volume {command} --data {c.data} {rest}", c.root)
        check(got == ["@GMT-1", "own"], f"{command}: {got}")
    check(offered("snapshot rm 'my dir' z") == [], "names that a terminal cannot show are left out")
    for line in ('"x', "'x", "x\\"):  # bash would insert the name with the wrong quotes, and run a part of it
        check(offered(f"snapshot rm 'my dir' {line}") == [], f"no name that needs quotes follows {line}")
    check(offered("snapshot rm 2>/dev/null 'my dir' < in ") == ["monday", HOSTILE], "no name looks like an option or a home")
    check(sh([CAIRN, "__complete", "cairn snapshot send d@s >st"]) == "files\t\tst\n", "redirections take files")
    check("--size" in offered("quota set --s"), "options in groups")
    check(offered("no such --thing=") == [] and offered("rm -- -") == [], "nonsense gets no offer")


def silent_cluster() -> None:
    say("a cluster that hangs does not hang the shell")
    c.kill("mds", signal.SIGSTOP)
    try:
        began = time.monotonic()
        # The killed listing ends a moment later. In the mount, its working directory would block the unmount.
        check(offered(f"volume rm --data {c.data} ", c.root) == [] and time.monotonic() - began < 4.5, "nothing is offered")
    finally:
        c.kill("mds", signal.SIGCONT)


need(*SHELLS)
with Cluster("completion", osds=1, replicas=1, osd_size="512MiB") as c:
    os.makedirs(f"{c.mount}/my dir/sub")
    write(f"{c.mount}/my dir/notes", b"")
    for snapshot in ("monday", HOSTILE, "--force", "~root", "z\n\x1b[31m", os.fsdecode(b"z\xe9")):
        os.mkdir(f"{c.mount}/my dir/.snap/{snapshot}")
    c.admin("pool", "create", "fast", "--replicas", "1")
    c.admin("volume", "create", "vm1", "1MiB")
    write(f"{c.mount}/vm1", b"")
    for path, snapshot in [(".volumes", "@GMT-1"), (".volumes/vm1", "own"), ("vm1", "other")]:
        c.cairn("snapshot", "create", f"{c.mount}/{path}", snapshot)
    shells()
    names()
    silent_cluster()
