#!/usr/bin/env python3
"""`cairn up --metrics`: the targets for Prometheus follow the cluster, and its daemons serve every metric and label that
the alerts and the dashboard name."""
import contextlib
import http.client
import json
import os
import re
import subprocess
from pathlib import Path

from harness import BUILD, CAIRN, Cluster, check, eventually, reserved_port, say, write
from nbd_client import Client

MONITORING = Path(__file__).resolve().parents[2] / "packaging/monitoring"
METRIC = r"\b(cairn[_:][\w:]+|up\b|ALERTS\b)"
Series = list[tuple[str, dict[str, str], float]]  # name, labels, value


def targets(path: Path) -> dict[str, dict]:
    return {group["labels"]["instance"]: group for group in json.loads(path.read_text(encoding="utf-8"))}


def scrape(group: dict) -> Series:
    """With the labels that Prometheus adds."""
    with contextlib.closing(http.client.HTTPConnection(group["targets"][0], timeout=30)) as connection:
        connection.request("GET", "/metrics")
        text = connection.getresponse().read().decode() + "up 1\n"
    return [(name, dict(re.findall(r'(\w+)="(.*?)"', labels), job="cairn", **group["labels"]), float(value))
            for name, labels, value in re.findall(r"^(\w+)(\{.*\})? (\S+)$", text, re.M)]


def values(group: dict, metric: str, **wanted: str) -> list[float]:
    return [value for name, labels, value in scrape(group) if name == metric and wanted.items() <= labels.items()]


def queries() -> list[str]:
    """Each rule, and each query of the dashboard with its legend."""
    rules = re.sub(r"^ *#.*", "", (MONITORING / "cairn-alerts.yml").read_text(encoding="utf-8"), flags=re.M)
    panels = json.loads((MONITORING / "dashboard.json").read_text(encoding="utf-8"))["panels"]
    return re.split(r"- (?:alert|record): ", rules)[1:] + [
        target["expr"] + target.get("legendFormat", "") for panel in panels for target in panel.get("targets", [])]


def unserved(query: str, served: Series) -> list[str]:
    """The metrics, labels and label values in the query that no daemon serves."""
    missing, known = [], set()
    for metric, selector in re.findall(METRIC + r"(\{.*?\}|(?=[\s\[)]|$))", query.split("labels: {")[0]):
        series = [labels for name, labels, _ in served if name == metric]
        missing += [] if series else [metric]
        known.update(*series)
        for label, text in re.findall(r'(\w+)(?:=|=~|!=)"(.*?)"', selector):
            patterns = [text] if "(" in text else text.split("|")
            missing += [f"{metric}{{{label}={pattern}}}" for pattern in patterns
                        if not any(label in s and (label == "cluster" or re.fullmatch(pattern, s[label])) for s in series)]
    named = re.findall(r"\b(?:by|on|ignoring) \((.*?)\)", query) + re.findall(r"(?:\$labels\.|\{\{)(\w+)", query)
    return missing + sorted(set(re.findall(r"\w+", " ".join(named))) - known)


def made_by_prometheus() -> Series:
    text = (MONITORING / "cairn-alerts.yml").read_text(encoding="utf-8")
    alert = dict.fromkeys(("alertstate", "severity", "cluster", "daemon", "host", "instance"), "")
    return ([("ALERTS", alert | {"alertname": name}, 1) for name in re.findall(r"- alert: (\w+)", text)] +
            [(name, dict.fromkeys(by.split(", "), ""), 1) for name, by in re.findall(r"- record: (\S+).*? by \((.*?)\)", text, re.S)])


def refused(cluster: Cluster, *options: str, why: str) -> None:
    done = subprocess.run([CAIRN, "up", "--data", cluster.data, *options], capture_output=True, text=True, timeout=60, check=False)
    check(done.returncode == 1 and why in done.stderr, f"{options}: {done}")


def start(stack: contextlib.ExitStack, kind: str, *words: str) -> dict:
    """Starts a daemon that `cairn up` does not list. The last word gets the address for its metrics."""
    address = f"127.0.0.1:{reserved_port()}"
    process = stack.enter_context(subprocess.Popen([*words[:-1], words[-1] + address], stdout=subprocess.PIPE, text=True))
    stack.callback(process.terminate)
    check(process.stdout.readline().startswith(("ready", "sent")), f"{words} starts")
    return {"targets": [address], "labels": {"cluster": "", "daemon": kind, "instance": kind}}


