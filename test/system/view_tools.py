"""Helpers for the tests of document views and key-value views."""
import contextlib
import errno
import json
import os
import subprocess

from harness import BUILD, CAIRN, check, sh


def read(path):
    with open(path, "rb") as f:
        return f.read()


def load(path):
    return json.loads(read(path))


def lines(path):
    return [json.loads(line) for line in read(path).splitlines()]


def save(path, data, mode="wb"):
    """Without an fsync. Anything but bytes is saved as JSON."""
    with open(path, mode) as f:
        f.write(data if isinstance(data, bytes) else json.dumps(data).encode())


def bash(directory, script, **more):
    return sh(["bash", "-euo", "pipefail", "-c", script], cwd=directory, stdin=subprocess.DEVNULL, timeout=120, **more)


def allowed(directory, script, user, *groups):
    """Whether the script succeeds for a user whose primary group has the user's number."""
    return bash(directory, f"if {{ {script}; }} > /dev/null; then echo yes; fi", user=user, group=user, extra_groups=groups) != ""


def equal(found, wanted):
    check(found == wanted, f"found {str(found)[:500]}, expected {str(wanted)[:500]}")


def fails(name, function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        equal(errno.errorcode[error.errno], name)
    else:
        check(False, f"{function.__name__}{str(arguments)[:200]} should fail with {name}")


def last_refusal(view, words):
    reason = lines(f"{view}/.rejected.jsonl")[-1]["reason"]
    check(words in reason, f"the reason is {reason!r}, without {words!r}")


@contextlib.contextmanager
def mounted(point, *command):
    """Runs the mount command with `point` as its last word. Unlike another_mount(), fails if the mount is left busy."""
    os.makedirs(point, exist_ok=True)
    sh([*command, point])
    try:
        yield point
    finally:
        sh(["umount", point])


@contextlib.contextmanager
def another_mount(cluster, name, *options):
    path = os.path.join(cluster.root, name)
    os.makedirs(path, exist_ok=True)
    sh([CAIRN, "mount", *options, cluster.status()["mds"][0]["addr"], path], timeout=60)
    try:
        yield path
    finally:
        subprocess.run(["umount", "-l", path], capture_output=True, check=False)


def gateway_command(cluster, views):
    settings = {"mds": cluster.status()["mds"][0]["addr"], "redis_listen": "127.0.0.1:0", "metrics_listen": "",
                "redis_views": views, "token": f"{cluster.root}/token", "log_level": "warning"}
    return [f"{BUILD}/tools/gateway/cairn-gateway"] + [f"--set=gateway.{k}={v}" for k, v in settings.items()]


@contextlib.contextmanager
def redis_gateway(cluster, views):
    """Yields the process, its port and its password."""
    with subprocess.Popen(gateway_command(cluster, views), stdout=subprocess.PIPE, text=True) as daemon:
        try:
            port = int(daemon.stdout.readline().rsplit(":", 1)[1])
            yield daemon, port, read(f"{cluster.root}/token").decode().strip()
        finally:
            daemon.terminate()
