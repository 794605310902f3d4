#!/usr/bin/env python3
"""What cairn-posix(7) says, one by one: limits, what fails and how, files without names, birth times, file handles."""
import ctypes
import errno
import fcntl
import mmap
import os
import socket
import stat
import struct
import subprocess
import sys

from harness import CAIRN, Cluster, check, checksum, eventually, linux_is, need, say, sh, skip

libc = ctypes.CDLL(None, use_errno=True)
AT_FDCWD = -100


def call(name, *arguments):
    """A system call by its wrapper in the C library."""
    result = getattr(libc, name)(*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), name)
    return result


def fails(number, what, action):
    try:
        action()
    except OSError as e:
        check(e.errno == number, f"{what}: {errno.errorcode[e.errno]}, not {errno.errorcode[number]}")
        return
    check(False, f"{what}: succeeded, but should fail with {errno.errorcode[number]}")


def write(path, data=b""):
    with open(path, "wb") as f:
        f.write(data)


def rename(a, b, flags):
    call("renameat2", AT_FDCWD, a.encode(), AT_FDCWD, b.encode(), flags)


def refused(d):
    path = f"{d}/refused"
    write(path, b"x" * 8192)
    with open(path, "r+b") as f, open(f"{d}/other", "w+b") as other:
        for name, mode in (("collapse", 0x08), ("insert", 0x20), ("unshare", 0x40)):
            fails(errno.EOPNOTSUPP, name, lambda m=mode: call("fallocate", f.fileno(), m, ctypes.c_long(0), ctypes.c_long(4096)))
        fails(errno.EOPNOTSUPP, "clone", lambda: fcntl.ioctl(other, 0x40049409, f.fileno()))
        fiemap = struct.pack("=QQLLLL", 0, 1 << 60, 0, 0, 0, 0)
        fails(errno.EOPNOTSUPP, "fiemap", lambda: fcntl.ioctl(f, 0xC020660B, fiemap))
        fails(errno.ENOTTY, "enable verity", lambda: fcntl.ioctl(f, 0x40806685, bytes(128)))
    if os.getuid() == 0:
        swap = f"{d}/swap"
        write(swap, bytes(1 << 20))
        os.chmod(swap, 0o600)
        sh(["mkswap", swap])
        fails(errno.EINVAL, "swapon", lambda: call("swapon", swap.encode(), 0))
    with open(path, "rb") as f:
        check(f.read() == b"x" * 8192, "what was refused has changed nothing")


def names(d):
    write(f"{d}/{'n' * 255}")
    fails(errno.ENAMETOOLONG, "a name of 256", lambda: write(f"{d}/{'n' * 256}"))
    every = bytes(b for b in range(1, 256) if b != ord("/"))
    write(os.path.join(d.encode(), every))
    check(every in os.listdir(d.encode()), "a name of every byte is listed")
    os.symlink("s" * 4095, f"{d}/link")
    check(os.readlink(f"{d}/link") == "s" * 4095 and os.lstat(f"{d}/link").st_size == 4095, "the longest symbolic link")
    fails(errno.ENAMETOOLONG, "a longer one", lambda: os.symlink("s" * 4096, f"{d}/link2"))
    deep = d
    while len(deep) + 202 < 4095:
        deep += "/" + "d" * 200
        os.mkdir(deep)
    last = deep + "/" + "f" * (4095 - len(deep) - 1)
    write(last, b"deep")
    with open(last, "rb") as f:
        check(f.read() == b"deep", "a path of 4,095 bytes")
    fails(errno.ENAMETOOLONG, "a path of 4,096", lambda: write(last + "f"))


