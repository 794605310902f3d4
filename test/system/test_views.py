#!/usr/bin/env python3
"""A time series view through two mounts: text goes in through one, files come out of the other, and tools see sizes that are exact."""
import contextlib
import json
import os
import subprocess
import time

import prometheus_remote
from harness import BUILD, CAIRN, Cluster, check, eventually, say, sh

DAY = "2025-12-21"
NOON = 1766318400000  # of that day
HOUR = 3600000


def lines(path):
    with open(path, encoding="ascii") as f:
        return [tuple(line.split()) for line in f]


def refused(command, words):
    """A shell command that fails, and says why."""
    run = subprocess.run(command, shell=True, text=True, capture_output=True, check=False)
    check(run.returncode != 0, f"{command}: should fail")
    check(words in run.stderr, f"{command}: says {run.stderr!r}, not {words!r}")


def queries(view):
    answers = {"max(disk_used)": "3\n",
               'disk_used{host!="h3"}': 'disk_used{host="h2"} 2\n',
               'count by (host) ({host=~"h.*"})': '{host="h2"} 1\n{host="h3"} 1\n',
               f"sum(rate(cpu_load[10ms] @ {NOON + 19}))": "1000\n",
               f"cpu_load @ {NOON + 4}": 'cpu_load{host="web1"} 4\n',
               "absent": ""}
    for query, answer in answers.items():
        path = f"{view}/.query/{query}"
        check((os.path.getsize(path), sh(["cat", path])) == (len(answer), answer), f"{query}: {sh(['cat', path])!r}")
    refused(f"cat '{view}/.query/abs(up)'", "Invalid argument")
    check("not a function" in sh(f"tail -1 {view}/rejected.jsonl"), "the reason is listed")


