"""The command line, and the life of the process."""
import argparse
import fcntl
import logging
import os
import re
import signal
import subprocess
import sys
import threading

from . import mounts, server
from .controller import Controller
from .devices import Devices
from .guard import Guard
from .identity import Identity
from .messages import PluginInfo
from .node import Node
from .site import Site

_GRACE_SECONDS = 10


def _name(text: str) -> str:
    if not re.fullmatch(r"[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?", text):
        raise argparse.ArgumentTypeError(f"{text!r}: use up to 63 small letters and digits, with '-' or '.' between them")
    return text


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("cairn-csi", allow_abbrev=False,
                                     description="Cairn's storage driver for Kubernetes and Nomad; see cairn-csi(8).")
    add = parser.add_argument
    add("--socket", metavar="PATH", type=lambda text: text.removeprefix("unix://"), required=True,
        help="Unix socket to listen on; may begin with unix://")
    add("--mount", metavar="DIR", required=True, help="where Cairn is mounted")
    add("--controller", action="store_true", help="make and remove volumes and snapshots")
    add("--node", metavar="NAME", help="mount volumes for the pods of this node")
    add("--guard", action="store_true", help="keep controllers from deleting the volumes that this node has mounted")
    add("--directory", metavar="NAME", type=_name, default="kubernetes",
        help="directory for volumes, in the root of the filesystem (default: %(default)s)")
    add("--name", metavar="NAME", type=_name, default="csi.cairn", help="name of the driver (default: %(default)s)")
    add("--key", metavar="FILE", help="a key with the role admin (default: the file that the servers name)")
    add("--cairn", metavar="PROGRAM", default="cairn", help="the command cairn (default: from PATH)")
    arguments = parser.parse_args()
    if not arguments.controller and not arguments.node:
        parser.error("give --controller, --node NAME, or both")
    if arguments.guard and not arguments.node:
        parser.error("--guard needs --node NAME")
    return arguments


def _version(program: str) -> str:
    try:
        return subprocess.check_output([program, "--version"], text=True).strip().removeprefix("cairn ")
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"cairn-csi: cannot run {program} ({error}); install cairn-tools, or give --cairn")


def main() -> None:
    arguments = _arguments()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    os.umask(0o077)  # only the socket's permissions keep other users out
    site = Site(mounts.resolve(arguments.mount), arguments.directory, arguments.cairn, arguments.key)
    services: list[object] = [Identity(PluginInfo(arguments.name, _version(site.program)), site.mount)]
    if arguments.controller:
        services.append(Controller(site))
    devices = Devices(site, arguments.name, arguments.node) if arguments.node else None
    if devices:
        services.append(Node(site, arguments.node, devices))
    try:
        # gRPC would replace the socket of a running driver.
        fcntl.flock(os.open(arguments.socket + ".lock", os.O_CREAT, 0o600), fcntl.LOCK_EX | fcntl.LOCK_NB)
        running = server.start(os.path.abspath(arguments.socket), services)
    except BlockingIOError:
        sys.exit(f"cairn-csi: another driver serves {arguments.socket}; stop it, or choose another --socket")
    except (OSError, RuntimeError) as error:
        sys.exit(f"cairn-csi: cannot listen on {arguments.socket} ({error}); choose another --socket")
    if devices:
        threading.Thread(target=devices.release_leftovers, daemon=True).start()  # it may wait for the cluster
    if arguments.guard:
        threading.Thread(target=Guard(site).run, daemon=True).start()
    try:
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        logging.info("serving %s on %s", site.mount, arguments.socket)
        running.wait_for_termination()
    except KeyboardInterrupt:
        running.stop(_GRACE_SECONDS).wait(_GRACE_SECONDS)
    os._exit(0)  # without waiting for long calls, which Kubernetes repeats
