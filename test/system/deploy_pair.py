#!/usr/bin/env python3
"""Two servers and a witness, set up by cairn-deploy, outlast the loss of each host and report it to a webhook.

This takes minutes, so tools/check leaves it out. Run it like a test: test/system/deploy_pair.py build
"""
# mypy: allow-untyped-calls
import atexit
import json
import subprocess
import time
import tomllib
from typing import Any

from booted_hosts import BootedHosts, make_packages
from harness import check, eventually, say
from test_deploy import SETTINGS, WRITER, Site

FILE = SETTINGS + """\
smart = ""
[hosts.w]
roles = ["witness"]
[hosts.a]
rack = "east"
roles = ["mds"]
disks = [{ data = "/srv/1" }, { data = "/srv/2" }]
[hosts.b]
rack = "west"
roles = ["mds"]
mds.preferred = true
disks = [{ data = "/srv/1" }, { data = "/srv/2" }]
[hosts.d]
mount = "/mnt/my-files"
"""
NAME = """Ann's "lab" $HOME 5%n \\ `id`"""
NOTIFY = f"""\
[notify]
host = "w"
name = {json.dumps(NAME)}
webhook = "http://d:8000/SECRET-1"
exec = 'echo "$CAIRN_HEALTH" >>/srv/health # SECRET'
mail = ["ops@example.org"]
delay = "2s"
"""
RECEIVER = """\
import http.server, json
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with open("/srv/messages", "a") as file:
            file.write(json.dumps(message | {"path": self.path}) + "\\n")
        self.send_response(404 if "wrong" in self.path else 204)
        self.end_headers()
http.server.HTTPServer(("", 8000), Hook).serve_forever()
"""
# Mail programs are setgid, and write to /var.
SENDMAIL = "#!/bin/sh\ngrep -h -e NoNewPrivs -e ^To: /proc/self/status - >>/var/mails\n"


def messages(site: Site) -> list[Any]:
    return [json.loads(line) for line in site.hosts.path("d", "srv/messages").read_text().splitlines()]


def wait_whole(site: Site) -> None:
    eventually(lambda: site.ask("status")["health"] == "ok" and not site.ask("status")["problems"], "all is in sync", 120)


def create(site: Site) -> None:
    drafted = tomllib.loads(site.deploy("init", "a", "b", "--witness", "w"))["hosts"]
    check(drafted["w"] == {"roles": ["witness"]} and all("mds" in drafted[h]["roles"] for h in "ab"), "init drafts a pair")
    told = site.deploy("apply", "--yes") + site.deploy("plan")
    check("warning" not in told and "SECRET" not in told, "no warning and no secret is shown")
    pool = site.ask("status")["pools"][0]
    check(pool["failure_domain"] == "host", f"one copy on each host: {pool}")
    site.hosts.run("a", "cairn pool set default min-size=2")
    check("the loss of one host can stop pool default" in site.deploy("plan"), "the real pool is judged")
    site.hosts.run("a", "cairn pool set default min-size=1")
    check(not site.hosts.run("w", "grep -rl cairn1: /etc/cairn; ls /etc/cairn/key || true"), "the witness lacks the key")
    check([message["test"] for message in messages(site)[:1]] == [True], "a test message has arrived")


def replace_read_only_key(site: Site) -> None:
    """Begins with the state that an older release has left."""
    def roles() -> list[str]:
        return [key["role"] for key in site.ask("key ls") if key["name"].endswith("-w") and not key["revoked"]]

    site.hosts.run("a", "cairn key revoke monitor-w && cairn key create notify-w /srv/key --role read-only")
    site.hosts.path("w", "srv/key").write_text(site.hosts.path("a", "srv/key").read_text())
    site.hosts.run("w", "cd /etc/cairn/notify.d && install -m 600 /srv/key key && rm monitor.key && "
                        "sed -i s/monitor.key/key/ /etc/default/cairn-notify && systemctl restart cairn-notify")
    site.refuses("SECRET-1", "SECRET-wrong", "404")
    check("read-only" in roles(), "after a failure, the service keeps its key")
    site.deploy("apply", "--yes")
    site.deploy("plan")
    check(roles() == ["monitor"], "only the monitor key is valid")


