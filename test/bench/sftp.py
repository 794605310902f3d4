#!/usr/bin/python3
"""SFTP through cairn-gateway on one OSD, in turn with OpenSSH's sshd on a mount of the same cluster.

OpenSSH's sftp is the client, and each measurement includes its sign-in. Prints the medians of 3 rounds.
The gateway syncs each file at its close; sshd does so only for put -f.
Both servers read the files that they have just written, so their caches help.

usage: test/bench/sftp.py BUILD-DIR
"""
import os
import statistics
import subprocess
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
import harness  # noqa: E402
from sftp_tools import Server, gateway, prepare, sh  # noqa: E402

untyped: Any = harness
FILES, MIB = 300, 128
AES = "-c aes128-gcm@openssh.com"
STEPS = {"put, ChaCha20, MiB/s": (MIB, "put large a", ""), "get, ChaCha20, MiB/s": (MIB, "get a /dev/null", ""),
         "put, AES-GCM, MiB/s": (MIB, "put large b", AES), "get, AES-GCM, MiB/s": (MIB, "get b /dev/null", AES),
         "put 4 KiB, files/s": (FILES, "put -r small", ""), "get 4 KiB, files/s": (FILES, "get -r small back", ""),
         "put -f 4 KiB, files/s": (FILES, "put -fr small synced", "")}


def one_round(server: Server) -> dict[str, float]:
    rates = {}
    for name, (amount, script, flags) in STEPS.items():
        start = time.monotonic()
        sh(server.sftp(script, "root", f"-oKexAlgorithms=curve25519-sha256 {flags}"))
        rates[name] = amount / (time.monotonic() - start)
    sh(f"cmp large {share}/b && diff -r small back && rm -r back {share}/*", cwd=c.root)
    return rates


with untyped.Cluster("sftp-bench", osds=1, replicas=1, osd_size="2GiB") as c:
    share, port = prepare(c), harness.reserved_port()
    sh(f"head -c {MIB}M /dev/urandom >large; mkdir -p small /run/sshd;"
       f"head -c {4 * FILES}K large | split -b4K - small/", cwd=c.root)
    serve = ["/usr/sbin/sshd", "-De", "-f/dev/null", f"-h{c.root}/host", f"-oListenAddress=127.0.0.1:{port}",
             f"-oAuthorizedKeysFile={c.root}/id.pub", "-oAuthenticationMethods=publickey", "-oStrictModes=no",
             "-oPidFile=none", f"-oSubsystem=sftp internal-sftp -d {share}"]
    with gateway(c) as ours, subprocess.Popen(serve, stderr=subprocess.PIPE, text=True) as peer:
        try:
            assert peer.stderr and "listening" in peer.stderr.readline()
            rounds = [[one_round(server) for server in (ours, Server(peer, c.root, port))] for _ in range(3)]
        finally:
            peer.terminate()
    print(f"{'':24}{'gateway':>10}{'sshd':>10}")
    for step in STEPS:
        print(f"{step:24}" + "".join(f"{statistics.median(r[i][step] for r in rounds):10.0f}" for i in (0, 1)))