def retention(view, there):
    now = int(time.time()) * 1000
    old = now - now % HOUR - 240 * HOUR
    today, year = time.strftime("%F", time.gmtime(now // 1000)), time.gmtime(old // 1000).tm_year
    sh(f"printf '%s\\n' 'kept 1 {now}' 'aged 2 {old}' 'aged 4 {old + 1}' 'gone 1 {old - 2400 * HOUR}' >> {view}/input.prom")
    sh(f"sed -i s/1000000/3/ {there}/settings.json")
    refused(f"echo 'fourth 1' | cat >> {view}/input.prom", "Invalid argument")
    check("max_series" in sh(f"tail -1 {there}/rejected.jsonl"), "the limit is named")
    sh(f"""echo '{{"retention": 5}}' > {there}/settings.json""")
    check("retention must be" in sh(f"tail -1 {there}/rejected.jsonl"), "wrong settings are listed")
    refused(f"echo 'fourth 1' | cat >> {view}/input.prom", "Invalid argument")
    sh(f"""echo '{{"retention": "5d", "rollup_retention": "50d", "max_series": 3}}' > {there}/settings.json""")
    sh(f"echo > {view}/.compact")
    check(not os.path.exists(f"{there}/gone"), "a series goes with its last roll-up")
    check(sorted(os.listdir(f"{there}/kept/{{}}")) == [today, "latest"], "recent samples stay")
    check(sorted(os.listdir(f"{there}/aged/{{}}")) == ["1h", "latest"], "old samples are dropped")
    check(lines(f"{there}/aged/{{}}/1h/{year}") == [(str(old), "2", "4", "6", "2")], "their roll-ups stay")
    refused(f"echo 'aged 1 {old}' | cat >> {view}/input.prom", "Invalid argument")
    sh(f"echo mine > {view}/other.txt && ln -f {view}/other.txt {view}/rejected.jsonl")
    refused(f"echo 'kept 1 {now * 2}' | cat >> {view}/input.prom", "Invalid argument")
    check("max_future" in sh(f"cat {there}/rejected.jsonl"), "a time far ahead is refused")
    check(sh(f"cat {view}/other.txt") == "mine\n", "a file that is linked as rejected.jsonl is not written")
    sh(f"echo 'fourth 1' >> {view}/input.prom && rm -r {there}")


def damage(cluster):
    """A flipped byte or a lost file gives EIO, never other samples."""
    raw = f"{cluster.root}/raw"
    os.mkdir(raw)
    sh([CAIRN, "mount", "-o", "noviews", cluster.status()["mds"][0]["addr"], raw], timeout=60)
    try:
        for name, harm in {"flipped": "for t in table.*; do printf '\\377' | dd of=$t conv=notrunc; done",
                           "short": "truncate -s -1 table.*", "lost": "rm table.*", "unlisted": "rm manifest"}.items():
            view = f"{cluster.mount}/{name}"
            cluster.cairn("view", "create", "timeseries", view)
            sh(f"echo 'up 1' >> {view}/input.prom && echo > {view}/.compact")
            sh(harm, cwd=f"{raw}/{name}/.cairn")
            refused(f"cat {cluster.root}/second/{name}/up/{{}}/latest", "Input/output error")
            cluster.cairn("view", "rm", view, "--delete")
    finally:
        sh(["umount", "-l", raw])


def gateway(cluster, there):
    """What comes over HTTP is in the files, on every mount."""
    token_file = f"{cluster.root}/token"
    settings = {"mds": cluster.status()["mds"][0]["addr"], "listen": "127.0.0.1:0", "metrics_listen": "", "views": "ts=/metrics/ts",
                "token": token_file}
    command = [os.path.join(BUILD, "tools/gateway/cairn-gateway")] + [w for k, v in settings.items() for w in ("--set", f"gateway.{k}={v}")]
    refused(" ".join([*command, "--set gateway.views=ts=/metrics"]), "not a time series view")
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as daemon:
        try:
            url = "http://" + daemon.stdout.readline().split()[1] + "/ts"
            with open(token_file, encoding="ascii") as f:
                token = f.read().strip()
            good = prometheus_remote.series({"__name__": "http", "code": "200"}, [(NOON, 1.5), (NOON + 1, 2)])
            check(prometheus_remote.write(f"{url}/api/v1/write", "wrong", good)[0] == 401, "not without the token")
            check(prometheus_remote.write(f"{url}/api/v1/write", token, good) == (204, b""), "remote write")
            check(lines(f"{there}/http/code=200/{DAY}") == [(str(NOON), "1.5"), (str(NOON + 1), "2")], "is in the file")
            found = prometheus_remote.read(f"{url}/api/v1/read", token, "http", NOON, NOON)
            check(found == [({"__name__": "http", "code": "200"}, [(NOON, 1.5)])], f"remote read: {found}")
            check(prometheus_remote.read(f"{url}/api/v1/read", token, "none", NOON, NOON) == [], "nothing is an answer too")
            bad = prometheus_remote.series({"__name__": "http"}, [(NOON // 1000, 1), (NOON, 7)])
            status, why = prometheus_remote.write(f"{url}/api/v1/write", token, bad)
            check(status == 400 and b"1 refused" in why and b"milliseconds" in why, f"the bad sample is named: {status} {why}")
            check(lines(f"{there}/http/{{}}/latest") == [(str(NOON), "7")], "the good one is stored")
            version2 = {"Content-Type": "application/x-protobuf;proto=io.prometheus.write.v2.Request"}
            status, why = prometheus_remote.post(f"{url}/api/v1/write", prometheus_remote.snappy(b""), token, **version2)
            check(status == 415 and b"protobuf_message" in why, f"remote write 2.0 is refused: {status} {why}")
            check(prometheus_remote.post(f"{url}/input.prom", f"text 4 {NOON}\n".encode(), token)[0] == 204, "text")
            check(lines(f"{there}/text/{{}}/latest") == [(str(NOON), "4")], "is in the file too")
            check(prometheus_remote.post(f"{url}/api/v1/read", b"x", token)[0] == 400, "what is no message")

            view = f"{cluster.mount}/metrics/ts"
            os.rename(view, f"{view}.old")
            check(prometheus_remote.write(f"{url}/api/v1/write", token, good)[0] == 503, "a view that has left its path is not served")
            cluster.cairn("view", "create", "timeseries", view)
            check(prometheus_remote.read(f"{url}/api/v1/read", token, "http", NOON, NOON) == [], "the new view at the path is read")
            check(prometheus_remote.write(f"{url}/api/v1/write", token, good)[0] == 204 and os.path.exists(f"{view}/http"), "and written")
            os.rename(view, f"{view}.new")
            os.rename(f"{view}.old", view)
            check(len(prometheus_remote.read(f"{url}/api/v1/read", token, "text", NOON, NOON)) == 1, "the first view is served again")
            cluster.cairn("view", "rm", "--delete", f"{view}.new")
        finally:
            daemon.terminate()
        check(daemon.wait(60) == 0, "the gateway ends in order")

    def session_pids():
        return [client["pid"] for client in cluster.status()["clients"] if client["mount"] == "cairn-gateway"]
    with contextlib.ExitStack() as stack:
        def start(*more):
            daemon = stack.enter_context(subprocess.Popen([*command, *more], stdout=subprocess.PIPE, text=True))
            stack.callback(daemon.terminate)
            check(daemon.stdout.readline().startswith("ready"), "the gateway starts")
            return daemon
        first, beside = start(), start()
        check(session_pids() == [first.pid, beside.pid], "a gateway with the same token leaves a live one alone")
        sh(f"cp -a {token_file} {token_file}2; cp -a {token_file}.session {token_file}2.session")
        copy = start("--set", f"gateway.token={token_file}2")
        check(session_pids() == [first.pid, beside.pid, copy.pid], "so does one with a copy of its files")
        first.kill()
        first.wait()
        successor = start()
        check(session_pids() == [beside.pid, copy.pid, successor.pid], "the session of a killed gateway ends when the next one starts")
    sh(f"rm -r {there}/http {there}/text")


with Cluster("views", osds=2, replicas=2) as c:
    a, b = c.mount, os.path.join(c.root, "second")
    os.mkdir(b)
    sh([CAIRN, "mount", c.status()["mds"][0]["addr"], b], timeout=60)
    try:
        say("a view is made, and listed")
        ts = f"{a}/metrics/ts"
        os.mkdir(f"{a}/metrics")
        c.cairn("view", "create", "timeseries", ts)
        check(json.loads(c.admin("view", "ls", "--json")) == [{"path": "/metrics/ts", "kind": "timeseries"}], "it is listed")
        refused(f"{CAIRN} view create timeseries {ts}", "already")
        refused(f"{CAIRN} view create timeseries {a}/metrics", "empty")
        refused(f"{CAIRN} view create trees {a}/trees", "no views of the kind trees")
        check(not os.path.exists(f"{a}/trees"), "nothing is left of what was refused")
        check(sorted(os.listdir(ts)) == ["input.prom", "rejected.jsonl", "settings.json"], f"a new view: {os.listdir(ts)}")

        say("one mount writes, the other one reads")
        there = f"{b}/metrics/ts"
        sh(f"echo 'cpu_load{{host=\"web1\"}} 0.5 {NOON}' >> {ts}/input.prom")
        series = f"{there}/cpu_load/host=web1"
        check(lines(f"{series}/{DAY}") == [(str(NOON), "0.5")], "the sample is there")
        check(lines(f"{series}/latest") == [(str(NOON), "0.5")], "and is the latest")
        check(os.path.getsize(f"{series}/{DAY}") == 40, "a line has 40 bytes")

        say("tail -f follows through the other mount")
        with subprocess.Popen(["tail", "-f", "-s", "0.1", f"{series}/{DAY}"], stdout=subprocess.PIPE, text=True) as tail:
            check(tail.stdout.readline().split()[1] == "0.5", "what was there")
            for i in range(1, 20):
                sh(f"echo 'cpu_load{{host=\"web1\"}} {i} {NOON + i}' >> {ts}/input.prom")
                check(tail.stdout.readline().split() == [str(NOON + i), str(i)], "each sample follows")
            tail.kill()

        say("good lines among bad ones, CRLF, a last line without an end, other encodings")
        text = f"# HELP x y\r\nup 1 {NOON}\r\nup{{job=}} 1\nup 2 {NOON // 1000}\nup{{job=\"a b\"}} 3 {NOON}"
        with open(f"{c.root}/text", "w", encoding="ascii") as f:
            f.write(text)
        refused(f"cat {c.root}/text >> {ts}/input.prom", "Invalid argument")
        check(lines(f"{there}/up/{{}}/{DAY}") == [(str(NOON), "1")], "the first good line")
        eventually(lambda: os.path.exists(f"{there}/up/job=a b"), "the last line is taken after the close")
        with open(f"{there}/rejected.jsonl", encoding="utf-8") as f:
            reasons = [json.loads(line) for line in f]
        check([r["line"] for r in reasons] == ["up{job=} 1", f"up 2 {NOON // 1000}"], f"the refused lines: {reasons}")
        check("milliseconds" in reasons[1]["reason"], f"and the reason: {reasons[1]}")
        refused(f"printf 'up 1\\n' | iconv -t UTF-16 | cat >> {ts}/input.prom", "Invalid argument")

        say("refused lines do not stop a stream")
        bad = "old 1 176631840\n"  # 16 bytes: each write ends with a newline
        for size, text in {4096: f"{bad * 512}stream 1\n", 16: f"stream 0000000\n\n{bad}stream 2\n",
                           20: f"{bad}stream 3\n"}.items():
            with open(f"{c.root}/text", "w", encoding="ascii") as f:
                f.write(text)
            refused(f"dd if={c.root}/text of={ts}/input.prom bs={size} oflag=append conv=notrunc", "Invalid argument")
            check(lines(f"{there}/stream/{{}}/latest")[0][1] == text[-2], f"the last line, in writes of {size} bytes")
        refused(f"bash -c 'echo bad >> {ts}/input.prom'", "Invalid argument")
        sh(f"rm -r {ts}/stream")

        say("tools")
        sh(f"for h in 1 2 3; do echo \"disk_used{{host=\\\"h$h\\\"}} $h {NOON}\"; done >> {ts}/input.prom")
        check(sh(f"awk '{{s+=$2}} END{{print s/NR}}' {there}/disk_used/*/{DAY}").strip() == "2", "awk")
        found = set(sh(f"grep -rlw 3 {there}/disk_used").split())
        check(found == {f"{there}/disk_used/host=h3/latest", f"{there}/disk_used/host=h3/{DAY}"}, f"grep -r: {found}")
        sh(f"cp -a {there} {b}/copy")
        check(sh(f"diff -r {there} {b}/copy") == "", "cp -a makes ordinary files of it")
        check(json.loads(c.admin("view", "ls", "--json")) == [{"path": "/metrics/ts", "kind": "timeseries"}], "and no view")
        sh(f"rm -r {there}/disk_used/host=h1")
        check(sorted(os.listdir(f"{ts}/disk_used")) == ["host=h2", "host=h3"], "rm -r of a series")

        say("blocks read as the log did")
        sh(f"rm -r {b}/copy && cp -a {there} {b}/copy && echo > {ts}/.compact")
        check(sh(f"diff -r {there} {b}/copy") == "", "compaction changes no file")
        sh(f"printf 'cpu_load{{host=\"web1\"}} %s\\n' '-1 {NOON - 1}' '0 {NOON}' >> {ts}/input.prom")
        check([v for _, v in lines(f"{series}/{DAY}")] == [str(i) for i in range(-1, 20)], "a late and a repeated sample")
        check(os.path.getsize(f"{series}/{DAY}") == 21 * 40, "the size counts each time once")
        hours = [(str(NOON - HOUR), "-1", "-1", "-1", "1"), (str(NOON), "0", "19", "190", "20")]
        check(lines(f"{series}/1h/2025") == hours, "the roll-ups include them")

        say("queries")
        queries(there)

        say("settings, limits and retention")
        c.cairn("view", "create", "timeseries", f"{a}/aging")
        retention(f"{a}/aging", f"{b}/aging")

        say("damage")
        damage(c)

        say("the gateway")
        gateway(c, there)

        say("everything is there after a restart")
        sh(["umount", b])
        before = {p: lines(f"{ts}/{p}") for p in (f"cpu_load/host=web1/{DAY}", f"disk_used/host=h2/{DAY}", f"up/{{}}/{DAY}")}
        c.down()
        c.up()
        for path, samples in before.items():
            check(lines(f"{ts}/{path}") == samples, f"{path} is the same")
        check(sorted(os.listdir(ts)) == ["cpu_load", "disk_used", "input.prom", "rejected.jsonl", "settings.json", "up"],
              "the same names")

        say("a view goes")
        refused(f"{CAIRN} view rm {ts}", "--delete")
        c.cairn("view", "rm", ts, "--delete")
        check(os.listdir(f"{a}/metrics") == [], "with its directory")
        c.cairn("view", "create", "timeseries", ts)
        sh(f"echo 'm 1' >> {ts}/input.prom && rm -r {ts}")
        check(json.loads(c.admin("view", "ls", "--json")) == [], "also with rm -r")
    finally:
        subprocess.run(["umount", "-l", b], capture_output=True, check=False)
