#!/usr/bin/env python3
"""capture.py FILE SECONDS: records the remote write requests of a Prometheus that scrapes a node_exporter.

Each request is stored as its length (4 bytes, little-endian) and its body."""
import http.server
import sys
import tempfile
import threading
import time

import peers


class Recorder(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.file.write(len(body).to_bytes(4, "little") + body)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


def main(path, seconds):
    with open(path, "wb", buffering=0) as file, http.server.HTTPServer(("127.0.0.1", 0), Recorder) as recorder, \
            tempfile.TemporaryDirectory() as directory, peers.node_exporter() as exporter:
        recorder.file = file
        threading.Thread(target=recorder.serve_forever, daemon=True).start()
        remote = {"url": f"http://127.0.0.1:{recorder.server_port}/", "metadata_config": {"send": False},
                  "queue_config": {"max_shards": 1}}
        with peers.prometheus(directory, {**peers.scraping(exporter), "remote_write": [remote]}):
            time.sleep(float(seconds))
        recorder.shutdown()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
