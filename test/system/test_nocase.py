#!/usr/bin/env python3
"""A mount with `nocase`, beside an ordinary mount of the same files."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import random
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import CAIRN, Cluster, check, fails, say, sh


def spellings() -> None:
    (loose / "Docs").mkdir()
    (loose / "DOCS/ReadMe.txt").write_text("old")
    (loose / "docs/README.TXT").write_text("new")
    (loose / "docs/Été").symlink_to("readme.txt")
    check((loose / "dOCS/ÉTÉ").read_text() == "new", "another spelling gives another file")
    check(sorted(os.listdir(exact / "Docs")) == ["ReadMe.txt", "Été"], "the names have not kept their spelling")
    check(not (exact / "docs").exists(), "the ordinary mount ignores case")
    makers: list[Callable[[Path], None]] = [
        Path.mkdir, lambda p: p.touch(exist_ok=False), lambda p: p.hardlink_to(loose / "Docs/ReadMe.txt")]
    for make in makers:
        try:
            make(loose / "docs/été")
            check(False, "a name was made in a second spelling")
        except FileExistsError:
            pass
    c.cairn("snapshot", "create", loose / "DOCS", "Monday")
    check((loose / "docs/.snap/MONDAY/readme.txt").read_text() == "new", "case matters in a snapshot")


def names_of_other_mounts() -> None:
    check(not (loose / "MAKEFILE").exists(), "a name exists too early")
    (exact / "makefile").write_text("small")
    check((loose / "MAKEFILE").read_text() == "small", "the new name does not show at once")
    (exact / "Makefile").write_text("capital")
    found = [(loose / name).read_text() for name in ("makefile", "Makefile", "MAKEFILE")]
    check(found == ["small", "capital", "capital"], f"two spellings side by side: {found}")


def stale_kernel_names() -> None:
    """The kernel has just cached the stored name when the file goes by another spelling."""
    (loose / "cached").mkdir()
    (loose / "cached/File").touch()
    os.link(loose / "cached/File", loose / "cached/keeps the inode")
    (loose / "cached/File").stat()
    (loose / "cached/FILE").unlink()
    check(not (loose / "cached/File").exists(), "a removed name still exists")


def against_a_model() -> None:
    top, dice = loose / "model", random.Random(1)
    top.mkdir()
    model: dict[str, tuple[str, str]] = {}  # by name in lower case: the spelling and the contents
    for step in range(600):
        name, to = ("".join(dice.choices("aAäÄ", k=2)) for _ in range(2))
        known = model.get(name.lower())
        check((top / name).read_text() == known[1] if known else not (top / name).exists(), f"step {step}: {name}")
        if not known:
            (dice.choice([top, top, exact / "model"]) / name).write_text(str(step))
            model[name.lower()] = (name, str(step))
        elif dice.random() < 0.3:
            (top / name).unlink()
            del model[name.lower()]
        elif name.lower() != to.lower():
            (top / name).rename(top / to)
            model[to.lower()] = (model.get(to.lower(), (to,))[0], model.pop(name.lower())[1])
    check(set(os.listdir(top)) == {name for name, _ in model.values()}, "the spellings differ from the model's")


def one_directory_in_many_spellings() -> None:
    """The kernel has one name for a directory, and changes it with each lookup."""
    (loose / "Top/Sub").mkdir(parents=True)

    def work(path: str) -> None:
        for number in range(100):
            (loose / path / f"{path.encode().hex()}-{number}").touch(exist_ok=False)

    with ThreadPoolExecutor() as threads:
        list(threads.map(work, ("Top/Sub", "TOP/SUB", "top/sub")))
    check(len(os.listdir(exact / "Top/Sub")) == 300, "files are missing")


def trash_and_snapshots() -> None:
    top = loose / "kept"
    top.mkdir()
    c.cairn("trash", "set", top, "--keep", "1d")
    sh("echo old > File && rm File && echo new > file", cwd=top)
    fails(f"{CAIRN} trash restore {top}/.", "nothing was restored")
    check(os.listdir(top) == ["file"], "a restore has made a second spelling")
    fails(f"{CAIRN} snapshot create {top}/FILE", "as ls shows it")


def views_and_reload() -> None:
    c.cairn("view", "create", "kv", loose / "Keys")
    for key in ("key", "KEY"):
        (loose / "keys" / key).write_text(key)
    check((loose / "KEYS/key").read_text() == "key", "the keys of a view ignore case")
    c.cairn("reload", loose)
    check((loose / "TOP").exists(), "a reload has dropped the option")


with Cluster("nocase", osds=1, replicas=1) as c:
    exact, loose = Path(c.mount), Path(c.root) / "loose"
    loose.mkdir()
    c.cairn("mount", "-o", "nocase", c.status()["mds"][0]["addr"], loose)
    for part in (stale_kernel_names, spellings, names_of_other_mounts, against_a_model, one_directory_in_many_spellings,
                 trash_and_snapshots, views_and_reload):
        say(part.__name__)
        part()
    sh(["umount", loose])
