#!/usr/bin/python3
"""WebHDFS through two gateways, beside a mount of the same files. The requests are those of Hadoop's client."""
# mypy: allow-untyped-calls
import base64
import concurrent.futures
import contextlib
import hashlib
import hmac
import http.client
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from dav_tools import PASSWORD, USERS, basic, command
from harness import SHORT_LEASE, Cluster, check, eventually, say, sh

MIB = 1 << 20
DATA = os.urandom(MIB + 5)
DENIED, EXISTS, MISSING, ILLEGAL = "AccessControl", "FileAlreadyExists", "FileNotFound", "IllegalArgument"
METHODS = {"GET": ("GET", "LIST", "OPEN", "CHECK"), "POST": ("APPEND", "TRUNCATE"), "DELETE": ("DELETE",), "PUT": ("",)}


def result(connection: http.client.HTTPConnection) -> Any:
    """Returns a redirection's URL, an exception's short name, the only value of a JSON object, or the body."""
    with contextlib.closing(connection):
        reply = connection.getresponse()
        body = reply.read()
    if reply.status == 307:
        return "/" + reply.headers["Location"].split("/", 3)[3]
    if reply.headers["Content-Type"] != "application/json":
        return body
    (value,) = json.loads(body).values()
    return value["exception"].removesuffix("Exception") if reply.status >= 400 else value


class Gateway:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdout
        self.process, self.address = process, process.stdout.readline().split()[-1]

    def send(self, op: str, url: str, body: Any = None, user: str = "root", **headers: str) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(self.address, timeout=120)
        method = next(method for method, prefixes in METHODS.items() if op.startswith(prefixes))
        connection.request(method, url, body, headers | ({"Authorization": basic(user)} if user else {}))
        return connection

    def ask(self, op: str, path: str, body: Any = b"", user: str = "root", **parameters: object) -> Any:
        """Follows a redirection, unless `body` is None. In the names of `parameters`, an underscore stands for a dot."""
        query = urlencode({name.replace("_", "."): value for name, value in parameters.items()})
        got = result(self.send(op, f"/webhdfs/v1{quote(path)}?op={op}&{query}", None, user))
        return result(self.send(op, got, body, user)) if body is not None and str(got).startswith("/webhdfs/") else got

    def expect(self, wanted: object, op: str, path: str, body: Any = b"", **more: Any) -> None:
        got = self.ask(op, path, body, **more)
        check(got == wanted, f"{op} {path} {more}: expected {wanted!r:.200}, got {got!r:.200}")

    def stalled_upload(self, path: str) -> http.client.HTTPConnection:
        """Sends all of a file but its last byte."""
        upload = self.send("CREATE", self.ask("CREATE", path, None), DATA, **{"Content-Length": str(len(DATA) + 1)})
        eventually(lambda: self.ask("GETFILESTATUS", path)["length"] == MIB, "the file grows")
        return upload


@contextlib.contextmanager
def gateway(name: str, **settings: str) -> Iterator[Gateway]:
    users = Path(c.root, name)
    users.touch(0o600)
    users.write_text("".join(f"{user} {PASSWORD} {rest}\n" for user, rest in USERS.items()))
    words = command(c, dav_root="", hdfs_root="/share", hdfs_listen="127.0.0.1:0", hdfs_users=str(users), **settings)
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Gateway(process)
        finally:
            process.terminate()
    check(process.returncode in (0, -9), f"the gateway ended with {process.returncode}")


def prepare(script: str) -> None:
    sh(f"set -e; {script}", cwd=share)


def race(request: Callable[[Gateway, int], Any]) -> list[Any]:
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        return list(pool.map(request, [one, two] * 3, range(6)))


