#!/usr/bin/env python3
"""Keeps out the uses of co_await that GCC 16 miscompiles; see common/reactor/task.h.

The compiler, with tools/await_guard, must refuse each risky statement below, or compile it correctly.
usage: awaits.py COMPILER [ARGUMENT...]
"""
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import tree

PROGRAM = """
#include <coroutine>
#include <utility>
int evaluated = 0;
std::coroutine_handle<> waiting;
struct Task {
  struct promise_type {
    Task get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_value(bool) {}
    void unhandled_exception() {}
  };
};
struct Ready : std::suspend_never { bool await_resume() { return true; } };
struct Never : Ready { bool await_ready() { return ++evaluated; } };
struct Unwanted { int n = ++evaluated; ~Unwanted() {} };
[[gnu::noipa]] void aligned(void* p, unsigned long to) { evaluated += ((unsigned long)p & (to - 1)) != 0; }
struct alignas(4096) Page {};
Ready use(const Unwanted&) { return {}; }
struct Wait : Ready { bool await_ready() { return false; } void await_suspend(std::coroutine_handle<> h) { waiting = h; } };
struct Name { Name() = default; Name(Name&& o) { o.size = 0; } ~Name() { evaluated += self != this; } int size = 1; Name* self = this; };
struct Pair { int n; Ready other; };
Ready take(Name) { return {}; }
Ready hasOne(const Pair& p) { evaluated += p.n != 1; return {}; }
[[gnu::noipa]] int some() { return 77; }
[[gnu::noipa]] void resumeDeeper() { volatile char used[256] = {}; while (waiting) std::exchange(waiting, {}).resume(); (void)used; }
Task run(bool no) { %s; co_return true; }
int main() { run(false); resumeDeeper(); return evaluated; }
"""
ALLOWED = ["if (no && co_await Never()) co_return false",
           "auto done = no ? co_await use(Unwanted()) : co_await Ready()",
           "Name name; Pair p{name.size, take(std::move(name))}; co_await hasOne(p)",
           "Name name; auto done = no ? co_await take(std::move(name)) : co_await hasOne({name.size, {}})",
           "Name name; name.size = co_await take(std::move(name))"]
RISKY = ["co_return no && co_await Never()",
         "while (no && co_await Never()) break",
         "co_await (no ? use(Unwanted()) : Ready())",
         "char odd[2]; alignas(8) char a[9], b[9]; co_await Ready(); aligned(a, 8); aligned(b, 8); aligned(odd, 1)",
         "Page page; co_await Ready(); aligned(&page, 4096)",
         "[](Page page) -> Task { co_await Ready(); aligned(&page, 4096); co_return true; }({})",
         "Name name; co_await hasOne({name.size, take(std::move(name))})",
         "Name name; bool done = co_await hasOne({name.size, take(std::forward<Name>(name))}) && !no",
         "int n = some() << co_await Wait(); evaluated += n != 154",
         "struct { int n; bool done; Name last; } both{Name().size, co_await Wait(), {}}"]
# clang-format gives both ends of the loop the same indentation.
DO_LOOP = re.compile(r"(?ms)^( +)do \{$(?P<body>.*?)^\1\} while (?P<condition>[^;]*);")


def loop_heads(text: str) -> Iterator[tuple[int, str]]:
    """Yields the line of each `for`, and the text between its parentheses."""
    for loop in re.finditer(r"\bfor \(", text):
        depth = 1
        for bracket in re.compile(r"[()]").finditer(text, loop.end()):
            depth += 1 if bracket[0] == "(" else -1
            if depth == 0:
                yield text.count("\n", 0, loop.start()) + 1, text[loop.end():bracket.start()]
                break


faults = []
for path in tree.files(".cc", ".h"):
    text = tree.text(path)
    faults += [f"{path}:{line}: GCC miscompiles a co_await in the range of a for; use a variable"
               for line, head in loop_heads(text) if re.search(r"(?s) :\s.*co_await", head)]
    for loop in DO_LOOP.finditer(text):
        if "co_await" in loop["condition"] and re.search(r"\bcontinue;", loop["body"]):
            line = text.count("\n", 0, loop.start()) + 1
            faults.append(f"{path}:{line}: GCC miscompiles a continue in a do whose condition awaits; use an if")
with tempfile.TemporaryDirectory() as directory:
    for statement in ALLOWED + RISKY:
        built = subprocess.run([*sys.argv[1:], "-std=c++23", "-Og", "-xc++", "-", "-o", directory + "/run"],
                               input=PROGRAM % statement, text=True, capture_output=True, check=False)
        if built.returncode != 0:
            if statement in ALLOWED or "GCC would" not in built.stderr:
                faults.append(f"{statement}: does not compile:\n{built.stderr}")
        elif subprocess.run(directory + "/run", check=False).returncode != 0:
            faults.append(f"{statement}: is miscompiled; install GCC's headers for plugins, and set the build up again")
tree.finish(faults, "no known use of co_await is miscompiled")
