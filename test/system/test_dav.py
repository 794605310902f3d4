#!/usr/bin/python3
"""WebDAV through two gateways, beside a mount of the same files."""
import concurrent.futures
import os
import re
import signal
import socket
import subprocess
from pathlib import Path
from urllib.parse import quote
from xml.etree import ElementTree

from dav_tools import PASSWORD, basic, command, gateway
from harness import Cluster, check, eventually, need, say, sh
from s3_tools import make_certificate

MIB = 1 << 20
LOCK = '<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>'
COLOUR = '<colour xmlns="urn:x">red</colour>'
need("rclone", "openssl", "setfacl")


def directory(name: str, script: str = ":") -> Path:
    expect(201, "MKCOL", f"/{name}")
    sh(f"set -e; umask 022; {script}", cwd=share / name)
    return share / name


def update(elements: str) -> str:
    return f'<propertyupdate xmlns="DAV:"><set><prop>{elements}</prop></set></propertyupdate>'


def properties(path: str, names: str = "", **more: str) -> dict[str, str]:
    body = names and f'<propfind xmlns="DAV:"><prop>{names}</prop></propfind>'
    reply = two.expect(207, "PROPFIND", path, body, Depth=0, **more)
    return {e.tag.split("}")[1]: e.text for e in ElementTree.fromstring(reply.data).find(".//{DAV:}prop")}


def urls(reply) -> list[str]:
    return sorted(e.text for e in ElementTree.fromstring(reply.data).findall("*/{DAV:}href"))


def files_go_both_ways() -> None:
    top, data, name = directory("files"), os.urandom(2 * MIB + 5), '<i>ü &"%41#.html'
    url = "/files/" + quote(name)
    etag = expect(201, "PUT", url, iter([data[:7], data[7:]])).headers["ETag"]
    reply = two.expect(200, "GET", url, If_Match=etag)
    check(reply.data == data == (top / name).read_bytes(), "a chunked upload is a file")
    check(reply.headers["Content-Security-Policy"] == "sandbox allow-downloads", "a page runs no script")
    check(b"&lt;i&gt;" in (page := expect(200, "GET", "/files").data) and b"<i>" not in page, "names are escaped")
    check(expect(206, "GET", url, Range="bytes=1048570-1048580").data == data[1048570:1048581], "a range")
    expect(416, "GET", url, Range=f"bytes={len(data)}-")
    expect(304, "GET", url, If_None_Match=etag)
    (top / name).write_bytes(b"from a mount")
    check(expect(200, "GET", url, Range="bytes=1-2", If_Range=etag).data == b"from a mount", "a write is seen at once")
    for status, headers in ((412, {"If_Match": etag}), (412, {"If_None_Match": "*"}), (400, {"Content_Range": "bytes 0-0/9"}),
                            (400, {"X_OC_Mtime": 10**15}), (400, {"X_Expected_Entity_Length": 2})):
        expect(status, "PUT", url, b"x", **headers)
    expect(409, "PUT", "/files/absent/f", b"")
    expect(405, "PUT", "/files", b"")
    check(expect(200, "OPTIONS", "*").headers["DAV"] == "1, 2", "the whole server has options")
    expect(400, "GET", "*")


def pages_are_sorted() -> None:
    directory("sorted", "seq 100 399 | xargs touch")
    names = re.findall(rb">(\d+)</a>", expect(200, "GET", "/sorted").data)
    check(list(map(int, names)) == list(range(100, 400)), "a page lists all names in order")


