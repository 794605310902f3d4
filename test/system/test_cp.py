#!/usr/bin/env python3
"""`cairn cp` keeps what `cp -a` keeps, copies only what differs, and never leaves a partial file. rsync is the judge."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from harness import CAIRN, SHORT_LEASE, Cluster, check, eventually, fingerprint, need, same, say, sh, skip, write
from view_tools import mounted, read

MIB = 1 << 20
USER = 5001


def cp(*words: str, code: int = 0, user: int = 0) -> dict[str, Any]:
    """The command's JSON, and its messages as "told"."""
    done = subprocess.run([f"{public}/cairn", "cp", "--json", *words], cwd=public, user=user, group=user, extra_groups=(),
                          capture_output=True, text=True, timeout=120, check=False)
    check(done.returncode == code, f"{words}: exit {done.returncode}, {done.stderr}")
    return dict(json.loads(done.stdout or "{}"), told=done.stderr)


def here(command: str) -> str:
    return str(sh(command, cwd=public))


def traced(option: str, words: str, code: int) -> str:
    """The messages of `cairn cp` and strace. LeakSanitizer cannot work in a traced process."""
    return here(f"LSAN_OPTIONS=detect_leaks=0 strace -f -e trace=fsync,linkat,renameat {option} ./cairn cp {words} 2>&1; "
                f"[ $? = {code} ]")


def equal(source: str, target: str) -> None:
    differences = here(f"rsync -aHAXni --checksum --delete --modify-window=-1 {source}/ {target}")
    check(not differences, f"rsync finds differences between {source} and {target}: {differences}")


def names(path: str) -> list[str]:
    return sorted(here(f"find {path} -mindepth 1 -printf '%P\\n'").split())


def written_by(pid: int) -> int:
    with open(f"/proc/{pid}/io", encoding="ascii") as f:
        return int(dict(map(str.split, f))["wchar:"])


def cairn_mount(name: str, *options: str) -> contextlib.AbstractContextManager[str]:
    return mounted(f"{public}/{name}", CAIRN, "mount", "--log", f"{c.root}/{name}.log", *options, c.status()["mds"][0]["addr"])


def keeps_everything() -> None:
    here(f"""mkdir -p src/a/b src/fixed src/empty && cd src && echo one > a/one && ln a/one a/b/two && ln a/one three &&
         : > a/nothing && echo x > $(printf 'odd\\377') && echo x > $(printf %0255d 0) && echo r > fixed/f &&
         head -c 3000001 /dev/urandom > a/medium && truncate -s 200M holes && ln -s nowhere sym && ln sym a/sym &&
         for at in 1 63 130; do head -c 2M /dev/urandom | dd of=holes bs=1M seek=$at conv=notrunc status=none; done &&
         mkfifo pipe && mknod null c 1 3 && echo id > setid && chown -h {USER}:7 setid sym pipe a/b && chmod 6755 setid &&
         setfattr -n security.capability -v 0sAQAAAgAgAAAAAAAAAAAAAAAAAAA= setid && setfattr -n user.k -v v a a/one &&
         setfattr -h -n trusted.k -v v sym && setfacl -m u:{USER}:rw a/medium pipe && setfacl -dm g:7:rx a &&
         chmod 444 fixed/f && chmod 555 fixed && chmod 3777 empty && touch -d '1969-01-02 03:04:05.123456789' a/one a/b""")
    here(f"mkdir m/in && setfacl -dm u:{USER}:rwx m/in")  # the copy must not inherit this
    entries = int(here("find src -printf . | wc -c"))
    check(cp("--dry-run", "src", "m/in/t")["copied"] == entries and not names("m/in"), "a dry run changes nothing")
    for source, target in (("src", "m/in/t"), ("m/in/t/", "back/")):
        done = cp("--verify", source, target)
        check(done["copied"] == entries and done["verified_bytes"] == done["copied_bytes"] < 10 * MIB, f"{done}")
        check(os.stat(f"{public}/{target}/holes").st_blocks * 512 < 8 * MIB, "holes stay holes")
    same(fingerprint(f"{public}/src"), fingerprint(f"{c.mount}/in/t"), "through another mount")
    equal("src", "back")
    check(cp("src/", "m/in/t")["unchanged"] == entries, "a second run finds nothing to do")


