#!/usr/bin/python3
"""Reads beside writes in files that fit into the page cache: fio, and PostgreSQL with a small cache of its own.

usage: test/bench/databases.py NAME=MOUNT...

Needs root, and Debian's packages fio and postgresql. The mounts take turns; prints the medians of 3 rounds.
"""
# mypy: allow-untyped-calls
import json
import os
import shutil
import statistics
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../torture"))
from postgres import Postgres  # noqa: E402


def fio(mount: str) -> float:
    out = subprocess.check_output(
        ["fio", "--name=mixed", f"--filename={mount}/bench_fio", "--size=256M", "--bs=8k", "--rw=randrw", "--rwmixread=90",
         "--pre_read=1", "--invalidate=0", "--norandommap", "--time_based", "--runtime=5", "--output-format=json"], text=True)
    job = json.loads(out[out.index("{"):])["jobs"][0]
    return float(job["read"]["iops"] + job["write"]["iops"])


def pgbench(server: Postgres, *arguments: str) -> str:
    server.start(0)
    try:
        return str(server.run("pgbench", "-h", server.sockets, *arguments, "postgres"))
    finally:
        server.run("pg_ctl", "-D", server.data, "-w", "stop")


def database(mount: str) -> Postgres:
    server = Postgres([mount], "bench_postgres")
    data = server.directories[0] + "/data"
    server.run("initdb", "-D", data, "--data-checksums")
    with open(data + "/postgresql.conf", "a", encoding="ascii") as settings:
        settings.write("shared_buffers = 32MB\n")
    pgbench(server, "-i", "-s", "20")
    return server


def transactions(server: Postgres) -> float:
    out = pgbench(server, "-n", "-c", "4", "-T", "15", "-M", "prepared", "-b", "select-only@9", "-b", "simple-update@1")
    return float(out.split("\ntps = ")[1].split()[0])


def main() -> None:
    mounts = dict(word.split("=") for word in sys.argv[1:])
    servers = {name: database(mount) for name, mount in mounts.items()}
    rounds = [{name: (fio(mount), transactions(servers[name])) for name, mount in mounts.items()} for _ in range(3)]
    for name, mount in mounts.items():
        iops, tps = (statistics.median(each[name][i] for each in rounds) for i in (0, 1))
        print(f"{name:12}{iops:10,.0f} IOPS{tps:10,.0f} transactions/s")
        shutil.rmtree(servers[name].directories[0])
        os.remove(mount + "/bench_fio")


main()