def signing_in() -> None:
    token = one.ask("GETDELEGATIONTOKEN", "/", user="owner")["urlString"]
    two.expect("/user/owner", "GETHOMEDIRECTORY", "/", user="", delegation=token, user_name="root")
    two.expect(DENIED, "LISTSTATUS", "/", user="", delegation=token[:24] + "AAAA" + token[28:])
    expect("Security", "LISTSTATUS", "/", user="")
    expect(DENIED, "LISTSTATUS", "/", user="", user_name="owner")
    two.expect({"FileStatus": []}, "LISTSTATUS", "/", user="", user_name="owner")
    two.expect(None, "GETDELEGATIONTOKEN", "/", user="", user_name="owner")
    for name in ("root", "reader", "stranger"):
        two.expect(DENIED, "LISTSTATUS", "/", user="", user_name=name)
    expect(DENIED, "LISTSTATUS", "/", user="owner", doas="root")
    expect(DENIED, "MKDIRS", "/d", user="reader")
    check(result(one.send("GET", "/webhdfs/v1/d?op=MKDIRS", user="reader")) == ILLEGAL, "GET changes nothing")
    check(result(one.send("MKDIRS", "/webhdfs/v1/d?op=MKDIRS", Origin="null")) == DENIED, "web pages are refused")
    rebound = two.send("LISTSTATUS", "/webhdfs/v1/?op=LISTSTATUS&user.name=owner", user="", Host="page.example:7715")
    check(result(rebound) == DENIED, "a name is not enough under a foreign host name")
    expect("UnsupportedOperation", "SETACL", "/")


def tokens_hide_the_password() -> None:
    token = one.ask("GETDELEGATIONTOKEN", "/", user="other")["urlString"]
    raw = base64.urlsafe_b64decode(token + "==")
    (ending,) = re.findall(rb"\.\d{19}", raw)
    check(abs(int(ending[1:]) / 1e9 - time.time() - 7 * 86400) < 600, f"a token lasts a week: {ending}")
    proof = bytes.fromhex(Path(c.data, "key").read_text().split("cairn1:")[1])
    for text in ("cairn tls key", "cairn hdfs token" + ending.decode(), f"other\0{PASSWORD}"):
        proof = hmac.digest(proof, text.encode(), "sha256")
    check(PASSWORD.encode() not in raw and proof.hex().encode() in raw, "a token has a proof made with the cluster's key")
    for name in (b"owner", b"ghost"):
        expect(DENIED, "LISTSTATUS", "/", user="", delegation=base64.b64encode(raw.replace(b"other", name)))
    two.expect(None, "GETDELEGATIONTOKEN", "/", user="", delegation=token)
    sh(["sed", "-i", "s/^other /other new/", f"{c.root}/users2"])
    eventually(lambda: two.ask("LISTSTATUS", "/", user="", delegation=token) == DENIED, "a new password ends the token")


def tokens_expire() -> None:
    with gateway("users3", hdfs_token_lifetime="1ms") as brief, gateway("users4", hdfs_token_lifetime="0s") as endless:
        short, lasting = (g.ask("GETDELEGATIONTOKEN", "/")["urlString"] for g in (brief, endless))
    eventually(lambda: one.ask("GETHOMEDIRECTORY", "/", user="", delegation=short) == DENIED, "the token expires on each gateway")
    extended = re.sub(rb"\.\d{19}", b"." + b"8" * 19, base64.urlsafe_b64decode(short + "=="))
    expect(DENIED, "GETHOMEDIRECTORY", "/", user="", delegation=base64.b64encode(extended))
    expect("/user/root", "GETHOMEDIRECTORY", "/", user="", delegation=lasting)