def copies_what_differs() -> None:
    here("cd src && echo more >> a/one && chmod 600 a/medium && setfattr -x user.k a && ln -sfn elsewhere sym && echo n > new")
    changes = {(d["action"], d["path"].removeprefix("m/in/t")) for d in cp("-n", "src", "m/in/t")["changes"]}
    check(changes == {("copy", p) for p in ("/a/one", "/a/b/two", "/three", "/sym", "/new")} |
          {("update", p) for p in ("", "/a", "/a/medium")}, f"{changes}")
    with open(f"{public}/m/in/t/a/one", "rb") as reader:
        done = cp("src", "m/in/t")
        check(reader.read() == b"one\n", "a reader keeps the old contents")
    check((done["copied"], done["updated"], done["copied_bytes"]) == (5, 3, 11), f"{done}")
    here("printf x | dd of=m/in/t/holes bs=1M seek=100 conv=notrunc status=none && touch -r src/holes m/in/t/holes")
    check(cp("src", "m/in/t")["copied"] == 0, "size and mtime decide")
    check(cp("-n", "--verify", "src", "m/in/t", code=1)["mismatches"] == 1, "a comparison fails on a difference")
    done = cp("--verify", "src", "m/in/t")
    check(done["copied"] == done["mismatches"] == 1 and "t/holes" in done["told"], f"data in place of a hole: {done}")
    equal("src", "m/in/t")
    cp("-n", "--verify", "src", "m/in/t")

    here("mkdir -p ex/build ex/in/build ex/in/tmp && touch ex/a ex/c ex/x.o ex/in/y.o ex/tmp ex/build/f")
    cp("--exclude", "*.o", "--exclude", "[ab]", "--exclude", "/build", "--exclude", "tmp/", "ex", "m/ex")
    here("rm ex/c")
    cp("--exclude", "*", "ex", "m/ex")
    check(names("m/ex") == ["c", "in", "in/build", "tmp"], f"patterns, and nothing is deleted: {names('m/ex')}")


def shares_blocks() -> None:
    here("mkdir m/big && head -c 12M /dev/urandom > m/big/f && mkdir m/big/.snap/s && rm m/big/f")
    with cairn_mount("narrow", "-o", "write_limit=64KiB"):  # writing the data would take longer than cp() waits
        cp("narrow/big/.snap/s", "narrow/big")
    equal("m/big/.snap/s", "m/big")


def refuses() -> None:
    here(f"""mkdir -p m/r/in/in m/r/t local/.snap/x && touch m/r/f && ln -s r/t m/link && ln -s r m/theirs &&
         chown -h {USER} m/theirs && {CAIRN} view create kv m/r/kv""")
    before = names("m/r")
    for source, target, text in [
            ("m/r", "m/r/in/new", "inside the source"), ("m/r", "m/link/new", "inside the source"),
            ("m/r", f"{c.mount}/r/in/new", "inside the source"), ("m/r", "m/r/", "source itself"),
            ("m/r/in", "m/r", "source itself"), ("ex", "m/link", "symbolic link"), ("ex", "m/link/", "symbolic link"),
            ("ex", "m/theirs/new", "link of another user"), ("m/r/f", "m/r/t", "m/r/t/f"), ("ex", "m/r/f", "another kind"),
            ("missing", "m/r/new", "No such"), ("ex", "m/r/no/new", "No such"), ("ex", "", "empty"),
            ("ex", "m/r/.snap/new", "read-only"), ("ex", "m/r/kv/new", "view"), ("m/r/kv", "m/r/new", "is a view"),
            ("/proc/version", "m/r/new", "its size says"), ("/sys/class/net/lo/mtu", "m/r/new", "its size says"),
            ("/proc/self/mem", "m/r/new", "cannot read"), ("local", "m/r/t", "--exclude .snap")]:
        told = cp(source, target, code=1)["told"]
        check(text in told, f"{source} to {target}: {told}")
    check(names("m/r") == before and not names("m/r/.snap") and not names("m/r/t/.snap"), "nothing was made")
    with mounted(f"{public}/local/bound", "mount", "--bind", f"{public}/m/r/t"):
        check("target itself" in cp("--exclude", ".snap", "local", "m/r/t", code=1)["told"], "a mount in the source")