c = Cluster("monitoring", osds=2, replicas=1, osd_size="512MiB")
c.options.append("--metrics")
with c:
    usual, elsewhere = Path(c.data, "targets.json"), Path(c.root, "local.json")
    c.admin("volume", "create", "disk", "1MiB")
    c.admin("volume", "export", "disk", "--socket", f"{c.root}/disk.sock")
    first = targets(usual)
    check(sorted(first) == ["mds", "mount", "nbd-disk", "osd1", "osd2", "tierd"], f"all daemons are listed: {first}")
    check(all(group["targets"][0].startswith("127.0.0.1:") for group in first.values()), "they listen on loopback")

    say("the daemons serve all that the alerts and the dashboard name")
    os.mkdir(f"{c.mount}/old")
    write(f"{c.mount}/old/file", b"data")
    os.utime(f"{c.mount}/old/file", (0, 0))
    c.admin("pool", "create", "cold", "--replicas", "1")
    c.cairn("tier", "set", f"{c.mount}/old", "--stage", "pool=default", "--stage", "pool=cold,after=1d,by=mtime")
    os.mkdir(f"{c.mount}/source")
    os.mkdir(f"{c.mount}/s3")
    mirror = [f"{c.mount}/source", f"{c.mount}/copy", "--name=far"]
    c.cairn("mirror", "set", *mirror)
    mds = c.status()["mds"][0]["addr"]
    with contextlib.ExitStack() as processes:
        settings = ("s3_root=/s3", "s3_listen=127.0.0.1:0", f"s3_keys={c.root}/keys", f"mds={mds}", "log_level=error", "metrics_listen=")
        gateway = start(processes, "gateway", f"{BUILD}/tools/gateway/cairn-gateway", *(f"--set=gateway.{s}" for s in settings))
        groups = [*first.values(), gateway]
        with contextlib.closing(Client(f"{c.root}/disk.sock", "disk")) as volume:
            volume.write(0, bytes(4096))
        runner = start(processes, "mirror", CAIRN, "mirror", "run", *mirror, "--metrics-listen=")
        eventually(lambda: values(first["tierd"], "cairn_tier_moved_bytes_total"), "the old file moves")
        eventually(lambda: values(first["mds"], "cairn_mds_scrub_age_seconds"), "an OSD reports its scrubs")
        served = made_by_prometheus() + [series for group in groups + [runner] for series in scrape(group)]
        check(all(values(group, "cairn_healthy") == [1] for group in groups), "all daemons are healthy")
        check(0 < values(runner, "cairn_mirror_lag_seconds")[0] < 300, "the lag counts from the first round")
    for query in (q for q in queries() if "cairn_osd_bucket_" not in q):  # test_cloud.py has such OSDs
        check(not unserved(query, served), f"not served: {unserved(query, served)} in {query}")
    wrong = 'sum by (rack) (cairn_nothing + cairn_mds_pool_groups{state="fine"})'
    check(len(unserved(wrong, served)) == 3, "a wrong metric, value and label are noticed")

    say("an exceeded quota is an alert, but the cluster stays healthy")
    c.cairn("quota", "set", f"{c.mount}/old", "--inodes", "1")
    eventually(lambda: values(first["mds"], "cairn_mds_quotas_exceeded") == [1], "the quota is exceeded")
    c.admin("status", "--check")
    with subprocess.Popen([CAIRN, "notify", "--data", c.data, "--delay", "0s", "--exec", f"cat >>'{c.root}/told'"]) as notifier:
        try:
            told = Path(c.root, "told")
            eventually(lambda: told.exists() and "quota-exceeded:directories" in told.read_text(), "a message names it")
        finally:
            notifier.terminate()

    say("bad options change nothing")
    refused(c, "--metrics", "off", why="cairn down")
    refused(c, "--metrics", "127.0.0.1:9100", why="without a port")
    refused(c, "--metrics-targets", f"{c.data}/embedded.json", why="targets.json")
    refused(c, "--metrics-targets", f"{c.root}/missing/local.json", why="cannot be written")
    elsewhere.write_text("[]")
    refused(c, "--metrics-targets", str(elsewhere), why="does not list this cluster")
    elsewhere.unlink()
    check(targets(usual) == first, "the targets are as before")

    say("only a running export without an address of its own is listed")
    c.admin("volume", "create", "other", "1MiB")
    export = [CAIRN, "volume", "export", "--data", c.data]
    for words, why in ((["missing"], "missing"), (["other", "--metrics-listen", first["mds"]["targets"][0]], "in use"),
                       (["other", "--metrics-listen", "127.0.0.1:0"], "fixed port"),
                       (["disk", "--metrics-listen", "127.0.0.1:1"], "exported already")):
        failed = subprocess.run(export + words, capture_output=True, text=True, timeout=60, check=False)
        check(failed.returncode != 0 and why in failed.stderr and targets(usual) == first, str(failed))
    own = {"targets": [f"127.0.0.1:{reserved_port()}"], "labels": {}}
    c.admin("volume", "export", "other", "--metrics-listen", own["targets"][0])
    check(values(own, "cairn_healthy") == [1] and targets(usual) == first, "its own address wins")
    c.admin("volume", "unexport", "other")
    c.cairn("volume", "export", "other", "--data", c.data + "/")
    check(values(targets(usual)["nbd-other"], "cairn_healthy") == [1], "a new export is listed")
    check(targets(usual)["mds"] == first["mds"], "another spelling of --data keeps the labels")
    c.admin("volume", "unexport", "other")
    check(targets(usual) == first, "and forgotten")
    with_metrics = Path(c.data, "metrics.json").read_bytes()
    write(f"{c.data}/metrics.json", b"{")
    check(c.admin("volume", "export", "other").startswith("nbd+unix:"), "a damaged plan of metrics stops no export")
    c.admin("volume", "unexport", "other")
    write(f"{c.data}/metrics.json", with_metrics)

    say("the targets move, and follow `osd add`, `osd rm` and a restart")
    c.admin("up", "--metrics-targets", str(elsewhere))
    check(not usual.exists() and elsewhere.stat().st_mode & 0o777 == 0o644, "another user can read the only file")
    c.admin("osd", "add")
    check(values(targets(elsewhere)["osd3"], "cairn_osd_bytes_capacity")[0] > 0, "the new OSD is listed")
    check(values(first["mds"], "cairn_mds_osd_up", osd="3") == [1], "the MDS reports it")
    c.admin("osd", "out", "3")
    eventually(c.whole, "its data has moved")
    c.admin("osd", "rm", "3")
    check(targets(elsewhere) == first and not values(first["mds"], "cairn_mds_osd_up", osd="3"), "the OSD is forgotten")
    c.down()
    c.up()
    check(targets(elsewhere) == first and all(scrape(group) for group in first.values()), "the daemons keep their ports")

    c.down()
    c.admin("up", "--metrics", "off")
    check(not elsewhere.exists(), "without metrics, there are no targets")
    check(b"mds.metrics_listen=\0" in Path(f"/proc/{c.pid('mds')}/cmdline").read_bytes(), "and the MDS serves none")
