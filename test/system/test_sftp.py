#!/usr/bin/python3
"""SFTP through cairn-gateway, with OpenSSH and paramiko, beside a mount of the same files."""
import contextlib
import json
import logging
import os
import shlex
import signal
import socket
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import harness
import paramiko
from harness import fails, reserved_port
from sftp_tools import PASSWORD, Server, check, command, gateway, prepare, sh

untyped: Any = harness
eventually = untyped.eventually
untyped.need("sftp", "scp", "ssh-keygen", "curl")
logging.getLogger("paramiko").addHandler(logging.NullHandler())
DATA = os.urandom((5 << 20) + 3)


def connect(to: Server) -> Any:
    link = socket.create_connection(("127.0.0.1", to.port))
    link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    transport = paramiko.Transport(link)
    transport.start_client()
    return transport


def session(to: Server, user: str) -> Any:
    transport = connect(to)
    transport.auth_publickey(user, paramiko.Ed25519Key(filename=f"{c.root}/id"))
    return transport.open_sftp_client()


def failure(action: Callable[..., object], *arguments: object) -> str:
    try:
        action(*arguments)
    except (OSError, EOFError, paramiko.SSHException) as error:
        return repr(error)
    return ""


def refused(words: str, action: Callable[..., object], *arguments: object) -> None:
    said = failure(action, *arguments)
    check(said and words in said, f"{action.__name__}{arguments}: expected {words!r}, got {said!r}")


def logged(**fields: object) -> None:
    eventually(lambda: any(fields.items() <= json.loads(line).items() for line in log.read_text().split("\n")[:-1]),
               f"the access log has {fields}")


def files_go_both_ways() -> None:
    sh("touch -d @1000 whole; chmod 640 whole; head -c 70001 whole >part", cwd=c.root)
    listing = sh(one.sftp("mkdir d; cd d; put -pf whole a; put part b; reput whole b; cp b c; put part e; rename c e; "
                          "get e back; ls -l", flags="-oRekeyLimit=4M"))
    for path in (share / "d/a", share / "d/b", share / "d/e", Path(c.root, "back")):
        check(path.read_bytes() == DATA, f"{path} is whole")
    check(f"-rw-r----- 1 5001 5001 {len(DATA)} Jan 1 1970 a" in " ".join(listing.split()), listing)
    sh(f"scp {one.options()} part 127.0.0.1:d/b && cmp part {share}/d/b", cwd=c.root)
    check("sftp:owner" in c.admin("audit", "search", "--path", "/share/d/a"), "the audit trail names the user")
    logged(protocol="sftp", account="owner", operation="write", path="/d/a", bytes_in=len(DATA), complete=True)
    logged(operation="rename", path="/d/c", destination="/d/e", status=200)


def requests_keep_their_order() -> None:
    with owner.open("order", "w+", 0) as file:
        file.set_pipelined()
        for offset, text in ((4, "4567"), (0, "0123"), (3, "xx")):
            file.seek(offset)
            file.write(text)
        file.seek(0)
        check(file.read() == b"012xx567", "a read sees the writes before it")
    for action, *arguments in ((owner.open, "order", "wx"), (owner.rename, "d/a", "order"), (owner.mkdir, "order")):
        refused("OSError('syserr: File exists: /order", action, *arguments)  # Breezy needs this beginning
    refused("not empty", owner.rmdir, "d")
    refused("FileNotFound", owner.open, "absent/f", "w")
    sh("mkdir many; cd many; seq 260 | xargs touch", cwd=share)
    check(len(set(owner.listdir("many"))) == 260, "a listing of several pages")


def permissions_apply() -> None:
    other, reader = session(one, "other"), session(one, "reader")
    refused("may not read", other.open, "d/a")
    for user in (other, reader):
        for action, *arguments in ((user.open, "d/a", "a"), (user.open, "d/new", "x"), (user.truncate, "d/a", 0),
                                   (user.remove, "d/a"), (user.mkdir, "d/new"), (user.posix_rename, "d/a", "new"),
                                   (user.chmod, "d/a", 0o666), (user.utime, "d/a", (1, 1))):
            refused("PermissionError", action, *arguments)
        with user.open("order", "r") as file:
            refused("PermissionError", file.truncate, 0)
            refused("not open for writing", user._request, paramiko.sftp.CMD_WRITE, file.handle, 0, 0, b"x")
    refused("only root", owner.chown, "d/a", 0, 5001)
    refused("not in the group", owner.chown, "d/a", 5001, 0)
    owner.chown("d/a", 5001, 6000)
    owner.chmod("d/a", 0o6755)
    check(sh("stat -c %g:%a d/a", cwd=share) == "6000:755\n", "clients set no set-ID bit")


