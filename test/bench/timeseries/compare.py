#!/usr/bin/env python3
"""compare.py BUILD CAPTURE [size] [speed]: replays a file of capture.py into Cairn, Prometheus and VictoriaMetrics.

size:  the stream as captured. Bytes of samples and index after each store's fullest compaction. Before that, Cairn's
       gateway and daemons are killed; afterwards every sample is compared.
speed: the first requests of the stream, once for each of 64 hosts, over 16 connections. CPU time is counted until
       2 s after the last answer.

Needs the packages prometheus, victoria-metrics and python3-snappy."""
import sys
import tempfile
import time

import snappy

import peers
import rig
from harness import check, eventually, sh

HOSTS, CONNECTIONS, REQUESTS_PER_HOST = 64, 16, 400


def captured(path):
    with open(path, "rb") as f:
        while length := f.read(4):
            yield f.read(int.from_bytes(length, "little"))


def size(bodies):
    sent = {sample for body in bodies for sample in rig.samples(snappy.uncompress(body))}
    print(f"size: {len(sent)} samples of {len({labels for labels, _, _ in sent})} series")

    def report(name, total, note=""):
        print(f"  {name:17} {total / len(sent):.3f} bytes a sample {note}")

    with rig.view_cluster() as cluster:
        with rig.gateway(cluster) as gateway:
            rig.send(gateway.address, rig.WRITE, [bodies])
            gateway.kill()
        for name in ["mds", *cluster.osd_names()]:
            cluster.kill(name)
        cluster.up()
        sh(f"echo > {cluster.view}/.compact")
        with rig.gateway(cluster) as gateway:
            check(set(rig.samples(rig.read(gateway.address, {"job": "node"}))) == sent, "the samples differ")
        report("cairn", rig.view_bytes(cluster), "(every bit is there after kill -9)")
    with tempfile.TemporaryDirectory() as directory, peers.prometheus(directory, {}) as peer:
        rig.send(peer.address, "/api/v1/write", [bodies])
        peers.fetch(f"http://{peer.address}/api/v1/admin/tsdb/snapshot", b"")
        report("prometheus", rig.tree_bytes(f"{directory}/data/snapshots"))
    with tempfile.TemporaryDirectory() as directory:
        with peers.victoria_metrics(directory) as peer:
            rig.send(peer.address, "/api/v1/write", [bodies])
        with peers.victoria_metrics(directory) as peer:
            peers.fetch(f"http://{peer.address}/internal/force_merge")
            time.sleep(2)  # the merge starts in the background, and /metrics is cached for a second
            eventually(lambda: b"vm_active_force_merges 0" in peers.fetch(f"http://{peer.address}/metrics"), "merged")
        report("victoria-metrics", rig.tree_bytes(f"{directory}/data", f"{directory}/indexdb"),
               f"({rig.tree_bytes(f'{directory}/data') / len(sent):.3f} without its index)")


def speed(bodies):
    messages = [snappy.uncompress(body) for body in bodies[:REQUESTS_PER_HOST]]
    count = HOSTS * sum(len(rig.remote.fields(message)) for message in messages)
    streams = [[snappy.compress(message.replace(b"host0000", b"host%04d" % host))
                for message in messages for host in range(first, HOSTS, CONNECTIONS)] for first in range(CONNECTIONS)]
    print(f"speed: {count} samples in {HOSTS * len(messages)} requests")

    def measure(name, server, path, daemons=()):
        own, others, start = rig.cpu_seconds(server.pid), rig.cpu_seconds(*daemons), time.monotonic()
        rig.send(server.address, path, streams)
        seconds = time.monotonic() - start
        time.sleep(2)
        own, others = rig.cpu_seconds(server.pid) - own, rig.cpu_seconds(*daemons) - others
        print(f"  {name:17} {count / seconds / 1e6:.2f} M samples/s, {rig.peak_mib(server.pid)} MiB, "
              f"{count / own / 1e6:.2f} M a CPU-second",
              f"({count / (own + others) / 1e6:.2f} M with MDS and OSDs)" if daemons else "", flush=True)

    with rig.view_cluster() as cluster, rig.gateway(cluster) as gateway:
        measure("cairn", gateway, rig.WRITE, [cluster.pid(name) for name in ["mds", *cluster.osd_names()]])
    with tempfile.TemporaryDirectory() as directory, peers.victoria_metrics(directory) as peer:
        measure("victoria-metrics", peer, "/api/v1/write")
    with tempfile.TemporaryDirectory() as directory, peers.prometheus(directory, {}) as peer:
        measure("prometheus", peer, "/api/v1/write")


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    for part in sys.argv[3:] or ["size", "speed"]:
        {"size": size, "speed": speed}[part](list(captured(sys.argv[2])))
