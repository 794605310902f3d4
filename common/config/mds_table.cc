// The settings of cairn-mds. See table_parts.h.
#include "common/config/table_parts.h"

namespace cairn {
namespace {

using namespace table_parts;

constexpr Setting kMds[] = {
    {"mds.data",
     "Directory of the namespace, the cluster map and the command log. One daemon at a time uses "
     "it.",
     Unit::kPath, ""},
    {"mds.listen", "Address and port where clients and OSDs are served.", Unit::kEndpoint,
     "0.0.0.0:7700"},
    {"mds.advertise",
     "Address that others use to reach this server, where it differs from mds.listen. "
     "Unset: mds.listen, or the host's name when that is 0.0.0.0.",
     Unit::kEndpoint, ""},
    {"mds.key",
     "File with the cluster's secret key. Both ends of every connection must prove that they have "
     "it. `cairn key new FILE` creates one; each machine of the cluster needs a copy. Unset: peers "
     "are not authenticated, and any program that reaches the port can read and change every file.",
     Unit::kPath, ""},
    {"mds.key_required",
     "Whether peers without the key are refused. Set it to false only while adding a key to a "
     "cluster that had none.",
     Unit::kBool, "true"},
    {"mds.disk_key",
     "File with the disk keys that encrypt the metadata, its dumps and the audit trail. "
     "Existing files are converted at the next start. See cairn-encryption(7). Unset: no "
     "encryption.",
     Unit::kPath, ""},
    {"mds.disk_key_command",
     "Shell command that prints the disk keys, instead of mds.disk_key. It runs once, at the "
     "start.",
     Unit::kText, ""},
    {"mds.metrics_listen", "Address and port of /metrics and /healthz. Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7701"},
    pollSetting("mds.poll"),
    liveSetting({"mds.log_level", "Lowest level of the messages that are logged.", Unit::kChoice,
                 "info", 0, 0, kLogLevels}),
    {"mds.create",
     "Whether a server that finds no metadata may create a new, empty filesystem. Set it to false "
     "once the cluster exists. An empty server can still join a group.",
     Unit::kBool, "true"},
    {"mds.replicas",
     "Number of copies of each chunk in the first pool, which is created with the cluster. "
     "Changing this setting later has no effect.",
     Unit::kCount, "3", 1, 7},
    {"mds.osd_lease",
     "How long an OSD may act on its cluster map after requesting it. The OSD renews the lease "
     "five times in this period. An OSD that is silent for 1.25 times this period is marked down, "
     "and other OSDs take its place. To shorten the lease, stop the OSDs and wait for the old "
     "period before the server starts with the new one.",
     Unit::kDuration, "1500ms", 500 * kMs, kMinute},
    {"mds.client_lease",
     "How long a client may act on its cluster map and its caches after requesting them. After "
     "that, the client waits until it reaches the server again. If a client is silent, other "
     "clients wait for it for 1.25 times this period.",
     Unit::kDuration, "5s", 500 * kMs, kMinute},
    liveSetting(
        {"mds.kept_leases",
         "How many files and directories all clients together may keep in their metadata caches "
         "while they do not use them. Each client gets an equal share, of at most 375,000. Each "
         "costs "
         "the server about 110 bytes of memory. See cairn-cache(7).",
         Unit::kCount, "2000000", 0, 1'000'000'000}),
    {"mds.kept_totals",
     "How many directories and hard links the server remembers for cairn du --fast. Each takes up "
     "to 250 bytes of memory, from its first count on. Further directories are counted anew for "
     "each request.",
     Unit::kCount, "1000000", 0, 1'000'000'000},
    liveSetting({"mds.osd_out_after",
                 "An OSD that has been down for this long is marked out, and its data is rebuilt "
                 "on other OSDs "
                 "from the remaining copies. It is marked in automatically when it returns. No OSD "
                 "is marked "
                 "out while more than two OSDs and more than a quarter of all OSDs are down, "
                 "because they may "
                 "all return. 0: never.",
                 Unit::kDuration, "10min", 0, 30 * 24 * kHour}),
    {"mds.session_timeout",
     "The session of a client that is silent for this long expires: its open files are released "
     "and its unflushed data is lost. See also mds.outage_timeout.",
     Unit::kDuration, "60s", 5 * kSecond, kHour},
    liveSetting({"mds.outage_timeout",
                 "How long a client that is cut off or paused keeps its session, if no other "
                 "client needs its "
                 "files or locks. If only mds.session_timeout is set, that value applies. See "
                 "cairn-outages(7).",
                 Unit::kDuration, "10min", 0, 7 * 24 * kHour}),
    liveSetting({"mds.outage_grace",
                 "How long a client that is cut off or paused keeps its session, even if other "
                 "clients wait for "
                 "its files or locks. They always wait for 1.25 times mds.client_lease. See "
                 "cairn-outages(7).",
                 Unit::kDuration, "0s", 0, kHour}),
    {"mds.group",
     "Makes this server a member of a group that survives the loss of a server; see "
     "cairn-mds-group(7). A name for the group's record in etcd, the same on all members. Members "
     "on one machine may name a file by its absolute path instead. Unset: a single server.",
     Unit::kText, ""},
    {"mds.group_timeout",
     "How long the leader of a group waits for a member. A member takes over from a leader that "
     "is silent for 1.4 times as long.",
     Unit::kDuration, "500ms", 100 * kMs, 60'000 * kMs},
    {"mds.preferred",
     "This member of a group should lead, for example because it is near the clients. A leader "
     "without this setting hands over to it; see cairn-mds-group(7).",
     Unit::kBool, "false"},
    {"mds.etcd", "URLs of the etcd that holds the group's record, separated by commas.",
     Unit::kText, "http://127.0.0.1:2379"},
    {"mds.etcd_ca", "Certificate that verifies an https etcd. Unset: those of the system.",
     Unit::kPath, ""},
    {"mds.etcd_cert", "Client certificate for an https etcd.", Unit::kPath, ""},
    {"mds.etcd_key", "Private key of mds.etcd_cert.", Unit::kPath, ""},
    {"mds.log_bytes",
     "Size of the command log, preallocated and recycled. Set when the log is created.",
     Unit::kBytes, "256MiB", 16 * kMi, 64 * kGi},
    {"mds.cache_bytes", "Memory for the blocks of the metadata store.", Unit::kBytes, "256MiB",
     8 * kMi, 1 * kTi},
    {"mds.reserve",
     "Free space kept on the file system of mds.data for the metadata store. With less free space, "
     "no new files can be created; removals still work. The store needs up to 512MiB to compact "
     "itself, and the server exits if the disk is full. So set 512MiB if the directory meta or "
     "meta-b in mds.data is larger than 64MiB.",
     Unit::kBytes, "128MiB", 16 * kMi, 1 * kTi},
    {"mds.backup",
     "Directory for backups of the metadata, preferably on another disk. Unset: the directory "
     "backup in "
     "mds.data.",
     Unit::kPath, ""},
    // Not live: with a short interval, new dumps would displace all of the last day's.
    {"mds.backup_interval",
     "Time between automatic metadata dumps, counted from the newest dump. Each dump also reads "
     "and verifies every record. 0: no automatic dumps, and no backup of changes.",
     Unit::kDuration, "1h", 0, 30 * 24 * kHour},
    {"mds.backup_bytes",
     "Space for all metadata dumps. The server keeps 24 dumps, and one a day for 7 days. If they "
     "need more space, the oldest are deleted first; the newest is always kept.",
     Unit::kBytes, "10GiB", 0, 1024 * kTi},
    liveSetting(
        {"mds.backup_max_lag",
         "An alert begins if no `cairn mds backup --follow` has been up to date for this long. "
         "0: no alert. If this is not set, the first such copy makes the cluster store 15min.",
         Unit::kDuration, "0s", 0, 30 * 24 * kHour}),
    {"mds.audit", "Whether changes are recorded in the audit trail; see cairn-audit(7).",
     Unit::kBool, "true"},
    {"mds.audit_space", "Space for the audit trail, in the directory audit in mds.data.",
     Unit::kBytes, "10GiB", kMi / 16, kTi / 4},
    {"mds.audit_keep", "How long records of the audit trail are kept.", Unit::kDuration, "400d",
     kHour, 36500 * 24 * kHour},
    {"mds.audit_full",
     "When mds.audit_space is used up: drop the oldest records, or refuse changes with ENOSPC.",
     Unit::kChoice, "drop", 0, 0, "drop|refuse"},
    {"mds.audit_forward",
     "Where each audit record is also sent as a JSON line: syslog://HOST:PORT (TCP), or a file.",
     Unit::kPathOrUrl, ""},
    {"mds.watch_role",
     "The weakest role whose keys may run cairn watch. Such a key also learns the names of removed "
     "files, as far back as the audit trail goes.",
     Unit::kChoice, "admin", 0, 0, "admin|mount|read-only"},
    {"mds.stop_timeout",
     "If a shutdown takes this long, for example because the disk of mds.backup hangs, the server "
     "exits at once with status 1. No acknowledged change is lost.",
     Unit::kDuration, "30s", kSecond, kHour},
    {"mds.gc_interval", "How often deleted chunks are handed to the OSDs to be freed.",
     Unit::kDuration, "1s", 10 * kMs, kHour},
};

}  // namespace

std::span<const Setting> mdsSettings() {
  return kMds;
}

}  // namespace cairn
