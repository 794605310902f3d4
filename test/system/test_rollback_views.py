#!/usr/bin/env python3
"""Random changes, snapshots, rollbacks, clones and receives of views on two mounts, compared with a model.

CAIRN_SEED repeats a run, and CAIRN_ROUNDS sets its length. With CAIRN_DISTURB=1, each rollback is first tried beside a
reader and a writer, and is killed at a random moment. A seed does not repeat those moments.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import collections
import contextlib
import copy
import dataclasses
import errno
import itertools
import os
import random
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator

from harness import CAIRN, LONG, SHORT_LEASE, Cluster, check, eventually, say, sh
from view_models import KINDS, Documents, Keys, Model
from view_tools import another_mount, equal, fails

SEED = int(os.environ.get("CAIRN_SEED", str(random.randrange(1 << 32))))
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "2000" if LONG else "400"))
DISTURB = os.environ.get("CAIRN_DISTURB") == "1"
PLACES = ("top/u", "top/v", "top/in/u", "top/in/v")
inodes = itertools.count()


@dataclasses.dataclass
class Directory:
    view: Model | None = None
    inode: int = dataclasses.field(default_factory=lambda: next(inodes))


Tree = dict[str, Directory]


@dataclasses.dataclass
class Snapshot:
    name: str
    inode: int  # of the directory that has the snapshot
    tree: Tree


def below(tree: Tree, top: str, new_top: str | None = None) -> Tree:
    return {(new_top or top) + path[len(top):]: d for path, d in tree.items() if f"{path}/".startswith(f"{top}/")}


def path_of(tree: Tree, inode: int) -> str | None:
    return next((path for path, d in tree.items() if d.inode == inode), None)


def note(text: str) -> None:
    history.append(text)
    counts[text.split()[0]] += 1


def anywhere(path: str) -> str:
    return f"{dice.choice(mounts)}/{path}"


def entered(path: str) -> str:
    """Often a path through a directory that stays open, as a working directory does. It saves the kernel a lookup."""
    key = dice.choice(mounts), live[path].inode
    if dice.random() < 0.5:
        return f"{key[0]}/{path}"
    if key not in held:
        held[key] = os.open(f"{key[0]}/{path}", os.O_RDONLY)
    return f"/proc/self/fd/{held[key]}"


def compare(tree: Tree, mount: str) -> None:
    for path, directory in tree.items():
        inner = {os.path.basename(p) for p in tree if os.path.dirname(p) == path}
        try:
            if directory.view:
                directory.view.compare(f"{mount}/{path}", inner)
            else:
                equal(set(os.listdir(f"{mount}/{path}")), inner)
        except AssertionError as error:
            raise AssertionError(f"{mount}/{path}: {error}") from error


def forget(top: str) -> None:
    for path in below(live, top):
        del live[path]


def drop(snapshot: Snapshot) -> None:
    os.rmdir(anywhere(f"{path_of(live, snapshot.inode)}/.snap/{snapshot.name}"))
    snapshots.remove(snapshot)


def drop_snapshots(tree: Tree) -> None:
    for snapshot in [s for s in snapshots if path_of(tree, s.inode)]:
        drop(snapshot)


def change() -> None:
    for path in [p for p, d in live.items() if d.view and dice.random() < 0.5]:
        note(f"change {path}")
        history[-1] += ": " + live[path].view.change(entered(path), dice)


def compact() -> None:
    for path in [p for p, d in live.items() if isinstance(d.view, Keys)][:1]:
        note(f"compact {path}")
        full = max((n for n in os.listdir(f"{raw}/{path}/.cairn") if n.startswith("log.")), default="log.1")
        live[path].view.fill_log(entered(path))
        # A compaction would count as another program that changes the directory during a rollback.
        eventually(lambda: not os.path.exists(f"{raw}/{path}/.cairn/{full}"), "the log is compacted")


def create() -> None:
    path = dice.choice(PLACES)
    if path not in live or not live[path].view:
        kind = dice.choice(sorted(KINDS))
        note(f"create {kind} {path}")
        c.cairn("view", "create", kind, anywhere(path))
        live.setdefault(path, Directory()).view = KINDS[kind]()
    elif isinstance(live[path].view, Documents) and f"{path}/sub" not in live:
        note(f"create {path}/sub")
        os.mkdir(f"{entered(path)}/sub")
        live[f"{path}/sub"] = Directory(Documents())


def remove() -> None:
    """A directory with snapshots stays. It is then an ordinary one, and can become a view of another kind."""
    path = dice.choice([*PLACES, *(f"{p}/sub" for p in PLACES)])
    if path not in live or not live[path].view:
        return
    note(f"remove {path}")
    drop_snapshots(below(live, f"{path}/sub" if path in PLACES else path))
    inode = live[path].inode
    stays = any(s.inode == inode for s in snapshots)
    run = subprocess.run([CAIRN, "view", "rm", "--delete", anywhere(path)], capture_output=True, text=True, check=False)
    check("keep the directory" in run.stderr if stays else run.returncode == 0, run.stderr)
    forget(path)
    if stays:
        live[path] = Directory(None, inode)


def rename() -> None:
    old, new = dice.sample(PLACES, 2)
    if old in live and new not in live:
        note(f"rename {old} {new}")
        mount = dice.choice(mounts)
        os.rename(f"{mount}/{old}", f"{mount}/{new}")
        live.update(below(live, old, new))
        forget(old)


def take() -> None:
    path, name = dice.choice(["top", *live]), f"s{len(history)}"
    note(f"snapshot {path} {name}")
    os.mkdir(anywhere(f"{path}/.snap/{name}"))
    snapshots.append(Snapshot(name, live[path].inode, copy.deepcopy(below(live, path))))
    if len(snapshots) > 6:
        drop(dice.choice(snapshots))


def past_states() -> list[tuple[str, Snapshot, str]]:
    """A live directory, a snapshot of it or of a directory above it, and its path in that snapshot."""
    return [(path, s, then) for s in snapshots for path, d in below(live, path_of(live, s.inode)).items()
            if (then := path_of(s.tree, d.inode))]


def restore(path: str, name: str, wanted: Tree) -> set[str]:
    """Returns the names of the snapshots that the command has kept."""
    present = below(live, path)
    drop_snapshots({p: d for p, d in present.items() if not path_of(wanted, d.inode)})
    command = [CAIRN, "snapshot", "rollback", anywhere(path), name]
    earlier = set(os.listdir(f"{c.mount}/{path}/.snap"))
    if DISTURB:
        disturb(command, present, wanted)
    sh(command)
    forget(path)
    live.update({p: d if path_of(present, d.inode) else Directory(d.view) for p, d in copy.deepcopy(wanted).items()})
    return set(os.listdir(f"{c.mount}/{path}/.snap")) - earlier


def roll_back() -> None:
    if not snapshots:
        return
    path, snapshot, then = dice.choice(past_states())
    note(f"rollback {path} {snapshot.name}")
    present, wanted = below(live, path), below(snapshot.tree, then, path)
    kept = restore(path, snapshot.name, wanted)
    if dice.random() < 0.2 and kept and not DISTURB:  # the kept state can have scribbles
        note(f"undo {path}")
        kept |= restore(path, min(kept), present)
    for name in kept:  # their names depend on the time, so the model does not keep them
        os.rmdir(f"{c.mount}/{path}/.snap/{name}")


def clone() -> None:
    if not snapshots:
        return
    path, snapshot, then = dice.choice(past_states())
    note(f"clone {path} {snapshot.name}")
    compare(below(snapshot.tree, then, f"{path}/.snap/{snapshot.name}"), dice.choice(mounts))
    mount, name = dice.choice(mounts), f"clone{len(history)}"
    c.cairn("snapshot", "clone", f"{mount}/{path}@{snapshot.name}", f"{mount}/{name}")
    tree = copy.deepcopy(below(snapshot.tree, then, name))
    for inner, directory in tree.items():
        if directory.view:
            directory.view.change(anywhere(inner), dice)
    compare(tree, dice.choice(mounts))
    shutil.rmtree(f"{raw}/{name}")


def send() -> None:
    """The mounts have read the copy before, and the source may have been rolled back since."""
    number = counts["send"]
    note("send")
    os.mkdir(f"{c.mount}/top/.snap/sent{number}")
    since = f"--since sent{number - 1}" if number else ""
    sh(f"{CAIRN} snapshot send top@sent{number} {since} | {CAIRN} snapshot receive copy", cwd=c.mount)
    if number:
        for side in ("top", "copy"):
            os.rmdir(f"{c.mount}/{side}/.snap/sent{number - 1}")
    else:
        c.cairn("readonly", "set", f"{c.mount}/copy")
    compare(below(live, "top", "copy"), dice.choice(mounts))


def look() -> None:
    """Not after each step: a mount that has only written must notice a rollback too."""
    path = dice.choice(list(live))
    note(f"look {path}")
    if live[path].view:
        live[path].view.compare(entered(path), {"sub"} if f"{path}/sub" in live else set())
    compare(below(live, path), dice.choice(mounts))


def probe(path: str, states: list[Model], writes: bool) -> None:
    """A view may refuse a request. If it answers, it shows the state before the rollback or the one after it."""
    try:
        if writes:
            states[0].scribble(path)
        states[0].check_one_of(path, states)
        counts["answered"] += 1
    except OSError as error:
        check(error.errno in (errno.EBUSY, errno.ESTALE), f"{path}: {error}")
        counts["refused"] += 1


@contextlib.contextmanager
def probing(views: dict[str, list[Model]], writes: bool) -> Iterator[None]:
    done, errors = threading.Event(), []

    def run(mount: str) -> None:
        try:
            while views and not done.wait(0.002):
                path = random.choice(list(views))
                probe(f"{mount}/{path}", views[path], writes and random.random() < 0.1)
        except AssertionError as error:
            errors.append(error)
    threads = [threading.Thread(target=run, args=[mount]) for mount in mounts]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()
    check(not errors, f"during the rollback: {errors}")


def disturb(command: list[str], present: Tree, wanted: Tree) -> None:
    views = {path: [d.view, wanted[path].view] for path, d in present.items()
             if d.view and path in wanted and wanted[path].inode == d.inode and type(wanted[path].view) is type(d.view)}
    with probing(views, random.random() < 0.3), subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as run:
        if "is kept as" in run.stderr.readline() and random.random() < 0.6:
            time.sleep(random.expovariate(1 / 0.02))  # waits for nothing: it picks the moment of the kill
            run.kill()
        told = run.stderr.read()
    note(f"exit{run.returncode} {told}")
    for path, states in views.items():
        for mount in mounts:
            probe(f"{mount}/{path}", states, False)


def stop_halfway(top: str, name: str) -> str:
    """Returns the snapshot that the command has kept."""
    run = subprocess.run([CAIRN, "snapshot", "rollback", top, name], capture_output=True, text=True, check=False)
    check("partly changed" in run.stderr, run.stderr)
    return run.stderr.split("\n")[0].split()[-1]


def check_closed(path: str, model: Model) -> None:
    for mount in mounts:
        fails("EBUSY", os.listdir, f"{mount}/{path}")
        fails("EBUSY", model.scribble, f"{mount}/{path}")
        fails("EBUSY", os.mkdir, f"{mount}/{path}/more")


def a_stopped_rollback_closes_the_view(kind: str) -> None:
    """A quota stops the command after it has removed the old state."""
    top, path, view, model = f"{c.mount}/{kind}", f"{kind}/v", f"{c.mount}/{kind}/v", KINDS[kind]()
    os.mkdir(top)
    c.cairn("view", "create", kind, view)
    for _ in range(12):
        model.change(anywhere(path), dice)
    os.mkdir(f"{top}/.snap/early")
    early = copy.deepcopy(model)
    while vars(model) == vars(early):
        model.change(anywhere(path), dice)
    c.cairn("quota", "set", view, "--size", "1")
    kept = stop_halfway(top, "early")
    c.cairn("quota", "rm", view)
    check_closed(path, model)
    model.compare(f"{view}/.snap/{kept}", set())
    os.mkdir(f"{top}/.snap/closed")
    fails("EBUSY", os.listdir, f"{top}/.snap/closed/v")
    for name, state in ((kept, model), ("early", early)):
        c.cairn("snapshot", "rollback", top, name)
        state.compare(anywhere(path), set())
    c.cairn("quota", "set", view, "--size", "1")  # it returns with the directory
    c.cairn("view", "rm", "--delete", view)
    stop_halfway(top, "early")
    c.cairn("quota", "rm", view)
    check_closed(path, model)
    c.cairn("view", "rm", "--delete", view)


def an_open_file_cannot_write_to_a_closed_view() -> None:
    """The chmod stands for a command that is killed right after it has closed the view."""
    c.cairn("view", "create", "timeseries", f"{c.mount}/fed")
    with open(f"{second}/fed/input.prom", "ab", buffering=0) as samples:
        samples.write(b"m 1\n")
        os.chmod(f"{raw}/fed/.cairn", 0o1000)
        fails("EBUSY", samples.write, b"m 2\n")


def a_view_that_was_loaded_while_closed_is_loaded_again() -> None:
    """The changes through `raw` are those of a rollback to a view of another kind and owner."""
    c.cairn("view", "create", "documents", f"{c.mount}/turned")
    os.chmod(f"{raw}/turned/.cairn", 0o1000)
    directory = os.open(f"{second}/turned", os.O_RDONLY)
    fails("EBUSY", os.listdir, directory)
    os.setxattr(f"{raw}/turned", "user.cairn.kind", b"kv 1")
    os.chown(f"{raw}/turned", 1000, 1000)
    os.chmod(f"{raw}/turned/.cairn", 0o700)
    with open("key", "wb", opener=lambda name, flags: os.open(name, flags, dir_fd=directory)) as value:
        value.write(b"value")
    os.close(directory)
    equal(os.stat(f"{raw}/turned/.cairn/log.1").st_uid, 1000)
    check("key" not in os.listdir(f"{raw}/turned"), "the value is stored as a key")


def a_file_can_replace_the_hidden_directory() -> None:
    top = f"{c.mount}/plain"
    sh(f"mkdir -p {top}/v && touch {top}/v/.cairn && mkdir {top}/.snap/early && rm {top}/v/.cairn")
    c.cairn("view", "create", "kv", f"{top}/v")
    c.cairn("snapshot", "rollback", top, "early")
    equal(os.listdir(f"{second}/plain/v"), [".cairn"])


STEPS = {change: 10, create: 4, remove: 2, rename: 1, take: 3, roll_back: 4, clone: 0.5, send: 0.5, look: 3, compact: 0.2}
dice = random.Random(SEED)
live: Tree = {"top": Directory(), "top/in": Directory()}
snapshots: list[Snapshot] = []
held: dict[tuple[str, int], int] = {}
history: list[str] = []
counts: collections.Counter[str] = collections.Counter()

with Cluster("rollback_views", osds=1, replicas=1, settings=SHORT_LEASE) as c, another_mount(c, "second") as second, \
        another_mount(c, "raw", "-o", "noviews") as raw:
    say(f"seed {SEED} (CAIRN_SEED), {ROUNDS} rounds (CAIRN_ROUNDS)")
    mounts = [c.mount, second]
    for each in KINDS:
        a_stopped_rollback_closes_the_view(each)
    an_open_file_cannot_write_to_a_closed_view()
    if os.geteuid() == 0:
        a_view_that_was_loaded_while_closed_is_loaded_again()
    a_file_can_replace_the_hidden_directory()
    os.makedirs(f"{c.mount}/top/in")
    try:
        for step in [create] * 4 + [change] * 4 + dice.choices(list(STEPS), list(STEPS.values()), k=ROUNDS):
            step()
        for each in mounts:
            compare(live, each)
        equal({line.split()[1] for line in c.admin("view", "ls").splitlines() if " /top/" in line},
              {f"/{p}" for p in PLACES if p in live and live[p].view})
    except BaseException:
        print("\n".join(history[-40:]), f"\nseed {SEED}")
        raise
    finally:
        for descriptor in held.values():
            os.close(descriptor)
    say(dict(counts))
