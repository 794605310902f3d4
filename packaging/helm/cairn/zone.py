"""Writes the zone of this pod's node into a file. If Kubernetes does not tell it, the file keeps the last known zone.

  zone.py required FILE   waits until a zone is known
  zone.py optional FILE   leaves the file empty otherwise

Environment: NODE; LABEL, which names the zone; ACCOUNT, a directory with token and ca.crt; KUBERNETES_SERVICE_HOST and
KUBERNETES_SERVICE_PORT.
"""
import contextlib
import http.client
import json
import os
import signal
import ssl
import sys
import time
from pathlib import Path

NEW_NODE_SECONDS = 30  # a pod can start before its node has a route to the API server


def node_labels() -> dict[str, str]:
    account = Path(os.environ["ACCOUNT"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(account / "ca.crt")
    host, port = os.environ["KUBERNETES_SERVICE_HOST"], int(os.environ["KUBERNETES_SERVICE_PORT"])
    with contextlib.closing(http.client.HTTPSConnection(host, port, timeout=5, context=context)) as connection:
        token = (account / "token").read_text().strip()
        connection.request("GET", f"/api/v1/nodes/{NODE}", headers={"Authorization": f"Bearer {token}"})
        if (reply := connection.getresponse()).status != 200:
            raise http.client.HTTPException(f"{reply.status} {reply.reason}")
        return dict(json.load(reply)["metadata"].get("labels", {}))


def find_zone(last: str, required: bool) -> str:
    deadline, told = time.monotonic() + NEW_NODE_SECONDS, ""
    while True:
        try:
            if zone := node_labels().get(LABEL):
                return zone
            reason, is_final = f"the node {NODE} names no zone; run: kubectl label node {NODE} {LABEL}=ZONE", True
        except (OSError, http.client.HTTPException) as error:
            reason = f"cannot read the node {NODE} ({error}); check the API server, and the ClusterRoleBinding cairn-zones"
            is_final = time.monotonic() > deadline
        if reason != told:
            print(told := reason, flush=True)
        if last or (is_final and not required):
            return last
        time.sleep(1)  # polling interval; the API server may be unreachable, and the pod may not watch nodes


def update(path: Path, required: bool) -> None:
    last = path.read_text() if path.exists() else None
    zone = find_zone(last or "", required)
    print(f"using the zone {zone}" if zone else "going on without a zone")
    if zone != last:
        with path.with_suffix(".new").open("w") as file:
            file.write(zone)
            file.flush()
            os.fsync(file.fileno())
        os.rename(file.name, path)


if len(sys.argv) != 3 or sys.argv[1] not in ("required", "optional"):
    sys.exit(__doc__)
NODE, LABEL = os.environ["NODE"], os.environ["LABEL"]
signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # process 1 ignores a signal without a handler
update(Path(sys.argv[2]), sys.argv[1] == "required")
