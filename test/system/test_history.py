#!/usr/bin/env python3
"""`cairn history` and `cairn notify`, while an OSD and both metadata servers are killed."""
# mypy: allow-untyped-calls
import contextlib
import email
import http.server
import json
import os
import subprocess
import threading
from pathlib import Path
from typing import Any

from harness import CAIRN, Cluster, check, eventually, say

posts: list[Any] = []
refusals: list[int] = []  # the statuses of the next requests


class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        allowed = (self.path, self.headers["Authorization"]) == ("/secret", "Bearer sesame")
        status = refusals.pop() if refusals else 200 if allowed else 403
        if status == 200:
            posts.append(message)
        self.send_response_only(status)
        self.end_headers()


def private(name: str, text: str) -> str:
    path = Path(c.root, name)
    path.write_text(text + "\n")
    path.chmod(0o700)
    return str(path)


def start(*words: str) -> Path:
    output = Path(c.root, words[0] + ".out")
    with output.open("w") as file:
        running.callback(subprocess.Popen([CAIRN, *words, "--data", c.data], stdout=file).kill)
    return output


def fails(code: int, reason: str, *words: str) -> None:
    run = subprocess.run([CAIRN, *words, "--data", c.data], capture_output=True, text=True, timeout=60, check=False)
    check(run.returncode == code and reason in run.stderr and "/secret" not in run.stderr, run)


def history(*words: str) -> list[str]:
    return ["{kind} {phase}".format(**json.loads(line)) for line in c.admin("history", "--json", *words).splitlines()]


def told(part: str, kind: str) -> list[str]:
    return [alert["subject"] for post in posts for alert in post[part] if alert["kind"] == kind]


def receivers() -> None:
    say("--test reaches each receiver, and reports those that fail")
    c.admin("notify", "--test", "--name", "lab", *webhook, "--mail", "ops@example.invalid", "--json", "--exec", f"cat >{c.root}/input")
    mail = email.message_from_string(Path(c.root, "mail").read_text())
    check(mail["Arguments"] == "-i -- ops@example.invalid" and mail["Subject"].startswith("Test: Cairn lab"), mail)
    check(posts[0]["text"] == mail.get_payload() and json.loads(Path(c.root, "input").read_text()) == posts[0], posts)
    fails(1, "status 403", "notify", "--test", *webhook[:2])
    fails(1, "status 3", "notify", "--test", "--exec", "exit 3")
    fails(2, "ASCII", "notify", "--test", "--name", "two\nlines")
    fails(2, "not a time", "history", "--since", "dusk")


def tenants() -> None:
    say("confined keys and user keys learn nothing")
    os.mkdir(f"{c.mount}/red")
    for name, *scope in (("red", "--dir", "/red"), ("user", "--user", "nobody")):
        c.admin("key", "create", name, f"{c.root}/{name}", *scope)
        fails(1, "key", "history", "--key", f"{c.root}/{name}")
        fails(1, "key", "notify", "--test", "--key", f"{c.root}/{name}")


def night() -> None:
    say("a killed OSD is reported, although the webhook fails at first")
    c.admin("key", "create", "monitor", f"{c.root}/monitor", "--role", "monitor")
    refusals.append(503)
    start("notify", *webhook, "--delay", "200ms", "--ignore", "pool-degraded:default", "--key", f"{c.root}/monitor")
    followed = start("history", "--follow")
    c.admin("config", "set", "osd.recovery_limit", "20MiB", "--osd", "2")
    c.kill("osd2")
    eventually(lambda: told("begun", "osd-down") and "osd-down begin" in history(), "the OSD is reported")

    say("another MDS takes over, and then none answers")
    roles: dict[int, str] = {m["pid"]: m["role"] for m in c.status()["mds"]}
    follower, leader = sorted(("mds", "mds2"), key=lambda name: roles[c.pid(name)])
    c.kill(leader)
    eventually(lambda: "took over from" in followed.read_text(), "the takeover is recorded")
    eventually(lambda: posts[-1]["health"] == "degraded" and told("begun", "mds-group"), "the dead MDS is reported")
    c.kill(follower)
    eventually(lambda: posts[-1]["health"] == "unreachable", "the outage is reported")
    check(not told("ended", "osd-down"), posts)

    say("all come back")
    c.up()
    eventually(lambda: told("ended", "osd-down") and told("ended", "mds-unreachable"), "the ends are reported")
    check(told("begun", "osd-down") == ["osd.2"] and not told("begun", "pool-degraded"), posts)
    eventually(lambda: "full redundancy again (after" in followed.read_text().split("osd.2 started")[-1], "the repair is recorded")
    check(history("--osd", "2") == ["osd-join once", "config-set once", "osd-down begin", "osd-start once", "osd-down end"], history())
    check(followed.read_text() in c.admin("history", "--since", "1h"), "--follow has printed each event once")
    check(not history("--since", "2200-01-01") and not history("--host", "elsewhere"), "the filters exclude events")
    check("osd-down end" in history("--host", c.status()["osds"][1]["host"]), "the host has the events of its OSDs")


server = http.server.HTTPServer(("127.0.0.1", 0), Hook)
threading.Thread(target=server.serve_forever, daemon=True).start()
c = Cluster("history", osds=2, replicas=2, osd_size="512MiB")
c.options += ["--mds", "2"]
webhook = ["--webhook-file", private("url", f"http://127.0.0.1:{server.server_port}/secret"), "--token-file", private("token", "sesame")]
private("sendmail", f'#!/bin/sh\n(echo "Arguments: $*"; cat) >{c.root}/mail')
os.environ["PATH"] = f"{c.root}:{os.environ['PATH']}"
with c, contextlib.ExitStack() as running:
    receivers()
    tenants()
    night()
