#!/usr/bin/env python3
"""`cairn report` packs the state of a healthy or a sick cluster in time, and never a secret."""
import base64
import json
import os
import re
import shutil
import signal
import stat
import subprocess
import tarfile

from harness import CAIRN, SETTINGS, Cluster, check, eventually, reserved_port, say, sh, write

PASSWORD = "correct-horse"


def unpacked(told):
    """The files of the archive that the command has named."""
    path = told.splitlines()[0]
    check(stat.S_IMODE(os.stat(path).st_mode) == 0o600, "only its owner may read the archive")
    with tarfile.open(path, "r:gz") as archive:
        files = {m.name.removeprefix("cairn-report/"): archive.extractfile(m).read() for m in archive if not m.isdir()}
    os.remove(path)
    for name, text in {**files, "the output": told.encode()}.items():
        check(not any(secret in text for secret in secrets), f"{name} has a secret")
    return files


def failures(files):
    return dict(re.findall(r"^(\S+): .*\n  FAILED: (.*)", files["INDEX.txt"].decode(), re.M))


def refused(path):
    run = subprocess.run([CAIRN, "report", path, "--data", c.data], text=True, capture_output=True, timeout=60, check=False)
    check(run.returncode == 1, f"{path}: exit {run.returncode}")
    return run.stderr


