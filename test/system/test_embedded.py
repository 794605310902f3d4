#!/usr/bin/env python3
"""What `cairn up` says of an embedded cluster is so, whatever was done to it before and is done at the same time."""
import atexit
import json
import os
import shutil
import signal
import subprocess

from harness import CAIRN, CAIRN_OSD, Cluster, check, need, say, sh, write


def refused(command, *words):
    r = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    check(r.returncode == 1 and all(word in r.stderr for word in words), f"{command}: {r}")


need("strace")
say("settings in cairn.conf")
c = Cluster("embedded", osds=1, replicas=1, osd_size="512MiB")
os.makedirs(c.data, exist_ok=True)
write(f"{c.data}/cairn.conf", b'[osd]\nwal_byte = "16MiB"\n')
refused([CAIRN, "up", "--data", c.data], "cairn.conf", "osd.wal_byte")
check(os.listdir(c.data) == ["cairn.conf"], "a creation that fails leaves the settings, and nothing else")
write(f"{c.data}/cairn.conf", b'[osd]\nwal_bytes = "16MiB"\nsize = "2GiB"\nadvertise = "127.0.0.1:1"\n')

with c:
    check(480 << 20 < c.status()["osds"][0]["bytes_total"] < 512 << 20, "the file sets the log, and --osd-size the size")

    say("another mount point")
    other = f"{c.root}/other"
    atexit.register(subprocess.run, ["umount", "-l", other], capture_output=True, check=False)
    elsewhere = [CAIRN, "up", "--data", c.data, "--mount", other]
    refused(elsewhere, f"mounted at {c.mount}", f"umount {c.mount}")
    check(os.path.ismount(c.mount) and not os.path.exists(other), "all is as it was")
    write(f"{c.mount}/file", b"x" * 100_000)
    sh(["umount", c.mount])
    sh(elsewhere, timeout=180)
    check(os.path.ismount(other) and os.listdir(other) == ["file"], "it is mounted there")
    c.down()
    check(not os.path.ismount(other), "it is unmounted there")
    c.up()
    check(os.path.ismount(c.mount), "and mounted here again")

    say("the store of an OSD that was removed")
    c.admin("osd", "rebalance", "pause")
    c.admin("osd", "add")
    os.mkdir(f"{c.data}/embedded.json.new")  # interrupts the command after the MDS has removed the OSD
    refused([CAIRN, "osd", "rm", "2", "--data", c.data], "embedded.json.new")
    os.rmdir(f"{c.data}/embedded.json.new")
    refused([CAIRN, "osd", "rm", "7", "--data", c.data], "there is no osd.7")
    check("osd2 can be deleted" in c.admin("osd", "rm", "2"), "a repeat finishes the removal")
    refused([CAIRN, "osd", "rm", "2", "--data", c.data], "there is no osd.2")
    two = [CAIRN, "up", "--data", c.data, "--osds", "2"]
    refused(two, "osd2", "removed", "delete")
    mds = c.status()["mds"][0]["addr"]
    refused([CAIRN_OSD, "--set", "osd.metrics_listen=", "--set", "osd.listen=127.0.0.1:0", "--set", f"osd.mds={mds}",
             "--set", f"osd.data={c.data}/osd2"], "osd.2 is not in the cluster", "move its store away")
    check([o["id"] for o in c.status()["osds"]] == [1], "it is no OSD")
    shutil.rmtree(f"{c.data}/osd2")
    sh(two, timeout=180)
    check([o["id"] for o in c.status()["osds"]] == [1, 3], "a new store is a new OSD")

    say("two commands at once")
    sh([CAIRN, "osd", "add", "--data", "../data"], cwd=c.mount)  # the daemon must not keep the mount in use
    both = [subprocess.Popen([CAIRN, "osd", *words, "--data", c.data]) for words in (["rm", "3"], ["add"])]
    check([p.wait(180) for p in both] == [0, 0], "both are done")
    c.down()
    c.up()
    check([o["id"] for o in c.status()["osds"] if o["up"]] == [1, 4, 5], "neither has undone what the other did")

    say("a restore of a group that is interrupted")
    c.admin("mds", "dump", f"{c.root}/dump")
    c.down()
    plan = json.loads(sh(["cat", f"{c.data}/embedded.json"]))  # a real second member takes seconds to join
    write(f"{c.data}/embedded.json", json.dumps(plan | {"mds_ports": [plan["mds_port"], plan["mds_port"] + 1]}).encode())
    os.makedirs(f"{c.data}/mds2/meta")
    ended = subprocess.run(["strace", "-o/dev/null", "--inject=wait4:signal=TERM:when=1",
                            CAIRN, "mds", "restore", f"{c.root}/dump", "--data", c.data], capture_output=True, check=False)
    check(ended.returncode == -signal.SIGTERM and not os.path.exists(f"{c.data}/mds2"), f"the other member is set aside: {ended}")

    if os.geteuid() == 0:
        say("the ports of a stopped cluster")
        ports = []
        for name in ("first", "second"):
            # Equal process ids draw equal ports. The daemons end with their namespace.
            sh(["unshare", "-npf", "--mount-proc", "sh", "-ec",
                f"ip link set lo up; mkdir {name}; cp data/cairn.conf {name}; "
                f"HOME=$PWD {CAIRN} up --data {name} --osds 1 --osd-size 512MiB --metrics"], cwd=c.root, timeout=180)
            plan, metrics = (json.loads(sh(["cat", f"{c.root}/{name}/{f}.json"])) for f in ("embedded", "metrics"))
            ports += [plan["mds_port"], plan["osds"][0]["port"], *metrics["ports"].values()]
        check(len(set(ports)) == len(ports), f"a new cluster avoids them: {ports}")
