"""Cases for a key-value view, through two mounts and through the gateway."""
import concurrent.futures
import errno
import os
import signal
import socket
import subprocess

from harness import alive, check, eventually, sh
from view_tools import (allowed, another_mount, bash, equal, fails, gateway_command, last_refusal, lines, read,
                        redis_gateway, save)


def version(file):
    return int(os.getxattr(file, "user.cairn.version"))


def each_file_is_a_key(a, b):
    bash(a, "echo one > k; echo two >> k; sed -i s/one/1/ k; vim -Nes -u NONE -i NONE -c '%s/two/2/' -c wq k")
    bash(a, "touch empty; test -e empty; cp k copy; mv copy moved")
    equal({name: read(f"{b}/{name}") for name in os.listdir(b)}, {"k": b"1\n2\n", "empty": b"", "moved": b"1\n2\n"})
    large = os.urandom(1 << 20)
    with open(f"{b}/k", "rb") as old:
        save(f"{a}/k", large)
        equal((old.read(), os.fstat(old.fileno()).st_size), (b"1\n2\n", 4))
        check(version(old.fileno()) < version(f"{b}/k"), "an open file keeps its version")
    fails("EFBIG", save, f"{a}/k", large + b"!")
    last_refusal(b, "1 MiB")
    equal(read(f"{b}/k"), large)
    equal(lines(f"{b}/.changes.jsonl")[-1]["seq"], version(f"{b}/k"))
    fails("EPERM", os.mkdir, f"{a}/directory")
    fails("EPERM", os.chmod, f"{a}/k", 0o600)


def a_rename_keeps_the_right_value(a, b):
    for leftover in (True, False):
        if leftover:
            save(f"{a}/temporary", b"left over")
        with open(f"{a}/temporary", "wb" if leftover else "xb", buffering=0) as f:
            f.write(b"1")
            os.rename(f"{a}/temporary", f"{a}/target")
            f.write(b"2")
        equal((os.path.exists(f"{b}/temporary"), read(f"{b}/target")), (False, b"12"))
    bash(a, "exec 3>>target; rm target; printf 12 >target; mv target kept; echo late >&3; exec 3>&-; mv kept target")
    with open(f"{a}/target", "wb", buffering=0) as f:
        f.write(b"1")
        os.rename(f"{a}/target", f"{a}/target~")
        equal(read(f"{b}/target~"), b"12")
        f.write(b"2")
    bash(a, "truncate -s 2M .large; if mv .large target; then false; fi; rm .large")
    equal(read(f"{b}/target"), b"12")


def an_open_without_a_write_keeps_a_newer_value(a, b):
    for redirection, value in (("<>", "new"), (">", "newer"), (">>", "newest")):
        bash(a, f"[ {value} != newest ] || rm idle; exec 3{redirection} idle; echo {value} > {b}/idle; exec 3>&-")
        equal(read(f"{a}/idle"), f"{value}\n".encode())
    bash(a, ": > idle")
    equal(read(f"{a}/idle"), b"")
    with open(f"{a}/idle", "wb") as f:
        save(f"{b}/idle", b"earlier")
        f.truncate(0)
    equal(read(f"{b}/idle"), b"")


def appends_through_a_readable_file_lose_no_other_append(a, b):
    save(f"{a}/list", b"0")
    with open(f"{a}/list", "a+b", buffering=0) as f:
        for other, own in ((b"1", b"2"), (b"3", b"4")):
            save(f"{b}/list", other, "ab")
            f.write(own)
            os.fsync(f.fileno())
        equal((read(f"{b}/list"), os.pread(f.fileno(), 9, 0)), (b"01234", b"024"))
        f.truncate(1)
        f.write(b"5")
    equal(read(f"{b}/list"), b"05")


def no_write_succeeds_after_a_failed_append(a, b):
    for access in (os.O_WRONLY, os.O_RDWR):
        save(f"{a}/journal", b"0")
        fd = os.open(f"{a}/.if/fence=0/journal", access | os.O_APPEND)
        os.write(fd, b"1")
        save(f"{b}/fence", b"up")
        fails("ESTALE", os.fsync, fd)
        os.remove(f"{b}/fence")
        fails("ESTALE", os.write, fd, b"2")
        fails("ESTALE", os.close, fd)
        equal(read(f"{b}/journal"), b"0")


def a_version_fences_the_former_holder_of_a_lock(a, b):
    with open(f"{a}/.ttl/1h/lock", "xb", buffering=0) as lock:
        fails("EEXIST", save, f"{b}/lock", b"b", "xb")
        lock.write(b"a")
        os.fsync(lock.fileno())
        token = version(lock.fileno())
    check(3000 < int(os.getxattr(f"{b}/lock", "user.cairn.ttl")) <= 3600, "the lock has its time to live")
    save(f"{a}/.if/lock={token}/work", b"first")
    late = os.open(f"{a}/.if/lock={token}/work", os.O_WRONLY | os.O_TRUNC)
    os.write(late, b"late")
    os.setxattr(f"{a}/lock", "user.cairn.ttl", b"1ms")
    eventually(lambda: not os.path.exists(f"{b}/lock"), "the lock expires")
    equal(lines(f"{a}/.changes.jsonl")[-1]["op"], "expire")
    save(f"{b}/.if/lock=0/lock", b"b")
    check(version(f"{a}/lock") > token, "the next token is larger")
    fails("ESTALE", os.close, late)
    fails("ESTALE", os.remove, f"{a}/.if/lock={token}/lock")
    equal((read(f"{b}/work"), read(f"{a}/lock")), (b"first", b"b"))


