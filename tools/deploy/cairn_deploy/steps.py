"""The steps of a plan, their failures, and waiting for the cluster between them."""
import sys
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import TypeVar

Item = TypeVar("Item")
Outcome = TypeVar("Outcome")


class Failure(Exception):
    """An expected failure. Its text names the subject, the reason and the remedy."""


@dataclass
class Step:
    where: str  # the name of a host, or several names
    text: str
    run: Callable[[], object]
    details: list[str] = field(default_factory=list)
    # It starts a unit that has run before. If that fails, other such steps are still taken.
    resumes: bool = False
    interrupts: str = ""  # the role whose running daemon it restarts


def say(text: str) -> None:
    print(text.encode(sys.stdout.encoding, "backslashreplace").decode(sys.stdout.encoding), flush=True)


def in_parallel(function: Callable[[Item], Outcome], items: Iterable[Item]) -> list[Outcome]:
    """Raises one Failure that lists the failures of all calls."""
    pool = ThreadPoolExecutor(16)
    outcomes, failures = [], []
    try:
        for call in [pool.submit(function, item) for item in items]:
            try:
                outcomes.append(call.result())
            except Failure as failure:
                failures.append(str(failure))
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
    if failures:
        raise Failure("\n".join(failures))
    return outcomes


def wait_while(obstacle: Callable[[], str], seconds: float | None = 120, advice: str = "") -> None:
    """Returns when `obstacle` returns no text. A wait for data to be copied has no limit: pass None.

    `advice` follows the reason in the Failure at the limit.
    """
    began = time.monotonic()
    tell_at = 5.0
    while reason := obstacle():
        waited = time.monotonic() - began
        if seconds is not None and waited > seconds:
            raise Failure(f"gave up after {waited:.0f} s: {reason}" + (advice and f"\n{advice}"))
        if waited >= tell_at:
            say(f"    waiting: {reason}")
            tell_at = waited + 30
        time.sleep(min(0.1 + waited / 10, 2))