def users_stay_in_their_directory() -> None:
    fails(one.sftp("ls", "partner"), "make it on a mount")
    sh("mkdir -m 777 home; ln -s .. home/up", cwd=share)
    partner = session(one, "partner")
    partner.mkdir("../../in")
    check(partner.listdir("/..") == ["in"] and (share / "home/in").is_dir(), "the directory is the user's root")
    refused("symbolic link", partner.open, "up/order")
    refused("links", partner.symlink, "/", "link")
    refused("must stay", partner.rmdir, "/")
    (share / ".snap/s").mkdir()
    check(partner.listdir(".snap/s") == partner.listdir(".snap/../..") == ["in"], "a snapshot shows only the directory")
    for action, path in ((partner.mkdir, ".snap/new"), (partner.rmdir, ".snap/s"), (partner.rmdir, ".snap/s/in")):
        refused("snapshot", action, path)
    (share / ".snap/s").rmdir()
    check("only SFTP" in sh(f"curl -s --noproxy '*' -u partner:{PASSWORD} http://{dav}/"), "WebDAV refuses the user")


def only_sftp_is_served() -> None:
    transport = owner.sock.transport
    refused("closed", transport.open_session().exec_command, "true")
    refused("closed", transport.open_session().invoke_shell)
    refused("ChannelException", transport.open_channel, "direct-tcpip", ("127.0.0.1", one.port), ("127.0.0.1", 0))
    refused("denied", transport.request_port_forward, "127.0.0.1", 0)
    second = transport.open_sftp_client()
    refused("lacks a field", second._request, paramiko.sftp.CMD_OPEN, "order")
    refused("not open", second._request, paramiko.sftp.CMD_CLOSE, "7")
    refused("zero byte", second.stat, "a\0b")
    for _ in range(1024):
        second._async_request(type(None), paramiko.sftp.CMD_OPENDIR, "/")
    refused("too many", second.open, "order")
    second.sock.sendall(struct.pack(">I", 1 << 30))
    check(second.sock.recv_exit_status() == 1 and owner.stat("order"), "a huge packet ends only its channel")


def tiny_packets_end_the_connection() -> None:
    transport = session(one, "owner").sock.transport
    transport._sanitize_packet_size = lambda size: size or 512
    with transport.open_sftp_client().open("d/a") as file:
        check(file.read(9000) == DATA[:9000], "small packets are served")
    channel = transport.open_session(max_packet_size=10)  # leaves libssh 0.10 no room for data
    channel.invoke_subsystem("sftp")
    channel.sendall(struct.pack(">IBI", 5, paramiko.sftp.CMD_INIT, 3))
    eventually(lambda: not transport.is_active(), "the connection ends")
    owner.stat("/")


def buffers_have_a_common_limit() -> None:
    ignored = struct.pack(">IBI", 1 << 17, 99, 0).ljust(4 + (1 << 17), b"\0")
    with gateway(c, sftp_buffer_bytes="16MiB", log_level="error") as two:
        modest, greedy = session(two, "reader"), [session(two, "owner").sock.transport for _ in range(2)]
        clients = []  # a client that is dropped closes its channel
        with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            for transport in greedy * 9:
                client = paramiko.SFTPClient.from_transport(transport, 1 << 15)
                handle = client._request(paramiko.sftp.CMD_OPEN, "d/a", 1, paramiko.SFTPAttributes())[1].get_binary()
                read = struct.pack(">II", 9, len(handle)) + handle + struct.pack(">QI", 0, 250_000)
                client._send_packet(paramiko.sftp.CMD_READ, read)
                clients.append(client)
                client.sock.settimeout(30)
                client.sock.sendall(ignored * 9)  # fits into the window
        eventually(lambda: not all(t.is_active() for t in greedy), "a client that reads no replies loses a connection")
        check(modest.stat("d/a").st_size == len(DATA), "another user stays connected")


def signing_in() -> None:
    guest = connect(one)
    refused("Authentication", guest.auth_publickey, "root", paramiko.Ed25519Key(filename=f"{c.root}/host"))
    for password in ("-", "", *[PASSWORD] * 4):
        refused("", guest.auth_password, "root", password)
    eventually(lambda: not guest.is_active(), "six wrong passwords end the connection")
    logged(operation="sign_in", login="root", status=401)
    mismatched: Any = paramiko.Ed25519Key(filename=f"{c.root}/id")
    mismatched.sign_ssh_data = paramiko.Ed25519Key(filename=f"{c.root}/host").sign_ssh_data
    guest = connect(one)
    guest.auth_timeout = 0.3  # libssh 0.10 does not answer a wrong signature
    refused("", guest.auth_publickey, "root", mismatched)
    guest.close()
    by_password, by_key = connect(one), session(one, "other")
    by_password.auth_password("other", PASSWORD)
    sh("sed -i '/^other ssh-/d' users", cwd=c.root)
    eventually(lambda: failure(by_key.stat, "/"), "removing a key ends its connections")
    by_password.open_sftp_client().stat("/")


