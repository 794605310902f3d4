#!/usr/bin/env python3
"""The sets of OSDs of the Helm chart: several OSDs on a node. Only rendering needs helm."""
# mypy: allow-untyped-calls
import json
import re
import shutil
import subprocess

from harness import CAIRN, check, eventually, say, sh
from helm_pods import CHART, Pod, introduce, pod_directory, status

FAST = {"name": "fast", "count": 6, "perNode": 2, "deviceClass": "ssd", "size": "10Gi", "settings": {"grow": True}}
SLOW = {"name": "slow", "count": 1, "deviceClass": "hdd", "size": "1Ti", "nodeSelector": {"disks": "slow"},
        "volumeMode": "Block", "directory": {"size": "4Gi"}}


def render(sets: list[object], *values: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["helm", "template", "cairn", CHART, "-n", "ns", "--kube-version=1.34.0",
                           "--api-versions=monitoring.coreos.com/v1", f"--set-json=osdSets={json.dumps(sets)}",
                           *(f"--set={value}" for value in ("image=cairn", "cluster.createSecrets=false", *values))],
                          text=True, capture_output=True)


def objects(sets: list[object], *values: str) -> dict[str, str]:
    """The text of each object, by KIND/NAME."""
    done = render(sets, *values)
    check(done.returncode == 0, done.stderr)
    return {"/".join(name.groups()): part.strip() for part in done.stdout.split("\n---")
            if (name := re.search(r"(?m)^kind: (\w+)\nmetadata:\n  name: (.*)", part))}


def check_refused(word: str, sets: list[object], *values: str) -> None:
    done = render(sets, *values)
    check(done.returncode and word in done.stderr, f"{sets} {values}: {done.stderr}")


def the_sets_render() -> None:
    if not shutil.which("helm"):
        say("left out: helm is not installed")
        return
    extras = ("zones.enabled=true,encryption.secret=disk,monitoring.enabled=true,networkPolicy.enabled=true",
              "networkPolicy.nodes={192.0.2.0/24},networkPolicy.metricsFrom[0].ipBlock.cidr=192.0.2.0/24")
    before, after = objects([], *extras), objects([FAST, SLOW], *extras)
    changed = [name for name in before if before[name] != after[name]]
    check(changed == ["ConfigMap/cairn"], f"new sets change {changed}")
    asked = re.findall(r"([\w-]+)\.ns\.svc:7801", after["ConfigMap/cairn"])
    check(len(asked) == 10 and all(f"Service/{pod}" in after for pod in asked), f"the first server asks {asked}")
    for name in ("PodMonitor/cairn", "NetworkPolicy/cairn-osd", "NetworkPolicy/cairn-mds"):
        check("cairn-osd-set" in after[name], f"{name} leaves out the sets")
    check("maxUnavailable: 2" in after["PodDisruptionBudget/osd-fast"], "the budget blocks the drain of a node")
    for name, own in (("fast", "osd.grow=true"), ("slow", "osd.class=hdd")):
        text = after[f"StatefulSet/osd-{name}"]
        for word in (own, "osd.host=$(NODE)", "osd.disk_key", "cairn/encrypted", "zone.py"):
            check(word in text, f"osd-{name} lacks {word}")
        check("minDomains" in text and not re.search(r"podAntiAffinity:\s+required", text),
              f"the old pods of osd-{name} would block a higher perNode")
        check("app: cairn-osd}" not in text, f"the StatefulSet osd would select the pods of osd-{name}")
        sh(["cairn-osd", "--check-config", *re.findall(r'--set=osd\.[^"\n]+', text)])
    raw = after["StatefulSet/osd-slow"]
    for word in ("volumeMode: Block", "devicePath: /dev/osd", "osd.device=/dev/osd", "DEVICE, value: /dev/osd",
                 "supplementalGroups: [6]"):
        check(word in raw and word not in after["StatefulSet/osd-fast"], f"volumeMode does not decide on '{word}'")
    check(not re.search("privileged|runAsUser: 0", raw) and "device.py: |" in after["ConfigMap/cairn"], raw)
    check("StatefulSet/osd" not in objects([FAST], "osd.count=0,zones.enabled=true"), "sets cannot replace osd")

    check_refused("two sets", [FAST, FAST])
    check_refused("deviceClass", [{"name": "a", "count": 1, "size": "1Ti"}])
    check_refused("cluster.copies", [SLOW], "osd.count=1")
    check_refused("osdSets", [FAST], "cluster.enabled=false")
    check_refused("settings.rack", [FAST | {"settings": {"rack": "a"}}], "zones.enabled=true")
    check_refused("settings.disk_key", [FAST | {"settings": {"disk_key": "a"}}], "encryption.secret=disk")
    for field, wrong in (("name", "0"), ("perNode", 0), ("cuont", 1), ("size", "1Gi"), ("storageClass", "cairn"),
                         ("shrinkTo", "all"), ("shrinkTo", "zero"), ("shrinkTo", 1),
                         ("settings", {"host": "a"}), ("settings", {"class": "hdd"}),
                         ("settings", {"device": "/dev/sdb"}), ("volumeMode", "Block"), ("directory", {"size": "9Gi"})):
        check_refused(field, [FAST | {field: wrong}])
    objects([FAST | {"shrinkTo": FAST["count"]}], "osd.count=3,osd.shrinkTo=3")
    check_refused("at least 4Gi", [SLOW | {"directory": {"size": "3Gi"}}])
    check_refused("directory.storageClass", [SLOW | {"directory": {"size": "9Gi", "storageClass": "cairn"}}])


