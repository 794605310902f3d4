#!/usr/bin/env python3
"""The Helm chart without Kubernetes: its scripts with real daemons, and its templates. Only rendering needs helm."""
# mypy: allow-untyped-calls
import contextlib
import http.server
import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator

from harness import BUILD, CAIRN, CAIRN_MDS, SANITIZED, check, eventually, need, say, sh
from helm_pods import CHART, SOURCE, Pod, free_address, introduce, pod_directory, processes

MANIFESTS = SOURCE / "packaging/kubernetes"
DRIVER = sorted((CHART / "templates/csi").iterdir())


@contextlib.contextmanager
def https_server(replies: dict[str, object]) -> Iterator[int]:
    """Answers each path with its JSON, and yields the port. The certificate is ca.crt."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            path = self.path.partition("?")[0]
            self.send_response_only(200 if path in replies else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(replies.get(path, {})).encode())

        do_POST = do_GET

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(root / "ca.crt", root / "tls.key")
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def cluster_id() -> str:
    return str(json.loads(sh([CAIRN, "status", "--json"]))["cluster"])


def the_templates_have_the_lines_of_the_manifests() -> None:
    for template in DRIVER:
        lines = [line for line in template.read_text().splitlines() if not line.lstrip().startswith("{{-")]
        plain = (MANIFESTS / template.name).read_text().splitlines()
        check(len(lines) == len(plain), f"{template} and its manifest differ in length")
        for line, wanted in zip(lines, plain):
            pattern = r"[\w./-]*".join(map(re.escape, re.split("{{.*?}}", line)))
            check(re.fullmatch(pattern, wanted), f"{template} has\n{line}\nbut its manifest has\n{wanted}")


def the_chart_renders() -> None:
    if not shutil.which("helm"):
        say("left out: helm is not installed")
        return

    def lines(text: str) -> list[str]:
        return sorted(line for line in text.splitlines() if line and not line.startswith(("---", "# Source")))

    render = ["helm", "template", "cairn", str(CHART), "-n", "cairn-csi", "--kube-version=1.34.0",
              "--set=image=cairn-csi"]
    check(lines(sh([*render, "--set=cluster.enabled=false,csi.snapshots=true"]))
          == lines("".join((MANIFESTS / template.name).read_text() for template in DRIVER)), "the driver differs")
    for values in ("osd.size=2Ti,mds.size=2Ti,osd.settings.cache_bytes=1073741824",
                   "mds.count=1,mds.settings.audit=false"):
        text = sh([*render, "--set", values])
        check(("cairn-etcd" in text) != ("mds.count=1" in values), "only a group has etcd")
        for role in ("mds", "osd"):
            sh([f"cairn-{role}", "--check-config", *re.findall(rf'--set={role}\.[^"\n]+', text)])
    quick = [*render, "--set=cluster.createSecrets=false"]  # certificates take most of the time
    for value, word in (("zones.enabled=true", "read_near=rack:"), ("notify.secret=hook", "cairn notify")):
        check(word in sh([*quick, "--set", value]) and word not in text, f"{value} does not decide on '{word}'")

    extras = ["--api-versions=monitoring.coreos.com/v1", "--set=monitoring.enabled=true",
              "--set=encryption.secret=disk,s3.enabled=true,s3.settings.usage_names=9",
              "--set=s3.ingress.host=s3.test,s3.settings.s3_domain=s3.test,web.secret=page",
              "--set=webdav.enabled=true,sftp.enabled=true",
              "--set=networkPolicy.enabled=true,networkPolicy.metricsFrom[0].ipBlock.cidr=192.0.2.0/24"]
    full = sh([*quick, *extras])
    for word in ("cairn-gateway", "mds.disk_key", "osd.disk_key", "PodMonitor", "alert: CairnNoLeader",
                 "kind: Ingress", 'host: "*.s3.test"', "cairn web", "NetworkPolicy", "dav_users", "sftp_host_key"):
        check(word in full and word not in text, f"no value decides on '{word}'")
    for role in ("mds", "osd", "gateway"):
        sh([f"cairn-{role}", "--check-config", *re.findall(rf'--set={role}\.[^"\n]+', full)])
    policies = "".join(part for part in full.split("\n---") if "kind: NetworkPolicy" in part)
    closed = set(re.findall(r"[pP]ort: (7\d+)", full)) - set(re.findall(r"port: (\d+)", policies))
    check(closed == {"7704"}, f"the policies should close only the port of etcd's probe, but close {closed}")
    # `helm upgrade --reuse-values` uses the values.yaml of the installed chart.
    older = shutil.copytree(CHART, root / "older") / "values.yaml"
    newer = "osdSets|s3|webdav|sftp|encryption|monitoring|web|networkPolicy"
    older.write_text(re.sub(rf"(?m)^({newer}):.*\n( .*\n)*", "", older.read_text()))
    reuse = [str(older.parent) if word == str(CHART) else word for word in quick]
    check(sh([*reuse, *extras]) == full and sh(reuse) == sh(quick), "old values change the result")

    for wrong in ("image=", "mds.count=2", "osd.count=2", "osd.size=1Gi", "osd.size=10G", "osd.cuont=4",
                  "osd.storageClass=cairn", "mds.settings.create=true", "csi.mountPods=false", "notify.secret=cairn",
                  "zones.label=", "zones.enabled=true,mds.count=1", "zones.enabled=true,osd.settings.rack=a",
                  "s3.enabled=true,s3.directory=kubernetes", "s3.enabled=true,s3.settings.s3_root=/", "s3.role=root",
                  "cluster.enabled=false,s3.enabled=true", "monitoring.enabled=true", "encryption.secret=cairn",
                  "encryption.secret=a,osd.settings.disk_key=b", "cluster.enabled=false,encryption.secret=a",
                  "s3.keysSecret=a,encryption.secret=a", "s3.ingress.host=a", "web.secret=cairn",
                  "s3.enabled=true,s3.settings.s3_domain=b,s3.ingress.host=a.b", "networkPolicy.nodes={192.0.2.1}",
                  "cluster.enabled=false,networkPolicy.enabled=true", "cluster.enabled=false,sftp.enabled=true",
                  "webdav.replicas=2", "webdav.enabled=true,webdav.settings.dav_root=/", "sftp.role=admin",
                  "sftp.enabled=true,sftp.directory=kubernetes", "sftp.hostKeySecret=a,encryption.secret=a"):
        done = subprocess.run([*quick, "--set", wrong], text=True, capture_output=True)
        check(done.returncode and re.split("[.=]", wrong)[-2] in done.stderr, f"{wrong}: {done.stderr}")


def an_upgrade_keeps_the_directory_and_the_storage_class() -> None:
    """The API server is a stand-in with the objects of an installation that has only the driver."""
    refusals = (CHART / "templates/refusals.yaml").read_text()
    for kind in ("Deployment", "StorageClass"):
        check(re.search(rf'lookup "\S+" "{kind}"', refusals), f"refusals.yaml ignores the installed {kind}")
    if not shutil.which("helm"):
        say("left out: helm is not installed")
        return

    args = ["--controller", "--directory=a"]
    controller = "/apis/apps/v1/namespaces/cairn/deployments/controller"
    replies: dict[str, object] = {
        "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
        "/apis": {"groups": [{"name": group, "versions": [{"groupVersion": f"{group}/v1", "version": "v1"}]}
                             for group in ("apps", "storage.k8s.io")]},
        controller: {"kind": "Deployment", "spec": {"template": {"spec": {"containers": [{"args": args}, {}]}}}},
        "/apis/storage.k8s.io/v1/storageclasses/cairn": {
            "kind": "StorageClass", "metadata": {"name": "cairn"}, "provisioner": "csi.cairn", "reclaimPolicy": "Delete"},
        "/apis/storage.k8s.io/v1": {"resources": [{"name": "storageclasses", "kind": "StorageClass"}]},
        "/apis/apps/v1": {"resources": [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True}
                                        for kind in ("Deployment", "StatefulSet")]}}
    chart = shutil.copytree(CHART, root / "refusals")
    for template in list((chart / "templates").rglob("*.yaml")):
        if template.name != "refusals.yaml":
            template.unlink()  # Helm would ask the server about each object

    def refusal(values: str) -> str:
        done = subprocess.run(["helm", "template", "cairn", chart, "-n", "cairn", "--dry-run=server", "--kubeconfig=/dev/null",
                               f"--kube-apiserver=https://127.0.0.1:{port}", f"--kube-ca-file={root}/ca.crt", "--kube-token=a",
                               f"--set=image=a,cluster.enabled=false,{values}"], text=True, capture_output=True,
                              env=os.environ | {"KUBECACHEDIR": str(root / "cache")})
        return done.stderr if done.returncode else ""

    with https_server(replies) as port:
        check("keep csi.directory=a." in (told := refusal("csi.directory=")), f"the directory may be forgotten: {told}")
        check(not (told := refusal("csi.directory=a")), f"the same directory is refused: {told}")
        args.pop()
        check("keep csi.directory=kubernetes." in (told := refusal("csi.directory=a")), f"the default may change: {told}")
        del replies[controller]
        for value, old in (("reclaimPolicy=Retain", '"Delete"'), ("parameters.pool=a", "{}")):
            check(f"keep {old}." in (told := refusal(f"csi.directory=b,storageClass.{value}")), f"{value}: {told}")
        replies["/api"], replies["/api/v1"] = {"versions": ["v1"]}, {"resources": [{"name": "secrets", "kind": "Secret", "namespaced": True}]}
        replies["/apis/apps/v1/namespaces/cairn/statefulsets/mds"] = {"kind": "StatefulSet", "spec": {"replicas": 3}}
        for name in ("cairn", "cairn-etcd"):
            check(f"the Secret {name} of" in (told := refusal("cluster.enabled=true")), f"{name} may be made anew: {told}")
            replies[f"/api/v1/namespaces/cairn/secrets/{name}"] = {"kind": "Secret"}
        check("the Secret" not in (told := refusal("cluster.enabled=true")), f"the existing Secrets are refused: {told}")


def an_empty_etcd_joins_a_cluster_without_a_majority() -> None:
    """Stand-ins behave like etcd 3.5 then: etcdctl fails, but a member lists the cluster over HTTP."""
    (programs := root / "bin").mkdir()
    for name, script in (("etcd", 'echo "$@"'), ("etcdctl", "exit 1")):
        (programs / name).write_text(f"#!/bin/sh\n{script}\n")
        (programs / name).chmod(0o755)
    peer = f"https://{free_address()}"
    with https_server({"/v3/cluster/member/list": {"members": [{"ID": "1", "peerURLs": [peer]}]}}) as port:
        options = sh([sys.executable, "-B", CHART / "pod.py", "start-etcd"], env={
            "PATH": f"{programs}:{os.environ['PATH']}", "ADDRESS": peer, "DATA": root / "etcd",
            "ETCDCTL_ENDPOINTS": f"https://{free_address()},https://127.0.0.1:{port}",
            "ETCDCTL_CACERT": root / "ca.crt", "ETCDCTL_CERT": root / "ca.crt", "ETCDCTL_KEY": root / "tls.key"})
    check("--initial-cluster-state=existing" in options, f"the member starts a new cluster: {options}")


def a_pod_finds_its_zone_and_remembers_it() -> None:
    file, labels = root / "zone", {"topology.kubernetes.io/zone": "other"}
    port: int

    def find(mode: str) -> subprocess.Popen[bytes]:
        processes.append(subprocess.Popen([sys.executable, CHART / "zone.py", mode, file], stdout=subprocess.PIPE, env={
            "NODE": "n1", "LABEL": "example.org/room", "ACCOUNT": str(root),
            "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(port)}))
        return processes[-1]

    (root / "token").write_text("token")
    with https_server({"/api/v1/nodes/n1": {"metadata": {"labels": labels}}}) as port:
        check(find("optional").wait(20) == 0 and not file.read_text(), "a mount starts without a zone")
        waiting = find("required")
        check(waiting.stdout and b"kubectl label node n1" in waiting.stdout.readline(), "an OSD asks for the label")
        labels["example.org/room"] = "a"
        check(waiting.wait(20) == 0 and file.read_text() == "a", "an OSD waits for the label")
    port = int(free_address().partition(":")[2])
    check(find("required").wait(20) == 0 and file.read_text() == "a", "an OSD starts without the API server")


def a_filesystem_is_created_when_all_osds_are_empty() -> None:
    for pod in servers + osds[:2]:
        pod.start()
    servers[0].await_log(f"{osds[2].empty} has data or has not started")
    check(not any(pod.data.exists() for pod in servers), "a server did not wait")
    osds[2].start()
    for pod in servers + osds:
        pod.await_ready()


def a_plain_server_is_not_encrypted() -> None:
    script, = re.findall(r'(?s)"cairn.startEncryptedMds" -}}(.*?)\nexec ',
                         (CHART / "templates/_encryption.tpl").read_text())
    for data, status in ((servers[0].data, 1), (root / "new", 0)):
        done = subprocess.run(script, shell=True, env=os.environ | {"DATA": str(data)}, capture_output=True)
        check(done.returncode == status, f"{data}: {done}")


def gateways_share_a_confined_key() -> None:
    if SANITIZED:
        say("left out: Python cannot load a sanitized library")
        return

    def prepare(pod: str, directory: str = "s3", **env: str) -> subprocess.Popen[bytes]:
        (root / pod).mkdir(exist_ok=True)
        env |= {"LD_LIBRARY_PATH": f"{BUILD}/client/api", "PYTHONPATH": f"{SOURCE}/client/api/python"}
        processes.append(subprocess.Popen(
            [sys.executable, CHART / "gateway.py", "prepare", directory, "confined", root, root / pod],
            env=os.environ | env))
        return processes[-1]

    (root / "credentials").write_text(f"[default]\naws_access_key_id = a\naws_secret_access_key = {'b' * 16}\n")
    check(all(pod.wait(60) == 0 for pod in [prepare("s3-a"), prepare("s3-b")]), "two pods start together")
    key, other = root / "s3-a/key", root / "s3-b/key"
    check(key.read_text() == other.read_text(), "the pods have different keys")
    sh([CAIRN, "key", "revoke", "gateway-confined-s3"])
    check(prepare("s3-a").wait(60) == 0 and key.read_text() != other.read_text(), "a revoked key is replaced")

    settings = [f"mds={os.environ['CAIRN_CLUSTER']}", f"key={key}", f"s3_keys={root}/s3-a/credentials", "s3_root=/",
                f"s3_listen={free_address()}"]
    processes.append(gateway := subprocess.Popen(["cairn-gateway", *(f"--set=gateway.{s}" for s in settings)]))
    eventually(lambda: any(k["dir"] == "/s3" and k["clients"] for k in json.loads(sh([CAIRN, "key", "ls", "--json"]))),
               "the gateway uses the confined key")
    gateway.terminate()
    gateway.wait(60)

    (root / "users").write_text(f"cairn {'b' * 24} 7700:7700\n")
    sh(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", root / "host-key"])  # as Helm makes it
    for name in ("users", "host-key"):
        (root / name).chmod(0o440)  # as in the volume of a Secret
    check(prepare("sftp", "share", GATEWAY="sftp").wait(60) == 0, "the pod of an SFTP gateway starts")
    settings = [f"mds={os.environ['CAIRN_CLUSTER']}", f"key={root}/sftp/key", f"sftp_users={root}/sftp/users",
                f"sftp_host_key={root}/sftp/host-key", "sftp_root=/", f"sftp_listen={free_address()}"]
    processes.append(gateway := subprocess.Popen(["cairn-gateway", *(f"--set=gateway.{s}" for s in settings)],
                                                 stdout=subprocess.PIPE))
    check(gateway.stdout and gateway.stdout.readline().startswith(b"ready"), "the gateway accepts its files")
    gateway.terminate()
    gateway.wait(60)

    sh([CAIRN, "key", "create", "gateway-confined-other", root / "strong", "--role=admin"])
    check(prepare("s3-a", "other").wait(60) == 1 and not key.exists(), "a pod takes a key with more rights")
    check(prepare("s3-b", ENCRYPTED="true").wait(60) == 1, "a gateway reports plain objects as encrypted")


def a_daemon_stops_only_when_the_last_one_is_back() -> None:
    for first, second, _ in (osds, servers):
        check(first.spawn("release").wait(30) == 0, "the first daemon may stop")
        first.stop()
        check(not first.is_ready(), "a stopped daemon is ready")
        second.log.write_text("")
        waiting = second.spawn("release")
        second.await_log("waiting:")
        check(waiting.poll() is None, "the second daemon did not wait")
        first.start()
        first.await_ready()
        check(waiting.wait(30) == 0, "the second daemon may stop now")


def the_pool_spreads_when_all_osds_are_in_three_zones() -> None:
    def restart(pod: Pod, zone: str) -> None:
        pod.stop()
        pod.data.with_suffix(".zone").write_text(zone)
        pod.start()

    def is_spread() -> bool:
        return bool(json.loads(sh([CAIRN, "status", "--json"]))["pools"][0]["failure_domain"] == "rack")

    os.environ["ZONES"] = "3"
    for pod, zone in zip(osds, "ab"):
        restart(pod, zone)
        pod.await_ready()
    restart(last := osds[2], "b")
    eventually(lambda: not last.is_ready() and "only in a, b;" in last.log.read_text(), "the probe names the zones")
    check(not is_spread(), "the pool changed too early")
    restart(last, "c")
    last.await_ready()
    check(is_spread(), "the pool ignores the zones")


def an_empty_server_joins_its_group() -> None:
    before = cluster_id()
    servers[0].stop()
    shutil.rmtree(servers[0].data)
    servers[0].start()
    servers[0].await_ready()
    check(cluster_id() == before, "the cluster is another one")


def lost_metadata_is_restored_and_not_created() -> None:
    before = cluster_id()
    sh([CAIRN, "pool", "create", "newest", "--replicas", "1", "--groups", "1"])
    for pod in servers:
        pod.daemon.kill()
        pod.daemon.wait()
    servers[0].data.rename(root / "survivor")
    for pod in servers[1:]:
        shutil.rmtree(pod.data)
    told = sh([CAIRN_MDS, "--recover", "--lose-data", f"--set=mds.data={root}/survivor"])
    dump, = re.findall(r"dumped to (.*)\.", told)
    (root / "record").unlink()
    servers[0].start()
    servers[0].await_log("holds no metadata")
    sh([CAIRN_MDS, f"--restore={dump}", f"--config={root}/cairn.conf", f"--set=mds.data={servers[0].data}"])
    servers[0].await_ready()
    check(cluster_id() == before, "the cluster is another one")
    check("newest" in sh([CAIRN, "pool", "ls"]), "the last change is lost")


need("openssl")
with pod_directory() as root:
    servers = [Pod(root, "mds", number, f"group={root}/record") for number in range(3)]
    osds = [Pod(root, "osd", number, "size=256MiB", f"host=node{number}") for number in range(3)]
    introduce(servers, osds)
    sh("openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 "
       "-out ca.crt -keyout tls.key", cwd=root)
    for case in (the_templates_have_the_lines_of_the_manifests, the_chart_renders,
                 an_upgrade_keeps_the_directory_and_the_storage_class,
                 an_empty_etcd_joins_a_cluster_without_a_majority, a_pod_finds_its_zone_and_remembers_it,
                 a_filesystem_is_created_when_all_osds_are_empty, a_daemon_stops_only_when_the_last_one_is_back,
                 the_pool_spreads_when_all_osds_are_in_three_zones, a_plain_server_is_not_encrypted,
                 gateways_share_a_confined_key,
                 an_empty_server_joins_its_group, lost_metadata_is_restored_and_not_created):
        say(case.__name__.replace("_", " "))
        case()
