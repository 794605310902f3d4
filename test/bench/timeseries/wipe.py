#!/usr/bin/env python3
"""wipe.py BUILD: a Prometheus scrapes a node_exporter and writes to Cairn. A second Prometheus with an empty disk must
give the same answers through remote read. Needs the packages prometheus and prometheus-node-exporter."""
import json
import time
import urllib.parse

import peers
import rig
from harness import check, sh


def answers(prometheus, end):
    def ask(path, **arguments):
        body = peers.fetch(f"http://{prometheus.address}/api/v1/{path}?{urllib.parse.urlencode(arguments)}")
        return {json.dumps(series["metric"]): series["values"] for series in json.loads(body)["data"]["result"]}
    graph = 'rate(node_cpu_seconds_total{mode=~"user|system", cpu!="7"}[5s])'
    return (ask("query", query='{job="node"}[1h]', time=end),
            ask("query_range", query=graph, start=end - 20, end=end, step=1))


with rig.view_cluster() as cluster, rig.gateway(cluster) as gateway:
    def remote(verb):
        return {"url": f"http://{gateway.address}/ts/api/v1/{verb}", "authorization": {"credentials": rig.TOKEN}}

    with peers.node_exporter() as exporter:
        config = {**peers.scraping(exporter), "remote_write": [remote("write")]}
        with peers.prometheus(f"{cluster.root}/first", config) as first:
            time.sleep(20)
            sh(f"echo > {cluster.view}/.compact")  # the answers come from blocks and from the log
            time.sleep(20)
            moment = int(time.time()) - 5
            before = answers(first, moment)
        sh(f"curl -s --noproxy '*' http://{exporter.address}/metrics >> {cluster.view}/input.prom")
        check(sh(f"cat {cluster.view}/rejected.jsonl") == "", "the exporter's text is refused")
    with peers.prometheus(f"{cluster.root}/second", {"remote_read": [{**remote("read"), "read_recent": True}]}) as second:
        check(all(before) and answers(second, moment) == before, "the answers differ")
    print(f"equal: {sum(map(len, before[0].values()))} samples of {len(before[0])} series, and a graph of rates")
