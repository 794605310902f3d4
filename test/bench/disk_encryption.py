#!/usr/bin/env python3
"""A cluster with encryption at rest beside one without.

usage: test/bench/disk_encryption.py BUILD-DIR [OPTION of mounts.py ...]
"""
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../system"))
from harness import Cluster  # noqa: E402

plain, encrypted = (Cluster(name, osds=3, replicas=2, osd_size="3GiB") for name in ("disks-plain", "disks-encrypted"))
encrypted.cairn("key", "new", "--disk", f"{encrypted.root}/disk.key")
encrypted.options += ["--disk-key", f"{encrypted.root}/disk.key"]
with plain, encrypted:
    subprocess.run([f"{HERE}/mounts.py", f"plain={plain.mount}", f"encrypted={encrypted.mount}", *sys.argv[2:]], check=True)
