#!/usr/bin/python3
"""Samba and NFS-Ganesha on two mounts of one cluster, set up as in cairn-shares(7). Runs on Debian's Python, for Samba's client."""
import contextlib
import os
import random
from collections.abc import Iterator

from harness import Cluster, check, eventually, need, say, sh, skip, write

need("smbd", "smbclient", "ganesha.nfsd", "nfs-ls", "rpcbind", "ip")
if os.getuid() != 0:
    skip("only root may run file servers")

from samba import NTSTATUSError, ntstatus
from samba.dcerpc import security

from namespaces import Namespaces
from share_tools import USERS, Ganesha, NfsClient, Samba

MIB = 1 << 20
READ_WRITE = security.SEC_FILE_READ_DATA | security.SEC_FILE_WRITE_DATA
HIDDEN = 2  # a DOS attribute


@contextlib.contextmanager
def refused(status: int, what: str) -> Iterator[None]:
    try:
        yield
    except NTSTATUSError as error:
        check(error.args[0] == status, f"{what}: {error}")
    else:
        check(False, f"{what} is not refused")


def nfs_handles() -> None:
    """Comes before any NFS 4 client, for which a restarted server would wait."""
    write(f"{files}/handle", b"short")
    client = NfsClient(nfs, 3)
    handle = client.open("/handle")
    check(client.read(handle) == b"short" and nfs.sizes("") == {"handle": 5}, "NFS shows the file")
    write(f"{files}/handle", b"much longer")
    write(f"{files}/new", b"")
    check(nfs.sizes("") == {"handle": 11, "new": 0}, "NFS shows the changes of another mount at once")
    nfs.kill()
    nfs.mount = c.mount  # like a remount, this changes the device number
    nfs.start()
    check(client.read(handle) == b"much longer", "the handle is valid on another mount")


def trees() -> None:
    source, back = f"{c.root}/source", f"{c.root}/back"
    os.makedirs(f"{source}/tree/ä b/empty")
    os.mkdir(back)
    for size in (0, 1, 5000, 3 * MIB + 1):
        write(f"{source}/tree/ä b/{size}", random.randbytes(size))
    one.smbclient(f"lcd {source}; recurse; prompt; mput tree")
    two.smbclient(f"lcd {back}; recurse; prompt; mget tree")
    sh(["diff", "-r", source, back])
    large = f"tree/ä b/{3 * MIB + 1}"
    one.smbclient(f'scopy "{large}" copy')
    nfs.run("nfs-cp", nfs.url("copy", 3), nfs.url("again", 3))
    nfs.run("nfs-cp", nfs.url("again", 4), f"{back}/again")
    sh(["cmp", f"{source}/{large}", f"{back}/again"])


def spellings() -> None:
    """The second server asks its mount for them."""
    a.savefile("Résumé.doc", b"old")
    answer = os.getxattr(f"{second}/files", "glusterfs.get_real_filename:résumé.DOC")
    check(answer == "Résumé.doc\0".encode(), "the mount answers")
    b.savefile("RÉSUMÉ.DOC", b"new")
    check(a.loadfile("Résumé.doc") == b"new", "both spellings mean one file")
    b.rename("Résumé.doc", "résumé.doc")
    check([name for name in os.listdir(files) if "sum" in name.lower()] == ["résumé.doc"], "a client can change the case")


def windows_metadata() -> None:
    streams = {"small": b"[ZoneTransfer]", "largest": random.randbytes(65535), "AFP_Resource": random.randbytes(MIB)}
    a.savefile("meta", b"data")
    for name, data in streams.items():
        a.savefile(f"meta:{name}", data)
        check(b.loadfile(f"meta:{name}") == data, f"the other server has the stream {name}")
    with refused(ntstatus.NT_STATUS_FILE_SYSTEM_LIMITATION, "a stream of 64 KiB"):
        a.savefile("new-meta:large", bytes(65536))
    one.smbclient("setmode meta +h")
    check(b.list("", "meta", attribs=HIDDEN)[0]["attrib"] & HIDDEN, "the other server has the DOS attribute")

    stranger = two.connect(USERS[1])
    check(stranger.loadfile("meta") == b"data", "another user may read")
    handle = a.create("meta", DesiredAccess=security.SEC_STD_READ_CONTROL | security.SEC_STD_WRITE_DAC, ShareAccess=7)
    owner = a.get_sd(handle, security.SECINFO_OWNER).owner_sid
    a.set_sd(handle, security.descriptor.from_sddl(f"D:P(A;;0x1f01ff;;;{owner})", owner), security.SECINFO_DACL)
    a.close(handle)
    check(b.loadfile("meta") == b"data", "the other server lets the owner in")
    with refused(ntstatus.NT_STATUS_ACCESS_DENIED, "a user that the ACL leaves out"):
        stranger.loadfile("meta")


