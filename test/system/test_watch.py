#!/usr/bin/python3
"""`cairn watch` on real mounts: events, ready files, S3, receivers, crashes and gaps."""
# mypy: allow-untyped-calls
import base64
import contextlib
import http.server
import json
import mmap
import os
import pathlib
import signal
import ssl
import subprocess
import threading
from collections.abc import Iterator

from harness import CAIRN, SHORT_LEASE, Cluster, check, eventually, say, sh, write
from s3_tools import gateway, make_certificate

c = Cluster("watch", osds=1, replicas=1, settings=SHORT_LEASE)
# Changes go through one mount. The watcher sees them in a mount of their subdirectory.
IN, SEEN = c.mount + "/s3/inbox", c.root + "/second/inbox"
OUT, ERR, POSITION = (pathlib.Path(c.root, name) for name in ("out", "err", "position"))
KEPT = ("--position", str(POSITION))
ODD = os.fsdecode(b"a\n$(b) '\xff.jpg")


@contextlib.contextmanager
def watching(*words: str, directory: str = SEEN) -> Iterator[subprocess.Popen]:
    OUT.write_text("")
    with OUT.open("a") as out, ERR.open("w") as err, subprocess.Popen([CAIRN, "watch", *words, directory], stdout=out, stderr=err) as process:
        try:
            check("watching" in eventually(ERR.read_text, "the watcher starts"), ERR.read_text())
            yield process
        finally:
            process.terminate()


def events() -> list[dict]:
    """Returns the events since the last call. A file that is written last marks their end."""
    mark = "/mark-" + os.urandom(4).hex()
    write(IN + mark, b"")
    eventually(lambda: OUT.read_text().count(mark) == 2, "the mark is created and written")
    found = [json.loads(line) for line in OUT.read_text().splitlines() if "/mark-" not in line]
    OUT.write_text("")
    return found


def expect(*wanted: str) -> list[dict]:
    found: list[dict] = events()
    if len(found) < len(wanted):  # the watcher asks less often about a file that was open for long
        eventually(lambda: len(found) + OUT.read_text().count("\n") >= len(wanted), f"{wanted}, after {found}")
        found += events()
    check([f"{e['event']} {e['path'].removeprefix(SEEN + '/')}" for e in found] == list(wanted), (wanted, found))
    return found


def refused(code: int, text: str, *words: str) -> None:
    result = subprocess.run([CAIRN, "watch", *words], capture_output=True, text=True, timeout=60, check=False)
    check(result.returncode == code and text in result.stderr, result)