def overwriting_keeps_attributes() -> None:
    top = directory("keep", "touch acl plain; chown 5001:6000 *; chmod 660 *; setfacl -m u:77:r acl; setfacl -dm u:88:rw .")
    before = sh("getfacl -n acl plain && chmod u+s plain", cwd=top)
    expect(207, "PROPPATCH", "/keep/acl", update(COLOUR))
    for name in ("acl", "plain"):
        expect(204, "PUT", f"/keep/{name}", b"new", user="member", X_OC_Mtime=1000)
    check(sh("getfacl -n acl plain", cwd=top) == before, "owner, mode and ACL stay, and the set-user-ID bit goes")
    check(properties("/keep/acl")["colour"] == "red" and "colour" not in properties("/keep/acl", user="other"), "readers see properties")
    time = '<Win32LastModifiedTime xmlns="urn:schemas-microsoft-com:">Fri, 02 Jan 1970 00:00:00 GMT</Win32LastModifiedTime>'
    for elements, mtime in ((time + "<getetag/>", 1000), (time, 86400)):
        expect(207, "PROPPATCH", "/keep/acl", update(elements))
        check((top / "acl").stat().st_mtime == mtime, "properties change together or not at all")
    os.setxattr(top / "acl", "user.dav.properties", b"<broken")
    check(properties("/keep/acl")["getcontentlength"] == "3", "damaged properties do not spoil a listing")


def trees() -> None:
    top = directory("trees", "mkdir -p a/sub old/x many; echo 1 >a/sub/f; cd many; seq 300 | xargs touch")
    check(len(urls(expect(207, "PROPFIND", "/trees/many", Depth=1))) == 301, "a listing of several pages")
    expect(403, "PROPFIND", "/trees", Depth="infinity")
    expect(207, "PROPPATCH", "/trees/a/sub/f", update(COLOUR))
    expect(201, "COPY", "/trees/a", Destination=f"{one.url}/trees/b")
    expect(403, "COPY", "/trees/a", Destination="/trees/a/sub/in")
    expect(403, "MOVE", "/trees/a/sub", Destination="/trees/a")
    expect(412, "MOVE", "/trees/b", Destination="/trees/old", Overwrite="F")
    expect(204, "MOVE", "/trees/b", Destination="/trees/old")
    with one.begin("COPY", "/trees/a", Destination="/trees/old") as opposite:
        expect(204, "COPY", "/trees/old", Destination="/trees/a")
        check(opposite.getresponse().status == 204, "opposite copies do not delete each other's source")
    sh("diff -r a old", cwd=top)
    check(properties("/trees/old/sub/f")["colour"] == "red", "properties follow their file")
    expect(204, "DELETE", "/trees")
    check(not top.exists(), "the tree is gone")


def permissions_apply() -> None:
    top = directory("rights", "mkdir -m 2770 team; chgrp 6000 team; mkdir -m 1777 tmp; mkdir mixed; touch mixed/open mixed/secret;"
                              "setfacl -m u:5003:- mixed/secret")
    for wrong in ("", basic("root", PASSWORD[:-1]), basic("stranger")):
        expect(401, "GET", "/", Authorization=wrong)
    expect(403, "GET", "/", user="unknown")
    for path in ("/rights/team/f", "/rights/tmp/f"):
        expect(201, "PUT", path, b"x", user="owner")
    st = (top / "team/f").stat()
    check((st.st_uid, st.st_gid, st.st_mode & 0o7777) == (5001, 6000, 0o644), f"a new file: {st}")
    check("dav:owner" in c.admin("audit", "search", "--path", "/share/rights/team/f"), "the audit trail names the user")
    for user, path, status in (("member", "team/f", 200), ("reader", "team/f", 200), ("other", "team/f", 403), ("other", "team", 403),
                               ("other", "team/absent", 403), ("other", "mixed/secret", 403)):
        expect(status, "GET", f"/rights/{path}", user=user)
    for user in ("other", "reader"):
        for method, body in (("PUT", ""), ("DELETE", ""), ("MOVE", ""), ("LOCK", LOCK), ("PROPPATCH", update(COLOUR))):
            for path in ("/rights/tmp/f", "/rights/mixed/open"):
                expect(403, method, path, body, user=user, Destination="/rights/tmp/g")
        expect(403, "MKCOL", "/rights/new", user=user)
        expect(403, "COPY", "/rights/mixed/open", user=user, Destination="/rights/tmp/f")
    failed = urls(expect(207, "COPY", "/rights/mixed", user="other", Destination="/rights/tmp/copy"))
    check(failed == ["/rights/mixed/secret"] and os.listdir(top / "tmp/copy") == ["open"], "a copy omits what is unreadable")
    expect(403, "MOVE", "/rights/tmp/copy/open", user="other", Destination="/rights/tmp/f")