def conditional_writes_lose_no_update(a, b):
    def count(mount):
        done = 0
        while done < 8:
            with open(f"{mount}/n", "rb") as f:
                value, seen = int(f.read()), version(f.fileno())
            try:
                save(f"{mount}/.if/n={seen}/n", value + 1)
                done += 1
            except OSError as error:
                equal(error.errno, errno.ESTALE)
    save(f"{a}/n", 0)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(count, [a, b, a, b]))
    equal(read(f"{a}/n"), b"32")


def a_later_open_does_not_raise_the_version_of_a_file(a, b):
    save(f"{a}/pinned", b"old")
    with open(f"{a}/pinned", "r+b") as f:
        seen = version(f.fileno())
        save(f"{b}/pinned", b"newer")
        equal(read(f"/proc/self/fd/{f.fileno()}"), b"newer")  # as if the commit came between a lookup and its open
        equal((f.read(), version(f.fileno())), (b"old", seen))


def keys_have_the_acl_of_their_view(a, b):
    def rights(mount, *user):
        return [allowed(mount, script, *user) for script in ("cat k", "/bin/echo 2 > k")]
    bash(a, "echo 1 > k; chgrp 50 .; chmod 750 .; setfacl -m u:1234:rwx .")
    for mount in (a, b):
        equal((rights(mount, 1235, 50), rights(mount, 1234)), ([True, False], [True, True]))
    equal(bash(a, "sed -i s/2/3/ k 2>&1; cat k"), "3\n")
    for change, wanted in (("setfacl -m u:1234:rx,g::rwx .", [True, False]), ("setfacl -m u:1234:rwx .", [True, True]),
                           ("chmod g-w .", [True, False])):
        bash(a, change)
        equal((change, rights(a, 1234), rights(b, 1234)), (change, wanted, wanted))
    bash(a, "setfacl -b .; chmod 755 .")


CASES = [each_file_is_a_key, keys_have_the_acl_of_their_view, an_open_without_a_write_keeps_a_newer_value,
         appends_through_a_readable_file_lose_no_other_append, a_version_fences_the_former_holder_of_a_lock,
         no_write_succeeds_after_a_failed_append, conditional_writes_lose_no_update, a_rename_keeps_the_right_value,
         a_later_open_does_not_raise_the_version_of_a_file]


def the_end_of_a_mount_commits_only_closed_keys(cluster, a):
    save(f"{a}/last", b"old")
    with another_mount(cluster, "forced") as mount:
        process = int(sh(["pgrep", "-nf", mount]))
        key = os.open(f"{mount}/kv/last", os.O_WRONLY | os.O_TRUNC)
        os.close(os.dup(key))  # as a shell does before it starts the command
        subprocess.run(["umount", "-f", mount], capture_output=True, check=False)
        eventually(lambda: not alive(process), "the process of the mount ends")
        fails("ENOTCONN", os.close, key)
    equal(read(f"{a}/last"), b"old")
    # A socket holds the last reference to the file, so that the RELEASE is sent while the mount cannot read it.
    sender, holder = socket.socketpair()
    with another_mount(cluster, "lazy") as mount, sender, open(f"{mount}/kv/last", "wb") as key:
        process = int(sh(["pgrep", "-nf", mount]))
        socket.send_fds(sender, [b"."], [key.fileno()])
    os.kill(process, signal.SIGSTOP)
    holder.close()
    with another_mount(cluster, "next"):  # it usually gets the same device number
        os.kill(process, signal.SIGCONT)
        eventually(lambda: not alive(process), "the process of the mount ends")
    equal(read(f"{a}/last"), b"")


def the_end_of_a_mount_does_not_cancel_a_last_line(cluster):
    cluster.cairn("view", "create", "timeseries", f"{cluster.mount}/series")
    with another_mount(cluster, "lazy") as mount:
        process = int(sh(["pgrep", "-nf", mount]))
        lines_in = os.open(f"{mount}/series/input.prom", os.O_WRONLY | os.O_APPEND)
    os.write(lines_in, b"up 1")
    os.close(lines_in)
    eventually(lambda: not alive(process), "the process of the mount ends")
    check(os.path.exists(f"{cluster.mount}/series/up"), "the line without a newline is stored")
    cluster.cairn("view", "rm", "--delete", f"{cluster.mount}/series")