def sees_through_mounts() -> None:
    here("mkdir -p m/o/sub m/o/other m/ot/sub && echo top > m/o/f && echo sub > m/o/sub/f && echo other > m/o/other/f")
    for shown, point, target, text in [("m/o/sub", "bound", "bound", "inside the source"),
                                       ("m/o/sub", "m/ot/sub", "m/ot", "part of the source"),
                                       ("m/o/other", "m/ot/sub", "m/ot", "part of the source"),
                                       ("m/ot/sub", "m/o/other", "m/ot", "part of the target")]:
        with mounted(f"{public}/{point}", "mount", "--bind", f"{public}/{shown}"):
            told = cp("m/o", target, code=1)["told"]
            check(text in told, f"{shown} at {point}: {told}")
    with mounted(f"{public}/part", CAIRN, "mount", "--log", f"{c.root}/part.log", c.status()["mds"][0]["addr"] + ":/o/sub"):
        check("inside the source" in cp("m/o", "part", code=1)["told"], "a mounted subdirectory")
    check(here("cat m/o/f m/o/sub/f m/o/other/f") == "top\nsub\nother\n", "the source is intact")
    here("touch m/o/sub/sub")
    check("source itself" in cp("m/o/sub", "m/o", code=1)["told"], "the advice is not to remove the source")


def stays_in_the_target() -> None:
    here(f"""mkdir -p s/dir m/outside m/t/blocked && echo new | tee s/file s/dir/f s/blocked s/linked s/setid &&
         echo old > m/outside/f && ln -s ../outside/f m/t/file && ln -s ../outside m/t/dir && chmod 4755 s/setid &&
         cp -p s/linked m/outside && ln m/outside/linked m/t && chown {USER} s/linked &&
         echo odd > m/t/setid && touch -r s/setid m/t/setid""")
    before = fingerprint(f"{public}/m/outside")[0]
    before["linked"][6] = 1  # its number of names
    done = cp("s", "m/t", code=1)
    check(done["errors"] == 2 and "m/t/dir is in the way" in done["told"] and "m/t/blocked is" in done["told"], f"{done}")
    check(fingerprint(f"{public}/m/outside")[0] == before, "nothing outside has changed")
    check(here("cat m/t/file m/t/setid") == "new\nnew\n", "a link is replaced, and so is a file that would get privileges")


def trusts_no_old_link() -> None:
    here(f"""mkdir m/l m/lt && cd m && echo a | tee l/a l/pair l/own l/theirs && ln l/a l/b && ln l/pair l/pair2 &&
         cp -p l/a lt/a && ln lt/a lt/b && ln lt/a kept && ln l/a kept_too && chmod 600 l/a && ln l/own lt/own &&
         cp -a l/pair l/pair2 lt && cp -p --remove-destination lt/pair l/pair2 &&
         echo b > lt/theirs && touch -r l/theirs lt/theirs && chown {USER} lt/theirs""")
    before = here("stat -c %a m/kept")
    cp("m/l", "m/lt")
    check(here("stat -c %a m/kept") == before, "a name outside the target keeps its mode")
    check(here("stat -c %h m/lt/a m/lt/pair m/lt/pair2 m/lt/own").split() == ["2", "1", "1", "1"], "links are as in the source")
    equal("m/l", "m/lt")


def leaves_nothing_in_an_append_only_directory() -> None:
    here("mkdir log && cd log && echo old | tee file pair > pair2 && ln -s old link")
    cp("log", "m/log")
    here("chattr +a m/log && cd log && echo newer | tee file > added && ln -f pair pair2 && ln -sfn new link")
    told = cp("log", "m/log", code=1)["told"]
    check(names("m/log") == names("log") and here("cat m/log/file") == "old\n", f"{names('m/log')}")
    check(told.count("its directory is append-only") == 3, told)
    here("chattr -a m/log")
    cp("log", "m/log")
    equal("log", "m/log")


