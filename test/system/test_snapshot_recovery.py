#!/usr/bin/env python3
"""Snapshots keep their moments, and share their blocks, when OSDs are replaced and groups move."""
from harness import Cluster
from snapshot_history import History

with Cluster("snapshot_recovery", osds=3, replicas=2) as c:
    History(c, mib=2).run(6)