def requests_stay_in_the_share() -> None:
    top = directory("edge", "echo secret >../../outside; ln -s ../.. link; mkfifo pipe; mkdir .volumes .cairn-s3 bucket; touch f bucket/k")
    c.cairn("view", "create", "kv", f"{top}/view")
    os.setxattr(top / "bucket", "trusted.cairn.s3.versioning", b"locked")
    for status, paths in ((400, ("../../outside", "%2e%2e/%2e%2e/outside", "..%2f..%2foutside")),
                          (403, ("link/outside", "link", "pipe", "view/k", ".volumes/v", ".cairn-s3/locks", ".cairn-dav-1"))):
        for path in paths:
            for method in ("GET", "PUT", "DELETE"):
                expect(status, method, f"/edge/{path}")
            expect(status, "MOVE", "/edge/f", Destination=f"/edge/{path}")
    directory("edge2")
    for method in ("COPY", "MOVE"):
        expect(403, method, "/edge2", Destination="/edge")
    check((top / "f").exists(), "a destination stays whole if a part of it cannot be deleted")
    check(urls(expect(207, "PROPFIND", "/edge", Depth=1)) == ["/edge/", "/edge/bucket/", "/edge/f"], "these names are hidden")
    expect(403, "PUT", "/edge/bucket/k")
    expect(403, "DELETE", "/")
    check(urls(expect(207, "DELETE", "/edge")) == [f"/edge/{n}/" for n in (".cairn-s3", ".volumes", "bucket", "view")], "these stay")
    check((share.parent / "outside").exists() and (top / "bucket/k").exists(), "a deletion follows no link, and enters no such bucket")


def snapshots_and_trash() -> None:
    top = directory("past", "echo old >f")
    c.cairn("snapshot", "create", str(top), "s")
    c.cairn("trash", "set", str(top), "--keep", "1d")
    for method, path in (("MKCOL", ".snap/t"), ("DELETE", ".snap/s"), ("PUT", ".snap/s/f"), ("DELETE", "")):
        expect(403, method, f"/past/{path}")
    expect(204, "DELETE", "/past/f")
    check(urls(expect(207, "PROPFIND", "/past/.snap", Depth=1)) == ["/past/.snap/", "/past/.snap/s/"], "snapshots are listed")
    expect(201, "COPY", "/past/.snap/s/f", Destination="/past/g")
    c.cairn("trash", "restore", f"{top}/f")
    check(sh("cat f g", cwd=top) == "old\nold\n", "both bring a file back")


def locks_exclude() -> None:
    directory("locks", "chmod 777 .; touch g")
    with one.begin("PUT", "/locks/f", Content_Length=1, Expect="100-continue") as early:
        check(early.sock.recv(100).startswith(b"HTTP/1.1 100"), "the upload is admitted")
        token = expect(201, "LOCK", "/locks/f", LOCK, user="owner").headers["Lock-Token"]
        early.send(b"x")
        check(early.getresponse().status == 423, "a lock binds an upload that began before it")
    expect(423, "PUT", "/locks/f", If=f"({token})")
    expect(423, "LOCK", "/locks", LOCK)
    expect(423, "DELETE", "/locks")
    expect(423, "MOVE", "/locks/g", Destination="/locks/f")
    expect(403, "UNLOCK", "/locks/f", user="other", Lock_Token=token)
    expect(204, "PUT", "/locks/f", user="owner", If=f"<{one.url}/locks/f> ({token})")
    check(b"Second-60<" in expect(200, "LOCK", "/locks/f", user="owner", If=f"({token})", Timeout="Second-60").data, "a renewal")
    expect(204, "UNLOCK", "/locks/f", user="owner", Lock_Token=token)
    expect(412, "PUT", "/locks/f", user="owner", If=f"({token})")
    expect(204, "DELETE", "/locks")