def files() -> None:
    path = "/files/day=1 +%3A/ü"
    expect(b"", "CREATE", path, iter([DATA[:7], DATA[7:]]))
    two.expect(b"", "APPEND", path, b"end")
    check((share / path[1:]).read_bytes() == DATA + b"end", "a mount sees the bytes")
    expect(DATA[MIB - 2:MIB + 2], "OPEN", path, offset=MIB - 2, length=4)
    expect("EOF", "OPEN", path, offset=2 * MIB)
    expect(ILLEGAL, "OPEN", path, offset=-1)
    expect(MISSING, "OPEN", "/files")
    expect(EXISTS, "CREATE", "/files", overwrite=True)
    expect(EXISTS, "MKDIRS", path)
    expect("ParentNotDirectory", "CREATE", path + "/a/b")
    expect(MISSING, "CREATE", "/absent/f", createparent=False)
    expect(b"", "CREATE", path, b"1234567890", overwrite=True)
    expect(ILLEGAL, "TRUNCATE", path, newlength=11)
    expect(True, "TRUNCATE", path, newlength=9)
    digest = hashlib.md5(hashlib.md5(bytes.fromhex("e3069283")).digest() + bytes(16)).hexdigest()
    check(two.ask("GETFILECHECKSUM", path)["bytes"] == f"{512:08x}{0:016x}{digest}", "the checksum of 123456789")
    prepare("cd files; touch c b; truncate -s 129M a")
    blocks = one.ask("GETFILEBLOCKLOCATIONS", "/files/a")["BlockLocation"]
    check([block["length"] for block in blocks] == [128 * MIB, MIB], f"two blocks: {blocks}")
    batch = one.ask("LISTSTATUS_BATCH", "/files", startAfter="a")["partialListing"]["FileStatuses"]["FileStatus"]
    check([entry["pathSuffix"] for entry in batch] == ["b", "c", "day=1 +%3A"], f"a listing is sorted: {batch}")
    total = one.ask("GETCONTENTSUMMARY", "/files")
    check((total["directoryCount"], total["fileCount"], total["length"]) == (2, 4, 129 * MIB + 9), f"the totals: {total}")


def one_writer_wins() -> None:
    got = race(lambda g, n: g.ask("CREATE", "/race/a/b/lock", b"%d" % n))
    check(got.count(EXISTS) == 5 and int(one.ask("OPEN", "/race/a/b/lock")) == got.index(b""), f"one creation: {got}")
    race(lambda g, n: g.ask("CREATE", f"/race/{n}", b"%d" % n))
    got = race(lambda g, n: g.ask("RENAME", f"/race/{n}", destination="/race/commit", renameoptions="NONE"))
    check(got.count(EXISTS) == 5 and int(one.ask("OPEN", "/race/commit")) == got.index(b""), f"one rename: {got}")
    upload = one.stalled_upload("/race/open")
    expect("AlreadyBeingCreated", "APPEND", "/race/open", None)
    two.expect("AlreadyBeingCreated", "TRUNCATE", "/race/open", newlength=0)
    first, second = (two.ask("CREATE", "/race/open", None, overwrite=True) for _ in range(2))
    upload.send(b"x")
    check(result(upload) == MISSING, "the upload of a replaced file is not acknowledged")
    got = [result(two.send("CREATE", url, b"new")) for url in (first, second, second)]
    check(got == [MISSING, b"", EXISTS], f"a redirection fills only its own file, and only once: {got}")
    late = one.ask("APPEND", "/race/open", None)
    two.expect(b"", "CREATE", "/race/open", b"newer", overwrite=True)
    check(result(one.send("APPEND", late, b"old")) == MISSING, "an append does not reach the file that replaced its own")


def renaming_and_deleting() -> None:
    prepare("mkdir -p n/d/sub n/e; echo f > n/f; echo g > n/g")
    for source, to, plain, strict in (("x", "y", False, MISSING), ("f", "g", False, EXISTS), ("f", "f", True, EXISTS),
                                      ("f", "x/y", False, MISSING), ("d", "d/sub/x", False, "IO")):
        expect(plain, "RENAME", f"/n/{source}", destination=f"/n/{to}")
        expect(strict, "RENAME", f"/n/{source}", destination=f"/n/{to}", renameoptions="NONE")
    expect("PathIsNotEmptyDirectory", "RENAME", "/n/e", destination="/n/d", renameoptions="OVERWRITE")
    expect(b"", "RENAME", "/n/f", destination="/n/g", renameoptions="OVERWRITE")
    expect(True, "RENAME", "/n/g", destination="/n/d")
    expect("/n/.snap/s", "CREATESNAPSHOT", "/n", snapshotname="s")
    check(one.ask("DELETESNAPSHOT", "/n/d", snapshotname="s") != b"", "the snapshot of a parent stays")
    expect(DENIED, "DELETESNAPSHOT", "/n", snapshotname="s", user="other")
    expect(DENIED, "DELETE", "/n", recursive=True)
    expect("PathIsNotEmptyDirectory", "DELETE", "/n/d")
    expect(False, "DELETE", "/", recursive=True)
    got = race(lambda g, _: g.ask("DELETE", "/n/d", recursive=True))
    check(got.count(True) == 1 and got.count(False) == 5 and os.listdir(share / "n") == ["e"], f"one deletion: {got}")
    expect(b"f\n", "OPEN", "/n/.snap/s/d/g")
    expect(b"", "DELETESNAPSHOT", "/n", snapshotname="s")