c = Cluster("report", osds=2, replicas=2, settings=SETTINGS + f"# the password is {PASSWORD}\n")
sh([CAIRN, "key", "new", "--disk", f"{c.root}/disk.key"])
c.options += ["--metrics", "127.0.0.1", "--disk-key", f"{c.root}/disk.key"]
with c:
    say("keys lie in their own files, and where a user's slip can put them")
    c.admin("key", "create", "laptop", f"{c.data}/laptop.conf")
    c.admin("volume", "create", "vm", "1MiB")
    port = reserved_port()
    c.admin("volume", "export", "vm", "--listen", f"127.0.0.1:{port}", "--tls-psk", f"{c.data}/keys.psk")
    lines = sh(["grep", "-hv", "^#", f"{c.data}/key", f"{c.root}/disk.key", f"{c.data}/laptop.conf", f"{c.data}/keys.psk"]).split()
    keys = [bytes.fromhex(line.rsplit(":", 1)[1]) for line in lines]
    check(len(keys) == 4, f"there is a key of each kind: {len(keys)}")
    secrets = [PASSWORD.encode()]
    for key in keys:
        secrets += [key, key.hex()[:16].encode(), key.hex()[-16:].encode(), key.hex().upper().encode(), base64.b64encode(key)[:20]]
    write(f"{c.data}/pasted.conf", f'[mds]\nkey = "{lines[0]}"\ndisk_key_command = "fetch --password {PASSWORD}"\n'
                                   f'etcd = "https://cairn:{PASSWORD}@etcd.invalid:2379"\n'.encode())
    write(f"{c.data}/bare.conf", f'[mds]\netcd = "cairn:{PASSWORD}@etcd.invalid:2379"\n'.encode())
    write(f"{c.data}/invalid.conf", f'[osd]\ndisk_key_command = """fetch\n{PASSWORD}"""\n'.encode())
    write(f"{c.data}/log/long.log", b"first\n" + f"pasted {' '.join(lines).upper()} {lines[0]}\n".encode() * 5000 + b"last\n")
    for number in "12":
        write(f"{c.data}/log/{'ü' * 120}{number}.log", f"umlauts {number}".encode())
    os.symlink(f"{c.data}/cairn.conf", f"{c.data}/log/link.log")

    say("a healthy cluster")
    eventually(lambda: c.admin("history"), "the first events are stored")
    told = sh([CAIRN, "report", "--timeout", "60", "--data", c.data], cwd=c.root, umask=0, timeout=200)
    files = unpacked(told)
    check(told.startswith(os.path.realpath(c.root) + "/cairn-report-") and "can name files, users and hosts" in told, told)
    check(sorted(os.listdir(c.root)) == ["data", "disk.key", "mnt"], "no other file is left")
    state = {name: json.loads(files[f"cluster/{name}.json"]) for name in ("status", "df", "osd", "pool", "client", "mds", "scrub")}
    check(json.loads(files["cluster/history.jsonl"].splitlines()[0])["kind"] == "mds-start", "the history is included")
    check(len(state["status"]["osds"]) == 2, "it has the state")
    check(files["machine/version.txt"].decode() == c.cairn("--version") and os.uname().release.encode() in files["machine/kernel.txt"], "the versions")
    check(os.path.realpath(c.mount).encode() in files["machine/mounts.txt"] and json.loads(files["mounts/1.json"]), "the mount")
    check(all(b"\ncairn_" in files[f"metrics/{name}.prom"] for name in ("mds", "osd1", "osd2")), "the metrics")
    check(b'osd.poll = "0s"' in files["settings/cluster/cairn.conf"] and b"@etcd.invalid" in files["settings/cluster/pasted.conf"], "the settings")
    check(b'"[hidden]@etcd.invalid:2379"' in files["settings/cluster/bare.conf"], "an address without its password")
    check({b"umlauts 1", b"umlauts 2"} <= set(files.values()), "logs with long names")
    log = files["logs/cluster/long.log"]
    check(files["logs/cluster/mds.log"] and log.startswith(b"pasted") and log.endswith(b"last\n"), "the ends of the logs, in whole lines")
    failed = {name for name in failures(files) if not re.match(r"logs/(kernel|journal)|\w+/(machine|exports|user)/", name)}
    check(failed == {"settings/cluster/laptop.conf", "settings/cluster/invalid.conf", "logs/cluster/link.log"}, f"failed: {failures(files)}")

    say("a machine with the packages' files")
    with open(f"{c.data}/metrics.json", encoding="utf-8") as plan:
        port = json.load(plan)["ports"]["osd1"]
    os.makedirs(f"{c.root}/etc/cairn")
    os.makedirs(f"{c.root}/log/cairn")
    write(f"{c.root}/etc/cairn/osd-0.conf", f'[osd]\nmetrics_listen = "127.0.0.1:{port}"\nkey = "key"\n'.encode())
    write(f"{c.root}/etc/cairn/key", lines[0].encode())
    write(f"{c.root}/log/cairn/mount-a.log", b"mounted\n")
    files = unpacked(sh(["unshare", "--mount", "sh", "-c", 'mount --bind log /var/log && mount -n --bind etc /etc && exec "$@"', "sh",
                         CAIRN, "report", "a:b.tgz", "--timeout", "60", "--cluster", state["status"]["mds"][0]["addr"]], cwd=c.root, timeout=200))
    check(re.findall(r"^metrics/\S+", files["INDEX.txt"].decode(), re.M) == ["metrics/osd-0.prom:"], "only its own daemons are asked")
    check(files["metrics/osd-0.prom"] and files["settings/machine/osd-0.conf"] and files["logs/machine/mount-a.log"] and files["cluster/df.json"],
          "it has their metrics, settings and logs")

    say("the archive replaces nothing")
    check("exists already" in refused(f"{c.data}/key"), "an existing file is named")
    check("No such file" in refused(f"{c.root}/none/report.tar.gz"), "so is a missing directory")
    os.mkdir(f"{c.root}/bin")
    write(f"{c.root}/precious", b"precious")
    for packer in ("tar", "gzip"):
        write(f"{c.root}/bin/{packer}", f'#!/bin/sh\nln -sf precious {c.root}/swapped.tgz && exec {shutil.which(packer)} "$@"\n'.encode())
        os.chmod(f"{c.root}/bin/{packer}", 0o755)
    sh(["env", f"PATH={c.root}/bin:{os.environ['PATH']}", CAIRN, "report", f"{c.root}/swapped.tgz", "--data", c.data])
    with open(f"{c.root}/swapped.tgz", "rb") as linked:
        check(linked.read() == b"precious", "a link that takes the archive's name meanwhile is not followed")
    c.admin("volume", "unexport", "vm")

    say("the mount with the home directory and the MDS hang, and an OSD is dead")
    inside = subprocess.Popen(["sh", "-c", 'echo && read -r _ && exec "$@"', "sh", CAIRN, "report", "--timeout", "3", "--data", c.data],
                              cwd=c.mount, env={**os.environ, "HOME": c.mount}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    inside.stdout.readline()  # the shell has looked at its working directory
    c.kill("osd2")
    for name in ("mount", "mds"):
        c.kill(name, signal.SIGSTOP)
    try:
        check("local disk" in refused(f"{c.mount}/report.tar.gz"), "the archive is not written to the mount")
        told = inside.communicate("\n", timeout=60)[0]
    finally:
        for name in ("mount", "mds"):
            c.kill(name, signal.SIGCONT)
    check(inside.returncode == 0 and told.startswith("/tmp/cairn-report-"), f"also not from a working directory there: {told}")
    files = unpacked(told)
    failed = failures(files)
    check(failed["survey/user-logs"] == failed["mounts/1.json"] == failed["metrics/mds.prom"] == "no answer within 3s", f"what hangs is recorded: {failed}")
    check("refused" in failed["metrics/osd2.prom"] and "cluster/status.json" in failed and "cluster/status.json" in told, f"so is what fails: {failed}")
    check(files["metrics/osd1.prom"] and files["logs/cluster/osd2.log"] and files["machine/mounts.txt"], "the rest is there")
