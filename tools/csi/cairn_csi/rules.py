"""The rules that a new volume can get: a trash, an expiry, and a schedule of snapshots."""
import re
from collections.abc import Iterator

from .errors import Code, Failure

Rules = dict[str, str]  # by the name of the parameter

_SECONDS = {"s": 1, "min": 60, "h": 3600, "d": 86400, "w": 7 * 86400}
_MOST_DAYS = {"trash": 3660, "expire": 36500, "snapshot-every": 366}  # the limits of cairn(1)
RULE_NAMES = (*_MOST_DAYS, "snapshot-keep")


def parse_rules(given: dict[str, str]) -> Rules:
    """Ignores other parameters."""
    rules = {name: given[name] for name in RULE_NAMES if name in given}
    for name, text in rules.items():
        if advice := _objection(name, rules):
            raise Failure(Code.INVALID_ARGUMENT, f"{name} is {text!r}; give {advice}")
    return rules


def _objection(name: str, rules: Rules) -> str:
    if name in _MOST_DAYS:
        time = re.fullmatch(r"([1-9][0-9]{0,9})(s|min|h|d|w)", rules[name])
        if not time or int(time[1]) * _SECONDS[time[2]] > _MOST_DAYS[name] * _SECONDS["d"]:
            return f"a time like 15min, 12h or 7d, of at most {_MOST_DAYS[name]}d"
    elif not re.fullmatch(r"([1-9][0-9]{0,3}[mhdwMy]){1,6}", rules[name]):
        return "the numbers of hourly, daily and weekly snapshots, like 24h7d4w"
    elif "snapshot-every" not in rules:
        return "snapshot-every too"
    return ""


def trash_commands(rules: Rules, tree: str, size: int) -> Iterator[list[str]]:
    """Arguments of cairn(1). A trash does not count for the quota, so it gets a limit of the same size.

    It covers the whole tree, because a deletion moves directories with snapshots out of `data`.
    """
    if "trash" in rules:
        yield ["trash", "set", tree, "--keep", rules["trash"], *(["--size", str(size)] if size else [])]


def rule_commands(rules: Rules, tree: str, size: int) -> Iterator[list[str]]:
    yield from trash_commands(rules, tree, size)
    data = tree + "/data"
    if "expire" in rules:
        yield ["expire", "set", data, "--after", rules["expire"]]
    if "snapshot-every" in rules:
        keep = ["--keep", rules["snapshot-keep"]] if "snapshot-keep" in rules else []
        yield ["snapshot", "schedule", data, "--every", rules["snapshot-every"], *keep]
