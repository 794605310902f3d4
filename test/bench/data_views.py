#!/usr/bin/env python3
"""Long runs on document views and key-value views, with 2 copies on two OSDs.

usage: test/bench/data_views.py BUILD-DIRECTORY index [DOCUMENTS] | kill [ROUNDS] | redis [ROUNDS]
"""
import concurrent.futures
import csv
import itertools
import json
import os
import random
import signal
import socket
import statistics
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, check, eventually, need, say, sh
from view_tools import another_mount, equal, lines, load, read, redis_gateway, save


def timed(function, *arguments):
    start = time.perf_counter()
    function(*arguments)
    return time.perf_counter() - start


def check_index(collection, field):
    """The index agrees with a scan of the files."""
    names = os.listdir(collection)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        scanned = set(pool.map(lambda name: (str(load(f"{collection}/{name}")[field]), name), names))
    by = f"{collection}/.by/{field}"
    equal({(value, name) for value in os.listdir(by) for name in os.listdir(f"{by}/{value}")} ^ scanned, set())


def index(cluster, count=100_000):
    a, customers = f"{cluster.mount}/docs", count // 5
    rows = [json.dumps({"id": i, "customer": i % customers, "note": "x" * 100}) + "\n" for i in range(count)]
    spent = sum(timed(save, f"{a}/.all.jsonl", "".join(rows[i:i + 5000]).encode(), "ab") for i in range(0, count, 5000))
    say(f"import: {count / spent:.0f} documents/s")
    with another_mount(cluster, "second") as second:
        b = f"{second}/docs"

        def one_save():
            return timed(save, f"{b}/{random.randrange(count)}.json", {"customer": random.randrange(customers)})
        say(f"save: median {statistics.median(one_save() for _ in range(300)) * 1e3:.1f} ms")
        start, saves = time.monotonic(), []
        save(f"{a}/.settings.json", {"index": ["customer"]})
        while load(f"{b}/.status.json")["checking"]:
            saves.append(one_save())
        say(f"index built in {time.monotonic() - start:.1f} s, beside {len(saves)} saves on another mount: "
            f"median {statistics.median(saves) * 1e3:.1f} ms, longest {max(saves) * 1e3:.0f} ms")
    with another_mount(cluster, "third") as third:
        b = f"{third}/docs"
        say(f"first use on a new mount: {timed(os.stat, f'{b}/0.json') * 1e3:.0f} ms")
        pairs = list(zip(random.sample(range(count), 1000), random.sample(os.listdir(f"{a}/.by/customer"), 1000)))
        for state in ("cold", "warm"):
            times = [(timed(os.stat, f"{b}/{i}.json"), timed(os.listdir, f"{b}/.by/customer/{v}")) for i, v in pairs]
            stat, look_up = (statistics.median(column) * 1e6 for column in zip(*times))
            say(f"{state}: stat {stat:.0f} us, look-up {look_up:.0f} us, ratio {look_up / stat:.1f}")
        check_index(b, "customer")
        say("the index agrees with a full scan")


def kill(cluster, rounds=10):
    """A mount saves pairs of documents and a key until it gets SIGKILL."""
    numbers, acknowledged = itertools.count(1), [0]
    save(f"{cluster.mount}/docs/.settings.json", {"index": ["n"]})

    def write(mount):
        try:
            for n in numbers:
                pair = [json.dumps({"id": name, "n": n, "pad": [n] * 5000}) for name in "ab"]
                save(f"{mount}/docs/.all.jsonl", "\n".join(pair).encode(), "ab")
                save(f"{mount}/docs/c.json", pair[0].encode())
                save(f"{mount}/kv/n", n)
                acknowledged[0] = n
        except OSError:
            pass
    for number in range(rounds):
        with another_mount(cluster, f"victim{number}") as victim:
            pid = next(c["pid"] for c in cluster.status()["clients"] if c["mount"] == victim)
            before, writer = acknowledged[0], threading.Thread(target=write, args=[victim])
            writer.start()
            eventually(lambda: acknowledged[0] > before, "the first save")
            time.sleep(random.random() * 0.1)
            check(writer.is_alive(), "the writer runs until the kill")
            os.kill(pid, signal.SIGKILL)
            writer.join()
        start = time.monotonic()
        seen = [load(f"{cluster.mount}/docs/{name}.json")["n"] for name in "abc"] + [load(f"{cluster.mount}/kv/n")]
        check(seen[0] == seen[1] and all(n - acknowledged[0] in (0, 1) for n in seen), f"{seen} after {acknowledged}")
        check_index(f"{cluster.mount}/docs", "n")
        feed = lines(f"{cluster.mount}/docs/.changes.jsonl")
        equal((feed[-1]["seq"], feed[-1]["by"]), (len(feed), [f"n/{seen[0]}"]))
        say(f"acknowledged {acknowledged[0]}, found {seen} after {time.monotonic() - start:.1f} s")


def redis(cluster, rounds=3):
    need("redis-server", "redis-benchmark")
    with socket.create_server(("127.0.0.1", 0)) as probe:
        peer_port = probe.getsockname()[1]
    loads = {"SET, 1 client": "-t set -c 1 -n 1000", "SET, 50 clients": "-t set -c 50 -n 20000",
             "SET, 50 clients, pipelines of 16": "-t set -c 50 -P 16 -n 100000",
             "GET, 1 client": "-t get -c 1 -n 10000", "GET, 50 clients": "-t get -c 50 -n 50000"}
    with redis_gateway(cluster, "/kv") as (daemon, port, token), subprocess.Popen(
            ["redis-server", "--bind", "127.0.0.1", "--port", str(peer_port), "--requirepass", token, "--save", "",
             "--dir", cluster.root, "--appendonly", "yes", "--appendfsync", "always"], stdout=subprocess.PIPE) as peer:
        def rate(at, options):
            out = sh(f"redis-benchmark -h 127.0.0.1 -p {at} -a {token} --csv -r 100000 -d 100 {options}")
            return float(next(csv.DictReader(out.splitlines()))["rps"])
        try:
            check(any(b"Ready to accept" in line for line in peer.stdout), "Redis starts")
            for name, options in loads.items():
                rates = [(rate(peer_port, options), rate(port, options)) for _ in range(rounds)]
                theirs, ours = map(statistics.median, zip(*rates))
                print(f"| {name} | {theirs:,.0f} | {ours:,.0f} | {ours / theirs:.2f} |", flush=True)
        finally:
            peer.terminate()
        rate(port, "-c 50 -n 5000 incr counter")
        daemon.kill()
        equal(read(f"{cluster.mount}/kv/counter"), b"5000")
        say("all acknowledged increments are there after SIGKILL")


RUNS = {run.__name__: run for run in (index, kill, redis)}
if len(sys.argv) < 3 or sys.argv[2] not in RUNS:
    sys.exit(__doc__)
with Cluster(f"data_views_{sys.argv[2]}", osds=2, replicas=2, osd_size="2GiB" if sys.argv[2] == "index" else "1GiB") as c:
    c.cairn("view", "create", "documents", f"{c.mount}/docs")
    c.cairn("view", "create", "kv", f"{c.mount}/kv")
    RUNS[sys.argv[2]](c, *map(int, sys.argv[3:]))
