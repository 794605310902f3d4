#!/usr/bin/env python3
"""`cairn top --by` names the users, processes, jobs, files and directories that load two mounts."""
import contextlib
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import CAIRN, SHORT_LEASE, Cluster, check, eventually, say, sh, skip, write

READER, SWARM = 4201, 4202
NAME = "red\x1b[31m"


def start(stack, uid, directory, *command):
    process = stack.enter_context(subprocess.Popen(command, cwd=directory, user=uid, start_new_session=True))
    stack.callback(os.killpg, process.pid, 9)
    return process


def shows_the_load(c, readers):
    def top(by):
        rows = json.loads(c.admin("top", "--by", by, "--sort", "read", "--interval", "1", "--json"))["rows"]
        return [row for row in rows if row["kind"] == "named"]

    with ThreadPoolExecutor(6) as pool:
        text = pool.submit(c.admin, "top", "--by", "file", "--interval", "1")
        users, processes, jobs, files, dirs = pool.map(top, ("user", "process", "job", "file", "dir"))
    # On a busy machine, a report can miss the interval.
    if {row["pid"] for row in processes[:2]} != readers or min(map(len, (users, files, dirs))) < 2:
        return False
    check([row["uid"] for row in users[:2]] == [READER, SWARM], f"one row for each user: {users}")
    check(0 < users[0]["read_bytes_per_sec"] < 512.1 * users[0]["ops_per_sec"], f"reads of 512 bytes: {users}")
    check(users[1]["metadata_ops_per_sec"] == users[1]["ops_per_sec"], f"touch sends only metadata requests: {users}")
    check(processes[0]["name"] == "dd", f"the program: {processes[0]}")
    check(files[0]["name"] == f"/data/{NAME}", f"a file that was open before the watch: {files}")
    check([row["name"] for row in dirs[:2]] == ["/data", "/swarm"], f"the directories: {dirs}")
    check("\x1b" not in text.result(), "control characters are escaped")
    return jobs and "/data/red\\x1b" in text.result()


def written_directories(c):
    rows = json.loads(c.admin("top", "--by", "dir", "--interval", "1", "--json"))["rows"]
    return [row["name"] for row in rows if row["kind"] == "named" and row["written_bytes_per_sec"] > 0]


def main():
    if os.geteuid() != 0:
        skip("only root can run programs as other users")
    with Cluster("top", osds=1, replicas=1, settings=SHORT_LEASE) as c, contextlib.ExitStack() as stack:
        second = f"{c.root}/second"
        sh(["mkdir", "-m", "777", second, f"{c.mount}/data", f"{c.mount}/swarm"])
        c.cairn("mount", "-o", "batch", c.status()["mds"][0]["addr"], second)
        stack.callback(eventually, lambda: subprocess.run(["umount", second]).returncode == 0, "the unmount")
        write(f"{c.mount}/data/{NAME}", b"")
        os.truncate(f"{c.mount}/data/{NAME}", 1 << 40)

        say("two readers, and a swarm of short processes")
        readers = {start(stack, READER, f"{mount}/data", "dd", f"if={NAME}", "of=/dev/null", "iflag=direct").pid
                   for mount in (c.mount, second)}
        start(stack, SWARM, f"{c.mount}/swarm", "sh", "-c", "while touch $(seq 99); do :; done")
        eventually(lambda: shows_the_load(c, readers), "all tables show the load")

        say("an open file moves to another directory")
        os.mkdir(f"{c.mount}/moved")
        with open(f"{c.mount}/data/log", "wb") as log:
            os.rename(log.name, f"{c.mount}/moved/log")
            writer = stack.enter_context(subprocess.Popen(["dd", "if=/dev/zero", "bs=1"], stdout=log))
            stack.callback(writer.kill)
        eventually(lambda: written_directories(c) == ["/moved"], "its writes count for the new directory")

        say("a monitor key sees no names")
        c.admin("key", "create", "watcher", f"{c.root}/key", "--role", "monitor")
        run = subprocess.run([CAIRN, "top", "--by", "file", "--data", c.data, "--key", f"{c.root}/key"],
                             capture_output=True, text=True)
        check(run.returncode == 1 and not run.stdout and "admin" in run.stderr, f"refused: {run}")


main()
