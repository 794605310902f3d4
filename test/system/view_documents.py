"""Cases for a document view. Each gets one new collection through two mounts."""
import concurrent.futures
import fcntl
import json
import os
import subprocess
import threading

from harness import check, eventually
from view_tools import allowed, bash, equal, fails, last_refusal, lines, load, read, save

ORDER = {"type": "object", "required": ["total"], "properties": {"total": {"type": "number"}}}


def ordinary_tools_save_documents(a, b):
    save(f"{a}/.schema.json", ORDER)
    bash(a, """echo '{"total": 1}' > o.json; chmod 640 o.json; chown 5:6 o.json; setfattr -n user.a -v b o.json""")
    vim = "vim -Nes -u NONE -i NONE --cmd 'set backupskip='"
    for total, script in enumerate([
        "jq .total=2 o.json > o.json",
        """{ echo '{'; /bin/echo '"total": 3'; echo '}'; } > o.json""",
        f"{vim} -c '%s/3/4/' -c 'set backupcopy=yes' -c wq o.json",
        "sed -i s/4/5/ o.json",
        f"{vim} -c '%s/5/6/' -c 'set backupcopy=no' -c wq o.json",
        """echo '{"total": 7}' > .merge/o.json""",
        "jq .total=8 o.json > t; rsync -I t o.json; rm t",
        "jq .total=9 o.json > t; touch -d @1000 t; cp --preserve=timestamps t o.json; rm t",
    ], 2):
        bash(a, script)
        equal((script, load(f"{b}/o.json"), os.listdir(b)), (script, {"total": total}, ["o.json"]))
        equal(os.stat(f"{b}/o.json").st_mode & 0o777, 0o640)
        if total == 4:
            equal((os.stat(f"{b}/o.json")[4:6], os.getxattr(f"{b}/o.json", "user.a")), ((5, 6), b"b"))
    equal(os.stat(f"{b}/o.json").st_mtime, 1000)
    equal({line["op"] for line in lines(f"{b}/.changes.jsonl")}, {"rules", "put"})
    bash(a, f"! sed -i s/total/sum/ o.json; ! {vim} -c '%s/total/sum/' -c 'set backupcopy=no' -c w -c 'q!' o.json")
    equal(load(f"{b}/o.json"), {"total": 9})
    bash(a, "rm -f *~; mv o.json p.json; mkdir sub; tar c p.json | tar x -C sub; cmp p.json sub/p.json; mv p.json p.txt")
    equal((sorted(os.listdir(b)), read(f"{b}/.all.jsonl")), (["p.txt", "sub"], b""))
    equal(lines(f"{b}/sub/.all.jsonl"), [{"total": 9}])


def a_save_keeps_attributes_that_changed_since_the_open(a, b):
    here, there = f"{a}/d.json", f"{b}/d.json"
    for _ in ("a new document", "an old one"):
        with open(here, "wb", buffering=0) as f:
            os.fchmod(f.fileno(), 0o644)
            os.setxattr(f.fileno(), "user.old", b"")
            for path, mode in ((here, 0o640), (there, 0o600)):
                f.write(b"1")
                os.fsync(f.fileno())
                os.chmod(path, mode)
                f.write(b"2")
                os.fsync(f.fileno())
                equal(os.stat(there).st_mode & 0o777, mode)
            os.setxattr(f.fileno(), "user.new", b"")
            os.removexattr(f.fileno(), "user.old")
        equal(os.listxattr(there), ["user.new"])
        os.removexattr(there, "user.new")
    for owner, mode, wanted in ((0, 600, 0o600), (0, 666, 0o640), (1234, 600, 0o640)):
        os.chmod(here, 0o640)
        with open(here, "wb", buffering=0) as f:
            bash(b, f"echo 1 > t; chown {owner} t; chmod {mode} t; mv t d.json")
            f.write(b"2")
        equal((os.stat(there).st_uid, os.stat(there).st_mode & 0o777), (0, wanted))


