#!/usr/bin/env python3
"""The cost of checks and permits: mounts with a realm's key and a user key, beside a mount with the cluster's key.

usage: test/bench/realms.py BUILD-DIR [OPTION of mounts.py ...]
"""
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../system"))
from harness import Cluster  # noqa: E402
from view_tools import another_mount  # noqa: E402

with Cluster("realms-bench", replicas=2) as c:
    for name in ("plain", "realm"):
        os.mkdir(f"{c.mount}/{name}")
    c.admin("key", "create", "tenant", f"{c.root}/tenant.key", "--dir", "/realm")
    home = "teams/red/user"
    os.makedirs(f"{c.mount}/{home}")
    os.chown(f"{c.mount}/{home}", 1000, 1000)
    c.admin("key", "create", "user", f"{c.root}/user.key", "--user", "1000", "--groups", "1000", "--dir", f"/{home}")
    with (another_mount(c, "a") as plain, another_mount(c, "b", "-o", f"key={c.root}/tenant.key") as realm,
          another_mount(c, "c", "-o", f"key={c.root}/user.key") as user):
        subprocess.run([f"{HERE}/mounts.py", f"plain={plain}/plain", f"realm={realm}", f"user={user}", "--only=rand,small",
                        "--mib=128", "--files=2000", "--rounds=3", *sys.argv[2:]], check=True)
