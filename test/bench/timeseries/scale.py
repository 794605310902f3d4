#!/usr/bin/env python3
"""scale.py BUILD [HOSTS [SAMPLES]]: writes one day of generated counters, 1,000 series a host, through the gateway.
Then measures restarts, reads and memory. The default is a million series and a billion samples, on one OSD.

Needs the packages python3-numpy and python3-snappy."""
import random
import statistics
import sys
import time

import numpy
import snappy

import rig
from harness import check, say, sh

HOSTS = int(sys.argv[2]) if len(sys.argv) > 2 else 1000
SAMPLES = int(sys.argv[3]) if len(sys.argv) > 3 else 1000
SERIES, BURST, CONNECTIONS = 1000, 20, 4  # a request has BURST samples of each series of one host
DAY, START, STEP = "2025-12-21", 1766275200000, 86400000 // SAMPLES
COUNTS = numpy.random.default_rng(1).integers(0, 8, (SERIES + HOSTS, SAMPLES)).cumsum(axis=1).astype("<f8")


def labels(host, series):
    return {"__name__": f"requests_{series // 10:02}_total", "instance": f"host{host:04}:9100", "job": "generated",
            "shard": str(series % 10)}


def requests(hosts, first):
    points = rig.remote.series({}, [(START + i * STEP, 0) for i in range(first, first + BURST)])
    template = b"".join(rig.remote.field(1, name + points) for name in NAMES)
    for host in hosts:
        message = bytearray(template.replace(b"host0000", b"host%04d" % host))
        size = len(message) // SERIES
        values = numpy.ndarray((SERIES, BURST), "<f8", message, size - len(points) + 3, (size, len(points) // BURST))
        values[:] = COUNTS[host:host + SERIES, first:first + BURST]
        yield snappy.compress(bytes(message))


def read_day(view):
    """Checks a random series, and returns the seconds that its file took."""
    host, series = random.randrange(HOSTS), random.randrange(SERIES)
    path = "{__name__}/instance={instance},job={job},shard={shard}".format(**labels(host, series))
    began = time.monotonic()
    with open(f"{view}/{path}/{DAY}", "rb") as f:
        text = f.read()
    took = time.monotonic() - began
    check(list(map(float, text.split()[1::2])) == list(COUNTS[host + series]), f"{path} differs")
    return took


def first_answer(cluster, after):
    began = time.monotonic()
    with rig.gateway(cluster) as again:
        check(len(list(rig.samples(rig.read(again.address, labels(0, 7))))) == SAMPLES, "samples are missing")
        say(f"gateway: first answer {time.monotonic() - began:.2f} s after {after}")
        began = time.monotonic()
        rig.send(again.address, rig.WRITE, [requests(range(min(HOSTS, 20)), SAMPLES - BURST)])
        say(f"gateway: {min(HOSTS, 20) * SERIES / (time.monotonic() - began):.0f} series/s looked up in the index")
        again.kill()


NAMES = [rig.remote.series(labels(0, series), []) for series in range(SERIES)]
with rig.view_cluster(osds=1, osd_size="4GiB") as c:
    with rig.gateway(c) as gateway:
        for done in range(0, SAMPLES, BURST):
            rig.send(gateway.address, rig.WRITE, [requests(range(i, HOSTS, CONNECTIONS), done) for i in range(CONNECTIONS)])
            say(f"{HOSTS * SERIES * (done + BURST) / 1e6:.0f} M samples: {rig.cpu_seconds(gateway.pid):.0f} CPU-seconds, "
                f"peak {rig.peak_mib(gateway.pid)} MiB")
    c.down()
    c.up()
    say(f"mount: first answer {read_day(c.view):.2f} s after a restart of the cluster")
    times = [read_day(c.view) * 1000 for _ in range(200)]
    say(f"mount: one series for a day: median {statistics.median(times):.1f} ms, at most {max(times):.1f} ms; "
        f"peak {rig.peak_mib(c.status()['clients'][0]['pid'])} MiB")
    check(float(sh(["cat", f"{c.view}/.query/count({{instance=\"host0001:9100\"}})"])) == SERIES, "series are missing")
    say(f"{rig.view_bytes(c) / (HOSTS * SERIES * SAMPLES):.2f} bytes a sample")
    first_answer(c, "a stop")
    first_answer(c, "kill -9")
