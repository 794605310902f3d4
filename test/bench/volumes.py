#!/usr/bin/env python3
"""A block volume through cairn-nbd, beside the same file through the mount with O_DIRECT and through qemu-nbd.

Prints the medians of 15 rounds, and the median of each round's ratio of cairn-nbd to the mount.

usage: test/bench/volumes.py BUILD-DIR [SECONDS-A-RUN]
"""
import json
import os
import statistics
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, eventually, sh  # noqa: E402

SECONDS = sys.argv[2] if len(sys.argv) > 2 else "2"
LOADS = [("read", "1M", 1), ("write", "1M", 1), *((rw, "4k", depth) for rw in ("randread", "randwrite") for depth in (1, 64))]


def iops(*options: str) -> float:
    out = sh(["fio", "--name=bench", "--size=512M", "--output-format=json", *options])
    job = json.loads(out[out.index("{"):])["jobs"][0]
    return job["read"]["iops"] + job["write"]["iops"]


with Cluster("volumes", replicas=2, osd_size="3GiB") as c:
    c.admin("volume", "create", "bench", "512MiB")
    file, socket = f"{c.mount}/.volumes/bench", f"{c.root}/qemu.sock"
    ways = {"cairn-nbd": ["--ioengine=nbd", "--uri=" + c.admin("volume", "export", "bench").splitlines()[0]],
            "mount": ["--ioengine=libaio", "--direct=1", f"--filename={file}"]}
    iops(*ways["cairn-nbd"], "--rw=write", "--bs=1M", "--iodepth=8")
    ways["qemu-nbd"] = ["--ioengine=nbd", f"--uri=nbd+unix:///?socket={socket}"]
    image = f"driver=raw,file.filename={file},file.locking=off"  # cairn-nbd holds the lock
    with subprocess.Popen(["qemu-nbd", "--cache=none", "--persistent", f"--socket={socket}", "--image-opts", image]) as qemu:
        try:
            eventually(lambda: os.path.exists(socket), "qemu-nbd listens")
            print(f"{'IOPS':24}" + "".join(f"{name:>12}" for name in (*ways, "ratio")))
            for rw, block, depth in LOADS:
                load = [f"--rw={rw}", f"--bs={block}", f"--iodepth={depth}", f"--runtime={SECONDS}", "--time_based"]
                rounds = [[iops(*way, *load) for way in ways.values()] for _ in range(15)]
                ratio = statistics.median(nbd / mount for nbd, mount, _ in rounds)
                print(f"{f'{rw} {block} depth {depth}':24}" + "".join(f"{statistics.median(v):12.0f}" for v in zip(*rounds))
                      + f"{ratio:12.2f}", flush=True)
        finally:
            qemu.terminate()
