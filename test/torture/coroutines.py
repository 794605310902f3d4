#!/usr/bin/env python3
"""Looks for uses of co_await that the compiler gets wrong, and that tools/await_guard does not refuse.

Each random statement is compiled twice: in a coroutine, and in a function that calls instead of awaiting. Both must
compute the same. Left out are exceptions, and the two kinds of loops that test/lint/awaits.py refuses.

usage: test/torture/coroutines.py BUILD-DIR [--statements N] [--seed N] [--unguarded]
"""
import argparse
import itertools
import os
import random
import re
import subprocess
import sys
import tempfile

# $I is an int, $O an Obj, $T any object, $S a statement and $L the body of a loop. # is a new id, and <<<x>>> awaits x.
# The first two choices of each kind need no further ones.
GRAMMAR = {
    "I": ["ev(#)", "<<<anInt(#)>>>", "<<<anInt(#, $I)>>>", "<<<reading(#, $T)>>>", "<<<aPair(#, {$I, $O})>>>.n", "$T.get()",
          "$O[$I]", "$O.ref().get()", "($I ? $I : $I)", "int($I && $I)", "int($I || $I)", "((void)$I, $I)", "($I + $I)",
          "($I << ($I & 1))", "total({$O, $O})", "sinkAt($I)->plus($I)", "(Sink() << $I << $O).sum",
          "[n = $I, o = $O] { return n + o.get(); }()"],
    "O": ["Obj(ev(#))", "<<<anObj(#)>>>", "<<<anObj(#, $O)>>>", "<<<anObj(#, {$I})>>>", "Obj{$I}", "($I ? $O : $O)",
          "Obj(std::move($O))", "Pair{$I, $O}.o", "Obj($O.ref())"],
    "T": ["Obj(ev(#))", "Pod{ev(#)}", "$O", "Pair{$I, $O}", "Pair($I, $O)", "Outer{{$I, $O}}", "Outer{{$I, $O}, $O}",
          "Pod{.b = $I, .c = {1, $I}}"],
    "S": ["note(#);", "<<<anInt(#)>>>;", "(void)$T;", "x = $I;", "x += $I;", "o = $O;", "a[$I & 1] += $I;", "RETURN $I;",
          *(f"{{ {declaration}; <<<anInt(#)>>>; x += {value}; }}" for declaration, value in (
              ("auto t = $T", "t.get()"), ("const auto& t = $T", "t.get()"), ("Pair t{$I, $O}", "t.get()"),
              ("const Obj& t = Pair{$I, $O}.o", "t.get()"), ("Obj t[] = {$O, $O}", "t[0][t[1].get()]"),
              ("int t = $I, u = $I", "t + 3 * u"), ("auto [t, u] = Pair{$I, $O}", "u[t]"),
              ("std::initializer_list<Obj> t = {$O, $O}", "total(t)"), ("auto t = [n = $I, u = $O] { return u[n]; }", "t()"))),
          "{ auto* t = new Pair{$I, $O}; x += t->get(); delete t; }", "if ($I) { $S } else { $S }",
          "if (auto t = $O) { $S x += t.get(); }", "if (auto&& t = $O; !t) RETURN t.get();", "while (ev(#) && $I) { $L }",
          "while (auto t = <<<anObj(#)>>>) { $L }", "for (int i = $I & 1; i < 2; i += 1 + $I) { $L }",
          "do { $S } while (<<<anInt(#)>>>);", "for (const Obj& t : {Obj(ev(#)), Obj(1)}) { $L x += t.get(); }",
          "switch ($I) { case 0: { $S } break; case 1: { $S } default: note(#); }"],
    "L": ["note(#);", "if (ev(#)) continue; note(#);", "$S", "if ($I) break; $S", "Obj l = ev(#); if ($I) continue; note(#);"],
}
BODY = "{ int x = 1, a[2] = {}; Obj o = 2; %s RETURN x + 5 * o.get() + 25 * a[0] + 125 * a[1]; }"


def expand(kind: str, depth: int) -> str:
    choice = random.choice(GRAMMAR[kind] if depth > 0 else GRAMMAR[kind][:2])
    return re.sub(r"\$(\w)", lambda part: expand(part[1], random.choice([0, depth - 1])), choice)


def statement() -> str:
    while "<<<" not in (text := expand("S", random.choice([1, 2, 2, 3]))):
        pass
    ids = itertools.count(1)
    return re.sub("#", lambda _: str(next(ids)), text)


def awaiting(text: str) -> str:
    return text.replace("<<<", "(co_await ").replace(">>>", ")").replace("RETURN", "co_return")


def program(statements: dict[int, str]) -> str:
    """The line of each function is its statement's number."""
    lines = ['#include "coroutines.h"']
    for number, text in statements.items():
        calling = (BODY % text).replace("<<<", "").replace(">>>", ".get()").replace("RETURN", "return")
        lines += [f"#line {number}", f"Coroutine c{number}() {awaiting(BODY % text)} int f{number}() {calling}"]
    return "\n".join([*lines, "int main() {", *(f"compare({n}, c{n}, f{n});" for n in statements), "}"])


def faults(statements: dict[int, str], compiler: list[str], binary: str) -> list[str]:
    """Removes the statements that do not compile, be it for the guard or for a crash of the compiler."""
    while (built := subprocess.run([*compiler, "-o", binary, "-xc++", "-"], input=program(statements), text=True,
                                   capture_output=True, check=False)).returncode != 0:
        refused = statements.keys() & map(int, re.findall(r"<stdin>:(\d+):.*(?:error|confused)", built.stderr))
        if not refused:
            sys.exit(built.stderr)
        for number in refused:
            del statements[number]
    lines = subprocess.run(binary, text=True, capture_output=True, check=True).stdout.splitlines()
    return [f"{how}: {awaiting(statements[int(number)])}" for number, how in (line.split(" ", 1) for line in lines)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build")
    parser.add_argument("--statements", type=int, default=3000)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--unguarded", action="store_true", help="see whether the compiler still needs the guard")
    options = parser.parse_args()
    print("seed", options.seed, flush=True)
    random.seed(options.seed)
    compiler = [os.environ.get("CXX", "g++"), "-std=c++23", "-Og", "-w", "-I" + os.path.dirname(os.path.abspath(__file__))]
    if not options.unguarded:
        compiler.append(f"-fplugin={os.path.abspath(options.build)}/tools/await_guard/await_guard.so")
    found, compared = [], 0
    with tempfile.TemporaryDirectory() as directory:
        for done in range(0, options.statements, 500):
            statements = {n + 1: statement() for n in range(min(500, options.statements - done))}
            found += faults(statements, compiler, directory + "/compare")
            compared += len(statements)
    print(*sorted(found, key=len)[:20], f"{compared} of {options.statements} compiled, {len(found)} of them wrongly", sep="\n")
    sys.exit(bool(found) or compared < options.statements / 2)


main()