def sizes(d):
    top = 1 << 50
    fd = os.open(f"{d}/sparse", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, top)
    fails(errno.EFBIG, "a longer file", lambda: os.ftruncate(fd, top + 1))
    fails(errno.EFBIG, "a write behind the end", lambda: os.pwrite(fd, b"x", top))
    check(os.pwrite(fd, b"end", top - 3) == 3 and os.pread(fd, 10, top - 5) == b"\0\0end", "the last bytes")
    os.fsync(fd)
    check(os.lseek(fd, 1, os.SEEK_DATA) == top - 4096 and os.lseek(fd, 0, os.SEEK_HOLE) == 0, "where data is")
    fails(errno.ENXIO, "data behind the end", lambda: os.lseek(fd, top, os.SEEK_DATA))
    os.ftruncate(fd, 0)
    os.close(fd)
    check(os.stat(d).st_size == 4096, "a directory's size")


def dug_holes(d):
    """util-linux punches st_blksize bytes past stored zeros that a hole follows."""
    path, block = f"{d}/dug", 4096
    with open(path, "wb", buffering=0) as f:
        for at, byte in ((0, 1), (1, 0), (4, 0), (6, 0), (128, 2), (400, 0), (657, 3), (1000, 0), (1255, 4)):
            os.pwrite(f.fileno(), bytes([byte]) * block, at * block)
        os.pwrite(f.fileno(), b"5" * ((1 << 20) + 100), 2000 * block)
        os.pwrite(f.fileno(), b"6", 2260 * block)
        check(f.seek(0, os.SEEK_HOLE) <= 2 * block, "a short hole after other bytes is shown")
    before = checksum(path)
    for offset in (2000 * block + 512, 0):
        sh(["fallocate", "--dig-holes", f"--offset={offset}", path])
        check(checksum(path) == before, f"digging holes from {offset} keeps the data")


def unwritten_stores(d):
    """The mount does not see a store into a mapping until the kernel writes the page back."""
    path = f"{d}/stores"
    with open(path, "w+b") as f:
        f.truncate(1 << 20)
        check(os.stat(path).st_blocks == 0, "a hole has no blocks")
        with mmap.mmap(f.fileno(), 0) as memory:
            memory[:3] = b"new"
            check(os.stat(path).st_blocks != 0, "tar --sparse would not read the file")
            os.utime(path, (1000, 1000))
    check(os.stat(path).st_mtime == 1000, "the write-back keeps an mtime that was set after the store")


def xattrs(d):
    path = f"{d}/xattrs"
    write(path)
    os.setxattr(path, "user.big", b"v" * 65536)
    check(os.getxattr(path, "user.big") == b"v" * 65536, "64 KiB")
    fails(errno.E2BIG, "more", lambda: os.setxattr(path, "user.bigger", b"v" * 65537))
    for name in ("none", "nonesuch.x", "system.x"):
        fails(errno.EOPNOTSUPP, name, lambda n=name: os.setxattr(path, n, b"v"))
    for name in ("user.x", "trusted.x", "security.x") if os.getuid() == 0 else ("user.x",):
        fails(errno.ENODATA, f"no {name} yet", lambda n=name: os.getxattr(path, n))
        os.setxattr(path, name, b"")
        fails(errno.EEXIST, "there is one", lambda n=name: os.setxattr(path, n, b"", os.XATTR_CREATE))
        check(name in os.listxattr(path), f"{name} is listed")
        os.removexattr(path, name)
        fails(errno.ENODATA, "replacing none", lambda n=name: os.setxattr(path, n, b"", os.XATTR_REPLACE))
    for name in ("user.x", "trusted.x"):
        os.setxattr(path, name, b"")
    for other in ("setpriv --reuid 1000", "setpriv --bounding-set -sys_admin", "unshare --map-root-user"):
        listed = sh([*other.split(), "getfattr", "-m", "-", "xattrs"], cwd=d)
        check("user.x" in listed and "trusted.x" not in listed, f"{other} lists no trusted name: {listed}")
    os.symlink("xattrs", f"{d}/xattrs-link")
    fails(errno.EPERM, "user. on a symbolic link", lambda: os.setxattr(f"{d}/xattrs-link", "user.x", b"", follow_symlinks=False))

    def fill():
        for i in range(300):
            os.setxattr(path, f"user.{i:03}{'n' * 240}", b"")
    fails(errno.ENOSPC, "more names than can be listed", fill)
    check(len(os.listxattr(path)) > 200, "those that were set are listed")