def change_receiver(site: Site) -> None:
    site.change("SECRET-1", "SECRET-wrong")
    told = site.deploy("apply", "--yes", code=1)
    check("404" in told, "a wrong URL is refused")
    site.change("SECRET-wrong", "SECRET-1")
    site.refuses('"2s"', '"soon"', "--delay")
    site.deploy("plan")
    site.change("SECRET-1", "SECRET-2")
    told += site.deploy("apply", "--yes")
    told += site.hosts.run("w", "journalctl; ps axww; systemctl show cairn-notify; "
                                "find /etc/cairn /etc/default -type f -perm /044 -exec cat {} +")
    check("SECRET" not in told, "only root can see the secrets")


def lose(site: Site, host: str) -> None:
    wait_whole(site)
    seen, began = len(messages(site)), time.monotonic()
    site.hosts.power_off(host)
    site.hosts.run("d", f"cd /mnt/my-files && cp -a /usr/include/linux/netfilter {host} && sync {host}/*")
    say(f"without {host}, new files are durable after {time.monotonic() - began:.1f} s")
    if host != "w":
        first = eventually(lambda: [m for m in messages(site)[seen:] if m["begun"]], "the loss is reported", 60)[0]
        check((first["path"], first["cluster"]) == ("/SECRET-2", NAME), f"the service has its settings: {first}")
    site.hosts.boot(host)
    site.hosts.run(host, "systemctl is-system-running --wait || true")
    wait_whole(site)


def replace_witness(site: Site) -> None:
    site.hosts.power_off("w")
    site.hosts.install("w")
    site.hosts.boot("w")
    site.refuses("[notify]", "[notify]", "sendmail")
    site.change('mail = ["ops@example.org"]\n', "")
    site.deploy("apply", "--yes")


def end_notifications(site: Site) -> None:
    site.change('host = "w"', 'host = "d"')
    site.deploy("apply", "--yes")
    site.text = site.text.partition("[notify]")[0]
    site.deploy("apply", "--yes")
    site.deploy("plan")
    for host in "wd":
        left = site.hosts.run(host, "systemctl is-active cairn-notify; systemctl is-enabled cairn-notify; "
                                    "ls /etc/cairn/notify.d")
        check(left.split() == ["inactive", "disabled"], f"nothing is left on {host}: {left}")
    check([bool(key["revoked"]) for key in site.ask("key ls") if key["role"] == "monitor"] == [True] * 3, "keys are revoked")


def main() -> None:
    hosts = BootedHosts("deploy-pair", list("abwd"))
    make_packages(hosts.root / "packages", "first")
    hosts.path("d", "srv/receiver").write_text(RECEIVER)
    hosts.run("d", "systemd-run python3 /srv/receiver")
    hosts.path("w", "srv/sendmail").write_text(SENDMAIL)
    hosts.run("w", "install /srv/sendmail /usr/sbin")
    site = Site(hosts, FILE + NOTIFY)
    create(site)
    replace_read_only_key(site)
    hosts.path("d", "srv/writer").write_text(WRITER)
    writer = subprocess.Popen(hosts.ssh("d", "python3 /srv/writer"), stdout=subprocess.PIPE, text=True)
    atexit.register(writer.kill)
    change_receiver(site)
    eventually(lambda: any(m["role"] == "leader" and m["addr"] == "b:7700" for m in site.ask("mds ls")), "b leads", 90)
    for host in "bwa":
        lose(site, host)
    check("degraded" in hosts.path("w", "srv/health").read_text(), "the service runs the command")
    mails = hosts.path("w", "var/mails").read_text()
    check(set(mails.splitlines()) == {"NoNewPrivs:\t0", "To: ops@example.org"}, f"sendmail may gain rights: {mails}")
    replace_witness(site)
    make_packages(hosts.root / "packages", "second")
    check("restart cairn-notify.service (new release)" in site.deploy("apply", "--yes"), "the upgrade covers the witness")
    check("w: reboot" in site.deploy("reboot", "--yes"), "the reboots cover the witness")
    hosts.path("d", "srv/end").touch()
    count = writer.communicate(timeout=60)[0].strip()
    check(writer.returncode == 0, "the writer saw no error")
    site.deploy("stop", "--yes")
    site.deploy("apply", "--yes")
    hosts.run("d", f"cd /mnt/my-files && seq {count} | cmp - log && diff -r --from-file=/usr/include/linux/netfilter a b w")
    end_notifications(site)


if __name__ == "__main__":
    main()