def a_deletion_spares_a_tree_that_has_left_its_path() -> None:
    prepare("mkdir -p live/a staged/a; touch staged/a/f; seq -f live/a/%g 500 | xargs mkdir")
    deletion = one.send("DELETE", "/webhdfs/v1/live/a?op=DELETE&recursive=true")
    one.ask("GETFILESTATUS", "/live")  # the deletion has begun to check the tree
    (share / "live").rename(share / "saved")
    in_time = (share / "saved/a").exists()
    (share / "staged").rename(share / "live")
    deleted = result(deletion)
    if in_time:
        check(os.listdir(share / "saved") == ["a"] and len(os.listdir(share / "saved/a")) == 500, "the moved tree is whole")
        check(deleted == (os.listdir(share / "live") == []), f"the reply describes the tree that is at the path now: {deleted}")


def a_partly_stored_append_is_not_retriable() -> None:
    expect(b"", "CREATE", "/log")
    with gateway("users3") as cut_off:
        upload = cut_off.send("APPEND", cut_off.ask("APPEND", "/log", None), DATA, **{"Content-Length": str(len(DATA) + 1)})
        eventually(lambda: two.ask("GETFILESTATUS", "/log")["length"] == MIB, "a part is stored")
        cut_off.process.send_signal(signal.SIGSTOP)
        try:
            eventually(lambda: two.ask("APPEND", "/log") == b"", "the stopped gateway's session expires")
        finally:
            cut_off.process.send_signal(signal.SIGCONT)
        upload.send(b"x")
        with contextlib.closing(upload):
            reply = upload.getresponse()
            body = reply.read()
    check(reply.status == 403 and b"java.io.IOException" in body and b"may be stored" in body and b"repeat" not in body,
          f"the client is not told to repeat the request: {reply.status} {body!r}")


def protected_files() -> None:
    top = f"{share}/worm"
    os.mkdir(top)
    c.cairn("worm", "set", top, "--keep", "1d")
    one.ask("CREATE", "/worm/d/f", b"kept")
    c.cairn("worm", "seal", top)
    expect(DENIED, "DELETE", "/worm/d", recursive="true")
    c.cairn("worm", "release", top)
    c.cairn("readonly", "set", f"{top}/d")
    expect(DENIED, "DELETE", "/worm", recursive="true")
    expect(b"kept", "OPEN", "/worm/d/f")
    c.cairn("readonly", "unset", f"{top}/d")
    expect(True, "DELETE", "/worm", recursive="true")