def renames(d):
    one, two, three = f"{d}/one", f"{d}/two", f"{d}/three"
    write(one, b"1")
    os.mkdir(two)
    fails(errno.EEXIST, "noreplace", lambda: rename(one, two, 1))
    rename(one, two, 2)
    check(os.path.isdir(one) and os.path.isfile(two), "exchanged")
    for flags in (3, 6, 8):
        fails(errno.EINVAL, f"flags {flags}", lambda f=flags: rename(one, two, f))
    if os.getuid() == 0:
        rename(two, three, 4)
        st = os.stat(two)
        check(stat.S_ISCHR(st.st_mode) and st.st_rdev == 0 and os.path.isfile(three), "a whiteout is left behind")
        os.chmod(d, 0o777)
        sh(["python3", "-c", "import ctypes; ctypes.CDLL(None).renameat2(-100, b'three', -100, b'four', 4)"],
           user=1000, group=1001, cwd=d)
        st = os.stat(three)
        check((st.st_uid, st.st_gid) == (1000, 1001), f"a whiteout belongs to its maker: {st}")


def unnamed(d, elsewhere):
    def link(fd, path):
        call("linkat", AT_FDCWD, f"/proc/self/fd/{fd}".encode(), AT_FDCWD, path.encode(), 0x400)

    before = os.listdir(d)
    mode = os.O_TMPFILE | os.O_RDWR
    fd = os.open(d, mode, 0o640)
    os.write(fd, b"x" * 100_000)
    st = os.fstat(fd)
    check((st.st_nlink, st.st_size, stat.S_IMODE(st.st_mode)) == (0, 100_000, 0o640), f"a file without a name: {st}")
    check(os.listdir(d) == before, "it is in no directory")
    link(fd, f"{d}/named")
    with open(f"{elsewhere}/named", "rb") as f:
        check(f.read() == b"x" * 100_000, "the other mount reads it by its name")
    check(os.fstat(fd).st_nlink == 1, "it has one name")
    os.unlink(f"{d}/named")
    fails(errno.ENOENT, "a second first name", lambda: link(fd, f"{d}/again"))
    check(os.pread(fd, 5, 0) == b"xxxxx", "an open file goes on")
    os.close(fd)
    fd = os.open(d, mode | os.O_EXCL, 0o600)
    fails(errno.ENOENT, "O_EXCL: never a name", lambda: link(fd, f"{d}/named"))
    os.close(fd)


def born(d):
    if not linux_is(6, 6):
        return
    path = f"{d}/born"
    write(path)
    # struct statx(2): btime lies at 80, mtime at 112.
    buffer = ctypes.create_string_buffer(256)

    def times():
        call("statx", AT_FDCWD, path.encode(), 0, 0xFFF, buffer)
        mask = struct.unpack_from("=I", buffer, 0)[0]
        check(mask & 0x800, f"statx says when it was made: mask {mask:#x}")
        return struct.unpack_from("=qI", buffer, 80), struct.unpack_from("=qI", buffer, 112)
    made, changed = times()
    check(made == changed, f"made when it was written first: {made}, {changed}")
    os.utime(path, ns=(5_000_000_007, 6_000_000_009))
    check(times() == (made, (6, 9)), "other times come and go, in nanoseconds")