def conditions_hold_between_gateways() -> None:
    top = directory("race")

    def race(path: str, **headers: str) -> list[int]:
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            return sorted(pool.map(lambda g: g.expect(None, "PUT", path, b"x", **headers).status, (one, two) * 2))

    for i in range(5):
        got = race(f"/race/{i}", If_None_Match="*"), race(f"/race/{i}", If_Match=properties(f"/race/{i}")["getetag"]), race(f"/race/{i}b")
        check(got == ([201, 412, 412, 412], [204, 412, 412, 412], [201, 204, 204, 204]), f"one upload wins: {got}")
    check(len(os.listdir(top)) == 10, "no spare name is left")


def replacing_loses_no_tree() -> None:
    top = directory("replace", "mkdir -p new small/old; touch new/1 new/2 new/3 small/old/f")
    c.cairn("quota", "set", f"{top}/small", "--inodes", "3")
    before = sorted(top.rglob("*"))
    for method in ("COPY", "MOVE"):
        expect(507, method, "/replace/new", Destination="/replace/small/old")
        check(sorted(top.rglob("*")) == before, f"a {method} into a full quota changes nothing")
        c.cairn("readonly", "set", f"{top}/small/old")
        expect(403, method, "/replace/new", Destination="/replace/small")
        check(sorted(top.rglob("*")) == before, f"a {method} over a read-only directory changes nothing")
        c.cairn("readonly", "unset", f"{top}/small/old")
        both = directory(method, "mkdir a b; seq -f a/%g 40 | xargs touch; seq -f b/%g 40 | xargs touch")
        with two.begin(method, f"/{method}/a", Destination=f"/{method}/b") as opposite:
            expect(None, method, f"/{method}/b", Destination=f"/{method}/a")
            opposite.getresponse()
        check(any(len(os.listdir(tree)) == 40 for tree in both.iterdir()), f"a tree survives an opposite {method} of another gateway")


def moved_trees_stay() -> None:
    top = directory("moved", "mkdir -p src live/site staged/site; touch staged/site/f; seq -f src/%g 600 | xargs touch")
    for what in ("a directory", "the tree below a directory"):
        sh("rm -rf d saved; mkdir -p d/in/a d/in/b", cwd=top)
        first, second = (top / "d/in" / name for name in os.listdir(top / "d/in"))
        sh(f"seq -f {first}/%g 600 | xargs touch; touch {second}/f")
        moved = second if what == "a directory" else second.parent
        with one.begin("DELETE", "/moved/d") as deletion:
            eventually(lambda first=first: len(os.listdir(first)) < 600, "the deletion begins")
            moved.rename(top / "saved")
            deletion.getresponse()
        check((top / "saved" / second.relative_to(moved) / "f").exists(), f"a DELETE spares {what} that has been moved away")
    with one.begin("COPY", "/moved/src", Destination="/moved/live/site") as copy:
        eventually(lambda: len(os.listdir(top / "live")) == 2, "the copy begins")
        sh("mv live old; mv staged live", cwd=top)
        check(copy.getresponse().status == 409 and (top / "live/site/f").exists(), "a COPY spares a tree that has come to its destination")


