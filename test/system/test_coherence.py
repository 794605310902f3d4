#!/usr/bin/env python3
"""Two mounts of one filesystem, no sleep anywhere: what one has done is what the other sees, at once.

Every round changes something through one mount and looks at it through the other, whose kernel has just cached what was
there before. The mounts take turns.
"""
import concurrent.futures
import contextlib
import ctypes
import ctypes.util
import errno
import fcntl
import mmap
import os
import random
import signal
import struct
import subprocess
import sys
import threading
import time

from harness import CAIRN, DEFAULT_SETTINGS, Cluster, check, eventually, linux_is, say, sh

ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "150"))
SEED = int(os.environ.get("CAIRN_SEED", str(random.randrange(1 << 32))))


def missing(path):
    try:
        os.lstat(path)
        return False
    except FileNotFoundError:
        return True


def write(path, data):
    with open(path, "wb") as f:
        f.write(data)


def read(path):
    with open(path, "rb") as f:
        return f.read()


def append(path, data):
    """Durable when it returns."""
    with open(path, "ab", buffering=0) as f:
        f.write(data)
        os.fsync(f.fileno())


def too_large(writes):
    try:
        writes()
        check(False, "a file ends at 2^50 bytes")
    except OSError as e:
        check(e.errno == errno.EFBIG, f"beyond the largest file: {e}")


def server_of(mount):
    """The process that serves the mount."""
    found = []
    for p in filter(str.isdigit, os.listdir("/proc")):
        try:
            words = read(f"/proc/{p}/cmdline").split(b"\0")
        except OSError:
            continue  # it has ended
        if b"mount" in words and mount.encode() in words:
            found.append(int(p))
    check(len(found) == 1, f"one process serves {mount}: {found}")
    return found[0]


def names(a, b, dice):
    """Making, removing, renaming and linking; names that do not exist are cached too."""
    for i in range(ROUNDS):
        one, other = (a, b) if i % 2 else (b, a)
        x, y = f"x{i}", f"y{i}"
        check(missing(f"{other}/{x}") and missing(f"{other}/{y}"), "nothing there yet")
        check(x not in os.listdir(one) + os.listdir(other), f"round {i}: both mounts have a listing without it")
        write(f"{one}/{x}", b"new")
        check(x in os.listdir(one) and x in os.listdir(other), f"round {i}: both list what was made")
        check(read(f"{other}/{x}") == b"new", f"round {i}: what was made is seen")
        os.rename(f"{one}/{x}", f"{one}/{y}")
        check(missing(f"{other}/{x}"), f"round {i}: the old name is gone")
        check(os.stat(f"{other}/{y}").st_ino == os.stat(f"{one}/{y}").st_ino, f"round {i}: the new name is there")
        os.link(f"{one}/{y}", f"{one}/{x}")
        check(os.stat(f"{other}/{y}").st_nlink == 2, f"round {i}: two links")
        os.unlink(f"{one}/{y}")
        check(missing(f"{other}/{y}"), f"round {i}: the name is gone")
        check(os.stat(f"{other}/{x}").st_nlink == 1, f"round {i}: one link")
        check((x in os.listdir(other)) and (y not in os.listdir(other)), f"round {i}: readdir")
        os.unlink(f"{one}/{x}")
        os.mkdir(f"{one}/{x}")
        check(os.path.isdir(f"{other}/{x}"), f"round {i}: a directory now")
        os.rmdir(f"{other}/{x}")
        check(missing(f"{one}/{x}"), f"round {i}: and gone")


def attributes(a, b, dice):
    write(f"{a}/f", b"x" * 1000)
    for i in range(ROUNDS):
        one, other = (a, b) if i % 2 else (b, a)
        os.stat(f"{other}/f")
        mode, when, size = 0o400 | dice.randrange(0o400), dice.randrange(1 << 30), dice.randrange(100_000)
        os.chmod(f"{one}/f", mode)
        check(os.stat(f"{other}/f").st_mode & 0o7777 == mode, f"round {i}: chmod")
        os.utime(f"{one}/f", ns=(when, when + 1))
        st = os.stat(f"{other}/f")
        check((st.st_atime_ns, st.st_mtime_ns) == (when, when + 1), f"round {i}: utimes")
        os.truncate(f"{one}/f", size)
        check(os.stat(f"{other}/f").st_size == size, f"round {i}: truncate")
        os.setxattr(f"{one}/f", "user.round", b"%d" % i)
        check(os.getxattr(f"{other}/f", "user.round") == b"%d" % i, f"round {i}: xattr")


