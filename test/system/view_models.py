"""Models of the three kinds of views. A model makes a random change both in itself and in a view, and compares the two."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import glob
import os
import random

from harness import check
from view_tools import equal, fails, lines, load, read, save

SCRIBBLE = "scribble"  # the item of a writer that the models do not follow


class Model:
    def __init__(self) -> None:
        self.feed: list[tuple[str, str]] = []

    def change(self, path: str, dice: random.Random) -> str:
        """Returns a description."""
        raise NotImplementedError

    def names(self) -> set[str]:
        raise NotImplementedError

    def compare(self, path: str, collections: set[str]) -> None:
        raise NotImplementedError

    def scribble(self, path: str) -> None:
        raise NotImplementedError

    def compare_feed(self, path: str) -> None:
        equal([(line["seq"], line["op"], line["name"]) for line in lines(f"{path}/.changes.jsonl")],
              [(seq, *entry) for seq, entry in enumerate(self.feed, 1)])

    def check_one_of(self, path: str, states: list["Model"]) -> None:
        names = {name for name in os.listdir(path) if SCRIBBLE not in name and name != "sub"}
        check(names in [s.names() for s in states], f"{path} lists {names}, not one of {[s.names() for s in states]}")
        if any(s.feed for s in states):
            with open(f"{path}/.changes.jsonl", "rb", buffering=0) as f:
                feed = [line for line in f.read(1 << 20).splitlines() if SCRIBBLE.encode() not in line]
            check(len(feed) in [len(s.feed) for s in states], f"{path} has {len(feed)} changes")


class Keys(Model):
    def __init__(self) -> None:
        super().__init__()
        self.keys: dict[str, tuple[bytes, int]] = {}  # the value and the version

    def put(self, path: str, key: str, value: bytes) -> None:
        save(f"{path}/{key}", value)
        self.feed.append(("put", key))
        self.keys[key] = value, len(self.feed)

    def change(self, path: str, dice: random.Random) -> str:
        key, value = f"k{dice.randrange(5)}", dice.randbytes(dice.choice([1, 30, 5000]))
        how = dice.choice(["put", "put", "fenced put", "delete" if key in self.keys else "put"])
        if how == "delete":
            os.remove(f"{path}/{key}")
            del self.keys[key]
            self.feed.append(("delete", key))
        elif how == "put":
            self.put(path, key, value)
        else:
            token = self.keys.get("k0", (b"", 0))[1]
            fails("ESTALE", save, f"{path}/.if/k0={token + 1}/{key}", value)
            self.put(f"{path}/.if/k0={token}", key, value)
        return f"{how} {key}"

    def fill_log(self, path: str) -> None:
        """Starts one compaction."""
        for size in [900_000] * 5 + [1]:
            self.put(path, "big", b"x" * size)

    def names(self) -> set[str]:
        return set(self.keys)

    def compare(self, path: str, collections: set[str]) -> None:
        equal({key: (read(f"{path}/{key}"), int(os.getxattr(f"{path}/{key}", "user.cairn.version")))
               for key in os.listdir(path)}, self.keys)
        self.compare_feed(path)

    def scribble(self, path: str) -> None:
        save(f"{path}/{SCRIBBLE}", b"1")


class Documents(Model):
    def __init__(self) -> None:
        super().__init__()
        self.documents: dict[str, dict[str, int]] = {}
        self.index: list[str] = []

    def change(self, path: str, dice: random.Random) -> str:
        name, fields = f"d{dice.randrange(5)}.json", {dice.choice("xy"): dice.randrange(3), "n": dice.randrange(1000)}
        how = dice.choice(["put", "put", "merge", "rules", "delete" if name in self.documents else "put"])
        if how == "delete":
            os.remove(f"{path}/{name}")
            del self.documents[name]
        elif how == "rules":
            name, self.index = ".settings.json", dice.sample("xy", dice.randint(1, 2))
            save(f"{path}/{name}", {"index": self.index})
        else:
            save(f"{path}/.merge/{name}" if how == "merge" else f"{path}/{name}", fields)
            self.documents[name] = (self.documents.get(name, {}) if how == "merge" else {}) | fields
        self.feed.append(("put" if how == "merge" else how, name))
        return f"{how} {name}"

    def names(self) -> set[str]:
        return set(self.documents)

    def compare(self, path: str, collections: set[str]) -> None:
        equal(set(os.listdir(path)), self.names() | collections)
        equal({name: load(f"{path}/{name}") for name in self.documents}, self.documents)
        equal(lines(f"{path}/.all.jsonl"), [self.documents[name] for name in sorted(self.documents)])
        equal(load(f"{path}/.status.json")["documents"], len(self.documents))
        equal(sorted(os.listdir(f"{path}/.by")), sorted(self.index))
        equal({name: load(f"{path}/.by/{name}") for name in glob.glob("*/*/*", root_dir=f"{path}/.by")},
              {f"{field}/{d[field]}/{name}": d for name, d in self.documents.items() for field in self.index if field in d})
        self.compare_feed(path)

    def scribble(self, path: str) -> None:
        save(f"{path}/{SCRIBBLE}.json", {})


class Series(Model):
    DAYS = {"2025-01-01": 1735689600_000, "2025-01-02": 1735776000_000}

    def __init__(self) -> None:
        super().__init__()
        self.days: dict[str, dict[int, int]] = {}  # the samples of each file

    def change(self, path: str, dice: random.Random) -> str:
        metric, host, day = f"m{dice.randrange(3)}", dice.choice("ab"), dice.choice(sorted(self.DAYS))
        name = f"{metric}/host={host}/{day}"
        how = dice.choice(["put"] * 4 + ["compact", "delete" if name in self.days else "put"])
        if how == "put":
            samples = {self.DAYS[day] + 1000 * dice.randrange(8): dice.randrange(1000) for _ in range(3)}
            text = "".join(f'{metric}{{host="{host}"}} {value} {ms}\n' for ms, value in samples.items())
            save(f"{path}/input.prom", text.encode(), "ab")
            self.days.setdefault(name, {}).update(samples)
        elif how == "delete":
            os.remove(f"{path}/{name}")
            del self.days[name]
            for parent in (f"{metric}/host={host}", metric):  # this mount shows them until rmdir
                if not any(other.startswith(parent) for other in self.days):
                    with contextlib.suppress(FileNotFoundError):
                        os.rmdir(f"{path}/{parent}")
        else:
            save(f"{path}/.compact", b"1")
        return f"{how} {name}"

    def names(self) -> set[str]:
        return {name.split("/")[0] for name in self.days} | {"input.prom", "rejected.jsonl", "settings.json"}

    def compare(self, path: str, collections: set[str]) -> None:
        equal(set(os.listdir(path)), self.names())
        equal({name: [tuple(map(int, line.split())) for line in read(f"{path}/{name}").splitlines()]
               for name in glob.glob("m*/*/2*", root_dir=path)},
              {name: sorted(samples.items()) for name, samples in self.days.items()})
        latest = {os.path.dirname(name): max(samples.items())[1] for name, samples in sorted(self.days.items())}
        values = [value for series, value in latest.items() if series.startswith("m0/")]
        equal(read(f"{path}/.query/sum(m0)").split(), [b"%d" % sum(values)] if values else [])
        equal(read(f"{path}/rejected.jsonl"), b"")

    def scribble(self, path: str) -> None:
        save(f"{path}/input.prom", f"{SCRIBBLE} 1\n".encode(), "ab")


KINDS = {"kv": Keys, "documents": Documents, "timeseries": Series}