def removed(d):
    """What is removed while it is in use goes on, whatever it is, until it is let go."""
    def inodes():
        space = os.statvfs(d)
        return space.f_files - space.f_ffree

    def make(path, kind):
        if kind == "directory":
            os.mkdir(path)
        elif kind == "link":
            os.symlink("target", path)
        elif kind == "socket":
            with socket.socket(socket.AF_UNIX) as s:
                s.bind(path)
        else:
            os.mknod(path, {"fifo": stat.S_IFIFO, "device": stat.S_IFCHR}[kind] | 0o600, os.makedev(1, 3))

    d = f"{d}/removed"
    os.mkdir(d)
    before = inodes()
    for kind, flags in {"fifo": os.O_RDWR, "directory": os.O_RDONLY, "device": os.O_RDWR, "socket": os.O_PATH,
                        "link": os.O_PATH | os.O_NOFOLLOW}.items():
        for how in ("removed", "replaced"):
            path, other = f"{d}/{kind}", f"{d}/{kind}-other"
            make(path, kind)
            fd = os.open(path, flags)
            ino = os.fstat(fd).st_ino
            if how == "replaced":
                make(other, kind)
                os.rename(other, path)
            (os.rmdir if kind == "directory" else os.unlink)(path)
            st = os.fstat(fd)
            check((st.st_ino, st.st_nlink) == (ino, 0), f"a {kind} that was {how}: {st}")
            if kind == "fifo":
                os.write(fd, b"through")
                check(os.read(fd, 10) == b"through", f"a FIFO that was {how} passes bytes on")
            elif kind == "directory":
                os.fchmod(fd, 0o711)
                check(os.listdir(fd) == [] and os.fstat(fd).st_mode & 0o777 == 0o711, f"a directory that was {how} is empty")
                fails(errno.ENOENT, f"a new name in a directory that was {how}",
                      lambda fd=fd: os.open("new", os.O_CREAT | os.O_WRONLY, dir_fd=fd))
            os.close(fd)
    os.mkdir(f"{d}/inside")
    check(sh("rmdir ../inside && ls -A && stat -c %h .", cwd=f"{d}/inside") == "0\n", "a working directory that was removed")
    eventually(lambda: inodes() == before, "inodes that nobody uses are freed")


def holes(d, elsewhere):
    """st_blocks is exact after close, through every mount; tar(1) and cp(1) find holes by it."""
    path = f"{d}/holes"

    def stored(what, kib):
        for directory in (d, elsewhere):
            st = os.stat(f"{directory}/holes")
            check(st.st_blocks == 2 * kib, f"{what}: {st.st_blocks / 2} KiB in {directory}, not {kib}")

    def change(action):
        fd = os.open(path, os.O_RDWR | os.O_CREAT)
        action(fd)
        os.close(fd)
    change(lambda fd: os.ftruncate(fd, 60 << 20))
    stored("nothing but a hole", 0)
    with open(path, "r+b") as f:
        f.seek(30 << 20)
        f.write(b"x")
        f.flush()
        check(os.stat(path).st_blocks > 0, "a file that is being written is no hole")
    stored("a block in the middle", 4)
    change(lambda fd: os.pwrite(fd, b"x" * 100_000, 200 << 20))
    stored("more in another chunk", 4 + 100)
    change(lambda fd: call("fallocate", fd, 3, ctypes.c_long(30 << 20), ctypes.c_long(4096)))
    stored("the first is punched out", 100)
    os.truncate(path, 100 << 20)
    stored("the second is cut off", 0)
    change(lambda fd: os.posix_fallocate(fd, 0, 1 << 20))
    stored("reserved space", 1024)
    change(lambda fd: call("fallocate", fd, 3, ctypes.c_long(0), ctypes.c_long(128 << 20)))
    change(lambda fd: os.pwrite(fd, b"x", 0))
    stored("a block after all chunks were punched out", 4)
    write(path, b"x" * 5000)
    stored("a file without holes", 8)
    os.truncate(path, 50 << 20)
    stored("and with one behind it", 8)
    copy = f"{d}/holes-copy"
    sh(f"tar -cSf - -C {d} holes | tar -xSf - -O | cmp - {path} && cp {path} {copy} && cmp {copy} {path}")
    check(os.stat(copy).st_blocks == 16, f"cp(1) makes the holes again: {os.stat(copy).st_blocks}")


def counts(d):
    free = os.statvfs(d)
    check(free.f_bsize == free.f_frsize == 4096, f"both units of free space are blocks: {free}")


def times(d):
    path = f"{d}/times"
    write(path)
    limits = (-2**63, 2**63 - 1)
    for second, kept in ((-10**10, limits[0]), (-1, -10**9), (2**31, 2**31 * 10**9), (10**10, limits[1])):
        os.utime(path, (second, second))
        st = os.stat(path)
        check((st.st_atime_ns, st.st_mtime_ns) == (kept, kept), f"second {second} is kept as {kept}: {st.st_mtime_ns}")