def await_clean(*pods: Pod) -> None:
    for pod in pods:
        pod.await_ready()
    eventually(lambda: all(pool["pgs"]["clean"] == sum(pool["pgs"].values()) for pool in status()["pools"]),
               "all groups are clean")


def copies_wait_for_nodes_of_their_own() -> None:
    for pod in [server, *node_a]:
        pod.start()
    for pod in node_a:
        pod.await_ready()
    pool, = status()["pools"]
    check(pool["failure_domain"] == "host" and not pool["pgs"]["clean"], f"one node takes all copies: {pool}")
    for pod in (on_b, on_c):
        pod.start()
    await_clean(on_b, on_c)


def drain_node_a() -> None:
    """No pod returns before the last one has stopped."""
    for pod in node_a:
        check(pod.spawn("release").wait(30) == 0, f"{pod.data.name} may stop")
        pod.stop()


def a_node_is_drained_while_another_waits() -> None:
    drain_node_a()
    waiting = on_b.spawn("release")
    for pod in node_a:
        pod.start()
    for pod in node_a:
        check(waiting.poll() is None, "an OSD of another node did not wait")
        pod.await_ready()
    check(waiting.wait(30) == 0, "the other node may stop now")
    await_clean(on_b)


def a_pool_with_one_copy_pauses_for_one_node_at_a_time() -> None:
    sh([CAIRN, "pool", "create", "scratch", "--replicas", "1", "--groups", "32"])
    await_clean()
    releases = {pod: pod.spawn("release") for pod in (on_b, on_c)}  # as two StatefulSets do in an upgrade
    first = eventually(lambda: next((pod for pod in releases if releases[pod].poll() == 0), None), "one OSD may stop")
    second, = set(releases) - {first}
    second.await_log("is down or in maintenance")
    check(releases[second].poll() is None, "two nodes stop together")
    first.await_ready()
    check(releases[second].wait(30) == 0, "the second OSD may stop now")
    await_clean(second)
    drain_node_a()


with pod_directory() as root:
    server = Pod(root, "mds", 0)
    *node_a, on_b, on_c = (Pod(root, "osd", number, "size=128MiB", f"host={node}") for number, node in enumerate("aabc"))
    introduce([server], node_a)
    for case in (the_sets_render, copies_wait_for_nodes_of_their_own, a_node_is_drained_while_another_waits,
                 a_pool_with_one_copy_pauses_for_one_node_at_a_time):
        say(case.__name__.replace("_", " "))
        case()
