"""The servers of other projects that the time series benchmarks start, each on a free loopback port."""
import contextlib
import json
import os
import socket
import subprocess
import time
import urllib.request

# The collectors that only read /proc and /sys.
COLLECTORS = "cpu diskstats entropy filefd loadavg meminfo netclass netstat pressure schedstat sockstat softnet stat time " \
             "uname vmstat".split()


def free_address():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"


def fetch(url, data=None):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, data, timeout=600) as answer:
        return answer.read()


@contextlib.contextmanager
def server(command, address, ready_path):
    """Yields the process, with the attribute `address`, as soon as it answers."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            while True:
                if process.poll() is not None:
                    raise RuntimeError(f"{' '.join(command)}: exit status {process.returncode}")
                with contextlib.suppress(OSError):
                    fetch(f"http://{address}{ready_path}")
                    break
                time.sleep(0.1)
            process.address = address
            yield process
        finally:
            process.terminate()


def node_exporter():
    address = free_address()
    return server(["prometheus-node-exporter", f"--web.listen-address={address}", "--collector.disable-defaults",
                   *(f"--collector.{name}" for name in COLLECTORS)], address, "/")


def prometheus(directory, config):
    address = free_address()
    os.makedirs(directory, exist_ok=True)
    with open(f"{directory}/config.yml", "w", encoding="ascii") as f:
        json.dump(config, f)
    return server(["prometheus", f"--web.listen-address={address}", f"--config.file={directory}/config.yml",
                   f"--storage.tsdb.path={directory}/data", "--web.enable-remote-write-receiver",
                   "--web.enable-admin-api"], address, "/-/ready")


def victoria_metrics(directory):
    address = free_address()
    return server(["victoria-metrics", f"-httpListenAddr={address}", f"-storageDataPath={directory}",
                   "-retentionPeriod=10y"], address, "/health")


def scraping(exporter):
    """The configuration of a Prometheus that scrapes the exporter once a second."""
    return {"global": {"scrape_interval": "1s"},
            "scrape_configs": [{"job_name": "node", "static_configs": [
                {"targets": [exporter.address], "labels": {"instance": "host0000:9100"}}]}]}