def capabilities(d):
    """Whatever changes a program takes its capabilities away, and of S_ISUID what it would on a local disk."""
    path = f"{d}/program"
    cap_net_raw = struct.pack("=IIIII", 0x2000001, 1 << 13, 0, 0, 0)
    page = mmap.mmap(-1, 4096)  # aligned, as O_DIRECT needs it

    def through(flags, data=b"x"):
        def change():
            fd = os.open(path, os.O_WRONLY | flags)
            os.write(fd, data)
            os.close(fd)
        return change

    def opened(action):
        def change():
            with open(path, "r+b") as f, open(f"{d}/times", "w+b") as other:
                other.write(b"x" * 4096)
                other.flush()
                action(f.fileno(), other.fileno())
        return change
    for how, change in {
            "write": through(0), "append": through(os.O_APPEND), "append again": through(os.O_APPEND),
            "direct": through(os.O_DIRECT, page), "synchronous": through(os.O_SYNC),
            "truncate": lambda: os.truncate(path, 10), "open and truncate": through(os.O_TRUNC), "chown": lambda: os.chown(path, 1, 1),
            "fallocate": opened(lambda to, other: os.posix_fallocate(to, 0, 100_000)),
            "copy_file_range": opened(lambda to, other: os.copy_file_range(other, to, 4096, 0, 0))}.items():
        write(path, b"program")
        os.setxattr(path, "security.capability", cap_net_raw)
        os.setxattr(path, "user.other", b"stays")
        os.chmod(path, 0o4755)
        change()
        check(os.listxattr(path) == ["user.other"], f"{how}: {os.listxattr(path)}")
        check(bool(os.stat(path).st_mode & stat.S_ISUID) == (how != "chown"), f"{how}: root's writes leave S_ISUID")
        os.chown(path, 1, 1)
        os.chmod(path, 0o6777)
        os.chmod(f"{d}/times", 0o666)
        os.stat(path)
        os.seteuid(1)
        try:
            change()
        finally:
            os.seteuid(0)
        # stat(1) asks for the mode alone, and like execve(2) gets the kernel's cached one.
        check(sh(["stat", "-c", "%a", path]) == "777\n", f"{how}: a change by another user clears the set-id bits")
    os.chmod(path, 0o6755)
    refused = subprocess.run(["chown", ":", "program"], cwd=d, user=2, capture_output=True, check=False)
    check(refused.returncode == 1 and os.stat(path).st_mode & 0o7777 == 0o6755, f"a stranger's chown does not: {refused}")
    os.chown(path, -1, -1)
    check(os.stat(path).st_mode & 0o7777 == 0o755, "root's chown does, even if it changes no owner")


def mount_options(d, address):
    """What lines of /etc/fstab carry, and what is not known."""
    point = f"{d}-options"
    os.mkdir(point)

    def with_options(options):
        sh([CAIRN, "mount", "-o", options, address, point])

    with_options('lazytime,norelatime,iversion,nosymfollow,user_xattr,acl,context="system_u:object_r:a_t:s0:c1,c2",x-systemd.automount')
    try:
        os.symlink("/etc/passwd", f"{point}/link-out")
        fails(errno.ELOOP, "nosymfollow", lambda: os.stat(f"{point}/link-out"))
        sh([CAIRN, "mount", "-o", "remount,symfollow", address, point])
        check(os.stat(f"{point}/link-out").st_ino == os.stat("/etc/passwd").st_ino, "symfollow takes it back")
        os.unlink(f"{point}/link-out")
    finally:
        sh(["umount", point])
    os.rmdir(point)


class MountAttr(ctypes.Structure):
    _fields_ = [(name, ctypes.c_ulonglong) for name in ("set", "clear", "propagation", "userns")]


