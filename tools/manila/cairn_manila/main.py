"""The command line of cairn-manila."""
import argparse
import contextlib
import ipaddress
import json
import logging
import os
import re
import select
import shutil
import socket
import sys

from cairn_csi import mounts
from cairn_csi.errors import Code, Failure, NotMounted
from cairn_csi.site import Site

from .server import Server, Settings
from .shares import OPERATIONS, Shares


def _name(text: str) -> str:
    if not re.fullmatch(r"\w[\w.-]{0,63}", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"{text!r}: use up to 64 letters and digits, with '_', '-' or '.' between them")
    return text


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("cairn-manila", description="NFS shares for OpenStack Manila; see cairn-manila(7).")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")

    def command(name: str, run: object, text: str, key: str) -> argparse.ArgumentParser:
        one = commands.add_parser(name, help=text, description=text, allow_abbrev=False)
        one.set_defaults(run=run)
        one.add_argument("--key", metavar="FILE", help=f"a key with the role {key} (default: the file that the servers name)")
        one.add_argument("--cairn", metavar="PROGRAM", default="cairn", help="the command cairn (default: from PATH)")
        return one

    add = command("call", _call, "answer one request of the driver, from standard input", "admin").add_argument
    add("--mount", metavar="DIR", default="/mnt/cairn", help="where Cairn is mounted (default: %(default)s)")
    add("--directory", metavar="NAME", type=_name, default="manila",
        help="directory for shares, at the top of the mount (default: %(default)s)")
    add("--wait", metavar="SECONDS", type=float, default=60, help="for the NFS servers to apply a change (default: %(default)s)")
    add = command("serve", _serve, "run an NFS server for the shares", "mount").add_argument
    add("source", metavar="SERVERS[:/PATH]", help="the driver's directory, as for mount.cairn(8)")
    add("--name", type=_name, default=socket.gethostname(), help="name of this server (default: %(default)s)")
    add("--address", metavar="IP", type=ipaddress.ip_address, help="where to listen (default: all addresses)")
    add("--state", metavar="DIR", default="/var/lib/cairn-manila", help="local directory (default: %(default)s)")
    add("--no-root-squash", action="store_true", help="let root on a client act as root; only for tenants that you trust")
    return parser.parse_args()


def _find(program: str, package: str) -> str:
    if not (path := shutil.which(program)):
        raise Failure(Code.FAILED_PRECONDITION, f"the program {program} is missing; install {package}")
    return path


def _check_caller() -> None:
    """The output is a pipe, which shows an error when its reader has ended."""
    poll = select.poll()
    poll.register(sys.stdout, select.POLLERR)
    if poll.poll(0):
        sys.exit(1)


def _answer(given: argparse.Namespace) -> object:
    site = Site(mounts.resolve(given.mount), given.directory, _find(given.cairn, "cairn-tools"), given.key)
    try:
        request = dict(json.load(sys.stdin))
        if (operation := request.pop("operation", None)) not in OPERATIONS:
            raise ValueError(f"there is no operation {operation!r}")
        with contextlib.ExitStack() as stack:
            result = getattr(Shares(site, stack, given.wait, _check_caller), operation)(**request)
        return result
    except NotMounted as failure:
        raise Failure(failure.code, f"Cairn is not mounted at {site.mount}; mount it, or correct cairn_helper") from failure
    except OSError as error:
        raise Failure(Code.UNAVAILABLE, f"{site.mount}/{site.directory}: {error}; check the mount and `cairn status`") from error
    except (ValueError, TypeError, LookupError) as error:
        logging.exception("the request failed")
        raise Failure(Code.INVALID_ARGUMENT, f"the request or a record is malformed ({error}); after an upgrade, "
                      "restart manila-share") from error


def _call(given: argparse.Namespace) -> None:
    try:
        print(json.dumps({"result": _answer(given)}))
    except Failure as failure:
        print(json.dumps({"code": failure.code.name, "error": str(failure)}))


def _serve(given: argparse.Namespace) -> None:
    _find("ganesha.nfsd", "nfs-ganesha and nfs-ganesha-vfs")
    Server(Settings(given.source, given.key, given.name, str(given.address or ""), os.path.realpath(given.state),
                    not given.no_root_squash, _find(given.cairn, "cairn-tools"))).run()


def main() -> None:
    logging.basicConfig(format="cairn-manila: %(message)s", level=logging.INFO)
    given = _arguments()
    try:
        given.run(given)
    except (Failure, OSError) as error:
        sys.exit(f"cairn-manila: {error}")
