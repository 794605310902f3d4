#!/usr/bin/env python3
"""A rollback gives a removed directory its quotas and rules again."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import json
import re
from pathlib import Path

from harness import CAIRN, Cluster, check, eventually, fails, say
from view_tools import bash, equal

LISTINGS = (("quota", "ls"), ("quota", "ls", "--users"), ("expire", "status"), ("trash", "status"), ("tier", "ls"),
            ("readonly", "ls"))


def shell(script: str) -> str:
    return str(bash(c.mount, f'cairn() {{ {CAIRN} "$@"; }}; exec 2>&1; set -e; {script}'))


def settings() -> set[str]:
    """The settings of all directories, without the fields that a new inode or a later time changes."""
    def steady(row: dict[str, object]) -> str:
        return json.dumps({k: v for k, v in row.items() if k not in ("inode", "since", "starts", "last_pass")})
    rows = {f"{words[0]} {steady(row)}" for words in LISTINGS for row in json.loads(c.admin(*words, "--json"))
            if row.get("dir", "") is not None}  # the trash lists a removed directory too
    return rows | set(json.loads(c.admin("audit", "status", "--json"))["watched"])


def each_kind_returns() -> None:
    shell("""mkdir -p home/{big/{kept,cold,team/a,log},plain}
        cairn quota set home --subdirs --size 1MiB
        cairn quota set home/big --size 20MiB --soft-size 10MiB --inodes 99 --grace 3d
        cairn quota set home/big/team --subdirs --inodes 5
        cairn quota set home/big/team --user 1234 --size 2MiB
        cairn quota set home/big/team --default-user --size 1MiB
        cairn expire set home --after 30d
        cairn expire set home/big/kept --after never
        cairn trash set home/big/log --keep 2d --size 5MiB
        cairn tier set home/big/cold --stage pool=default --stage pool=slow,after=9d
        cairn tier pin home/big/log --pool slow
        cairn audit watch home/big/kept --reads
        head -c 3M /dev/urandom > home/big/above-the-default
        mkdir home/.snap/s
        cairn expire set home/big/log --after 7d --ignore-reads""")  # the last settings count, not the snapshot's
    before = settings()
    shell("rm -r home/big home/plain")
    c.kill("mds")
    c.up()
    told = shell("cairn snapshot rollback home s")
    equal(settings() ^ before, set())
    check("home/big/kept has its settings again: audit watch, expiry rule\n" in told and "plain" not in told, told)
    shell("cmp home/{,.snap/s/}big/above-the-default")


def later_changes_outlast_a_second_rollback() -> None:
    shell("cairn quota set home/big --size 30MiB; cairn expire set home/plain --after never")
    before = settings()
    told = shell("touch home/new; cairn snapshot rollback home s; test ! -e home/new")
    check("home/plain has its settings again: expiry rule (of the directory that it replaces)\n" in told, told)
    equal(settings() ^ before, set())


def later_changes_outlast_an_interrupted_rollback() -> None:
    shell("mkdir -p cut/z; touch cut/{1..1000}; mkdir cut/.snap/s; rm -r cut/*; mkdir cut/z; cairn expire set cut/z --after never")
    before = settings()
    # A rollback removes entries first, and makes them in the order of their paths.
    shell(f"{CAIRN} snapshot rollback cut s & while test -e cut/z && kill -0 $!; do :; done; kill -9 $! || true; wait")
    eventually(lambda: "done" in shell("cairn snapshot rollback cut s && echo done || true"), "the lock of the killed command ends")
    equal(settings() ^ before, set())


def undoing_a_rollback_protects_a_directory_again() -> None:
    shell("""mkdir -p site/.snap/empty site/fixed/kept
        cairn expire set site/fixed/kept --after never
        cairn readonly set site/fixed""")
    before = settings()
    shell("cairn snapshot rollback site empty; test ! -e site/fixed")
    shell(f"cairn snapshot rollback site {next(Path(c.mount, 'site/.snap').glob('before-rollback-*')).name}")
    equal(settings() ^ before, set())
    fails("touch site/fixed/f", "Read-only file system", c.mount)


def a_refused_setting_is_named() -> None:
    c.admin("pool", "create", "brief", "--replicas", "1", "--groups", "2")
    shell("""mkdir -p lab/run/data
        cairn tier set lab/run/data --stage pool=default --stage pool=brief,after=9d
        cairn quota set lab/run/data --inodes 9
        mkdir lab/.snap/s; rmdir lab/run/data; mv lab/run lab/renamed""")
    eventually(lambda: "brief" not in c.admin("tier", "ls"), "the removed directory is freed")
    c.admin("pool", "rm", "brief")
    told = shell("cairn snapshot rollback lab s")
    check("lab/run/data is back without its earlier tiering rule: there is no pool" in told, told)
    check("lab/run/data has its settings again: quota\n" in told, told)


def a_key_that_lost_its_directory_is_named() -> None:
    shell("mkdir -p teams/red")
    c.admin("key", "create", "red", f"{c.root}/red.key", "--dir", "/teams/red")
    told = shell("touch teams/red/f; mkdir teams/.snap/s; rm -r teams/red; cairn snapshot rollback teams s")
    check("teams/red is a new directory, so the key red does not reach it" in told, told)


def changed_settings_of_a_bucket_are_named() -> None:
    told = shell("""s3() { setfattr -n "trusted.cairn.s3.$1" -v "$2" bucket; }
        mkdir bucket; s3 cors same; s3 policy old; s3 lifecycle old; mkdir bucket/.snap/s
        s3 versioning new; s3 policy new; setfattr -x trusted.cairn.s3.lifecycle bucket
        cairn snapshot rollback bucket s""")
    check("bucket gets its earlier S3 settings; check these: versioning (removed), lifecycle, policy\n" in told, told)
    told = shell("""mkdir -p buckets/b buckets/.snap/s; rmdir buckets/b; mkdir buckets/b
        setfattr -n trusted.cairn.s3.versioning -v enabled buckets/b
        cairn snapshot rollback buckets s""")
    check("buckets/b gets its earlier S3 settings; check these: versioning (removed)\n" in told, told)


def objects_that_lose_their_protection_are_named() -> None:
    told = shell("""s3() { setfattr -n "trusted.cairn.s3.$1" -v 1 "${@:2}"; }
        mkdir legal; cd legal; touch held retained ended always; s3 hold always; mkdir .snap/s; touch always
        s3 hold held; s3 retain.COMPLIANCE.99999999999999 retained; s3 retain.COMPLIANCE.1000 ended
        cairn snapshot rollback . s""")
    equal(sorted(re.findall(r"(\w+) loses the S3 (.*) that", told)), [("held", "legal hold"), ("retained", "retention")])
    told = shell("""cd legal; touch {1..12}; mkdir .snap/many; setfattr -n trusted.cairn.s3.hold -v 1 {1..12}
        cairn snapshot rollback . many""")
    check(told.count("loses the S3") == 10 and "in all, 12 files lose" in told, told)


with Cluster("rollback_settings", osds=1, replicas=1, osd_size="512MiB") as c:
    c.admin("pool", "create", "slow", "--replicas", "1", "--groups", "2")
    for part in (each_kind_returns, later_changes_outlast_a_second_rollback, later_changes_outlast_an_interrupted_rollback,
                 undoing_a_rollback_protects_a_directory_again, a_refused_setting_is_named,
                 a_key_that_lost_its_directory_is_named, changed_settings_of_a_bucket_are_named,
                 objects_that_lose_their_protection_are_named):
        say(part.__name__)
        part()