def previous_versions() -> None:
    a.mkdir("docs")
    a.mkdir("docs\\deep")
    a.savefile("docs\\deep\\letter", b"first")
    c.cairn("snapshot", "schedule", f"{files}/docs", "--every", "1d")
    name, = eventually(lambda: os.listdir(f"{files}/docs/.snap"), "the schedule takes a snapshot")
    a.savefile("docs\\deep\\letter", b"second")
    check(name in two.smbclient("allinfo docs/deep/letter"), f"{name} is a previous version")
    check(two.smbclient(f"get {name}/docs/deep/letter -") == "first", "the previous version has the old data")
    check(nfs.run("nfs-cat", nfs.url(f"docs/.snap/{name}/deep/letter", 3)) == "first", "NFS has the snapshot")
    c.cairn("snapshot", "create", f"{files}/docs", "newer")
    before = os.stat(f"{files}/docs/.snap").st_ctime_ns
    c.cairn("snapshot", "rm", f"{files}/docs", name)
    check(os.stat(f"{files}/docs/.snap").st_ctime_ns > before, "a removal tells NFS clients to list .snap again")


def quota_and_trash() -> None:
    a.mkdir("small")
    c.cairn("quota", "set", f"{files}/small", "--size", "1MiB")
    check("1024 blocks of size 1024" in two.smbclient("cd small; ls"), "the quota is the size of the disk")
    with refused(ntstatus.NT_STATUS_DISK_FULL, "a file above the quota"):
        a.savefile("small\\file", bytes(2 * MIB))
    c.cairn("trash", "set", files, "--keep", "1d")
    b.unlink("meta")
    c.cairn("trash", "restore", f"{files}/meta")
    check(b.loadfile("meta") == b"data", "the file is back from the trash")
    with refused(ntstatus.NT_STATUS_ACCESS_DENIED, "a user that the restored ACL leaves out"):
        two.connect(USERS[1]).loadfile("meta")


def locks() -> None:
    a.savefile("locked", bytes(100))
    client = NfsClient(nfs, 4)
    held = client.open("/locked", os.O_RDWR)
    client.lock(held, 10)
    handle = b.create("locked", DesiredAccess=READ_WRITE, ShareAccess=7)
    with refused(ntstatus.NT_STATUS_FILE_LOCK_CONFLICT, "a write into a range that an NFS client of another mount has locked"):
        b.write(handle, b"x", 9)
    b.write(handle, b"x", 10)
    b.close(handle)


def killed_daemons() -> None:
    data = random.randbytes(2 * MIB)
    handle = a.create("survivor", DesiredAccess=READ_WRITE, CreateDisposition=2)
    a.write(handle, data[:MIB + 1], 0)
    c.kill("osd1")
    c.kill("mds")
    c.up()
    a.write(handle, data[MIB + 1:], MIB + 1)
    a.close(handle)
    check(b.loadfile("survivor") == data, "the file is whole")


def mount(name: str) -> str:
    os.mkdir(f"{c.root}/{name}")
    c.cairn("mount", "-o", "syncclose,nomksnap", c.status()["mds"][0]["addr"], f"{c.root}/{name}")
    return f"{c.root}/{name}"


with Cluster("shares", osds=1, replicas=1, osd_size="512MiB") as c:
    files = f"{c.mount}/files"
    os.mkdir(files)
    os.chmod(files, 0o777)
    machines = Namespaces(["one", "two"])
    first, second = mount("first"), mount("second")
    with Samba(machines, "one", first, c.root) as one, Samba(machines, "two", second, c.root, "glusterfs_fuse") as two, \
            Ganesha(machines, "two", second, c.root) as nfs:
        a, b = one.connect(), two.connect()
        for part in (nfs_handles, trees, spellings, windows_metadata, previous_versions, quota_and_trash, locks, killed_daemons):
            say(part.__name__)
            part()
    sh(["umount", first, second])