# Requests, and the lines of their replies. Of an error only the beginning counts.
DIALOGUE = [
    ("SET s 1 XX", "$-1"), ("SET s 1 NX EX 1000", "+OK"), ("set s 2 nx", "$-1"), ("SET s 2 NX XX", "-ERR syntax"),
    ("INCR s", ":2"), ("PERSIST s", ":1"), ("TTL s", ":-1"), ("TTL none", ":-2"), ("SET s 1 PX 0", "-ERR invalid"),
    ("MSET a/b x .c 9223372036854775807", "+OK"), ("INCR a/b", "-ERR value"), ("INCR .c", "-ERR increment"),
    ("MGET s none", "*2|$1|2|$-1"), ("EXISTS s s none", ":2"), (f"MSET s 5 {'k' * 256} 1", "-ERR a key"),
    ("SET s 3 IFEQ 9", "$-1"), ("DELIFEQ s 9", ":0"), ("GETDEL s", "$1|2"), ("DEL s", ":0"), ("GET", "-ERR wrong"),
    ("MULTI", "+OK"), ("SETEX t 50 v", "+QUEUED"), ("TTL t", "+QUEUED"), ("EXEC", "*2|+OK|:50"),
    ("WATCH t", "+OK"), ("EXPIRE t 0", ":1"), ("MULTI", "+OK"), ("SET t w", "+QUEUED"), ("EXEC", "*-1"),
    ("KEYS [a-b]?b*", "*1|$3|a/b"), ("GET from-file", "$1|f"), ("SELECT 1", "-ERR DB"), ("LPUSH l 1", "-ERR unknown"),
]


def redis_clients(cluster, path, files):
    wrong = subprocess.run(gateway_command(cluster, "/"), capture_output=True, text=True, check=False)
    check(wrong.returncode == 1 and "not a key-value view" in wrong.stderr, wrong.stderr)
    save(f"{files}/from-file", b"f")
    with redis_gateway(cluster, path) as (daemon, port, token), socket.create_connection(("127.0.0.1", port)) as peer:
        dialogue = [("PING", "-NOAUTH"), ("AUTH wrong", "-WRONGPASS"), ("SET s 1", "-NOAUTH"), ("MULTI", "-NOAUTH"),
                    ("HELLO 3", "-NOAUTH"), (f"AUTH {token}", "+OK"), *DIALOGUE]
        peer.sendall("".join(f"{request}\r\n" for request, _ in dialogue).encode())
        replies = peer.makefile()
        for request, reply in dialogue:
            for wanted in reply.split("|"):
                line = replies.readline().strip()
                equal((request, line[:len(wanted)] if wanted[0] == "-" else line), (request, wanted))
        equal(sorted(os.listdir(files)), ["%2Ec", "a%2Fb", "from-file"])
        cluster.cairn("readonly", "set", files)
        peer.sendall(b"STRLEN from-file\r\nSET from-file longer\r\nSTRLEN from-file\r\n")
        equal([replies.readline()[:4] for _ in range(3)], [":1\n", "-ERR", ":1\n"])
        cluster.cairn("readonly", "unset", files)
        target = f"-h 127.0.0.1 -p {port} -a {token}"
        sh(f"redis-benchmark {target} -q -c 10 -n 200 -r 50 -t set,get")
        sh(f"redis-benchmark {target} -q -c 10 -n 200 incr counter")
        equal((read(f"{files}/counter"), sh(f"redis-cli -3 {target} get counter")), (b"200", "200\n"))
        equal(sorted(sh(f"redis-cli {target} --scan --pattern 'key:*'").split()), sorted(bash(files, "ls key:*").split()))
        daemon.terminate()
        equal(daemon.wait(60), 0)


def redis_follows_its_path(cluster):
    top = f"{cluster.mount}/service"
    os.mkdir(top)
    cluster.cairn("view", "create", "kv", f"{top}/state")
    with redis_gateway(cluster, "/service/state") as (daemon, port, token), socket.create_connection(("127.0.0.1", port)) as peer:
        replies = peer.makefile()

        def ask(*requests):
            peer.sendall("".join(f"{request}\r\n" for request in requests).encode())
            return [replies.readline().split()[0] for _ in requests]
        equal(ask(f"AUTH {token}", "SET old 1", "WATCH absent"), ["+OK"] * 3)
        os.rename(f"{top}/state", f"{top}/state.old")
        cluster.cairn("view", "create", "kv", f"{top}/state")
        equal(ask("EXISTS old", "MULTI", "DEL absent", "EXEC", "SET new 1"), [":0", "+OK", "+QUEUED", "*-1", "+OK"])
        equal((os.listdir(f"{top}/state.old"), os.listdir(f"{top}/state")), (["old"], ["new"]))
        os.rename(top, f"{top}.old")
        equal(ask("SET lost 1"), ["-ERR"])
        os.rename(f"{top}.old", top)
        equal(ask("EXISTS new lost"), [":1"])
        daemon.terminate()
        equal(daemon.wait(60), 0)
    for name in ("state", "state.old"):
        cluster.cairn("view", "rm", "--delete", f"{top}/{name}")
    os.rmdir(top)