def a_save_keeps_attributes_that_change_while_it_runs(a, b):
    def keep_saving(name, mode, stop):
        while not stop.is_set():
            save(f"{a}/{name}", {"id": "d"}, mode)

    save(f"{a}/d.json", {})
    for name, mode in (("d.json", "wb"), (".merge/d.json", "wb"), (".all.jsonl", "ab")):
        for i in range(1, 9):
            path, stop = f"{(a, b)[i % 2]}/d.json", threading.Event()
            os.setxattr(path, "user.old", b"")
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                saving = pool.submit(keep_saving, name, mode, stop)
                try:
                    os.chmod(path, 0o600 + i)
                    os.chown(path, i, i)
                    os.setxattr(path, "user.new", b"%d" % i, os.XATTR_CREATE)
                    os.removexattr(path, "user.old")
                finally:
                    stop.set()
                saving.result()
            found = os.stat(path)
            equal((name, found.st_mode & 0o777, found[4:6], os.listxattr(path)), (name, 0o600 + i, (i, i), ["user.new"]))
            os.removexattr(path, "user.new")


def an_old_version_gives_no_rights_to_the_new_one(a, b):
    save(f"{a}/d.json", [1])
    with open(f"{a}/d.json", "rb") as old:
        save(f"{b}/d.json", [2])
        os.fchmod(old.fileno(), 0o666)
        equal(os.stat(f"{b}/d.json").st_mode & 0o777, 0o666)
        bash(b, "setfacl -m u:1234:r d.json")
        fails("ESTALE", os.setxattr, old.fileno(), "user.a", b"")
        os.chown(f"{b}/d.json", 1234, 1234)
        fails("ESTALE", os.fchmod, old.fileno(), 0o600)
    with open(f"{a}/d.json", "wb", buffering=0) as draft:
        draft.write(b"[3]")
        os.fsync(draft.fileno())
        os.chown(f"{b}/d.json", 4321, 4321)
        os.seteuid(1234)
        try:
            fails("EPERM", os.fchmod, draft.fileno(), 0o777)
        finally:
            os.seteuid(0)


def an_open_file_follows_its_rename(a, b):
    save(f"{a}/t.json", "left over")
    with open(f"{a}/t.json", "wb", buffering=0) as f:
        f.write(b"1")
        os.rename(f"{a}/t.json", f"{a}/o.json")
        equal(load(f"{b}/o.json"), 1)
        f.write(b"2")
    equal((os.listdir(b), load(f"{b}/o.json")), (["o.json"], 12))
    fd = os.open(f"{a}/o.json", os.O_WRONLY)
    os.rename(f"{a}/o.json", f"{a}/o.txt")
    os.write(fd, b"34")
    fails("ESTALE", os.close, fd)
    equal(os.listdir(b), ["o.txt"])
    bash(a, "mv o.txt o.json; exec 3>o.json; echo 'bad}' >&3; mv o.json other.json")
    equal(load(f"{b}/other.json"), 12)


def moves_between_collections_lose_nothing(a, b):
    bash(a, """mkdir live drafts; echo '{"required": ["total"]}' >live/.schema.json
               echo '{"total": 1}' >live/o.json; echo {} >drafts/o.json
               if mv drafts/o.json live; then false; fi""")
    last_refusal(f"{b}/live", "total")
    equal((load(f"{b}/live/o.json"), load(f"{b}/drafts/o.json")), ({"total": 1}, {}))
    bash(a, """echo '{"total": 2}' >drafts/o.json; mv drafts/o.json live; mv live ../../outside""")
    fails("EINVAL", save, f"{b}/../../outside/o.json", {})
    bash(a, "mv ../../outside back")
    equal((load(f"{b}/back/o.json"), load(f"{b}/back/.schema.json")), ({"total": 2}, {"required": ["total"]}))


def leftover_batches_do_not_close_a_collection(a, b):
    bash(a, "mkdir c c/b; echo 1 >c/b/o.json; mv c/b c/.batch/b; mv c/.batch/b c/.batch/commit; rm c/o.json")
    bash(a, "echo {} >c/.schema.json; mkdir -p c/.batch/a/sub; touch c/.batch/a/sub/f")
    fails("ENOTEMPTY", os.rmdir, f"{a}/c")
    bash(b, "test -f c/.schema.json; rm -r c/.batch/a; rmdir c")


def a_repeated_patch_applies_again(a, b):
    with open(f"{a}/.merge/o.json", "wb", buffering=0) as f:
        for _ in range(2):
            save(f"{b}/o.json", {"s": 0})
            os.pwrite(f.fileno(), b'{"s": 1}', 0)
            os.fsync(f.fileno())
            equal(load(f"{b}/o.json"), {"s": 1})