def privileges(a, b, dice):
    """A write that is not root's takes S_ISUID and S_ISGID off the file, also if the other mount has just set them."""
    write(f"{a}/f", b"x")
    os.chmod(f"{a}/f", 0o777)
    changes = (lambda fd: os.pwrite(fd, b"x", 0), lambda fd: os.posix_fallocate(fd, 0, 8192),
               lambda fd: os.copy_file_range(fd, fd, 1, 0, 1))
    for i in range(ROUNDS // 5 if os.geteuid() == 0 else 0):
        one, other = (a, b) if i % 2 else (b, a)
        fd = os.open(f"{other}/f", os.O_RDWR)
        os.chmod(f"{one}/f", 0o6777)
        os.seteuid(65534)
        try:
            changes[i % 3](fd)
        finally:
            os.seteuid(0)
        os.close(fd)
        check(os.stat(f"{one}/f").st_mode & 0o7777 == 0o777, f"round {i}: they are gone")
    # After one write the kernel believes that the file has no capabilities, and stops asking.
    for i, change in enumerate(changes if os.geteuid() == 0 else ()):
        with open(f"{a}/f", "r+b", buffering=0) as f:
            f.write(b"x")
            os.setxattr(f"{b}/f", "security.capability", struct.pack("=IIIII", 0x2000001, 1 << 13, 0, 0, 0))
            change(f.fileno())
            check(os.listxattr(f"{b}/f") == [], f"change {i} removes capabilities that the other mount has set")


def closed(a, b, dice):
    """write + close here, read there."""
    for i in range(ROUNDS):
        one, other = (a, b) if i % 2 else (b, a)
        data = dice.randbytes(dice.randrange(1, 200_000))
        write(f"{one}/c", data)
        check(read(f"{other}/c") == data, f"round {i}: what was closed is what is opened")


def opened(a, b, dice):
    """Write on an open descriptor, read through one that was opened before; sizes and holes too."""
    fds = [os.open(f"{m}/o", os.O_RDWR | os.O_CREAT, 0o644) for m in (a, b)]
    model = bytearray()
    for i in range(ROUNDS * 2):
        one, other = (fds[0], fds[1]) if dice.random() < 0.5 else (fds[1], fds[0])
        if dice.random() < 0.1:
            size = dice.randrange(300_000)
            os.ftruncate(one, size)
            del model[size:]
            model.extend(b"\0" * (size - len(model)))
        else:
            at, data = dice.randrange(200_000), dice.randbytes(dice.randrange(1, 50_000))
            os.pwrite(one, data, at)
            model.extend(b"\0" * (at + len(data) - len(model)))
            model[at:at + len(data)] = data
        check(os.fstat(other).st_size == len(model), f"round {i}: size")
        at = dice.randrange(len(model) + 1)
        check(os.pread(other, 100_000, at) == bytes(model[at:at + 100_000]), f"round {i}: bytes at {at}")
    for fd in fds:
        check(os.pread(fd, len(model) + 1, 0) == bytes(model), "all of it")
        os.close(fd)


def mapped(a, b, dice):
    """Written here and synced, seen through a mapping there that was read before."""
    write(f"{a}/m", bytes(64 << 10))
    with open(f"{a}/m", "r+b") as fa, open(f"{b}/m", "r+b") as fb:
        maps = [mmap.mmap(fa.fileno(), 0), mmap.mmap(fb.fileno(), 0)]
        for i in range(ROUNDS):
            one, other = maps[i % 2], maps[1 - i % 2]
            at, data = dice.randrange(60_000), dice.randbytes(100)
            _ = other[at:at + 100]
            one[at:at + 100] = data
            one.flush()
            check(other[at:at + 100] == data, f"round {i}: mapped bytes at {at}")
        for m in maps:
            m.close()


def appended(a, b, dice):
    """Both append at once; nothing is lost and nothing is torn."""
    def run(mount, letter):
        fd = os.open(f"{mount}/log", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
        for i in range(ROUNDS):
            os.write(fd, b"%s%06d" % (letter, i) + b"." * (i % 90) + b"\n")
        os.close(fd)
    threads = [threading.Thread(target=run, args=x) for x in ((a, b"a"), (b, b"b"))]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    for mount in (a, b):
        lines = read(f"{mount}/log").split(b"\n")[:-1]
        for letter in (b"a", b"b"):
            mine = [x for x in lines if x.startswith(letter)]
            check(mine == [b"%s%06d" % (letter, i) + b"." * (i % 90) for i in range(ROUNDS)],
                  f"every line of {letter.decode()} is there, whole and in order")
        check(len(lines) == 2 * ROUNDS, "and no other line")


@contextlib.contextmanager
def storing(fd, write_back=False):
    """Another process counts in byte 16 of the file, through a mapping. None of its stores may be lost."""
    with mmap.mmap(fd, 24) as page, mmap.mmap(-1, 16) as told:  # told: whether to stop; whether a store was lost
        if (counter := os.fork()) == 0:
            count, libc = 0, ctypes.CDLL(None)
            while not told[0]:
                told[1] |= page[16] != count
                page[16] = count = (count + 1) % 256
                if write_back:
                    libc.sync_file_range(fd, 0, 0, 2)  # SYNC_FILE_RANGE_WRITE
            os._exit(0)
        try:
            yield
        finally:
            told[0] = 1
            os.waitpid(counter, 0)
        check(not told[1], "every store is kept")


def beside_stores(a, b, _dice):
    """A mapping loses no store while its page is appended or copied to, and the other mount reads it."""
    for name, flags in (("appended", os.O_APPEND), ("copied", 0)):
        write(f"{a}/{name}", b"source.." + bytes(16))
        fd, source = os.open(f"{a}/{name}", os.O_RDWR | flags), os.open(f"{a}/{name}", os.O_RDWR)
        with storing(source):
            for i in range(ROUNDS):
                done = os.write(fd, b"appended") if flags else os.copy_file_range(source, fd, 8, 0, 8)
                check(done == 8 and (i % 4 or read(f"{b}/{name}").startswith(b"source..")), f"round {i}")
        os.close(fd)
        os.close(source)
    check(read(f"{b}/appended")[24:] == b"appended" * ROUNDS, "the appended bytes are kept")
    check(read(f"{b}/copied")[:16] == b"source.." * 2, "the copied bytes are kept")


def recalls_of_busy_files(a, b, _dice):
    """Files are recalled during writes that have locked one page, and must drop their other pages."""
    names, size, block = [f"f{i}" for i in range(8)], 32 << 20, b"." * (2 * mmap.PAGESIZE + 100)
    all_cached, stop = threading.Barrier(len(names) + 1, timeout=60), threading.Event()

    def write_on(name):
        fd = os.open(f"{a}/{name}", os.O_RDWR | os.O_CREAT | os.O_DSYNC)
        os.ftruncate(fd, size)
        os.pread(fd, size, 0)  # the drop then needs some time to reach the writes
        os.pwrite(fd, block, size)
        all_cached.wait()
        while not stop.is_set():
            os.pwrite(fd, block, size)
        os.close(fd)

    with concurrent.futures.ThreadPoolExecutor(2 * len(names)) as pool:
        writers = [pool.submit(write_on, name) for name in names]
        try:
            all_cached.wait()
            list(pool.map(lambda name: append(f"{b}/{name}", b"b"), names))
        finally:
            stop.set()
        for writer in writers:
            writer.result()
    for name in names:
        with open(f"{a}/{name}", "rb") as file:
            check(os.pread(file.fileno(), size, size) == block + b"b", f"{name} has the writes of both mounts")


def appends_beside_stores(a, b, _dice):
    """Appends of either mount to a page are kept while a mapping stores into it and writes it back."""
    for name, appender, count, write_back in (("idle", a, 500, False), ("own", a, 500, True), ("other", b, 100, True)):
        write(f"{a}/{name}", bytes(24))
        log, mapped_fd = os.open(f"{appender}/{name}", os.O_WRONLY | os.O_APPEND), os.open(f"{a}/{name}", os.O_RDWR)
        with storing(mapped_fd, write_back):
            for i in range(count):  # all lie in the first page
                os.write(log, b"appended")
                os.pread(mapped_fd, 8, 24 + 8 * i)
        os.close(log)
        os.close(mapped_fd)
        lost = count - read(f"{b}/{name}").count(b"appended")
        check(lost == 0, f"{name}: {lost} appends were zeroed")


def appends_at_first_store(a, b, _dice):
    """One open appends and maps. No append is zeroed while the mapping fills its page for the first time."""
    def append(fd):
        # The kernel raises its size when this thread runs again. At this priority, the mapping gets in before that.
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
        for _ in range(12):
            os.write(fd, b"appended")

    if not linux_is(6, 6):  # older kernels do not map such a file
        return
    deadline = time.monotonic() + 3  # on a busy machine, such a thread makes few rounds
    for n in range(ROUNDS):
        write(f"{a}/{n}", bytes(24))
        fd = os.open(f"{a}/{n}", os.O_RDWR | os.O_APPEND)
        with storing(fd, write_back=True):
            appender = threading.Thread(target=append, args=[fd])
            appender.start()
            appender.join()
        os.close(fd)
        check(read(f"{b}/{n}")[24:] == b"appended" * 12, f"round {n}: an append was zeroed")
        if time.monotonic() > deadline:
            break


def late_replies(a, b, _dice):
    """A reply with an old size, which a slow thread takes up late, hides and zeroes no append of the other mount."""
    def repeat(action, fd, done):
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)
        while not done.is_set():
            action(fd)

    for name, flags, action in (("read", os.O_RDONLY, os.fstat), ("mapped", os.O_RDWR, os.utime)):
        write(f"{b}/{name}", b"appended")
        log, fd = os.open(f"{b}/{name}", os.O_WRONLY | os.O_APPEND), os.open(f"{a}/{name}", flags)
        done, deadline, size = threading.Event(), time.monotonic() + ROUNDS / 100, 8
        with concurrent.futures.ThreadPoolExecutor() as pool:
            slow = pool.submit(repeat, action, fd, done)
            try:
                while time.monotonic() < deadline:
                    size += os.write(log, b"appended")
                    check(os.lseek(fd, 0, os.SEEK_END) == size, f"{name}: the size is old")
                    if flags == os.O_RDWR:
                        with mmap.mmap(fd, size) as memory:
                            memory[size - 8] = ord("a")
            finally:
                done.set()
        slow.result()
        os.close(log)
        os.close(fd)
        check(read(f"{b}/{name}") == b"appended" * (size // 8), f"{name}: an append was zeroed")


def stores_after_cut(a, b, _dice):
    """A mapping whose kernel has missed a truncation neither grows the file again nor zeroes an append."""
    for tail in (b"", b"appended"):
        write(f"{a}/log", b"x" * 4096)
        fd, log = os.open(f"{a}/log", os.O_RDWR), os.open(f"{a}/log", os.O_WRONLY | os.O_APPEND)
        with mmap.mmap(fd, 4096) as page:
            os.truncate(f"{b}/log", 4)
            page[:4] = b"head"
            os.write(log, tail)
            page.flush()
        os.close(fd)
        os.close(log)
        check((data := read(f"{b}/log")) == b"head" + tail, f"the file holds {len(data)} bytes: {data[:16]}")


def appended_later(a, b, dice):
    """O_APPEND that comes with fcntl(2), as from fdopen(3); a write with O_DIRECT that fails beyond the end that its kernel knows."""
    path = "appended later"
    files = [os.open(f"{m}/{path}", os.O_WRONLY | os.O_CREAT, 0o644) for m in (a, b)]
    for fd in files:
        fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
    for i in range(ROUNDS):
        os.write(files[i % 2], b"%6d\n" % i)
    for fd in files:
        os.close(fd)
    for mount in (a, b):
        check(read(f"{mount}/{path}") == b"".join(b"%6d\n" % i for i in range(ROUNDS)), "every line is there")
    page = mmap.mmap(-1, 4096)
    for i in range(ROUNDS // 10):
        one, other = (a, b) if i % 2 else (b, a)
        write(f"{one}/failed{i}", bytes(4096))
        fd = os.open(f"{one}/failed{i}", os.O_RDWR | os.O_DIRECT)
        append(f"{other}/failed{i}", dice.randbytes(1 << 20))
        too_large(lambda to=fd: os.pwrite(to, page, 1 << 50))
        check(os.path.getsize(f"{other}/failed{i}") == 4096 + (1 << 20), "what another mount has written stays")
        os.ftruncate(fd, 5000)
        check(os.path.getsize(f"{other}/failed{i}") == 5000, "who truncates is heard")
        os.close(fd)


def append_async(fd, data):
    """One append with io_submit(2). Returns what it has, or has not, written."""
    aio = ctypes.CDLL(ctypes.util.find_library("aio"))
    context = ctypes.c_void_p()
    buffer = ctypes.create_string_buffer(data, len(data))
    write_command = 1
    request = ctypes.create_string_buffer(struct.pack("=QIIHhIQQqQII", 0, 0, 0, write_command, 0, fd, ctypes.addressof(buffer), len(data), 0, 0, 0, 0))
    event = ctypes.create_string_buffer(32)
    check(aio.io_setup(1, ctypes.byref(context)) == 0, "io_setup")
    check(aio.io_submit(context, ctypes.c_long(1), ctypes.byref(ctypes.c_void_p(ctypes.addressof(request)))) == 1, "io_submit")
    check(aio.io_getevents(context, ctypes.c_long(1), ctypes.c_long(1), event, None) == 1, "io_getevents")
    aio.io_destroy(context)
    return struct.unpack("=QQqq", event.raw)[2]


def failed_at_the_end(a, b, _dice):
    """Appends that fail because the file would be too long, and what was written by others and truncated meanwhile."""
    end = 1 << 50
    write(f"{a}/async", b"")
    os.truncate(f"{a}/async", end - 8192)
    fd = os.open(f"{a}/async", os.O_WRONLY | os.O_APPEND)
    append(f"{b}/async", bytes(4096))
    check(append_async(fd, bytes(8192)) == -errno.EFBIG, "beyond the largest file")
    check(os.path.getsize(f"{b}/async") == end - 4096, "what another mount has appended stays")
    os.close(fd)

    write(f"{a}/direct", b"")
    os.truncate(f"{a}/direct", end - 4096)
    fd = os.open(f"{a}/direct", os.O_WRONLY | os.O_APPEND | os.O_DIRECT)
    pages = mmap.mmap(-1, 8192)
    too_large(lambda: os.write(fd, pages))
    check(os.write(fd, memoryview(pages)[:4096]) == 4096, "there is room for that")
    os.ftruncate(fd, end - 4096)
    check(os.path.getsize(f"{b}/direct") == end - 4096, "who truncates is heard")
    os.close(fd)

    size = 16 << 20
    write(f"{a}/mapped", bytes(size))
    fd = os.open(f"{a}/mapped", os.O_RDWR | os.O_DIRECT)
    mapped = mmap.mmap(fd, size)
    for i in range(ROUNDS // 50):
        mapped[:] = bytes([i % 256]) * size
        with open(f"{b}/mapped", "r+b", buffering=0) as f:
            writer = threading.Thread(target=f.write, args=(b"other",))
            writer.start()
            too_large(lambda: os.pwrite(fd, pages, end))
            writer.join()
    mapped.close()
    os.close(fd)


def walked(a, b, rng):
    """files that a mount has fetched ahead of a reader are changed, replaced and removed"""
    for _ in range(max(ROUNDS // 30, 2)):
        for i in range(24):
            write(f"{a}/{i}", rng.randbytes(5000))
        files = {name: read(f"{a}/{name}") for name in os.listdir(b)}
        order = list(files)
        for at, name in enumerate(order):
            if files[name] is None:
                check(missing(f"{b}/{name}"), f"{name} was removed")
            else:
                check(read(f"{b}/{name}") == files[name], f"{name} is current")
            if at < 4 or at + 1 == len(order):
                continue
            following, writer, how = order[at + 1], rng.choice((a, b)), rng.randrange(4)
            if how == 0:
                files[following] = None
                os.unlink(f"{writer}/{following}")
            elif how == 1:
                files[following] = rng.randbytes(5000)
                write(f"{writer}/new", files[following])
                os.rename(f"{writer}/new", f"{writer}/{following}")
            elif how == 2:
                files[following] = rng.randbytes(5000)
                with open(f"{writer}/{following}", "r+b") as f:
                    f.write(files[following])
        a, b = b, a


def exclusive(a, b, dice):
    """O_EXCL: of two, exactly one."""
    won = [0, 0]
    for i in range(ROUNDS):
        barrier = threading.Barrier(2)
        results = [None, None]

        def run(k, mount, number=i, gate=barrier, out=results):
            gate.wait()
            try:
                os.close(os.open(f"{mount}/e{number}", os.O_CREAT | os.O_EXCL | os.O_WRONLY))
                out[k] = True
            except FileExistsError:
                out[k] = False
        threads = [threading.Thread(target=run, args=(k, m)) for k, m in enumerate((a, b))]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        check(sorted(results) == [False, True], f"round {i}: {results}")
        won[results.index(True)] += 1
        os.unlink(f"{a}/e{i}")
    say(f"  won by {won}")


def unlinked(a, b, dice):
    """What is open here lives on when it is removed there."""
    for i in range(ROUNDS // 5):
        data = dice.randbytes(10_000)
        write(f"{a}/u", data)
        fd = os.open(f"{b}/u", os.O_RDWR)
        os.unlink(f"{a}/u")
        check(os.pread(fd, 20_000, 0) == data, f"round {i}: readable")
        os.pwrite(fd, b"more", 10_000)
        check(os.fstat(fd).st_size == 10_004 and os.fstat(fd).st_nlink == 0, f"round {i}: writable, without a link")
        os.close(fd)


def inside(a, b, _dice):
    """Who works in a directory, and what is mounted there, stay while others change the names around."""
    os.makedirs(f"{a}/home/inner")
    inner = f"{b}/home/inner"
    sh(["mount", "-t", "tmpfs", "tmpfs", inner])
    came_from = os.getcwd()
    try:
        write(f"{inner}/held", b"there")
        os.chdir(f"{b}/home")
        for i in range(ROUNDS):
            write(f"{a}/home/{i}", b"")
            os.rename(f"{a}/home/{i}", f"{a}/other")
            os.unlink(f"{a}/other")
            check(missing(f"{b}/other"), f"round {i}: it is gone")
            check(os.getcwd() == os.path.realpath(f"{b}/home"), f"round {i}: the working directory")
            check(read(f"{inner}/held") == b"there", f"round {i}: what is mounted inside")
    finally:
        os.chdir(came_from)
        subprocess.run(["umount", inner], check=False)


def refilled_during_write(cluster):
    """A mapping shows a write, although its page was dropped and read again during the write. LMDB depends on that."""
    path = f"{cluster.mount}/refilled"
    append(path, bytes(2 * mmap.PAGESIZE))
    fd, synchronous = os.open(path, os.O_RDWR), os.open(path, os.O_WRONLY | os.O_DSYNC)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_RANDOM)  # a read that includes buffered data would wait for the write
    with mmap.mmap(fd, 0, prot=mmap.PROT_READ) as memory, concurrent.futures.ThreadPoolExecutor() as pool:
        check(memory[:3] == bytes(3), "the page is cached")
        try:
            for name in cluster.osd_names():
                cluster.kill(name, signal.SIGSTOP)
            os.pwrite(fd, b"a new mtime", mmap.PAGESIZE)
            written = pool.submit(os.pwrite, synchronous, b"new", 0)
            eventually(lambda: memory[:3] == b"new", "the write has begun")
            pool.submit(os.pread, fd, 3, 0).result(30)  # fetches the mtime, drops the page and fills it again
        finally:
            for name in cluster.osd_names():
                cluster.kill(name, signal.SIGCONT)
        check(written.result() == 3 and memory[:3] == b"new", "the mapping shows the write")
    os.close(fd)
    os.close(synchronous)


with Cluster("coherence", settings=DEFAULT_SETTINGS) as c:
    second = os.path.join(c.root, "mnt2")
    os.makedirs(second)
    mds = c.status()["mds"][0]["addr"]
    sh([CAIRN, "mount", mds, second], timeout=60)
    try:
        say(f"seed {SEED} (CAIRN_SEED), {ROUNDS} rounds (CAIRN_ROUNDS)")
        say(refilled_during_write.__doc__)
        refilled_during_write(c)
        for part in (names, attributes, privileges, closed, opened, mapped, appended, beside_stores,
                     recalls_of_busy_files, appends_beside_stores, appends_at_first_store, late_replies, stores_after_cut,
                     appended_later, failed_at_the_end, exclusive, unlinked, inside, walked):
            say(part.__doc__.splitlines()[0] if part.__doc__ else part.__name__)
            os.mkdir(f"{c.mount}/{part.__name__}")
            part(f"{c.mount}/{part.__name__}", f"{second}/{part.__name__}", random.Random(f"{SEED} {part.__name__}"))
        say("a mount that is stopped with dirty data: the other waits for a bounded time and goes on")
        pid = server_of(second)
        with open(f"{second}/stuck", "wb", buffering=0) as f:
            f.write(b"never synced")
            os.kill(pid, signal.SIGSTOP)
            try:
                write(f"{c.mount}/stuck", b"the other")
            finally:
                os.kill(pid, signal.SIGCONT)
            try:
                os.fsync(f.fileno())
                check(False, "the loss of dirty data was not reported")
            except OSError as e:
                say(f"  the mount that was stopped reports: {e.strerror}")
            check(read(f"{second}/stuck") == b"the other", "and shows what is true")
        check(read(f"{c.mount}/stuck") == b"the other", "no late write came")
    finally:
        subprocess.run(["umount", second], check=False)
say("ok")
sys.exit(0)