def as_a_user() -> None:
    here(f"""mkdir -p u/fixed u/closed m/u && cd u && echo a | tee fixed/a secret setid && setfattr -n user.k -v v fixed/a &&
         chmod 444 fixed/a && chmod 555 fixed && chmod 700 secret closed && chmod 6755 setid && chown {USER} ../m/u""")
    done = cp("u", "m/u", user=USER, code=1)
    check(sorted(line.split(": ")[1] for line in done["told"].splitlines()) == ["u/closed", "u/secret"], f"{done}")
    check(here("stat -c '%u %a' m/u/setid") == f"{USER} 755\n", "set-id bits go with the owner")
    here("rm -r u/secret u/closed && echo b > u/fixed/b && setfattr -n user.k -v w u/fixed/a")
    cp("u", "m/u", user=USER)
    check(here("cat m/u/fixed/b; stat -c %a m/u/fixed m/u/fixed/a; getfattr --only-values -n user.k m/u/fixed/a") ==
          "b\n555\n444\nw", "read-only copies are brought up to date")
    done = cp("u", "m/u", user=USER)
    check(done["copied"] == done["updated"] == 0, f"other owners are no difference: {done}")


def deletes() -> None:
    here("mkdir -p d/gone/deep d/dir/in d/both && cd d && touch gone/deep/f both/a both/b file && ln -s ../outside link")
    cp("d", "m/d")
    here("mkdir m/d/.snap/s && cd d && rm -r gone dir file link both/a && mkdir file link && touch dir file/f link/f")
    before, outside = names("m/d"), fingerprint(f"{public}/m/outside")
    planned = cp("--delete", "--dry-run", "d", "m/d")
    doomed = sorted(change["path"][4:] for change in planned["changes"] if change["action"] == "delete")
    check(doomed == sorted(set(before) - {"both", "both/b"}), f"{planned}")
    check("--max-delete 8" in cp("--delete", "--max-delete", "7", "d", "m/d", code=1)["told"], "too many")
    check(names("m/d") == before, "a dry run and a refused run change nothing")
    done = cp("--delete", "--max-delete", "8", "d", "m/d")
    check((done["deleted"], done["copied"]) == (8, planned["copied"]), f"{done}")
    equal("d", "m/d")
    same(outside, fingerprint(f"{public}/m/outside"), "behind a removed link")
    here("touch m/d/extra && touch -r d m/d")
    cp("--delete", "--dry-run", "--verify", "d", "m/d", code=1)
    cp("--delete", "m/d/.snap/s", "m/d")
    equal("m/d/.snap/s", "m/d")


