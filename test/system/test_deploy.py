#!/usr/bin/env python3
"""cairn-deploy takes a cluster through its life, with real ssh, apt and systemd, while a program keeps a file open."""
# mypy: allow-untyped-calls
import atexit
import compileall
import json
import os
import re
import shutil
import subprocess
import tempfile
from typing import Any

from booted_hosts import SOURCE, BootedHosts, make_packages
from harness import BUILD, check, eventually, say, sh, skip

# cairn-deploy writes no bytecode, so each start would compile its sources. A compiled copy starts in half the time.
COPY = tempfile.TemporaryDirectory(dir=BUILD)
shutil.copytree(SOURCE / "tools/deploy", COPY.name, dirs_exist_ok=True)
compileall.compile_dir(COPY.name, quiet=1)
DEPLOY = f"{COPY.name}/cairn-deploy"
SETTINGS = """\
packages = "packages"
[mds]
poll = "0s"
log_bytes = "16MiB"
[osd]
poll = "0s"
wal_bytes = "16MiB"
size = "256MiB"
"""
FILE = "metrics = true\n" + SETTINGS.replace("[mds]", '[mds]\nclient_lease = "2s"') + """\
[hosts.a]
roles = ["mds", "tierd"]
disks = ["DEVICE"]
[hosts.b]
roles = ["web"]
disks = [{ data = "/srv/b" }]
[hosts.c]
address = "192.0.2.4"
roles = ["backup"]
disks = [{ data = "/srv/c" }]
[hosts.d]
mount = "/mnt/my-files"
"""
WRITER = """\
import os, time
fd, count = os.open("/mnt/my-files/log", os.O_CREAT | os.O_WRONLY), 0
while not os.path.exists("/srv/end"):
    count += 1
    os.write(fd, b"%d\\n" % count)
    os.fsync(fd)
    time.sleep(0.2)  # limits the load
print(count)
"""


def plan_without_hosts(content: bytes) -> str:
    done = subprocess.run([DEPLOY, "plan", "--ssh-config", "/nonexistent", "/dev/stdin"], input=content,
                          capture_output=True, check=False)
    check(done.returncode == 1, f"the plan fails: {done.stderr!r}")
    return done.stderr.decode()


def bad_files() -> None:
    good = FILE.replace("DEVICE", "/dev/x")
    cases = [(good.replace(old, new).encode(), words) for old, new, words in [
        ("disks = [\"", "disk = [\"", "did you mean 'disks'"), ('"web"', '"mds"', "2 hosts have the role mds"),
        ('"mds", ', "", "no host keeps the metadata"), ('["web"]', '"web"', "must be a list"),
        ("hosts.d]", "hosts.d.example]", "name with dots"), ("/dev/x", "/srv/x", "is no disk"),
        ("192.0.2.4", "c:7700", "without a port"), ("192.0.2.4", "b", "b and c have the address"),
        ("my-files", "my files", "absolute path"), ("size =", "listen =", "HOST:PORT"), ("[osd]", "[osd", "line 7")]]
    witness, notify = '[hosts.w]\nroles = ["witness"]\n', good + '[notify]\nhost = "d"\n'
    cases += [(text.encode(), words) for text, words in [
        (good + witness, "needs no etcd"), (good.replace("tierd", "witness"), "already has a vote"),
        (good.replace("web", "mds").replace("[mds]", '[mds]\netcd = "x"') + witness, "names another etcd"),
        (good + 'osd.disk_key = { cpy = "k" }', "for a file on this machine"),
        (good + 'gateway.s3_key = { copy = "k" }', "did you mean 's3_keys'"),
        (good + "mds.preferred = true", "without the role mds"), (good + "[notify]", "no host sends"),
        (good + '[notify]\nhost = "e"', "'e' is unknown"), (notify, "no receiver"), (notify + "delay = 5", "in quotes"),
        (notify + 'webhook = "chat/SECRET"', "is no URL"), (notify + 'webhook_file = "http://d/SECRET"', "names a file")]]
    # A file that is understood gets as far as its last table.
    cases += [((good + "mont = 1").replace("\n", "\r\n").encode(coding), "'mount'") for coding in ("utf-8-sig", "utf-16")]
    for content, words in cases:
        told = plan_without_hosts(content)
        check(words in told and "SECRET" not in told, f"{words}: {told!r}")


def risky_racks() -> None:
    """Each letter is the rack of one host."""
    for members, witnesses, stops in [("xy", "z", []), ("xxyy", "z", []), ("xxx", "", []), ("xy", "y", ["y etcd"]),
                                      ("xxyy", "", ["x etcd", "y etcd"]), ("xxy", "z", ["x etcd", "x metadata"])]:
        text = "".join(f'[hosts.{role}{n}]\nroles = ["{role}"]\nrack = "{rack}"\n'
                       for role, racks in (("mds", members), ("witness", witnesses)) for n, rack in enumerate(racks))
        told = plan_without_hosts(text.encode())
        found = [" ".join(words) for words in re.findall(r"rack (.) would stop (?:the )?(\w+)", told)]
        check(found == stops and "/nonexistent" in told, f"{members} and {witnesses}: {told}")


