"""Turns keywords into the options of cairn_connect_with(), which checks their values."""
import os
from collections.abc import Mapping

from ._native import Path, encode

Value = Path | int | bool | None

_PATHS = {"disk_cache", "disk_cache_key"}
NAMES = _PATHS | {"batch", "cache_bytes", "disk_cache_bytes", "flush_age", "iops_limit", "metadata_cache",
                  "metadata_limit", "noatime", "nodiratime", "parallel", "poll", "read_limit", "read_near",
                  "readahead_bytes", "relatime", "ro", "rw", "strictatime", "write_buffer_bytes", "write_limit"}


def _word(name: str, value: Value) -> bytes:
    if value is True:
        return encode(name)
    text = encode(value if isinstance(value, (bytes, os.PathLike)) else str(value))
    if text and name in _PATHS:  # a worker may have another working directory
        text = os.path.abspath(text)
    if b"," in text or b'"' in text:
        raise ValueError(f"{name}={os.fsdecode(text)}: give a value without commas and double quotes")
    return encode(name) + b"=" + text


def option_text(options: Mapping[str, Value]) -> bytes:
    if unknown := options.keys() - NAMES:
        raise TypeError(f"{min(unknown)!r} is not an option; choose from: {', '.join(sorted(NAMES))}")
    if options.get("rw") is False:
        raise ValueError("rw=False would have no effect; write ro=True")
    return b",".join(_word(name, value) for name, value in options.items() if value is not None and value is not False)