def deletes_with_care() -> None:
    here(f"""mkdir -p void holder/bound m/p/old/point m/p/in/in m/p/.cairn-s3 && touch m/p/in/in/f m/p/old/a.o m/p/old/a.c &&
         {CAIRN} view create kv m/p/kv && echo v > m/p/kv/key""")
    before = names("m/p")
    with mounted(f"{public}/holder/bound", "mount", "--bind", f"{public}/m/p/in"):
        for source in ("m/p/in", f"{c.mount}/p/in/in", "holder/bound/in", "holder", "void"):
            told = cp("--delete", source, "m/p", code=1)["told"]
            check(("is empty" if source == "void" else "shows files of m/p") in told and names("m/p") == before, told)
    for shown in ("m/p", "m"):
        with mounted(f"{public}/holder/bound", "mount", "--bind", f"{public}/{shown}"):
            check("shows files" in cp("--delete", "holder", "m/p", code=1)["told"] and names("m/p") == before, shown)
    check("shows files" in cp("--delete", "m/d/both/.snap/s", "m/d", code=1)["told"], "a snapshot of a subdirectory")
    here("mkdir -p bare/kv")
    told = traced("-e trace=getxattr --inject=getxattr:error=ETIMEDOUT", "--delete bare m/p", 1)
    check("cannot tell" in told and names("m/p") == before, f"a view stays if its mark cannot be read: {told}")
    with mounted(f"{public}/m/p/old/point", "mount", "--bind", f"{public}/m/d/both"):
        done = cp("--delete", "--max-delete", "9", "--exclude", "*.o", "void", "m/p", code=1)
    check(done["errors"] == 3 and names("m/d/both") == ["a", "b"], f"{done}")
    check(set(before) - set(names("m/p")) == {"in", "in/in", "in/in/f", "old/a.c"}, f"left: {names('m/p')}")

    here("""mkdir -p left/.volumes m/moved/dir m/moved/.volumes && cd m/moved && echo only | tee file dir/f .volumes/v &&
         ln -s $PWD/file $PWD/dir ../../left && ln -s ../.. way""")
    done = cp("--delete", "m/moved/way/left", "m/moved", code=1)
    check((done["errors"], done["deleted"]) == (3, 1), f"{done}")
    check(here("cd m/moved && cat file dir/f .volumes/v") == "only\n" * 3, "a volume and data that was moved by hand stay")
    for target in ("m/moved/.volumes", "m/moved/.volumes/."):
        check(cp("--delete", "--max-delete", "9", "void", target, code=1)["deleted"] == 0, f"so does a volume in {target}")
    told = traced("-e trace=openat -P m/moved/.volumes --inject=openat:error=EIO", "--delete --max-delete 9 void m/moved/.volumes", 1)
    check(names("m/moved/.volumes") == ["v"], f"and if its directory cannot be examined: {told}")
    here("mkdir -p root/.transfers m/.transfers && echo ours >m/.transfers/1 && echo theirs | tee root/.transfers/1 root/.transfers/2")
    spared = [word for name in os.listdir(c.mount) if name != ".transfers" for word in ("--exclude", f"/{name}")]
    cp("--delete", *spared, "root", "m")
    cp("--delete", "--max-delete", "9", *spared, "void", "m")
    check(here("cat m/.transfers/*; rm -r m/.transfers") == "ours\n", "and the records of mirrors")

    here("rm u/fixed/b")
    for mode in ("700", "744"):
        here(f"chmod {mode} u/fixed")
        cp("--delete", "u", "m/u", user=USER, code=1)
        check(names("m/u/fixed") == ["a", "b"], "an unreadable source is not an empty one")
    here("chmod 555 u/fixed m/u/fixed")
    cp("--delete", "u", "m/u", user=USER)
    check(here("ls m/u/fixed; stat -c %a m/u/fixed") == "a\n555\n", "in a read-only copy")