def id_mapped(mount, root):
    """A mount that shows other owners than the filesystem has, as containers with user namespaces get it."""
    if not linux_is(6, 12):
        return
    view = f"{root}/mapped"
    os.mkdir(view)
    os.mkdir(f"{mount}/shared")
    os.chown(f"{mount}/shared", 1000, 1000)
    with subprocess.Popen(["unshare", "--user", "sh", "-c", "echo; read wait"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        for kind in ("uid_map", "gid_map"):
            with open(f"/proc/{child.pid}/{kind}", "w", encoding="ascii") as f:
                f.write("1000 101000 1000")  # 1000 on the disk is 101000 there
        namespace = os.open(f"/proc/{child.pid}/ns/user", os.O_RDONLY)
        tree = call("syscall", 428, AT_FDCWD, f"{mount}/shared".encode(), 1)  # open_tree(2), a copy
        attr = MountAttr(set=0x100000, userns=namespace)
        call("syscall", 442, tree, b"", 0x1000, ctypes.byref(attr), ctypes.sizeof(attr))  # mount_setattr(2)
        call("syscall", 429, tree, b"", AT_FDCWD, view.encode(), 4)  # move_mount(2)
        os.close(tree)
        os.close(namespace)
        child.communicate(b"\n")
    try:
        check(os.stat(view).st_uid == 101000, f"the owner is mapped: {os.stat(view).st_uid}")
        run = {"user": 101000, "group": 101000, "extra_groups": [], "cwd": view}
        sh("echo a > f && echo b >> f && chmod 4755 f && mkdir d && ln f d/g", **run)
        st = os.stat(f"{mount}/shared/f")
        check((st.st_uid, st.st_gid, st.st_mode & 0o7777) == (1000, 1000, 0o4755), f"what is made there belongs to 1000: {st}")
        sh("echo c >> f && test ! -u f && echo d > f", **run)
        os.chmod(f"{mount}/shared/f", 0o4755)
        sh(f"echo root >> {mount}/shared/f && echo root > {mount}/shared/f && test -u {mount}/shared/f")
        os.chown(f"{view}/f", 101005, 101006)
        st = os.stat(f"{mount}/shared/f")
        check((st.st_uid, st.st_gid) == (1005, 1006), f"chown(2) is mapped back: {st}")
        for user, groups, mode in ((101007, [101006], 0o2775), (101008, [1006], 0o775)):
            os.chmod(f"{view}/f", 0o2775)
            sh(f"setfacl -m u:{user}:r f", user=101005, group=101005, extra_groups=groups, cwd=view)
            check(os.stat(f"{view}/f").st_mode & 0o7777 == mode, f"an ACL keeps setgid only for the mapped group: {groups}")
    finally:
        sh(["umount", view])


class Handle(ctypes.Structure):
    _fields_ = [("bytes", ctypes.c_uint), ("type", ctypes.c_int), ("data", ctypes.c_ubyte * 128)]


def overlay(d):
    """overlayfs acts with the rights of root, but a user's change must still clear the set-id bits."""
    for name in ("lower", "upper", "work", "merged"):
        os.makedirs(f"{d}/overlay/{name}")
    sh(["mount", "-t", "overlay", "overlay", "-o", "lowerdir=lower,upperdir=upper,workdir=work", "merged"], cwd=f"{d}/overlay")
    try:
        for change in ("echo a >> f", "echo a 1<> f", ": > f", "truncate -s 1 f"):
            for user, left in ((0, 0o6777), (1000, 0o777)):
                write(f"{d}/overlay/merged/f", b"program")
                os.chmod(f"{d}/overlay/merged/f", 0o6777)
                sh(change, user=user, cwd=f"{d}/overlay/merged")
                mode = os.stat(f"{d}/overlay/upper/f").st_mode & 0o7777
                check(mode == left, f"{change} by user {user} leaves {mode:o}")
    finally:
        sh(["umount", f"{d}/overlay/merged"])


def handles(d, mount, remount):
    os.makedirs(f"{d}/handles/deep")
    write(f"{d}/handles/file", b"by handle")
    kept = {}
    for name in ("handles", "handles/deep", "handles/file"):
        kept[name] = Handle(bytes=128)
        mount_id = ctypes.c_int()
        call("name_to_handle_at", AT_FDCWD, f"{d}/{name}".encode(), ctypes.byref(kept[name]), ctypes.byref(mount_id), 0)

    def opened(name):
        at = os.open(mount, os.O_RDONLY)
        try:
            return call("open_by_handle_at", at, ctypes.byref(kept[name]), os.O_RDONLY)
        finally:
            os.close(at)

    def look(when):
        for name in kept:
            fd = opened(name)
            check(os.fstat(fd).st_ino == os.stat(f"{d}/{name}").st_ino, f"{when}: {name}")
            os.close(fd)
        fd = opened("handles/file")
        check(os.read(fd, 20) == b"by handle", f"{when}: its data")
        os.close(fd)
    look("at once")
    for _ in range(2):  # what was used lately stays the first time
        with open("/proc/sys/vm/drop_caches", "w", encoding="ascii") as f:
            f.write("3")
    look("when the kernel has forgotten the inodes")
    remount()
    look("after a remount")
    os.rename(f"{d}/handles/file", f"{d}/handles/deep/moved")
    os.close(opened("handles/file"))
    os.unlink(f"{d}/handles/deep/moved")
    write(f"{d}/handles/file", b"another")
    fails(errno.ESTALE, "the handle of a removed file", lambda: opened("handles/file"))


def snapshot_handles(c: Cluster, address: str) -> None:
    """The kernel needs the path of a directory that it opens by handle. That path leads through `.snap`, which is not listed."""
    top, point = f"{c.mount}/kept", f"{c.root}/kept"
    os.makedirs(f"{top}/a/b")
    os.mkdir(point)
    write(f"{top}/a/file", b"")
    for source, name in ((c.mount, "above"), (top, "top"), (f"{top}/a", "below"), (f"{top}/a/file", "file")):
        c.cairn("snapshot", "create", source, name)
    for name in (".snap", ".snap/top/a/b", ".snap/above/a/b", "a/.snap/below/b", "a/.snap/file"):
        handle = Handle(bytes=128)
        call("name_to_handle_at", AT_FDCWD, f"{top}/{name}".encode(), ctypes.byref(handle), ctypes.byref(ctypes.c_int()), 0)
        sh([CAIRN, "mount", f"{address}:/kept", point])  # its kernel knows no inode yet
        at = os.open(point, os.O_RDONLY)
        try:
            fd = call("open_by_handle_at", at, ctypes.byref(handle), os.O_RDONLY)
            path = os.readlink(f"/proc/self/fd/{fd}")
            os.close(fd)
            check(path == os.path.realpath(f"{point}/{name}"), f"the handle of {name} opens {path}")
            check(os.listdir(point) == ["a"] and ".snap" not in os.listdir(f"{point}/a"), ".snap stays out of listings")
        finally:
            os.close(at)
            sh(["umount", point])


def main():
    need("getfattr", "setfacl", "setpriv")
    if os.getuid() != 0:
        skip("only root may open files by handle")
    with Cluster("posix", osds=3, replicas=2, osd_size="512MiB") as c:
        second = f"{c.root}/second"
        os.mkdir(second)
        address = c.status()["mds"][0]["addr"]
        sh([CAIRN, "mount", address, second])
        try:
            d = f"{c.mount}/posix"
            os.mkdir(d)
            for part in (refused, names, sizes, dug_holes, unwritten_stores, xattrs, renames, born, removed, counts, times,
                         capabilities, overlay):
                say(part.__name__)
                part(d)
            say("holes")
            holes(d, f"{second}/posix")
            say("unnamed")
            unnamed(d, f"{second}/posix")

            say("mount options")
            mount_options(second, address)
            say("ids that a mount maps")
            id_mapped(c.mount, c.root)

            def remount():
                sh(["umount", second])
                sh([CAIRN, "mount", address, second])
            say("handles")
            handles(f"{second}/posix", second, remount)
            snapshot_handles(c, address)
        finally:
            sh(["umount", second])


if __name__ == "__main__":
    sys.exit(main())