def changes() -> None:
    with watching("--json"):
        for command, *wanted in (
                ("mkdir d; echo x >d/f; ! rmdir d; touch ../inbox2", "created d", "created d/f", "written d/f"),
                ("chmod 600 d/f; mv d/f g", "attributes d/f", "moved g", "written g"),
                ("mv g ../g; rmdir d; mv ../g h", "moved-out g", "removed d", "moved-in h", "written h"),
                (f"{CAIRN} cp /etc/passwd copy", "written copy"),
                (f"{CAIRN} cp /etc/group copy", "written copy")):
            sh(command, cwd=IN)
            expect(*wanted)
        os.symlink("h", f"{IN}/{ODD}")
        check(base64.b64decode(events()[0]["path_base64"]) == os.fsencode(f"{SEEN}/{ODD}"), "the name differs")
        with gateway(c) as g:
            key = {"Bucket": "inbox", "Key": "k"}
            g.s3.put_object(**key, Body=b"1")
            expect("written k")
            g.s3.put_bucket_versioning(Bucket="inbox", VersioningConfiguration={"Status": "Enabled"})
            events()
            upload = g.s3.create_multipart_upload(**key)["UploadId"]
            tag = g.s3.upload_part(**key, UploadId=upload, PartNumber=1, Body=b"22")["ETag"]
            g.s3.complete_multipart_upload(**key, UploadId=upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": tag}]})
            check(expect("written k")[0]["size"] == 2, "the size is wrong")
            g.s3.delete_object(**key)
            expect("removed k")


def a_moved_directory_reports_its_files() -> None:
    sh("mkdir -p batch/sub/.cairn-x; cd batch; touch a sub/.cairn-x/b; ln -s a link; cd sub; seq 600 | xargs touch", cwd=c.mount)
    words = ("--event", "written", "--position", c.root + "/batches")
    with watching(*words):
        pass
    os.rename(c.mount + "/batch", IN + "/batch.tmp")
    os.rename(IN + "/batch.tmp", IN + "/batch")
    with watching(*words):
        wanted = sorted(f"{SEEN}/batch/{name}" for name in ["a", *(f"sub/{n + 1}" for n in range(600))])
        eventually(lambda: OUT.read_text().count("\n") >= len(wanted), "each file has its event")
    check(sorted(OUT.read_text().split()[1::2]) == wanted, OUT.read_text())


def an_open_file_outlasts_crashes() -> None:
    with watching("--json", *KEPT) as watcher:
        refused(1, "another watcher", SEEN, *KEPT)
        slow = subprocess.Popen("exec >slow; printf half; sync slow; cat", shell=True, cwd=IN, stdin=subprocess.PIPE)
        expect("created slow")
        eventually(lambda: "/slow" in POSITION.read_text(), "the position is saved")
        watcher.kill()
    os.mkdir(IN + "/meanwhile")
    writer = next(m["pid"] for m in c.status()["clients"] if m["mount"] == c.mount)
    with watching("--json", *KEPT):
        expect("created meanwhile")
        os.kill(writer, signal.SIGSTOP)  # the watcher reaches the new server before the writer does
        c.set_mds()
        threading.Timer(0.5, os.kill, (writer, signal.SIGCONT)).start()
        expect()
        slow.communicate(b"rest")
        check(expect("written slow")[0]["size"] == 8, "the size is wrong")


def each_way_to_write_waits_for_the_close() -> None:
    def mapped(fd: int) -> None:
        with mmap.mmap(fd, 1) as memory:
            memory[0] = 1

    with watching("--json"), open(IN + "/slow", "rb") as source:
        for change in (lambda fd: os.write(fd, b"x"), mapped, lambda fd: os.ftruncate(fd, 1), lambda fd: os.posix_fallocate(fd, 0, 8192),
                       lambda fd: os.copy_file_range(source.fileno(), fd, 2)):
            with open(IN + "/copy", "r+b") as file:
                change(file.fileno())
                os.fsync(file)
                expect()
            expect("written copy")


def a_change_without_a_path_warns() -> None:
    with watching("--json"):
        sh("exec >removed; rm removed; echo x", cwd=c.mount)
        expect()
        check("missing" not in ERR.read_text(), ERR.read_text())
        for depth in (260, 261):
            os.makedirs(c.mount + "/d" * depth)
            expect()
            check(ERR.read_text().count("events may be missing") == 1, ERR.read_text())
    check(ERR.read_text().count("events may be missing") == 2, ERR.read_text())


def a_lost_writer_is_marked_after_a_backlog() -> None:
    words = ("--json", "--event", "written", "--position", c.root + "/backlog")
    with watching(*words):
        pass
    third = c.root + "/third"
    os.mkdir(third)
    c.cairn("mount", c.status()["mds"][0]["addr"] + ":/s3", third)
    with subprocess.Popen("exec >inbox/lost; printf half; sync inbox/lost; read _", shell=True, cwd=third, stdin=subprocess.PIPE):
        eventually(lambda: os.path.exists(IN + "/lost") and os.path.getsize(IN + "/lost"), "the file has data")
        for number in range(600):  # several pages of records
            os.symlink("x" * 4000, f"{c.mount}/link{number}")
        client = next(m for m in c.status()["clients"] if m["mount"] == third)
        os.kill(client["pid"], signal.SIGKILL)
    sh(["umount", third])
    c.admin("client", "evict", str(client["id"]))
    with watching(*words):
        check("writer_lost" in eventually(OUT.read_text, "the event comes"), OUT.read_text())


def a_writer_outlives_its_session() -> None:
    other = c.root + "/evicted"
    os.mkdir(other)
    c.cairn("mount", c.status()["mds"][0]["addr"] + ":/s3", other)

    def session() -> int | None:
        return next((m["id"] for m in c.status()["clients"] if m["mount"] == other), None)

    with watching("--json", "--event", "written", "--name", "outlives"):
        with open(other + "/inbox/outlives", "wb", buffering=0) as file:
            file.write(b"half")
            os.fsync(file.fileno())
            c.admin("client", "evict", str(first := session()))
            eventually(lambda: "writer_lost" in OUT.read_text(), "the loss is reported")
            eventually(lambda: session() not in (None, first), "the mount has a new session")
            file.write(b" and the rest")
        eventually(lambda: OUT.read_text().count("\n") == 2, "the finished file is reported")
        check(OUT.read_text().count("writer_lost") == 1, OUT.read_text())
    sh(["umount", other])


def a_failed_command_is_repeated() -> None:
    only = ("--event", "written", "--name", "*.jpg", "--exclude", "meanwhile/*")
    with watching(*KEPT, *only, "--exec", "false"):
        for name in ("a.txt", "meanwhile/a.jpg", "2" + ODD):
            write(f"{IN}/{name}", os.fsencode(name))
        eventually(lambda: ERR.read_text().count("status 1") >= 2, "the command is repeated")
    with watching(*KEPT, *only, "--exec", 'cat "$CAIRN_PATH"'):
        check(eventually(OUT.read_bytes, "the command runs") == os.fsencode("2" + ODD), OUT.read_bytes())


def webhook() -> None:
    posts = []

    class Hook(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            record = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"][0]
            posts.append((self.headers["Authorization"], record["eventName"], record["s3"]["object"]["key"]))
            self.send_response_only(503 if len(posts) == 1 else 204)
            self.end_headers()

    certificate, private_key = make_certificate(c.root)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, private_key)
    server = http.server.HTTPServer(("127.0.0.1", 0), Hook)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    sh("umask 77; echo secret >token", cwd=c.root)
    hook = (*KEPT, "--s3-bucket", "inbox", "--webhook", f"https://127.0.0.1:{server.server_port}/", "--token-file", c.root + "/token")
    with watching(*hook):
        os.rename(IN + "/h", IN + "/a b+")
        eventually(lambda: "certificate" in ERR.read_text(), "an unknown certificate is refused")
    with watching(*hook, "--ca-file", certificate):
        eventually(lambda: len(posts) == 3, "three posts")
    check(posts == [("Bearer secret", "ObjectRemoved:Delete", "h")] * 2 + [("Bearer secret", "ObjectCreated:Put", "a%20b%2B")], posts)


def wrong_use() -> None:
    refused(2, "written", IN, "--event", "closed")
    refused(2, "URL", IN, "--webhook", "file://" + c.root)
    refused(2, "only a directory", IN + "/copy")
    refused(1, "elsewhere", IN, "--position", IN + "/position")
    refused(1, "no position", IN, "--position", c.root + "/token")
    c.admin("key", "create", "laptop", c.root + "/laptop", "--role", "mount")
    refused(1, "admin key", IN, "--key", c.root + "/laptop")


def gaps() -> None:
    refused(3, "another directory", c.mount, *KEPT)
    good = json.loads(POSITION.read_text())
    for text, altered in (("another cluster", {"cluster": "x"}), ("restored", {"hash": "x"}), ("restored", {"record": 10**9})):
        POSITION.write_text(json.dumps(good | altered))
        refused(3, text, IN, *KEPT)
    POSITION.write_text(json.dumps(good))
    c.admin("mds", "dump", c.root + "/dump")
    sh(["umount", c.root + "/second"])
    with watching(*KEPT, directory=IN) as watcher:
        c.down()
        c.admin("mds", "restore", c.root + "/dump")
        c.up()
        check(watcher.wait(60) == 3 and "restored" in ERR.read_text(), ERR.read_text())
    refused(3, "restored", IN, *KEPT)
    c.set_mds("mds.audit_space=64KiB")
    while json.loads(c.admin("audit", "verify", "--json"))["first"] == 1:
        for _ in range(16):
            os.symlink(os.urandom(2000).hex(), f"{c.mount}/{os.urandom(8).hex()}")
    POSITION.write_text(json.dumps(good | {"record": 1}))
    refused(3, "expired", IN, *KEPT)
    with watching(directory=IN) as watcher:
        c.set_mds("mds.audit=false")
        check(watcher.wait(60) == 3 and "turned off" in ERR.read_text(), ERR.read_text())
    refused(1, "mds.audit = true", IN)


with c:
    os.makedirs(IN)
    os.mkdir(c.root + "/second")
    c.cairn("mount", c.status()["mds"][0]["addr"] + ":/s3", c.root + "/second")
    for test in (changes, a_moved_directory_reports_its_files, an_open_file_outlasts_crashes, a_failed_command_is_repeated, webhook,
                 each_way_to_write_waits_for_the_close, a_lost_writer_is_marked_after_a_backlog, a_writer_outlives_its_session,
                 a_change_without_a_path_warns, wrong_use, gaps):
        say(test.__name__)
        test()
