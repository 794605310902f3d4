#!/usr/bin/env python3
"""`cairn web` without a browser: its files, its JSON, /health, access rules, bad input, and outages."""
import contextlib
import http.client
import json
import os
import re
import signal
import ssl
import subprocess

from harness import CAIRN, Cluster, check, eventually, need, say, sh, write


class Web:
    def __init__(self, url, tls):
        found = re.fullmatch(("https" if tls else "http") + r"://(127\.0\.0\.1:\d+)/\n", url)
        check(found, f"the first line is the URL: {url!r}")
        self.address, self.tls = found[1], tls

    def ask(self, path, method="GET", **headers):
        connection = (http.client.HTTPSConnection(self.address, timeout=20, context=self.tls) if self.tls
                      else http.client.HTTPConnection(self.address, timeout=20))
        with contextlib.closing(connection):
            connection.request(method, path, headers=headers)
            reply = connection.getresponse()
            reply.text = reply.read().decode()
            return reply

    def cluster(self):
        return json.loads(self.ask("/api/cluster").text)

    def health(self, query=""):
        reply = self.ask("/health" + query)
        return reply.status, reply.text.strip()


@contextlib.contextmanager
def serving(c, *options, tls=None):
    command = [CAIRN, "web", "--data", c.data, "--listen", "127.0.0.1:0", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Web(process.stdout.readline(), tls)
            process.terminate()
            check(process.wait(20) == 0, "SIGTERM ends the server with 0")
        finally:
            process.kill()


def page(web):
    say("each file that the page refers to is served")
    paths = [""]
    for path in paths:
        reply = web.ask("/" + path)
        check(reply.status == 200 and reply.text, f"/{path}: {reply.status}")
        policy = reply.headers["Content-Security-Policy"]
        check("default-src 'none'" in policy and "unsafe" not in policy, policy)
        check(not re.search(r"(inner|outer|Adjacent)HTML", reply.text), f"/{path} parses strings as HTML")
        check(path.endswith(".js") == ("javascript" in reply.headers["Content-Type"]), f"the type of /{path}")
        paths += set(re.findall(r"""(?:src="|href="|from '\./)([^"']+)""", reply.text)) - set(paths)
    check("charts.js" in paths, paths)
    check(web.ask("/missing").status == 404, "an unknown path")
    check(web.ask("/api/cluster", "POST").status == 405, "the server is read-only")
    for host, status in {"localhost": 200, "[::1]:80": 200, "127.0.0.1.invalid": 403, "": 403}.items():
        check(web.ask("/api/cluster", Host=host).status == status, f"Host: {host}")


def figures(c, web):
    say("the JSON is that of the commands, and viewers share it")
    check(web.health() == web.health("?strict") == (200, "ok"), web.health())
    shown, status = web.cluster(), c.status()
    check(shown["status"].keys() == status.keys() and shown["status"]["mds"] == status["mds"], shown)
    check(shown["df"]["raw_bytes_total"] == sum(o["bytes_total"] for o in status["osds"]), shown["df"])
    check([m["mount"] for m in shown["top"]["mounts"]] == [os.path.realpath(c.mount)], shown["top"])

    def charted():
        write(f"{c.mount}/file", b"x" * 4096)
        return web.cluster()["history"][-1]["mds_ops_per_sec"]
    eventually(charted, "the load appears in the history")
    ages = [sample["age_ms"] for sample in web.cluster()["history"]]
    check(all(a - b > 1900 for a, b in zip(ages, ages[1:])), f"viewers cause no samples: {ages}")


def token_and_tls(c):
    say("token and TLS")
    token, certificate, key = (f"{c.root}/web.{kind}" for kind in ("token", "crt", "key"))
    sh(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=web",
        "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key])
    with serving(c, "--token", token, "--certificate", certificate, "--private-key", key,
                 tls=ssl.create_default_context(cafile=certificate)) as web, open(token, encoding="ascii") as f:
        check(web.ask("/").status == web.ask("/health").status == 200, "the form and /health need no token")
        for header, status in {"": 401, "Bearer wrong": 401, "Bearer " + f.read().strip(): 200}.items():
            check(web.ask("/api/cluster", Authorization=header).status == status, f"Authorization: {header}")


def bad_input(c, web):
    say("bad input")
    for options, code, words in [([web.address], 1, "choose another port"),
                                 (["7780"], 1, "HOST:PORT"),
                                 (["0.0.0.0:0"], 1, "needs a token and TLS"),
                                 (["0.0.0.0:0", "--token", f"{c.root}/web.token"], 1, "needs a token and TLS"),
                                 (["127.0.0.1:0", "--token", f"{c.root}/no/token"], 1, "change --token"),
                                 (["127.0.0.1:0", "--token", ""], 2, "empty"),
                                 (["127.0.0.1:0", "--certificate", "web.crt"], 2, "--private-key")]:
        run = subprocess.run([CAIRN, "web", "--data", c.data, "--listen", *options],
                             capture_output=True, text=True, timeout=30, check=False)
        check(run.returncode == code and words in run.stderr and not run.stdout, run)


def outages(c, web):
    say("an OSD stops")
    c.kill(c.osd_names()[0], signal.SIGTERM)
    eventually(lambda: web.health() == (200, "degraded"), "the cluster is degraded")
    check(web.health("?strict")[0] == 503 and web.cluster()["status"]["problems"], "the problem is reported")
    eventually(lambda: any(e["kind"] == "osd-join" for e in web.cluster()["events"]), "the history is listed")

    say("the MDS hangs")
    c.kill("mds", signal.SIGSTOP)
    bad_input(c, web)  # uses the time until the last answer is too old
    eventually(lambda: web.health() == (503, "unreachable"), "the outage is noticed")
    shown = web.cluster()
    check(shown.keys() == {"error", "time"} and "metadata server" in shown["error"], f"no old figures: {shown}")
    c.kill("mds", signal.SIGCONT)
    eventually(lambda: web.health()[0] == 200, "the figures come back")


need("openssl")
with Cluster("web") as cluster, serving(cluster) as server:
    page(server)
    token_and_tls(cluster)
    figures(cluster, server)
    outages(cluster, server)