class Site:
    def __init__(self, hosts: BootedHosts, text: str) -> None:
        self.hosts, self.text = hosts, text

    def command(self, verb: str, *words: str) -> list[str]:
        path = self.hosts.root / "cluster.toml"
        path.write_text(self.text)
        return [*self.hosts.machines.on("admin"), DEPLOY, verb, "--ssh-config", str(self.hosts.ssh_config),
                *([] if verb == "init" else [str(path)]), *words]

    def deploy(self, *words: str, code: int = 0) -> str:
        say(" ".join(words))
        lines = []
        with subprocess.Popen(self.command(*words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as process:
            try:
                for line in process.stdout or ():
                    say("  " + line.rstrip())
                    lines.append(line)
                check(process.wait() == code, f"exit code {process.returncode}, not {code}")
            finally:
                process.kill()
        return "".join(lines)

    def change(self, old: str, new: str) -> None:
        check(old in self.text, f"the file has {old}")
        self.text = self.text.replace(old, new)

    def refuses(self, old: str, new: str, words: str) -> None:
        text = self.text
        self.change(old, new)
        check(words in self.deploy("apply", "--yes", code=1), f"the refusal says: {words}")
        self.text = text

    def ask(self, words: str) -> Any:
        return json.loads(self.hosts.run("b", f"cairn {words} --json"))

    def invocations(self) -> set[str]:
        command = "systemctl show --value -p InvocationID cairn-mds 'cairn-osd@*' cairn-tierd"
        return {word for host in "abc" for word in self.hosts.run(host, command).split()}


def scrape(site: Site) -> dict[str, int]:
    """Reads the metrics of all targets, and counts the targets of each kind."""
    groups = {group["labels"]["daemon"]: group["targets"] for group in json.loads(site.deploy("targets"))}
    urls = [f"http://{target}/metrics" for targets in groups.values() for target in targets]
    site.hosts.run("b", "curl -sSf --fail-early --retry 5 --retry-connrefused " + " ".join(urls))
    return {kind: len(targets) for kind, targets in groups.items()}


def attach(hosts: BootedHosts, device: str) -> None:
    number = os.stat(device).st_rdev
    hosts.run("a", f"mknod -m 660 {device} b {os.major(number)} {os.minor(number)} && chgrp disk {device}")


def create(site: Site, device: str) -> None:
    check(f'# "{device}"' in site.deploy("init", "a", "root@b", "c"), "init offers the empty device")
    sh(["mkswap", device])
    check("it holds swap" in site.deploy("apply", "--yes", code=1), "a device with a signature is refused")
    sh(["wipefs", "--all", device])
    check("add --yes" in site.deploy("apply", code=1) and not site.hosts.path("a", "etc/cairn").exists(),
          "nothing changes without consent")
    site.deploy("apply", "--yes")
    site.deploy("plan")
    check(scrape(site) == {"mds": 1, "osd": 3, "mount": 1, "tierd": 1}, "all daemons and mounts have metrics")
    status = site.ask("status")
    check(status["pools"][0]["failure_domain"] == "host" and len(status["osds"]) == 3, "one copy on each host")
    check("cairn1:" not in site.hosts.path("d", "etc/cairn/key").read_text(), "a client lacks the cluster's key")
    check(("web-b", "monitor") in [(key["name"], key["role"]) for key in site.ask("key ls")], "the web page has its own key")
    site.hosts.run("b", "test ! -s /proc/$(systemctl show --value -p MainPID cairn-web)/root/etc/cairn/key")
    eventually(lambda: site.hosts.run("b", "curl -s http://127.0.0.1:7780/health").strip() == "ok", "it sees the cluster")


def wrong_changes(site: Site) -> None:
    site.refuses("wal_bytes", "wal_byte", "osd.wal_byte")
    site.refuses("[mds]", '[mds]\ndata = "/srv/other"', "mds.data cannot change")
    site.hosts.run("c", "systemctl stop cairn-osd@0")  # it must not count as failed
    site.refuses('{ data = "/srv/c" }', "", "No working OSD was removed")
    site.refuses("[osd]", '[osd]\ndisk_key = "/missing"', "runs with its previous settings")
    check(all(osd["in"] for osd in site.ask("status")["osds"]), "all OSDs are in")


def wait_for_group(site: Site) -> None:
    """On a loaded machine, the leader can drop a slow member for a moment."""
    eventually(lambda: [member["in_sync"] for member in site.ask("mds ls")] == [True] * 3, "three members are in sync")


def grow(site: Site) -> None:
    site.change('"web"', '"mds", "web"')
    site.change('"backup"', '"mds", "backup"')
    sh([f"{BUILD}/tools/cairn", "key", "new", "--disk", site.hosts.root / "disk.key"])
    site.refuses("[osd]", '[osd]\ndisk_key = { copy = "disk.key" }', "cannot be encrypted in place")
    site.change('"/srv/c"', '"/srv/new", disk_key = { copy = "disk.key" }')
    check("cairndisk1:" not in site.deploy("apply", "--yes"), "the disk key is not shown")
    check(site.hosts.run("c", "stat -c%U:%a /etc/cairn/copies/*").split() == ["cairn:600"], "its copy is private")
    wait_for_group(site)
    check([osd["id"] for osd in site.ask("status")["osds"]] == [1, 2, 4], "the disk is replaced")


def restart_one_host(site: Site) -> None:
    before, small = site.invocations(), site.ask("status")["osds"][-1]["bytes_total"]
    site.change('data = "/srv/new"', 'data = "/srv/new", size = "600MiB", grow = true')
    site.deploy("restart", "c", "--yes")
    check(len(before - site.invocations()) == 2, "only the daemons of that host have restarted")
    check(site.ask("status")["osds"][-1]["bytes_total"] > small, "its OSD has grown")


def interrupted_upgrade(site: Site) -> None:
    make_packages(site.hosts.root / "packages", "second")
    before = site.invocations()
    with subprocess.Popen(site.command("apply", "--yes"), stdout=subprocess.PIPE, text=True) as first:
        reached = any("] b: restart 1 OSD" in line for line in first.stdout or ())
        first.kill()
    check(reached, "the upgrade reaches the second host")
    for host in "abcd":
        site.hosts.run(host, "flock /run/cairn-deploy.lock true")  # its last call has ended
    told = site.deploy("apply", "--yes")
    check("metadata server" not in told and "a: restart 1 OSD" not in told, "finished steps are not repeated")
    check("reload /mnt/my-files (new release)" in told and not before & site.invocations(), "all run the new release")
    check(not any(osd["maintenance_ends"] for osd in site.ask("status")["osds"]), "no maintenance is left")


def lose_the_first_host(site: Site, device: str) -> None:
    site.hosts.power_off("a")
    site.hosts.install("a")
    site.hosts.boot("a")
    eventually(lambda: subprocess.run(site.hosts.ssh("b", "cairn osd rm 1"), check=False).returncode == 0,
               "no placement group needs the lost OSD", 60)
    attach(site.hosts, device)
    check("holds the store of an OSD" in site.deploy("plan", code=1), "the old store is not overwritten")
    site.hosts.run("a", f"dd if=/dev/zero of={device} bs=1M count=1 conv=fsync")
    told = site.deploy("apply", "--yes")
    check("new, empty" not in told, "the host joins the existing filesystem")
    wait_for_group(site)


def main() -> None:
    bad_files()
    risky_racks()
    with tempfile.NamedTemporaryFile(dir=BUILD) as image:
        image.truncate(256 << 20)
        made = subprocess.run(["losetup", "--find", "--show", image.name], capture_output=True, text=True, check=False)
    if made.returncode:
        skip("no loop device can be made here: run as root")
    device = made.stdout.strip()
    atexit.register(sh, ["losetup", "--detach", device])
    hosts = BootedHosts("deploy", list("abcd"))
    attach(hosts, device)
    make_packages(hosts.root / "packages", "first")
    site = Site(hosts, FILE.replace("DEVICE", device))
    create(site, device)

    hosts.run("d", "cp -a /usr/include/linux/netfilter /mnt/my-files")
    hosts.path("d", "srv/writer").write_text(WRITER)
    writer = subprocess.Popen(hosts.ssh("d", "python3 /srv/writer"), stdout=subprocess.PIPE, text=True)
    atexit.register(writer.kill)
    wrong_changes(site)
    grow(site)
    restart_one_host(site)
    interrupted_upgrade(site)
    lose_the_first_host(site, device)
    before = site.invocations()
    site.deploy("reboot", "c", "--yes")
    check(len(before - site.invocations()) == 2, "the daemons of one host have started again")
    check("busy" in site.deploy("stop", "--yes", code=1), "a mount in use prevents a stop")
    hosts.path("d", "srv/end").touch()
    count = writer.communicate(timeout=60)[0].strip()
    check(writer.returncode == 0, "the writer saw no error")

    site.deploy("stop", "--yes")
    hosts.run("a", f"rm {device}")
    check("cairn-osd@0.service does not start" in site.deploy("apply", "--yes", code=1), "all but a failed disk starts")
    hosts.run("d", f"seq {count} | cmp - /mnt/my-files/log && diff -r /usr/include/linux/netfilter /mnt/my-files/netfilter")
    check(list(hosts.path("c", "var/lib/cairn-mds-backup").glob("*.dump")), "the role backup has copied a dump")


if __name__ == "__main__":
    main()