def wrong_input_is_refused_with_its_cause(a, b):
    for good in (b"[" * 100 + b"]" * 100, '{\r\n "é": 1.10\r\n}\r\n'.encode()):
        save(f"{a}/d.json", good)
        equal(read(f"{b}/d.json"), good)
    for text, cause in [("{}".encode("utf-16"), "UTF-16"), ("{}".encode("utf-8-sig"), "byte-order mark"),
                        (b'{"a":1,"a":2}', "duplicate key 'a'"), (b"[" * 101 + b"]" * 101, "100 levels")]:
        fails("EINVAL", save, f"{a}/d.json", text)
        last_refusal(b, cause)
    fails("EFBIG", os.truncate, f"{a}/d.json", (64 << 20) + 1)
    last_refusal(b, "64 MiB")
    fails("EINVAL", os.truncate, f"{a}/d.json", 3)
    save(f"{a}/d.json", b'{"half": ')
    last_refusal(a, "end of input")
    bash(a, "touch new.json")
    fails("EINVAL", save, f"{a}/.settings.json", {"indexes": []})
    fails("EINVAL", save, f"{a}/.schema.json", {"type": "text"})
    fails("EXDEV", os.link, f"{a}/d.json", f"{a}/alias")
    fails("EPERM", os.symlink, "d.json", f"{a}/s.json")
    with open(f"{a}/d.json", "rb") as f:
        fails("ENOLCK", fcntl.flock, f, fcntl.LOCK_EX)
    equal((os.listdir(b), read(f"{b}/d.json")), (["d.json"], good))


def readers_see_whole_versions(a, b):
    save(f"{a}/d.json", [0])
    with open(f"{b}/d.json", "rb") as old, open(f"{a}/d.json", "wb", buffering=0) as draft:
        draft.write(b"[1, 1]")
        equal((load(f"{a}/d.json"), os.path.getsize(f"{a}/d.json"), draft.seek(0, os.SEEK_END)), ([0], 3, 6))
        os.fsync(draft.fileno())
        equal((load(f"{b}/d.json"), old.read(), os.fstat(old.fileno()).st_size), ([1, 1], b"[0]", 3))

    def work(number):
        mount = (a, b)[number % 2]
        for i in range(8):
            save(f"{mount}/d.json", [number * 100 + i] * (number * 100 + i + 1))
            save(f"{mount}/.merge/m.json", {f"{number}.{i}": True})
            with open(f"{mount}/d.json", "rb") as f:
                seen = json.loads(f.read(os.fstat(f.fileno()).st_size))
            equal(seen, [seen[0]] * (seen[0] + 1))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))
    equal(len(load(f"{b}/m.json")), 32)
    equal([line["seq"] for line in lines(f"{a}/.changes.jsonl")], list(range(1, 67)))


def several_documents_change_together(a, b):
    save(f"{a}/.schema.json", ORDER)
    fails("EINVAL", save, f"{a}/.all.jsonl", b'{"id":"x","total":1}\n{"id":"y"}\n', "ab")
    last_refusal(b, "line 2: ")
    equal(os.listdir(b), [])
    save(f"{a}/.all.jsonl", b'{"id": "x", "total": 1}\r\n\n{"id": "y", "total": 2}', "ab")
    bash(a, "mkdir .batch/t; cp x.json .batch/t/z.json; touch .batch/t/x.json.delete; echo {} > .batch/t/y.json")
    fails("EPERM", os.rename, f"{a}/.batch/t", f"{a}/.batch/commit")
    last_refusal(b, "y.json: ")
    equal(sorted(os.listdir(b)), ["x.json", "y.json"])
    bash(b, """echo '{"total": 3}' > .batch/t/y.json; mv .batch/t .batch/commit""")
    equal((read(f"{a}/.all.jsonl"), os.listdir(f"{a}/.batch")), (b'{"total":3}\n{"id":"x","total":1}\n', []))
    equal(os.path.getsize(f"{a}/.all.jsonl"), 33)


