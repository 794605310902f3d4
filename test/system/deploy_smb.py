#!/usr/bin/env python3
"""Linux and smbclient use the shares of a floating address while its Samba is moved, killed, cut off and paused.

This takes minutes and needs keepalived, user-mode-linux and kmod, so tools/check leaves it out.
Run it like a test: test/system/deploy_smb.py build
"""
# mypy: allow-untyped-calls
import os
import subprocess

from booted_hosts import make_packages, put
from deploy_faults import SERVERS, AddressHosts, holder, settle
from deploy_nfs import ADDRESS, IP, Load, failures, removal
from harness import check, eventually, need, say, sh
from nfs_guest import Guest
from test_deploy import Site

PASSWORDS = {"ann": "SECRET é 1", "bob": "SECRET" * 20, "eve": "SECRET-3"}
FILE = ADDRESS + """\
[smb_groups]
staff = 2000
[smb_users]
ann = { uid = 1001, groups = ["staff"], password = { copy = "ann" } }
bob = { uid = 1002, groups = ["staff"], password = { copy = "bob" } }
eve = { uid = 1003, password = { copy = "eve" } }
[shares.files]
address = "nas"
users = ["@staff"]
read_only_users = ["eve"]
[shares.Private]
address = "nas"
path = "/projects/private"
users = ["ann"]
"""
OWN_CONFIGURATION = "[global]\nsyntax error\n"
USERSHARE = "#VERSION 2\npath=/srv\ncomment=\nusershare_acl=S-1-1-0:F\nguest_ok=n\nsharename=own\n"
RIVAL = ('import fcntl, signal; file = open("/mnt/cairn/files/slots", "r+"); fcntl.lockf(file, fcntl.LOCK_EX); '
         'open("/srv/locked", "w"); signal.pause()')
CIFS_MODULES = "cifs cmac hmac sha512_generic gcm ghash-generic ccm ctr ecb nls_utf8"
# Stored ACLs contain these SIDs, so no release may change them.
ACL = ["ACL:S-1-22-2-2000:0/0x0/0x001200a9", "ACL:S-1-5-21-1130457458-1851880307-1835168098-3002:0/0x0/0x001f01ff"]


