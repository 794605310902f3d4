#!/usr/bin/env python3
"""More disks are gone for good than a pool can do without. Whoever wants what was on them waits, until an administrator says that it
is lost: then they get errors, never something older or zeros, and all else goes on."""
import atexit
import errno
import os
import shutil
import signal
import subprocess
import sys

from harness import CAIRN, Cluster, check, eventually, say, write

FILES, SIZE = 48, 300_000
# Files that are half written when the disks die. Says of each what fsync said.
WRITER = """
import os, sys
files = [os.open(path, os.O_WRONLY | os.O_CREAT) for path in sys.argv[1:]]
def half(n):
    for _ in range(4):
        os.write(files[n], bytes([n + 1]) * (1 << 20))
for n in range(len(files)):
    half(n)
print("half", flush=True)
sys.stdin.readline()
for n in range(len(files)):
    try:
        half(n)
        os.fsync(files[n])
        print("stored", flush=True)
    except OSError as e:
        print(e.errno, flush=True)
"""
READER = "import sys; open(sys.argv[1], 'rb').read()"


def content(n, age):
    return bytes([n + 1, age]) * (SIZE // 2)


def read(path):
    """Nothing if it is lost."""
    try:
        with open(path, "rb") as f:
            return f.read()
    except OSError as e:
        check(e.errno == errno.EIO, f"{path}: {e}")
        return None


def cairn(cluster, *words):
    result = subprocess.run([CAIRN, *words, "--data", cluster.data], text=True, capture_output=True, timeout=120, check=False)
    return result.returncode, result.stdout + result.stderr


def main():
    with Cluster("lost_disks", osds=5, replicas=2) as cluster:
        cluster.cairn("pool", "create", "stripes", "--ec", "2+1", "--min-size", "2", "--data", cluster.data)
        stripes = os.path.join(cluster.mount, "stripes")
        os.mkdir(stripes)
        cluster.cairn("layout", "set", stripes, "--pool", "stripes")
        paths = [os.path.join(*where, str(n)) for where in ((cluster.mount,), (stripes,)) for n in range(FILES)]

        say("one OSD is away while everything changes, then two others are lost with their disks")
        for n, path in enumerate(paths):
            write(path, content(n, 1))
        os.sync()
        eventually(cluster.whole, "all have their copies", 60)
        paused = cluster.pid("osd1")
        cluster.kill("osd1", signal.SIGSTOP)
        for n, path in enumerate(paths):
            write(path, content(n, 2))
        os.sync()
        growing = [os.path.join(where, f"growing{n}") for where in (cluster.mount, stripes) for n in range(12)]
        writer = subprocess.Popen([sys.executable, "-c", WRITER, *growing], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        atexit.register(writer.kill)
        check(writer.stdout.readline() == "half\n", "half of each is written")
        for name in ("osd2", "osd3"):
            cluster.kill(name)
            shutil.rmtree(os.path.join(cluster.data, name))
        os.kill(paused, signal.SIGCONT)  # back, with what is old
        down = lambda: [o["id"] for o in cluster.status()["osds"] if not o["up"]]
        eventually(lambda: down() == [2, 3], "the cluster notices", 30)

        writer.stdin.write("\n")
        writer.stdin.flush()
        with subprocess.Popen([sys.executable, "-c", READER, paths[0]]) as reader:
            code, out = cairn(cluster, "osd", "rm", "2")
            say(f"  osd rm: {out.strip()}")
            check(code == 1 and "--lose-data" in out, "it is refused, and says how it could be done")
            check(cairn(cluster, "osd", "rm", "2", "--force")[0] == 1, "force is not enough")
            for osd in ("2", "3"):
                code, out = cairn(cluster, "osd", "rm", osd, "--lose-data")
                check(code == 0, f"osd {osd} is removed: {out}")
            reader.wait(timeout=60)
        eventually(cluster.whole, "everything is whole again", 120)

        say("what is lost gives errors, everything else is there")
        lost = []
        for n, path in enumerate(paths):
            found = read(path)
            check(found in (None, content(n, 2)), f"{path} has something else: {(found or b'')[:4]}")
            if found is None:
                lost.append(path)
        told = writer.communicate(timeout=120)[0].split()
        check(len(told) == len(growing) and set(told) == {"stored", str(errno.EIO)}, f"some were stored, and some not: {told}")
        for n, path in enumerate(growing):
            found = read(path)
            check(found is None or found == bytes([n + 1]) * (8 << 20), f"{path} has something else")
            check(found is None or told[n] == "stored", f"{path} is there, and fsync failed")
            if found is None:
                lost.append(path)
        say(f"  {len(lost)} of {len(paths) + len(growing)} files are lost")
        for where in (cluster.mount, stripes):
            count = sum(os.path.dirname(path) == where for path in lost if path in paths)
            check(0 < count < FILES, f"{count} of the {FILES} old files in {where} are lost")
        code, out = cairn(cluster, "fsck")
        check(code == 1, f"fsck finds something: {out}")
        for path in lost:
            check(os.path.relpath(path, cluster.mount) in out, f"fsck names {path}: {out}")
        for path in lost:
            os.unlink(path)
            write(path, content(7, 3))
        os.sync()
        for path in lost:
            check(read(path) == content(7, 3), f"{path} is there anew")
        eventually(lambda: cairn(cluster, "fsck")[0] == 0, "nothing is wrong any more", 60)
        check(cluster.status()["health"] == "ok", "healthy")
        cluster.down()
        cluster.check_stores()


main()