def spares_layers() -> None:
    with mounted(f"{public}/v", "mount", "-t", "tmpfs", "none") as v:
        here("cd v && mkdir -p a/'l :1'/sub/in a/'l :1'/apart b/upper work other above")
        here("cd v && touch a/'l :1'/sub/in/f b/upper/g")
        overlay = ("env", "-C", v, "mount", "-t", "overlay", "none", "-o", "metacopy=off", "-o")
        layers = rf"lowerdir={v}/other:{v}/a/l \:1,upperdir={v}/b/upper,workdir={v}/work"
        with mounted(f"{v}/above/o", *overlay, layers), \
                mounted(f"{v}/stacked", *overlay, f"lowerdir={v}/above/o:{v}/other"):
            before = names("v")
            for source, target in (("above/o", "a"), ("above/o", "b"), ("above", "a"), ("stacked", "a"),
                                   ("above/o/sub", "a/l :1/sub/in"), ("above/o/sub/in", "a/l :1/sub")):
                told = cp("--delete", f"v/{source}", f"v/{target}", code=1)["told"]
                check("shows files" in told and names("v") == before, f"{source} to {target}: {told}")
            cp("--delete", "v/above/o/sub", "v/a/l :1/apart")
            here("mv v/a v/renamed")
            check("no longer at" in cp("--delete", "v/above/o", "v/renamed", code=1)["told"], "a renamed layer")
            here("cd v && mv b moved && mkdir -p a/'l :1' b/upper")
            for source, target in (("above/o", "renamed"), ("above", "moved"), ("stacked", "renamed/l :1/sub")):
                told = cp("--delete", f"v/{source}", f"v/{target}", code=1)["told"]
                check("shows files" in told, f"{source} to {target}, with new directories at the layers' paths: {told}")
            here("cp -a v/moved/upper v/copy && touch v/copy/surplus")
            check(cp("--delete", "v/above/o", "v/copy")["deleted"] == 1, "a copy of a layer")
        os.symlink(f"{v}/renamed", f"{public}/way")
        with mounted(f"{v}/above/o", *overlay, f"lowerdir={public}/way:{v}/other"):
            os.remove(f"{public}/way")
            on_host = os.stat("/proc/self/ns/pid").st_ino == 0xEFFFFFFC and here("stat -fc %T /") != "overlayfs\n"
            if on_host:
                check("no longer at" in cp("--delete", "v/above/o", "v/renamed", code=1)["told"], "a removed link")
            here("unshare --pid --fork ./cairn cp --delete v/above/o v/in-container")
        with mounted(f"{v}/above/o", *overlay, "lowerdir=other:b/upper"):
            check("absolute paths" in cp("--delete", "v/above/o", "v/b", code=1)["told"], "a relative layer")
        with mounted(f"{v}/above/o", *overlay, f"metacopy=on,lowerdir={v}/copy,upperdir={v}/b/upper,workdir={v}/work"):
            here("cd v && chmod -R go= above/o && mv copy data && mkdir copy")
            check("metacopy" in cp("--delete", "v/above/o", "v/data", code=1)["told"], "a layer that gives only data")


def triggers_automounts() -> None:
    """The directory `tracing` of debugfs is an automount. All runs are dry, and read no file there."""
    def idle(command: str) -> str:
        return here(f"unshare -m sh -ec 'mount -t debugfs none debug; test -d debug/tracing; {command}'")

    here("mkdir -p debug auto/tracing/README kept/tracing && touch kept/tracing/README")
    try:
        idle("test -f debug/tracing/README")
    except AssertionError:
        say("skipped: debugfs has no automount")
        return
    dry = "./cairn cp -n --exclude \"/[!t]*\" --exclude \"/tracing/*/\""
    check("delete kept" not in idle(f"{dry} --delete debug kept"), "an idle automount counts as empty")
    for ends in ("auto debug", "auto/tracing debug/tracing", "auto/tracing/README debug/tracing/README"):
        told = idle(f"./cairn cp -n {ends} 2>&1 || true")
        check("debug/tracing/README is" in told, f"{ends}: {told}")
    for words in ("du", "cache warm"):
        check("/debug/tracing " in idle(f"./cairn {words} debug/tracing || cat /proc/self/mountinfo"), f"{words} mounts nothing")


def removes_bucket_settings() -> None:
    def settings(path: str) -> list[str]:
        return sorted(name.removeprefix("trusted.cairn.s3.") for name in os.listxattr(f"{public}/{path}"))

    here("mkdir -p m/bucket/.cairn-s3 m/plain && touch m/bucket/f")
    given = [("", "policy"), ("", "lifecycle"), ("", "public-block"), ("f", "hold")]
    for path, name in given:
        os.setxattr(f"{public}/m/bucket/{path}", f"trusted.cairn.s3.{name}", b"1")
    cp("m/bucket", "m/backup")
    told = cp("m/plain", "m/backup")["told"]
    check(settings("m/backup") == ["lifecycle", "policy", "public-block"], "a plain source removes settings")
    cp("m/bucket", "m/backup")
    for path, name in given:
        os.removexattr(f"{public}/m/bucket/{path}", f"trusted.cairn.s3.{name}")
    cp("-n", "--verify", "m/bucket", "m/backup", code=1)
    check("loses its S3 setting trusted.cairn.s3.policy" in cp("m/bucket", "m/backup")["told"], "a removal is silent")
    check(settings("m/backup") + settings("m/backup/f") == ["public-block", "hold"], "only the protections stay")
    check("keeps its S3 setting trusted.cairn.s3.policy" in told, told)


