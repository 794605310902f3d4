"""How applications.py loads and checks each application. The working directory is local scratch space."""
# mypy: allow-untyped-calls
import base64
import contextlib
import http.client
import importlib
import itertools
import json
import os
import random
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from harness import check, eventually, reserved_port, sh

Records = dict[int, str]
PATIENCE = 180  # seconds
mounts: list[str] = []  # filled by applications.py
ETCD_PORT, ETCD_PEER_PORT = reserved_port(), reserved_port()


def value(n: int) -> str:
    return random.Random(n).randbytes(2000).hex()


def run(*command: str, **more: Any) -> str:
    return str(sh(command, timeout=PATIENCE, **more))


def records(lines: str) -> Records:
    return {int(words[0]): words[-1] for words in map(str.split, lines.splitlines())}


@contextlib.contextmanager
def server(command: list[str], ready: Callable[[], object]) -> Iterator[None]:
    with open("server.log", "w", encoding="utf-8") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        def answers() -> bool:
            check(process.poll() is None, f"{command[0]} has exited")
            with contextlib.suppress(AssertionError, OSError):
                ready()
                return True
            return False
        try:
            eventually(answers, f"{command[0]} answers", PATIENCE)
            yield
            process.terminate()
            process.wait(PATIENCE)
        except Exception:
            print(Path("server.log").read_text(errors="replace")[-4000:], flush=True)
            raise
        finally:
            process.kill()


def converse(command: list[str], first: int, request: str, reply: str) -> Iterator[int]:
    """Sends a line for each record to an interactive client, and waits for its reply."""
    client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert client.stdin and client.stdout
    for n in itertools.count(first):
        print(request.format(n=n, value=value(n)), file=client.stdin, flush=True)
        answer = client.stdout.readline()
        check(answer.startswith(reply), f"{command}: {answer!r}")
        yield n


def on_both_mounts(store: Callable[[str, int], object], top: str, first: int) -> Iterator[int]:
    numbers = range(first, first + 1000)
    tops = itertools.cycle(f"{mount}/{os.path.basename(top)}" for mount in mounts)
    yield from (n for n, _ in zip(numbers, ThreadPoolExecutor(4).map(store, tops, numbers)))


SQL = ["mariadb", "--no-defaults", "--socket=mariadb.sock", "--skip-column-names", "--unbuffered"]


def mariadb(top: str) -> contextlib.AbstractContextManager[None]:
    # The small cache and log make InnoDB write pages and checkpoints during the load.
    options = ["--no-defaults", f"--datadir={top}", "--innodb-buffer-pool-size=8M", "--innodb-log-file-size=8M"]
    if not os.listdir(top):
        run("mariadb-install-db", *options, "--skip-test-db")
    return server(["mariadbd", *options, "--user=root", "--skip-networking", f"--socket={os.getcwd()}/mariadb.sock"],
                  lambda: run(*SQL, "-e", "select 1"))


def load_mariadb(top: str, first: int) -> Iterator[int]:
    with mariadb(top):
        if first == 1:
            run(*SQL, "-e", "create database d; use d; create table plain (n int primary key, v text, key (v(20)));"
                            "create table packed like plain; alter table packed page_compressed=1")
        yield from converse([*SQL, "d"], first, "begin; insert into plain values ({n}, '{value}');"
                            "insert into packed select * from plain where n = {n}; commit; select 'done';", "done")


def read_mariadb(top: str) -> Records:
    with mariadb(top):
        verdict = run(*SQL, "d", "-e", "check table plain, packed extended")
        check(verdict.split()[3::4] == ["OK", "OK"], verdict)
        plain, packed = (records(run(*SQL, "d", "-e", f"select * from {table}")) for table in ("plain", "packed"))
    check(plain == packed, "a transaction has changed only one of the tables")
    return plain


def load_rocksdb(top: str, first: int) -> Iterator[int]:
    ldb = ["ldb", f"--db={top}", "--write_buffer_size=262144"]  # flushes and compacts during the load
    run(*ldb, "--create_if_missing", "put", "0", value(0))
    return converse(["stdbuf", "-oL", *ldb, "query"], first, "put {n} {value}", "Successfully put")


def read_rocksdb(top: str) -> Records:
    for command in ("checkconsistency", "compact"):
        run("ldb", f"--db={top}", command)
    return records(run("ldb", f"--db={top}", "scan"))


def load_lmdb(top: str, first: int) -> Iterator[int]:
    env = importlib.import_module("lmdb").open(top, map_size=1 << 30)

    def fault_pages() -> None:
        """After a write, fstat makes the kernel drop the pages. Reads then refill them during the next write."""
        data = os.open(top + "/data.mdb", os.O_RDONLY)
        while True:
            os.fstat(data)
            with env.begin() as reading:
                for n in random.choices(range(1, reading.stat()["entries"] + 1) or [0], k=4):
                    check(not n or reading.get(b"%d" % n) == value(n).encode(), f"the reader finds a wrong record {n}")

    reader = threading.Thread(target=fault_pages, daemon=True)
    reader.start()
    for n in itertools.count(first):
        with env.begin(write=True) as writing:
            check(reader.is_alive() and writing.stat()["entries"] == n - 1, f"a failure before transaction {n}")
            writing.put(b"%d" % n, value(n).encode())
        yield n


def read_lmdb(top: str) -> Records:
    with importlib.import_module("lmdb").open(top) as env:
        env.copy(tempfile.mkdtemp(dir="."), compact=True)  # LMDB has no checker, but this fails if pages have leaked
        with env.begin() as reading:
            return {int(key): data.decode() for key, data in reading.cursor()}