def permissions_apply() -> None:
    prepare("mkdir -m 1777 p; touch ../outside; ln -s ../.. p/link")
    expect(b"", "CREATE", "/p/d/f", b"x", user="owner", permission=440)
    for path in ("/p/d", "/p/d/f"):
        expect(b"", "SETOWNER", path, user="owner", group=6000)
    expect(b"", "SETTIMES", "/p/d/f", user="owner", modificationtime=1234, accesstime=-1)
    status = two.ask("GETFILESTATUS", "/p/d/f", user="member")
    check([status[k] for k in ("owner", "permission", "modificationTime")] == ["owner", "440", 1234], f"the status: {status}")
    for op in ("CREATE", "APPEND", "TRUNCATE", "DELETE", "RENAME", "SETPERMISSION", "SETOWNER", "SETTIMES", "SETXATTR"):
        expect(DENIED, op, "/p/d/f", user="member", overwrite=True, destination="/p/g", group=6000, xattr_name="user.a")
    expect(DENIED, "CREATE", "/p/d/f", user="member", fileid=status["fileId"])
    expect(DENIED, "CHECKACCESS", "/p/d/f", user="member", fsaction="rw-")
    expect(DENIED, "OPEN", "/p/d/f", user="other")
    expect(DENIED, "SETOWNER", "/p/d/f", user="owner", owner="other")
    expect(DENIED, "SETOWNER", "/p/d/f", user="owner", group=0)
    expect(ILLEGAL, "SETPERMISSION", "/p/d/f", permission=4755)
    expect(b"", "SETXATTR", "/p/d", xattr_name="user.a", xattr_value="0x00FF", flag="CREATE")
    expect([{"name": "user.a", "value": "0sAP8="}], "GETXATTRS", "/p/d", encoding="BASE64")
    for name in ("trusted.a", "user.cairn.kind"):
        expect(DENIED, "SETXATTR", "/p/d", xattr_name=name)
    expect(True, "MKDIRS", "/p/d/of/root")
    expect(DENIED, "DELETE", "/p/d", user="owner", recursive=True)
    expect(b"x", "OPEN", "/p/d/f", user="member")
    for path, refusal in (("/p/link/outside", DENIED), ("/../outside", ILLEGAL)):
        expect(refusal, "OPEN", path)
        expect(refusal, "RENAME", "/p/d/f", destination=path)
    expect(True, "DELETE", "/p", recursive=True)
    check((share / "../outside").exists(), "a deletion follows no link")


def a_truncation_without_its_lock_fails() -> None:
    expect(b"", "CREATE", "/shortened", DATA)
    osd = c.pid("osd1")
    os.kill(osd, signal.SIGSTOP)  # the truncation waits for it
    try:
        request = one.send("TRUNCATE", "/webhdfs/v1/shortened?op=TRUNCATE&newlength=1")
        eventually(lambda: one.ask("GETFILESTATUS", "/shortened")["length"] == 1, "the truncation has begun")
        one.process.send_signal(signal.SIGSTOP)
        os.kill(osd, signal.SIGCONT)
        two.expect(b"", "APPEND", "/shortened", b"more")  # waits until the stopped gateway's session expires
    finally:
        for pid in (osd, one.process.pid):
            os.kill(pid, signal.SIGCONT)
    check((got := result(request)) == "IO", f"the lost lock is reported: {got}")


def acknowledged_data_survives_a_kill() -> None:
    with gateway("users3") as victim, contextlib.closing(victim.stalled_upload("/cut")):
        victim.expect(b"", "CREATE", "/whole", DATA)
        victim.process.kill()
        victim.process.wait()
    with gateway("users3") as successor:
        successor.expect(DATA, "OPEN", "/whole")
        successor.expect(b"", "APPEND", "/cut", DATA[successor.ask("GETFILESTATUS", "/cut")["length"]:])
        successor.expect(DATA, "OPEN", "/cut")


with Cluster("hdfs", osds=1, replicas=1, settings=SHORT_LEASE) as c:
    share = Path(c.mount, "share")
    os.umask(0o022)
    share.mkdir()
    with gateway("users") as one, gateway("users2", hdfs_trust_names="true") as two:
        expect = one.expect
        for test in (signing_in, files, one_writer_wins, renaming_and_deleting, protected_files, permissions_apply,
                     a_deletion_spares_a_tree_that_has_left_its_path, a_partly_stored_append_is_not_retriable,
                     acknowledged_data_survives_a_kill, tokens_expire, tokens_hide_the_password, a_truncation_without_its_lock_fails):
            say(test.__name__)
            test()