def rules_change_while_writers_go_on(a, b):
    count = 270  # more than one page of the survey
    rows = [{"id": i, "to": {"city": f"c{i % 3}"}, "total": i if i % 100 else "?"} for i in range(count)]
    save(f"{a}/.all.jsonl", "\n".join(map(json.dumps, rows)).encode(), "ab")
    with subprocess.Popen("""for i in 1 2 97 98; do echo '{"to": {"city": "a/b"}}' > .merge/$i.json; done; rm 99.json""",
                          shell=True, cwd=b):
        os.mkdir(f"{a}/.batch/rules")
        save(f"{a}/.batch/rules/.settings.json", {"index": ["to.city"]})
        save(f"{a}/.batch/rules/.schema.json", ORDER)
        os.rename(f"{a}/.batch/rules", f"{a}/.batch/commit")
    eventually(lambda: not load(f"{b}/.status.json")["checking"], "the check ends")
    by = f"{b}/.by/to.city"
    equal({(city, name) for city in os.listdir(by) for name in os.listdir(f"{by}/{city}")},
          {(d["to"]["city"].replace("/", "%2F"), f"{d['id']}.json") for d in lines(f"{a}/.all.jsonl")})
    index = os.open(by, os.O_RDONLY)
    for mount, mode in ((a, 0o750), (b, 0o755)):
        os.fstat(index)
        os.chmod(mount, mode)
        equal(os.fstat(index).st_mode & 0o777, mode)
    os.close(index)
    equal(load(f"{by}/a%2Fb/97.json")["id"], 97)
    equal(json.loads(bash(a, "tail -n 1 .all.jsonl"))["id"], 98)
    equal([line["name"] for line in lines(f"{b}/.rejected.jsonl")], ["0.json", "100.json", "200.json"])
    save(f"{b}/.merge/0.json", {"note": "an old document stays writable"})
    save(f"{b}/.misfits/100.json", {"total": 100})
    fails("EINVAL", save, f"{b}/100.json", {})
    equal(sorted(os.listdir(f"{a}/.misfits")), ["0.json", "200.json"])
    save(f"{a}/.merge/.settings.json", {"strict": True})
    fails("EINVAL", save, f"{b}/.merge/0.json", {"note": None})
    save(f"{a}/.merge/.settings.json", {"ttl": "1ms"})
    eventually(lambda: not os.listdir(b), "all documents expire")
    equal((os.listdir(by), load(f"{b}/.status.json")["documents"]), ([], 0))


def tail_follows_the_feed(a, b):
    save(f"{a}/.settings.json", {"ttl": "1h"})
    with subprocess.Popen(["tail", "-f", "-s", "0.05", f"{b}/.changes.jsonl"], stdout=subprocess.PIPE) as tail:
        try:
            equal(json.loads(tail.stdout.readline())["op"], "rules")
            for i in range(3):
                save(f"{a}/.all.jsonl", {"event": i}, "ab")
                equal(load(f"{b}/{json.loads(tail.stdout.readline())['name']}"), {"event": i})
        finally:
            tail.kill()
    equal([d["event"] for d in lines(f"{b}/.all.jsonl")], [0, 1, 2])


def private_documents_stay_private(a, b):
    bash(a, """chmod 1777 .; umask 077; echo '{"id": "p"}' > p.json""")
    for script in ("cat .all.jsonl", "/bin/echo {} > .merge/p.json", """/bin/echo '{"id": "p"}' >> .all.jsonl""",
                   "mkdir .batch/t; touch .batch/t/p.json.delete; mv .batch/t .batch/commit"):
        bash(a, f"echo {{}} > own.json; if {script}; then false; fi", user=1234, group=1234, extra_groups=[])
    equal((os.stat(f"{b}/own.json").st_uid, len(lines(f"{b}/.rejected.jsonl"))), (1234, 3))
    bash(a, "chmod 777 .; mkdir -m 700 .batch/private; echo {} > .batch/private/q.json")
    for script, cause in (("/bin/echo {} > .settings.json", "owner"), ("mv .batch/private .batch/commit", "another user")):
        bash(a, f"if {script}; then false; fi", user=1234, group=1234, extra_groups=[])
        last_refusal(b, cause)
    equal(os.listdir(f"{b}/.batch/private"), ["q.json"])


def exports_and_patches_respect_groups_and_acls(a, b):
    bash(a, """chmod 2777 .; echo '{"id": "d"}' > d.json; chgrp 50 . d.json""")
    scripts = ("cat .all.jsonl", "/bin/echo {} > .merge/d.json", """/bin/echo '{"id": "d"}' >> .all.jsonl""")
    for change, member, stranger in (("chmod 660", [True] * 3, [False] * 3), ("chmod 606", [False] * 3, [True] * 3),
                                     ("setfacl -m g::r,u:1234:rw,o::-", [True, False, False], [True] * 3)):
        bash(a, f"{change} d.json")
        equal((change, [[allowed(b, script, *user) for script in scripts] for user in ((1235, 7, 50), (1234,))]),
              (change, [member, stranger]))


