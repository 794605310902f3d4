#!/usr/bin/env python3
"""OSDs die, stop, are lost with all they had, and lie: what is mounted goes on, nothing is wrong, and the cluster heals itself."""
import signal

from harness import DEFAULT_SETTINGS, LONG, Cluster, say
from osd_failures import Failures

with Cluster("osd_failure", settings=DEFAULT_SETTINGS) as c:
    osds = Failures(c, c.mount, "default")
    osds.fail_and_return(["osd2"], signal.SIGKILL)
    osds.fail_and_return(["osd1"], signal.SIGSTOP)
    if LONG:
        osds.fail_and_return(["osd3"], signal.SIGKILL)
    osds.all_at_once()
    osds.flipped_bytes("osd2")
    osds.beyond_repair()
    osds.lost("osd3")
    osds.does_not_start("osd2")
    c.down()
    c.check_stores()
say("OSDs failed in every way, and nobody noticed but the administrator")