def a_full_quota_is_explained() -> None:
    owner.mkdir("quota")
    c.cairn("quota", "set", f"{share}/quota", "--size", "1MiB")
    fails(one.sftp("put whole quota/f"), "ask the administrator for more space")
    logged(operation="write", path="/quota/f", status=507)
    fails(one.sftp("reput whole quota/f"), "more space")
    check(owner.stat("quota/f").st_size > 0, "a failed reput keeps the first part")
    c.cairn("quota", "set", f"{share}/quota", "--size", "100MiB")
    check("102400" in sh(one.sftp("df quota; reput whole quota/f")), "df shows the quota")
    check((share / "quota/f").read_bytes() == DATA, "the upload resumes")


def a_cut_connection_writes_no_more() -> None:
    """`reput` appends at the size that it has found, so a stalled write must not follow."""
    sh(f"head -c 40M /dev/urandom >{c.root}/large")
    with gateway(c, access_log=str(log), write_buffer_bytes="16MiB") as two:
        watcher, sizes = session(two, "owner"), [0]

        def stalled() -> bool:
            sizes.append(watcher.stat("cut").st_size)
            return sizes[-3:] == [sizes[-1] or -1] * 3

        (share / "cut").touch()
        os.chmod(share / "cut", 0o666)
        c.kill("osd1", signal.SIGSTOP)
        try:
            with subprocess.Popen(two.sftp("put large cut"), shell=True, stdout=subprocess.DEVNULL, start_new_session=True) as put:
                try:
                    eventually(stalled, "the buffer fills")
                finally:
                    os.killpg(put.pid, signal.SIGKILL)
            found = session(two, "owner").stat("cut").st_size
        finally:
            c.kill("osd1", signal.SIGCONT)
        logged(operation="write", path="/cut")
        check((share / "cut").stat().st_size == found, "the file has grown after its connection was cut")


def a_closed_file_survives_a_crash() -> None:
    owner.put(f"{c.root}/part", "durable", confirm=False)
    one.process.kill()
    one.process.wait()
    with gateway(c, sftp_sign_in_time="1s") as two, socket.create_connection(("127.0.0.1", two.port), 60) as silent:
        sh(f"cmp {c.root}/part {share}/durable")
        wrong_settings()  # meanwhile
        silent.makefile("rb").read()  # the gateway ends a connection that does not sign in


def wrong_settings() -> None:
    fails(shlex.join(command(c, sftp_host_key=f"{c.root}/absent")), "ssh-keygen")
    for line, words in (("a - 1:1 directory=/..", "line 1: directory"), ("a ssh-rsa AAAA", "the key has no user")):
        sh(f"umask 077; echo {line} >wrong", cwd=c.root)
        fails(shlex.join(command(c, sftp_users=f"{c.root}/wrong")), words)


def a_stop_waits_for_open_files() -> None:
    with gateway(c, drain_time="60s") as two:
        busy, idle = session(two, "owner"), session(two, "owner")
        with busy.open("late", "w") as file:
            two.process.terminate()
            eventually(lambda: idle.sock.closed, "the idle connection ends")
            file.write("late")
        two.process.wait(50)  # the gateway ends the other connection too
    check((share / "late").read_text() == "late", "the upload has finished")


with untyped.Cluster("sftp", osds=1, replicas=1, osd_size="512MiB") as c:
    os.umask(0o022)
    share, log, dav = prepare(c), Path(c.root, "access.log"), f"127.0.0.1:{reserved_port()}"
    Path(c.root, "whole").write_bytes(DATA)
    with gateway(c, access_log=str(log), dav_root="/share", dav_listen=dav, dav_users=f"{c.root}/users") as one:
        owner = session(one, "owner")
        for test in (files_go_both_ways, requests_keep_their_order, permissions_apply, users_stay_in_their_directory,
                     only_sftp_is_served, tiny_packets_end_the_connection, buffers_have_a_common_limit, signing_in,
                     a_full_quota_is_explained, a_cut_connection_writes_no_more, a_closed_file_survives_a_crash,
                     a_stop_waits_for_open_files):
            untyped.say(test.__name__)
            test()