def client(site: Site, user: str, program: str, *words: str) -> str:
    done = subprocess.run([*site.hosts.machines.on("admin"), program, "-s", "/dev/null", "-U", user, *words],
                          env=os.environ | {"PASSWD": PASSWORDS.get(user, "")}, cwd=site.hosts.root,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
    return done.stdout + done.stderr


def smb(site: Site, user: str, commands: str, share: str = "files", refusal: str = "") -> str:
    told = client(site, user, "smbclient", f"//{IP}/{share}", "-c", commands)
    check(f"NT_STATUS_{refusal}" in told if refusal else "NT_STATUS" not in told, f"{user}: {commands}: {told}")
    return told


def apply(site: Site) -> None:
    for user, password in PASSWORDS.items():
        put(site.hosts.root / user, password + "\r\n")
    told = site.deploy("apply", "--yes")
    check("SECRET" not in told and "LCT-" not in told, "no password and no hash is shown")
    site.deploy("plan")


def refusals(site: Site) -> None:
    for user in PASSWORDS:
        check(f"/{user}: No such file" in site.deploy("plan", code=1), "a missing password is named")
        put(site.hosts.root / user, "x")
    site.hosts.run("b", "systemd-run --unit other --socket-property ListenStream=445 true")
    check("b runs an SMB server already" in site.deploy("apply", "--yes", code=1), "another server is refused")
    site.hosts.run("b", "systemctl stop other.socket")


def first_use(site: Site) -> None:
    put(site.hosts.root / "first", "first")
    put(site.hosts.root / "second", "second")
    smb(site, "ann", "mkdir docs; put first docs/letter; put first guarded; put first guarded:stream")
    site.hosts.run("a", "cairn snapshot schedule /mnt/cairn/files/docs --every 1d")
    eventually(lambda: site.hosts.run("a", "ls /mnt/cairn/files/docs/.snap"), "the schedule takes a snapshot")
    smb(site, "bob", "put second docs/letter")
    client(site, "ann", "smbcacls", f"//{IP}/files", "guarded", "-S", "ACL:ann:ALLOWED/0/FULL,ACL:staff:ALLOWED/0/READ")
    check("PASSWORD_RESTRICTION" in client(site, "eve", "rpcclient", IP, "-c", f"chgpasswd2 eve {PASSWORDS['eve']} Other-1234"),
          "a client cannot change its password")


def access(site: Site) -> None:
    check("Private" in client(site, "ann", "smbclient", "-L", IP), "a user can list the shares")
    status = site.hosts.run(holder(site.hosts, IP), 'nsenter -a -t "$(pgrep -ox smbd)" smbstatus')
    check("Username" in status, f"smbstatus works: {status}")
    smb(site, "ann", "put first mine", "private")
    smb(site, "bob", "ls", "private", "ACCESS_DENIED")
    smb(site, "bob", "ls", "own", "BAD_NETWORK_NAME")
    smb(site, "%", "ls", refusal="ACCESS_DENIED")
    smb(site, "ann%wrong", "ls", refusal="LOGON_FAILURE")
    smb(site, "eve", "put first hers", refusal="ACCESS_DENIED")
    snapshot = site.hosts.run("a", "ls /mnt/cairn/files/docs/.snap").strip()
    check(snapshot in smb(site, "eve", "allinfo docs/letter"), "the snapshot is a previous version")
    check(smb(site, "eve", f"get {snapshot}/docs/letter -; get docs/letter -").startswith("firstsecond"), "it has the old data")
    check(sorted(client(site, "ann", "smbcacls", f"//{IP}/files", "guarded", "--numeric").split()[4:]) == ACL, "the ACL stays")
    smb(site, "ann", "put first guarded:stream")
    check(smb(site, "bob", "get guarded:stream -").startswith("first"), "the ACL lets the group read")
    smb(site, "bob", "put second guarded", refusal="ACCESS_DENIED")
    smb(site, "eve", "get guarded -", refusal="ACCESS_DENIED")


def failing_standbys(site: Site) -> None:
    first = holder(site.hosts, IP)
    standbys = SERVERS.replace(first, "")
    for host in standbys:
        site.hosts.run(host, "ln -s /bin/false /usr/local/sbin/smbd")
    site.change("staff = 2000", "staff = 2000\nmore = 2001")
    told = site.deploy("apply", "--yes", code=1)
    check("Samba has ended" in told and "gave up" not in told, "the run ends at once, and names the cause")
    eventually(lambda: "StatusText=holds the address\n" in site.hosts.run(first, "systemctl show cairn-address-nas"),
               "the old holder serves again")
    for host in standbys:
        site.hosts.run(host, "rm /usr/local/sbin/smbd")
    apply(site)
    settle(site)


def failing_settings(site: Site) -> None:
    """Samba fails with the new settings on each host, and the administrator repeats the command at once."""
    hosts, group = site.hosts, "/etc/cairn/addresses/nas/group"
    first = holder(hosts, IP)
    for host in SERVERS:
        hosts.run(host, f"printf '#!/bin/sh\\n! grep -q fatal {group} && exec /usr/sbin/smbd \"$@\"' >/usr/local/sbin/smbd; "
                        "chmod +x /usr/local/sbin/smbd")
    site.change("staff = 2000", "staff = 2000\nfatal = 2002")
    for _ in range(2):
        check("Samba has ended" in site.deploy("apply", "--yes", code=1), "the run names the cause")
        check("fatal" not in hosts.run(first, f"cat {group}"), "the old holder keeps its settings")
    check("StatusText=holds the address\n" in hosts.run(first, "systemctl show cairn-address-nas"), "it serves again")
    site.change("\nfatal = 2002", "")
    apply(site)
    for host in SERVERS:
        hosts.run(host, "rm /usr/local/sbin/smbd")
    settle(site)


def changes(site: Site, load: Load) -> None:
    old, PASSWORDS["eve"] = PASSWORDS["eve"], "SECRET-4"
    PASSWORDS["abe"] = "SECRET-5"
    abe = 'abe = { uid = 1000, groups = ["staff"], password = { copy = "abe" } }\n'
    site.change("[smb_users]\n", "[smb_users]\n" + abe)
    site.text += '[exports.files]\naddress = "nas"\nclients = ["192.0.2.0/24"]\n'
    with load.measured("a password, a user and an export are new"):
        apply(site)
    smb(site, f"eve%{old}", "ls", refusal="LOGON_FAILURE")
    smb(site, "abe", "ls")
    access(site)
    site.hosts.run("a", "mv /mnt/cairn/projects /mnt/cairn/away")
    eventually(lambda: "cannot serve /projects/private" in site.deploy("plan"), "a missing directory is reported")
    site.hosts.run("a", "mv /mnt/cairn/away /mnt/cairn/projects")
    settle(site)
    site.text = site.text[:site.text.index("[exports")].replace(abe, "")
    with load.measured("the export and a user are removed"):
        apply(site)
    smb(site, "abe", "ls", refusal="LOGON_FAILURE")


def lost_lock(site: Site, load: Load) -> None:
    """A program takes the client's lock during a takeover. This ends the load."""
    hosts = site.hosts
    port = ["ip", "-n", hosts.machines.ns("switch"), "link", "set", "tap50"]
    sh([*port, "nomaster"])
    hosts.run(holder(hosts, IP), "systemctl restart cairn-address-nas")
    hosts.run("a", f"systemd-run --unit rival python3 -c '{RIVAL}'")
    eventually(hosts.path("a", "srv/locked").exists, "the program gets the lock")
    sh([*port, "master", "bridge"])
    eventually(lambda: "FAILED" in load.journal.read_text(), "the client cannot use the locked range", 120)
    told = load.journal.read_text().partition("FAILED")[2]
    check("PermissionError" in told, f"it gets EACCES: {told[:1000]}")
    hosts.run("a", "systemctl stop rival")


def untouched_hosts(site: Site) -> None:
    for host in SERVERS:
        check(site.hosts.path(host, "etc/samba/smb.conf").read_text() == OWN_CONFIGURATION, "the host keeps its smb.conf")
        found = site.hosts.run(host, "grep -E ':(1001|2000):' /etc/passwd /etc/group; "
                                     "find /var /run/samba -path '*samba/*' -type f ! -name own; "
                                     "grep -rl SECRET /etc /run/cairn-*; journalctl | grep SECRET; true")
        check(not found, f"the host has no account, no state of Samba and no password: {found}")


def main() -> None:
    need("keepalived", "smbd", "smbclient", "ganesha.nfsd", "linux.uml", "modprobe")
    hosts = AddressHosts("deploy-smb", list(SERVERS))
    make_packages(hosts.root / "packages", "first")
    for host in SERVERS:
        put(hosts.path(host, "etc/samba/smb.conf"), OWN_CONFIGURATION)
        put(hosts.path(host, "var/lib/samba/usershares/own"), USERSHARE)
        hosts.path(host, "var/lib/samba/usershares").chmod(0o1770)
    guest = Guest(hosts.root, hosts.machines.ns("switch"), 50)
    site = Site(hosts, FILE)
    refusals(site)
    apply(site)
    failing_standbys(site)
    failing_settings(site)
    first_use(site)
    access(site)
    untouched_hosts(site)
    guest.run(f"modprobe -d /run -a {CIFS_MODULES}; mkdir /mnt/files; "
              f"mount -nt cifs //{IP}/files /mnt/files -o username=bob,password={PASSWORDS['bob']},hard,echo_interval=10")
    say("SPEED " + guest.run("dd if=/dev/zero of=/mnt/files/large bs=1M count=100 conv=fsync; rm /mnt/files/large").split("\n")[2])
    load = Load(site, guest, may_repeat=True)
    changes(site, load)
    with load.measured("cairn-deploy reboot"):
        site.deploy("reboot", holder(hosts, IP), "--yes")
    failures(site, load, "smbd")
    load.verify()
    lost_lock(site, load)
    access(site)
    untouched_hosts(site)
    removal(site)
    say("ok")


if __name__ == "__main__":
    main()