def replaces_unreadable_copies() -> None:
    here("mkdir sound && echo data > sound/f")
    cp("sound", "rotten")
    old = os.stat(f"{public}/rotten/f").st_ino
    failing = "-o /dev/null -e trace=pread64 -e inject=pread64:error=EIO -P"
    check("0 copied" in traced(f"{failing} {public}/sound/f", "--verify sound rotten", 1), "an unreadable source is an error")
    told = traced(f"{failing} {public}/rotten/f", "--verify sound rotten", 0)
    check("cannot read the copy" in told and os.stat(f"{public}/rotten/f").st_ino != old, told)


def closes_directories_first() -> None:
    """Each run is killed while it copies the file."""
    for n, (prepare, during) in enumerate((("chmod 700 $s", "700"), ("chmod 750 $s", "750"), ("chmod 750 $s; chgrp 7 $s", "700"),
                                           (f"chmod 700 $s; setfacl -m u:{USER}:rx $s", "700"), ("chgrp 7 $s", "755"))):
        here(f"s=secret{n}; mkdir -m 755 $s wide{n} && touch $s/f && {prepare}")
        cp("-n", f"secret{n}", f"wide{n}")
        check(here(f"stat -c %a wide{n}") == "755\n", "a dry run changes the mode")
        traced("-o /dev/null -e inject=fsync:signal=KILL", f"secret{n} wide{n}", 137)
        check(here(f"stat -c %a wide{n}").strip() == during, f"after {prepare}, the mode is not {during} during the run")
        cp(f"secret{n}", f"wide{n}")
        equal(f"secret{n}", f"wide{n}")


def ignores_case() -> None:
    here("mkdir -p n/Dir && touch n/Dir/f n/File n/kind n/stays")
    with cairn_mount("nocase", "-o", "nocase"):
        cp("n", "nocase/n")
        here("ln nocase/n/stays nocase/n/goes && cd n && mv Dir dir && mv File file && rm kind && mkdir KIND")
        for done in (cp("--delete", "-n", "n", "nocase/n"), cp("--delete", "n", "nocase/n")):
            check((done["deleted"], done["copied"], done["unchanged"]) == (5, 4, 1), f"{done}")
        here("echo other > n/FILE")
        check("lacks the name" in cp("n", "nocase/n", code=1)["told"], "two names become one")
        check("exists" in cp("n", "nocase/n2", code=1)["told"], "also in a new directory")


@contextlib.contextmanager
def under_way(source: str, target: str) -> Iterator[subprocess.Popen[str]]:
    """A copy from the mount `slow` that has written a part of a file. The limit holds it there until the block ends."""
    with cairn_mount("slow", "-o", "read_limit=2MiB") as slow, \
            subprocess.Popen([CAIRN, "cp", f"{slow}/{source}", target], cwd=public, text=True, stdout=subprocess.DEVNULL,
                             stderr=subprocess.PIPE) as process:
        eventually(lambda: written_by(process.pid) >= MIB, "the copy begins", 60)
        process.send_signal(signal.SIGSTOP)
        try:
            yield process
        finally:
            process.send_signal(signal.SIGCONT)


def refuses_change(source: str, target: str, change: str, says: str) -> None:
    """Runs the shell command `change` in the middle of a copy."""
    with under_way(source, target) as process:
        here(change)
        c.cairn("limit", f"{public}/slow", "--read", "0")
        process.send_signal(signal.SIGCONT)
        told = process.communicate()[1]
        check(process.returncode == 1 and says in told, f"after {change}: {told}")