def borg(top: str) -> list[str]:
    return ["env", f"BORG_REPO={top}/repo", f"BORG_BASE_DIR={top}", "BORG_RELOCATED_REPO_ACCESS_IS_OK=yes", "borg"]


def load_borg(top: str, first: int) -> Iterator[int]:
    if first == 1:
        run(*borg(top), "init", "--encryption=none")
    for n in itertools.count(first):
        command = [*borg(top), "create", "--chunker-params=fixed,65536", f"--comment={value(n)}", f"::{n}", "-"]
        with subprocess.Popen(command, stdin=subprocess.PIPE) as create:
            assert create.stdin
            create.stdin.write(os.urandom(2 << 20))
            if n > first:
                yield n - 1  # late, so that the snapshot and the kill find Borg in the middle of an archive
            create.stdin.write(os.urandom(6 << 20))
        check(create.returncode == 0, "borg create has failed")


def read_borg(top: str) -> Records:
    run(*borg(top), "check", "--verify-data")
    return records(run(*borg(top), "list", "--format={archive} {comment}{NL}"))


def ask_etcd(verb: str, **fields: str) -> Any:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", ETCD_PORT, timeout=PATIENCE)) as connection:
        body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        connection.request("POST", f"/v3/kv/{verb}", json.dumps(body))
        reply = connection.getresponse()
        check(reply.status == 200, f"etcd: {verb}: {reply.reason}")
        return json.load(reply)


def etcd(top: str) -> contextlib.AbstractContextManager[None]:
    url, peer = (f"http://127.0.0.1:{port}" for port in (ETCD_PORT, ETCD_PEER_PORT))
    return server(["etcd", f"--data-dir={top}", "--snapshot-count=200", f"--initial-cluster=default={peer}",
                   f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}",
                   f"--initial-advertise-peer-urls={peer}"], lambda: ask_etcd("range", key="0"))


def load_etcd(top: str, first: int) -> Iterator[int]:
    with etcd(top):
        for n in itertools.count(first):
            ask_etcd("put", key=str(n), value=value(n))
            yield n


def read_etcd(top: str) -> Records:
    with etcd(top):
        pairs = ask_etcd("range", key="0", range_end="a")["kvs"]
    run("etcdctl", "snapshot", "status", top + "/member/snap/db")  # checks the pages of the file, without a server
    return {int(base64.b64decode(pair["key"])): base64.b64decode(pair["value"]).decode() for pair in pairs}


def doveadm(top: str, *words: str, mail: str = "") -> str:
    """Needs no server. Dovecot refuses to handle mail as root."""
    shutil.chown(top, "nobody")
    settings = [f"mail_location=maildir:{top}", f"base_dir={os.getcwd()}", "stats_writer_socket_path="]
    done = subprocess.run(["doveadm", "-O", *(f"-o{setting}" for setting in settings), *words], input=mail, text=True,
                          user="nobody", group="nogroup", extra_groups=[], env={"USER": "nobody", "HOME": top},
                          capture_output=True, timeout=PATIENCE)
    # Dovecot repairs a damaged index, and reports that only as a message.
    check(done.returncode == 0 and "Error" not in done.stderr, f"doveadm {words}: {done.stderr}")
    return done.stdout


def deliver(top: str, n: int) -> None:
    doveadm(top, "save", mail=f"Subject: {n}\n\n{value(n)}\n")


def read_dovecot(top: str) -> Records:
    # Known: a kill can leave this lock without a process id. Dovecot then waits 2 minutes and omits new mails once,
    # also on a local disk.
    Path(top, "dovecot-uidlist.lock").unlink(missing_ok=True)
    mails = json.loads(doveadm(top, "-f", "json", "fetch", "hdr.subject body", "all"))
    doveadm(top, "force-resync", "INBOX")
    found = {int(mail["hdr.subject"]): mail["body"].strip() for mail in mails}
    check(len(found) == len(mails), "a mail is there twice")
    return found


def compile_cached(top: str, n: int, **settings: str) -> None:
    Path(f"{n}.c").write_text(f'const char record[] = "<<<{value(n)}>>>";\n')
    run("ccache", "gcc", "-c", f"{n}.c", env={"PATH": os.environ["PATH"], "CCACHE_DIR": top, **settings})


def read_ccache(top: str) -> Records:
    """Returns the cache hits. ccache verifies the checksum of an entry, and treats a damaged one as a miss."""
    found = {}
    for n in [int(source.stem) for source in Path().glob("*.c")]:
        compile_cached(top, n, CCACHE_READONLY="1", CCACHE_STATSLOG="outcome")
        if "cache_hit" in Path("outcome").read_text():
            found[n] = Path(f"{n}.o").read_bytes().split(b"<<<")[1].split(b">>>")[0].decode()
        os.unlink("outcome")
    return found


class Application(NamedTuple):
    packages: str
    load: Callable[[str, int], Iterator[int]]  # stores records from a number on, and yields the acknowledged ones
    read: Callable[[str], Records]  # recovers and checks the data
    step: int  # records before the snapshot, and again before the kill


APPLICATIONS = {
    "mariadb": Application("mariadb-server", load_mariadb, read_mariadb, 500),
    "rocksdb": Application("rocksdb-tools", load_rocksdb, read_rocksdb, 1000),
    "lmdb": Application("python3-lmdb", load_lmdb, read_lmdb, 500),
    "borg": Application("borgbackup", load_borg, read_borg, 2),
    "etcd": Application("etcd-server etcd-client", load_etcd, read_etcd, 500),
    "dovecot": Application("dovecot-core", lambda top, n: on_both_mounts(deliver, top, n), read_dovecot, 30),
    "ccache": Application("ccache gcc", lambda top, n: on_both_mounts(compile_cached, top, n), read_ccache, 15),
}
