"""The names and the options of volumes, as users write them."""
import re
from dataclasses import dataclass, field
from fractions import Fraction

from cairn_csi.errors import Code, Failure
from cairn_csi.rules import RULE_NAMES, Rules, parse_rules

_UNITS = "KMGTP"


@dataclass
class Options:
    """A limit of 0 means no limit. None and -1 stand for an option that was not given."""
    size: int | None = None
    inodes: int | None = None
    pool: str = ""
    source: str = ""
    uid: int = -1
    gid: int = -1
    mode: int | None = None
    rules: Rules = field(default_factory=dict)


def _invalid(what: str, text: str, advice: str) -> Failure:
    return Failure(Code.INVALID_ARGUMENT, f"{text!r} is not a valid {what}; give {advice}")


def _match(what: str, text: str, pattern: str, advice: str) -> re.Match[str]:
    if match := re.fullmatch(pattern, text, re.ASCII | re.IGNORECASE):
        return match
    raise _invalid(what, text, advice)


def parse_name(text: str, what: str = "volume name") -> str:
    return _match(what, text, r"[a-z0-9][\w.-]{0,127}",
                  "up to 128 letters, digits, '_', '.' and '-', with a letter or digit first")[0]


def parse_size(text: str) -> int:
    """As in Docker, 1G and 1GB both mean 1GiB."""
    if text == "none":
        return 0
    advice = "4KiB to 1024PiB, like 10GiB, or none"
    number, unit = _match("size", text, rf"(\d{{1,19}}(?:\.\d{{1,9}})?) ?(?:([{_UNITS}])i?)?B?", advice).groups()
    size = int(Fraction(number) * 1024 ** (_UNITS.index(unit.upper()) + 1 if unit else 0))
    if not 4096 <= size <= 1 << 60:
        raise _invalid("size", text, advice)
    return size


def format_size(size: int) -> str:
    power = max(size.bit_length() - 1, 0) // 10
    return f"{size / 1024 ** power:.4g}{(_UNITS + 'E')[power - 1]}iB" if power else f"{size}B"


def _parse_inodes(text: str) -> int:
    return 0 if text == "none" else int(_match("number of inodes", text, r"[1-9]\d{0,17}", "a number like 100000, or none")[0])


def _parse_owner(text: str) -> tuple[int, int]:
    advice = "the numbers that the container uses, like 1000 or 1000:100"
    uid, gid = map(int, _match("owner", text, r"(\d{1,10})(?::(\d{1,10}))?", advice).groups("-1"))
    if max(uid, gid) >= 0xffffffff:
        raise _invalid("owner", text, advice)
    return uid, gid


def parse_options(given: dict[str, str]) -> Options:
    options = Options(rules=parse_rules(given))
    for key, text in given.items():
        match key:
            case "size":
                options.size = parse_size(text)
            case "inodes":
                options.inodes = _parse_inodes(text)
            case "pool":
                options.pool = _match("pool", text, r".+", "a name from `cairn pool ls`")[0]
            case "from":
                options.source = parse_name(text, "volume to clone from")
            case "owner":
                options.uid, options.gid = _parse_owner(text)
            case "mode":
                options.mode = int(_match("mode", text, r"0?[0-7]{3,4}", "octal digits like 750, in quotes in YAML")[0], 8)
            case _ if key not in RULE_NAMES:
                raise Failure(Code.INVALID_ARGUMENT, f"unknown option {key!r}; use size, inodes, pool, owner, mode, "
                              f"{', '.join(RULE_NAMES)} or from")
    return options