def is_interrupted() -> None:
    here("mkdir m/k m/kt && echo old > m/kt/replaced && head -c 32M /dev/urandom | tee m/k/new > m/k/replaced")
    with under_way("k", "m/kt") as process:
        process.kill()
    check(names("m/kt") == ["replaced"] and read(f"{public}/m/kt/replaced") == b"old\n", "a killed run leaves no trace")
    refuses_change("k/replaced", "m/kt/replaced", "printf x | dd of=m/k/replaced conv=notrunc status=none", "changed while it was read")
    check(read(f"{public}/m/kt/replaced") == b"old\n", "the old file stays")
    cp("m/k", "m/kt")
    equal("m/k", "m/kt")
    here("rm m/k/replaced")
    refuses_change("k", "kt", "touch m/k/late", "entries changed")
    # As if the target had changed the name: strace makes the link succeed without being made.
    here("mkdir one && touch one/f")
    told = traced("-o /dev/null -e inject=linkat,renameat:retval=0", "one two", 1)
    check("lacks the name f" in told, told)
    # The MDS frees a file without a name when its mount loses the session.
    told = traced("-o /dev/null -e inject=linkat:error=ESTALE", "one m/stale", 1)
    check("lost its session" in told and cp("one", "m/stale")["copied"] == 1, told)


def runs_out_of_room() -> None:
    here("mkdir full m/quota && echo small > full/small && head -c 8M /dev/urandom | tee full/new > full/replaced")
    c.cairn("quota", "set", f"{public}/m/quota", "--size", "4MiB")
    with mounted(f"{public}/tiny", "mount", "-t", "tmpfs", "-o", "size=4M", "none"):
        for target, text in (("m/quota", "quota exceeded"), ("tiny", "No space")):
            write(f"{public}/{target}/replaced", b"old")
            cp("full/small", f"{target}/small")
            done = cp("full", target, code=1)
            told = done["told"]
            check(told.count(text) == told.count(f"make room for {target}/") == 2 and done["copied_bytes"] == 0, str(done))
            check(names(target) == ["replaced", "small"] and read(f"{public}/{target}/replaced") == b"old", "no partial file")
    here("mkdir many m/many && for i in $(seq 8); do mkdir many/$i && head -c 2M /dev/urandom > many/$i/f; done")
    c.cairn("quota", "set", f"{public}/m/many", "--size", "18MiB")
    cp("many", "m/many")
    here("touch many/*/f")
    check(cp("many", "m/many")["copied_bytes"] == 16 * MIB, "room for one replacement is enough")


def is_durable() -> None:
    here("mkdir doomed small && for i in 1 2 3 4; do head -c 256K /dev/urandom > small/$i; done")
    # The limit keeps the data in the mount's memory for a second.
    with subprocess.Popen([CAIRN, "mount", "-f", "-o", "write_limit=1MiB", c.status()["mds"][0]["addr"], "doomed"], cwd=public,
                          stderr=subprocess.DEVNULL) as mount:
        try:
            eventually(lambda: os.path.ismount(f"{public}/doomed"), "the mount starts")
            cp("small", "doomed/small")
        finally:
            mount.kill()
            here("umount -l doomed")
    equal("small", "m/small")
    told = traced("-o /dev/null -e inject=fsync:error=EIO", "small m/lost", 1)
    check(all(f"small/{name}: cannot write" in told for name in "1234"), f"late errors name their files: {told}")
    check(names("m/lost") == [], "a file that is not durable gets no name")
    # After a crash, ext4 can show a file with its whole size and without its data.
    calls = traced("", "small/1 local1", 0)
    check("fsync(" in calls and "at(" not in calls.split("fsync(")[0], f"a local file is synced before it has a name: {calls}")


if os.geteuid() != 0:
    skip("acting as another user needs root")
need("rsync", "setfacl", "setfattr", "strace")
# Other users may be unable to reach the build directory.
with Cluster("cp", osds=1, replicas=1, osd_size="512MiB", settings=SHORT_LEASE) as c, tempfile.TemporaryDirectory() as public:
    os.chmod(public, 0o755)
    shutil.copy(CAIRN, public)
    with cairn_mount("m"):
        for part in (keeps_everything, copies_what_differs, shares_blocks, refuses, sees_through_mounts, stays_in_the_target,
                     trusts_no_old_link, as_a_user, deletes, deletes_with_care, spares_layers, ignores_case,
                     leaves_nothing_in_an_append_only_directory, triggers_automounts, removes_bucket_settings,
                     replaces_unreadable_copies, closes_directories_first, is_interrupted, runs_out_of_room, is_durable):
            say(part.__name__.replace("_", " "))
            part()