def trees_below_a_renamed_directory_stay() -> None:
    top = directory("above", "mkdir -p p/d from/src to; touch from/src/f; seq -f to/%g 500 | xargs mkdir; seq -f p/d/%g 1000 | xargs touch")
    with one.begin("DELETE", "/above/p/d") as deletion:
        eventually(lambda: len(os.listdir(top / "p/d")) < 1000, "the deletion begins")
        (top / "p").rename(top / "q")
        left = len(os.listdir(top / "q/d")) if (top / "q/d").exists() else 0
        deletion.getresponse()
    check(left <= 256 or (top / "q/d").exists(), "a DELETE stops after its page of 256 entries")
    with one.begin("MOVE", "/above/from/src", Destination="/above/to") as move:
        expect(200, "OPTIONS", "*")  # the move has begun to check its destination
        (top / "from").rename(top / "saved")
        in_time = (top / "saved/src").exists()
        move.getresponse()
    check(not in_time or ((top / "saved/src/f").exists() and len(os.listdir(top / "to")) == 500), "a MOVE changes neither tree")


def failed_uploads_store_nothing() -> None:
    top = directory("quota", "echo old >f")
    c.cairn("quota", "set", str(top), "--size", "1MiB", "--inodes", "10")
    space = properties("/quota", "<quota-used-bytes/><quota-available-bytes/>")
    check(sum(map(int, space.values())) == MIB, f"the quota is shown: {space}")
    expect(507, "PUT", "/quota/f", bytes(2 * MIB))
    c.cairn("quota", "set", str(top), "--size", "100MiB")
    with one.begin("PUT", "/quota/f", b"half", Content_Length=8):
        pass
    os.kill(osd := c.pid("osd1"), signal.SIGSTOP)
    with one.begin("PUT", "/quota/f", bytes(100_000)) as abandoned:
        abandoned.sock.shutdown(socket.SHUT_WR)
        os.kill(osd, signal.SIGCONT)
        check(abandoned.getresponse().status == 503, "an upload is dropped if its client leaves during a stall")
    with gateway(c, "users3") as victim, victim.begin("PUT", "/quota/f", bytes(24 * MIB), Content_Length=64 * MIB):
        victim.process.kill()
        victim.process.wait()
    with gateway(c, "users3"):
        eventually(lambda: os.statvfs(top).f_ffree == 9, "the drafts are freed")
    check(os.listdir(top) == ["f"] and (top / "f").read_text() == "old\n", "the old file is whole")


def rclone_copies_a_tree() -> None:
    source = Path("/usr/include/linux/netfilter/ipset")
    sh(["rclone", "--config=/dev/null", "--retries=1", "--low-level-retries=1", f"--webdav-url={one.url}", "--webdav-vendor=owncloud",
        f"--header=Authorization: {basic('root')}", "sync", source, ":webdav:rclone/t"], env={"PATH": os.environ["PATH"]})
    sh(f"diff -r {source} {share}/rclone/t")
    check((share / "rclone/t/ip_set.h").stat().st_mtime == int((source / "ip_set.h").stat().st_mtime), "rclone keeps the mtime")


def wrong_settings() -> None:
    for settings, words in (({"dav_root": "/absent"}, "make it on a mount"), ({"dav_listen": "0.0.0.0:0"}, "dav_certificate")):
        result = subprocess.run(command(c, dav_users=f"{c.root}/new", **settings), capture_output=True, text=True, timeout=60, check=False)
        check(result.returncode == 1 and words in result.stderr, f"{settings}: {result.stderr}")


with Cluster("dav", osds=1, replicas=1) as c:
    share = Path(c.mount, "share")
    os.umask(0o022)
    share.mkdir()
    certificate, private_key = make_certificate(c.root)
    with gateway(c) as one, gateway(c, "users2", dav_certificate=certificate, dav_private_key=private_key) as two:
        expect = one.expect
        for test in (files_go_both_ways, overwriting_keeps_attributes, trees, permissions_apply, requests_stay_in_the_share,
                     snapshots_and_trash, locks_exclude, conditions_hold_between_gateways, failed_uploads_store_nothing,
                     replacing_loses_no_tree, moved_trees_stay, trees_below_a_renamed_directory_stay, pages_are_sorted,
                     rclone_copies_a_tree, wrong_settings):
            say(test.__name__)
            test()
