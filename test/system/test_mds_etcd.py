#!/usr/bin/env python3
"""A group of metadata servers on three machines with a real etcd, while machines and etcd fail."""
import os
import subprocess

from etcd_cluster import SERVERS, EtcdCluster
from group_load import Chain
from harness import check, eventually, say, sh

# The test must know which member leads, so a busy machine must cause no takeover.
with EtcdCluster("mds_etcd", timeout="2s") as c:
    load = Chain(*c.mounts.values())
    leader, *_ = c.settle()
    c.set_cut(leader, True)
    say(f"the leader's machine is cut off: a stall of {load.goes_on():.2f} s")
    c.set_cut(leader, False)
    c.settle()

    say("without etcd the group reports a problem")
    for name in SERVERS:
        c.kill("etcd-" + name)
    eventually(lambda: any("etcd at" in p for m in c.members() for p in m["problems"]), "etcd is missed")
    for name in SERVERS:
        c.start_etcd(name)
    load.goes_on()

    say("both followers are lost; the leader goes on when one is removed")
    leader, first, second = c.settle()
    c.kill(first)
    c.kill(second)
    gone = eventually(lambda: [m["id"] for m in c.members() if not m["in_sync"]], "one is taken out")
    check(len(gone) == 1, "two members stay in sync")
    c.admin("mds", "rm", str(gone[0]))
    load.end()

    say("the group is founded again from its last member")
    told = subprocess.run([*c.machines.on(first), *c.mds_command(first), "--recover"], capture_output=True, text=True,
                          check=False)
    check("stop all members first" in told.stderr, f"a running group is left alone: {told}")
    c.kill(leader)
    sh([*c.machines.on(leader), *c.mds_command(leader), "--recover"])
    c.start_mds(leader)
    c.start_mds(first)
    check(c.processes.pop(first).wait(60) == 1, "a member of the old group is refused")
    check(os.listdir(f"{c.mounts['a']}/chain") == [str(load.steps)], "the last change has survived")
