#!/usr/bin/env python3
"""cairn-deploy and the Helm chart recognize some answers of `cairn` by their words. Other words would break upgrades."""

import re

import tree

DEPLOY = "tools/deploy/cairn_deploy/"
POD = "packaging/helm/cairn/pod.py"
# The phrase, the source that writes it, and the scripts that read it. If the source also has the phrase in other
# strings, the last column has more words of the right one.
PHRASES = [
    ("(min-size)", "mds/ops/osd_maintenance.cc", [DEPLOY + "storage.py", POD], ""),
    ("its release applies commands differently", "mds/group/follower.cc", [DEPLOY + "metadata.py", POD], ""),
    ("etcd", "mds/group/etcd_arbiter.cc", [DEPLOY + "metadata.py", POD], " at "),
    ("unknown setting", "common/config/config.cc", [DEPLOY + "clients.py"], "; did you mean"),
    ("unknown setting", "common/config/config.cc", [DEPLOY + "clients.py"], "; see"),
]
ADVICE = "upgrades meet other releases, so keep the words, or let the readers accept both and update test/lint/phrases.py"


def writes(source, words):
    code = re.sub(r'"\s+"', "", tree.text(source))  # joins the parts of a string that has several lines
    return any(words in token for token in re.findall(r'''//.*|'(?:\\.|[^'\\])'|("(?:\\.|[^"\\\n])*")''', code))


def reads(script, phrase):
    """True if the script searches for the phrase, directly or through a constant."""
    text, literal = tree.text(script), re.escape(f'"{phrase}"')
    names = [literal, *re.findall(rf"(?m)^(\w+) = {literal}", text)]
    return re.search(rf"(?m)^[^#\n]*({'|'.join(names)}) (not )?in ", text)


problems = []
for phrase, source, readers, rest in PHRASES:
    if not writes(source, phrase + rest):
        problems.append(f'{source}: no string has "{phrase}{rest}", but "{phrase}" is read by {" and ".join(readers)}; {ADVICE}')
    problems += [f'{reader}: does not search for "{phrase}", which {source} writes; {ADVICE}'
                 for reader in readers if not reads(reader, phrase)]
tree.finish(sorted(set(problems)), "the scripts search for phrases that the programs write")