def the_acl_of_a_collection_covers_its_derived_files(a, b):
    bash(a, "chgrp 50 .; chmod 2750 .; ls .batch; setfacl -m u:1234:rwx .")
    for script in ("mkdir .batch/$UID", "/bin/echo {} > .merge/$UID.json", """/bin/echo '{"id": "n"}' >> .all.jsonl"""):
        equal((script, allowed(b, script, 1235, 50), allowed(b, script, 1234)), (script, False, True))
    equal(os.stat(f"{a}/n.json").st_mode & 0o777, 0o640)
    check(allowed(b, "ls .merge", 1234), "the named user lists a derived directory")
    bash(b, "setfattr -x system.posix_acl_access .; chmod 2751 .")
    equal([allowed(b, script, 1234) for script in ("ls .merge", "ls .batch")], [False, False])
    fails("ENODATA", os.getxattr, f"{b}/.batch", "system.posix_acl_access")


def a_snapshot_has_the_index_of_its_time(a, b):
    os.mkdir(f"{a}/.snap/empty")
    equal(os.listdir(f"{b}/.snap/empty"), [])
    os.rmdir(f"{a}/.snap/empty")
    save(f"{a}/.settings.json", {"index": ["v"]})
    save(f"{a}/d.json", {"v": 1})
    os.mkdir(f"{a}/.snap/s")
    save(f"{a}/d.json", {"v": 2})
    equal((load(f"{b}/.snap/s/.by/v/1/d.json"), os.listdir(f"{b}/.by/v")), ({"v": 1}, ["2"]))
    fails("EROFS", save, f"{b}/.snap/s/d.json", {})
    os.remove(f"{a}/d.json")
    fails("ENOTEMPTY", os.rmdir, a)
    check(os.path.exists(f"{b}/.settings.json"), "a refused rmdir leaves the collection as it is")
    os.rmdir(f"{a}/.snap/s")


def a_restored_document_is_not_removed_again(a, b, raw):
    save(f"{a}/d.json", [1])
    os.remove(f"{a}/d.json")
    save(f"{raw}/d.json", [2])
    equal((os.listdir(b), load(f"{b}/d.json")), (["d.json"], [2]))


def a_snapshot_in_the_middle_of_a_commit_shows_all_of_it(a, b, raw):
    save(f"{a}/.settings.json", {"index": ["v"]})
    bash(a, f"""echo '{{"v": 1}}' | tee changed.json > gone.json; (cd {raw}; ln changed.json changed; ln gone.json gone)
             mkdir .batch/t; echo '{{"v": 2}}' | tee .batch/t/changed.json > .batch/t/new.json
             touch .batch/t/gone.json.delete; mv .batch/t .batch/commit""")
    # Back to the moment after the append to the log.
    bash(raw, """for name in changed new; do mv $name.json .cairn/staged/$(stat -c %i $name.json); done
                 mv changed changed.json; mv gone gone.json; mkdir .snap/s""")
    for path in (f"{b}/.snap/s", b):
        equal({name: load(f"{path}/{name}") for name in os.listdir(path)}, {"changed.json": {"v": 2}, "new.json": {"v": 2}})
        equal((lines(f"{path}/.all.jsonl"), load(f"{path}/.by/v/2/changed.json")), ([{"v": 2}] * 2, {"v": 2}))
        fails("ENOENT", read, f"{path}/gone.json")
    os.rmdir(f"{a}/.snap/s")


# These cases also get the collection through a mount with -o noviews.
RAW_CASES = [a_restored_document_is_not_removed_again, a_snapshot_in_the_middle_of_a_commit_shows_all_of_it]
CASES = [ordinary_tools_save_documents, a_save_keeps_attributes_that_changed_since_the_open,
         a_save_keeps_attributes_that_change_while_it_runs, an_old_version_gives_no_rights_to_the_new_one,
         an_open_file_follows_its_rename, moves_between_collections_lose_nothing, a_repeated_patch_applies_again,
         leftover_batches_do_not_close_a_collection, wrong_input_is_refused_with_its_cause,
         readers_see_whole_versions, several_documents_change_together, rules_change_while_writers_go_on, tail_follows_the_feed,
         private_documents_stay_private, the_acl_of_a_collection_covers_its_derived_files,
         exports_and_patches_respect_groups_and_acls, a_snapshot_has_the_index_of_its_time]
