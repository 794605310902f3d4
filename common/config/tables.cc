// Every setting of every program: the single source of what is accepted, of its bounds and default,
// and of cairn.conf(5). To add a setting, add a line; the man page and its test follow.
//
// Descriptions are whole sentences without the unit or the bounds: the page prints those itself.
#include "common/config/config.h"

namespace cairn {
namespace {

constexpr int64_t kMs = 1'000'000;  // kDuration bounds are in nanoseconds
constexpr int64_t kSecond = 1'000 * kMs;
constexpr int64_t kMinute = 60 * kSecond;
constexpr int64_t kHour = 60 * kMinute;
constexpr int64_t kMi = kMiB;  // kBytes bounds
constexpr int64_t kGi = kGiB;
constexpr int64_t kTi = 1024 * kGi;

constexpr std::string_view kLogLevels = "debug|info|warning|error";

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
     "File with the cluster's secret key, which both ends of every connection then prove. `cairn "
     "key "
     "new FILE` makes one; each machine of the cluster has a copy. Unset: nothing is proven, and "
     "whoever reaches the port can read and change every file.",
     Unit::kPath, ""},
    {"mds.key_required",
     "Whether peers without the key are refused. False only while a cluster that had no key gets "
     "one.",
     Unit::kBool, "true"},
    {"mds.metrics_listen", "Address and port of /metrics and /healthz. Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7701"},
    {"mds.log_level", "The least important messages that are logged.", Unit::kChoice, "info", 0, 0,
     kLogLevels},
    {"mds.replicas",
     "Copies kept of each chunk of the first pool, which is made with the cluster. Later changes "
     "of this setting change nothing.",
     Unit::kCount, "3", 1, 7},
    {"mds.osd_lease",
     "For so long an OSD may act on its map after asking for it. One that has not been heard for "
     "this long and a quarter is called down, and others take its place. It is renewed five times "
     "in that time. Stop the OSDs for the old time before the server starts with a shorter one.",
     Unit::kDuration, "1500ms", 500 * kMs, kMinute},
    {"mds.client_lease",
     "For so long a client may act on its map and its caches after asking for them. It waits for a "
     "server that is away; others wait for it so long, and a quarter, if it is silent.",
     Unit::kDuration, "5s", 500 * kMs, kMinute},
    {"mds.osd_out_after",
     "An OSD that has been down for this long is put out: others get what it held, from the copies "
     "that are left. It comes in again by itself. Nobody is put out while more than two OSDs and "
     "more than a quarter of all are down: they may all come back. 0: never.",
     Unit::kDuration, "10min", 0, 30 * 24 * kHour},
    {"mds.session_timeout",
     "A client that has not been heard for this long is ended: its open files are released "
     "and what it had not flushed is lost.",
     Unit::kDuration, "60s", 5 * kSecond, kHour},
    {"mds.log_bytes", "Size of the command log, preallocated and recycled.", Unit::kBytes, "256MiB",
     16 * kMi, 64 * kGi},
    {"mds.cache_bytes", "Memory for the blocks of the metadata store.", Unit::kBytes, "256MiB",
     8 * kMi, 1 * kTi},
    {"mds.reserve",
     "Free space on the file system of mds.data below which nothing new is made (removals go on), "
     "so that the metadata store itself always finds room.",
     Unit::kBytes, "128MiB", 16 * kMi, 1 * kTi},
    {"mds.backup",
     "Directory of the dumps of the metadata. Unset: the directory backup in mds.data. Another "
     "disk "
     "is better.",
     Unit::kPath, ""},
    {"mds.backup_interval",
     "How old the newest dump of the metadata gets before the next is made. Each dump also reads "
     "and "
     "verifies every record. 0: none is made by itself.",
     Unit::kDuration, "1h", 0, 30 * 24 * kHour},
    {"mds.backup_bytes",
     "Space for all dumps of the metadata: 24 of them and one a day for 7 days. The oldest go "
     "first, "
     "the newest stays.",
     Unit::kBytes, "10GiB", 0, 1024 * kTi},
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
     Unit::kText, ""},
    {"mds.gc_interval", "How often deleted chunks are handed to the OSDs to be freed.",
     Unit::kDuration, "1s", 10 * kMs, kHour},
};

constexpr Setting kOsd[] = {
    {"osd.data",
     "Directory of the store: its metadata and, without osd.device, its data. One daemon at a time "
     "uses it.",
     Unit::kPath, ""},
    {"osd.device",
     "Raw block device that holds the data. All of it is used. Unset: a file in osd.data.",
     Unit::kPath, ""},
    {"osd.replace",
     "Whether an OSD that finds no store in osd.data makes one although another OSD of the cluster "
     "had its address: its disk may only not be mounted. never: an administrator removes the other "
     "one first (cairn osd rm). spared: if other OSDs have all of its data.",
     Unit::kChoice, "never", 0, 0, "never|spared|always"},
    {"osd.size",
     "Size of the store's file when there is no osd.device. It is preallocated when the store is "
     "made.",
     Unit::kBytes, "16GiB", 64 * kMi, 1024 * kTi},
    {"osd.listen",
     "Address and port where clients and other OSDs are served. Each OSD of a host needs its own "
     "port.",
     Unit::kEndpoint, "0.0.0.0:7800"},
    {"osd.advertise",
     "Address that others use to reach this OSD, where it differs from osd.listen. "
     "Unset: osd.listen, or, when that is 0.0.0.0, the host's name or an address of the host, "
     "whichever the metadata server reaches.",
     Unit::kEndpoint, ""},
    {"osd.mds", "Addresses of the metadata servers.", Unit::kEndpoints, "127.0.0.1:7700"},
    {"osd.key",
     "File with the cluster's secret key, which both ends of every connection then prove. `cairn "
     "key "
     "new FILE` makes one; each machine of the cluster has a copy. Unset: the file that the "
     "metadata server names.",
     Unit::kPath, ""},
    {"osd.key_required",
     "Whether peers without the key are refused. False only while a cluster that had no key gets "
     "one.",
     Unit::kBool, "true"},
    {"osd.metrics_listen",
     "Address and port of /metrics and /healthz. Each OSD of a host needs its own port. "
     "Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7900"},
    {"osd.log_level", "The least important messages that are logged.", Unit::kChoice, "info", 0, 0,
     kLogLevels},
    {"osd.class", "Kind of the device, which pools can ask for.", Unit::kChoice, "ssd", 0, 0,
     "ssd|hdd"},
    {"osd.host", "Name of the host as a failure domain. Unset: the host's own name.", Unit::kText,
     ""},
    {"osd.rack", "Name of the rack as a failure domain.", Unit::kText, ""},
    {"osd.wal_bytes",
     "Size of the write-ahead log for small writes, preallocated and recycled. Set when the store "
     "is made.",
     Unit::kBytes, "256MiB", 16 * kMi, 64 * kGi},
    {"osd.cache_bytes", "Memory for the blocks of the store's metadata.", Unit::kBytes, "256MiB",
     8 * kMi, 1 * kTi},
    {"osd.disk_patience",
     "A disk that has kept operations waiting for so long, of the last seconds, and done next to "
     "nothing, is not fit: others take over if they can, until it has proved itself.",
     Unit::kDuration, "1500ms", kSecond, kHour},
    {"osd.scrub_interval",
     "How often the copies of each placement group that this OSD leads are compared by chunks and "
     "versions. 0: only when asked (cairn scrub start).",
     Unit::kDuration, "24h", 0, 365 * 24 * kHour},
    {"osd.deep_scrub_interval",
     "How often every block of them is read, verified and compared, and mended where it must be.",
     Unit::kDuration, "168h", 0, 365 * 24 * kHour},
    {"osd.reserve",
     "Free space that user data may not take, so that deletes and metadata always find room.",
     Unit::kBytes, "64MiB", 4 * kMi, 1 * kTi},
};

constexpr Setting kClient[] = {
    {"client.cache_bytes", "Memory for file data that was read or written.", Unit::kBytes, "256MiB",
     16 * kMi, 1 * kTi},
    {"client.write_buffer_bytes",
     "Unflushed data a mount may hold. Writers wait once it is reached.", Unit::kBytes, "128MiB",
     4 * kMi, 64 * kGi},
    {"client.flush_age",
     "Written data is sent to the OSDs at the latest after this time, even without fsync or close, "
     "and that of a file to which nothing is written any more after a sixth of it.",
     Unit::kDuration, "3s", 10 * kMs, 10 * kMinute},
    {"client.readahead_bytes",
     "How far ahead of a sequential reader data is fetched. 0: not at all.", Unit::kBytes, "16MiB",
     0, 1 * kGi},
    {"client.request_timeout",
     "How long an operation waits for servers that are away before it fails with an error. 0: for "
     "as long as they are.",
     Unit::kDuration, "0s", 0, 24 * kHour},
    {"client.key",
     "File with the cluster's secret key, which both ends of every connection then prove. `cairn "
     "key "
     "new FILE` makes one; each machine of the cluster has a copy. Unset: the file that the "
     "metadata server names, if root or the caller owns it.",
     Unit::kPath, ""},
    {"client.log_level", "The least important messages that are logged.", Unit::kChoice, "info", 0,
     0, kLogLevels},
};

constexpr Setting kNbd[] = {
    {"nbd.mds", "Addresses of the metadata servers.", Unit::kEndpoints, "127.0.0.1:7700"},
    {"nbd.key",
     "File with the cluster's secret key, which both ends of every connection then prove. `cairn "
     "key "
     "new FILE` makes one; each machine of the cluster has a copy. Unset: the file that the "
     "metadata server names.",
     Unit::kPath, ""},
    {"nbd.key_required",
     "Whether peers without the key are refused. False only while a cluster that had no key gets "
     "one.",
     Unit::kBool, "true"},
    {"nbd.file", "The file that is served, as a path in the cluster: /.volumes/NAME for a volume.",
     Unit::kText, ""},
    {"nbd.name", "Name of the export. Unset: the last part of nbd.file.", Unit::kText, ""},
    {"nbd.socket",
     "Unix socket on which clients are served. Not used when the service manager hands over a "
     "socket.",
     Unit::kPath, ""},
    {"nbd.listen",
     "Address and port where clients are served instead, of this machine only: every user of it "
     "can read and write the volume then.",
     Unit::kEndpoint, ""},
    {"nbd.read_only", "Clients cannot change the volume. Several hosts may have it so.",
     Unit::kBool, "false"},
    {"nbd.shared",
     "Several hosts may have the volume at once, for the live migration of a guest. That only one "
     "writes is the guest's part.",
     Unit::kBool, "false"},
    {"nbd.machine",
     "Id under which this machine is remembered as the last that could write to the volume. Unset: "
     "that of /etc/machine-id.",
     Unit::kText, ""},
    {"nbd.cache_bytes", "Memory for data that was read or is read ahead.", Unit::kBytes, "64MiB",
     16 * kMi, 1 * kTi},
    {"nbd.readahead_bytes", "How far ahead of a sequential reader data is fetched. 0: not at all.",
     Unit::kBytes, "16MiB", 0, 1 * kGi},
    {"nbd.metrics_listen",
     "Address and port of /metrics and /healthz. Each volume of a host needs its own port. Empty: "
     "none.",
     Unit::kEndpoint, ""},
    {"nbd.log_level", "The least important messages that are logged.", Unit::kChoice, "info", 0, 0,
     kLogLevels},
};

constexpr Setting kTierd[] = {
    {"tierd.mds", "Addresses of the metadata servers.", Unit::kEndpoints, "127.0.0.1:7700"},
    {"tierd.key",
     "File with the cluster's secret key, as client.key. Unset: the file that the metadata server "
     "names, if root or the user of the daemon owns it.",
     Unit::kPath, ""},
    {"tierd.key_required",
     "Whether servers without the key are refused. False only while a cluster that had no key gets "
     "one.",
     Unit::kBool, "true"},
    {"tierd.interval",
     "Time between two looks for changed directories. A file that comes due, a new rule and a pool "
     "above its high mark are noticed earlier.",
     Unit::kDuration, "10s", kSecond, 24 * kHour},
    {"tierd.share",
     "Per cent of the time in which data moves while clients are busy. 100: moves never rest.",
     Unit::kCount, "10", 1, 100},
    {"tierd.while_exists",
     "The daemon ends when this file is removed. An embedded cluster names its own, so that the "
     "daemon does not outlive it.",
     Unit::kPath, ""},
    {"tierd.metrics_listen", "Address and port of /metrics and /healthz. Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7721"},
    {"tierd.log_level", "The least important messages that are logged.", Unit::kChoice, "info", 0,
     0, kLogLevels},
};

constexpr Setting kGateway[] = {
    {"gateway.mds", "Addresses of the metadata servers.", Unit::kEndpoints, ""},
    {"gateway.listen",
     "Address and port where HTTP is served. Only an address of the machine itself is taken.",
     Unit::kEndpoint, "127.0.0.1:7710"},
    {"gateway.views",
     "The views that are served, as NAME=PATH[,NAME=PATH...]: the name in the URL, and the path "
     "from the root of the filesystem.",
     Unit::kText, ""},
    {"gateway.redis_views",
     "The key-value views that Redis clients get as databases 0, 1 and so on, as PATH[,PATH...] "
     "from the root of the filesystem. Unset: the Redis protocol is not served.",
     Unit::kText, ""},
    {"gateway.redis_listen",
     "Address and port for Redis clients. Only an address of the machine itself is taken.",
     Unit::kEndpoint, "127.0.0.1:6379"},
    {"gateway.token",
     "File with the token that every request has to carry. The first start makes it, readable for "
     "the user of the gateway alone.",
     Unit::kPath, ""},
    {"gateway.key",
     "File with the cluster's secret key, as client.key. Unset: the file that the metadata server "
     "names, if root or the user of the gateway owns it.",
     Unit::kPath, ""},
    {"gateway.key_required",
     "Whether servers without the key are refused. False only while a cluster that had no key gets "
     "one.",
     Unit::kBool, "true"},
    {"gateway.metrics_listen", "Address and port of /metrics and /healthz. Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7711"},
    {"gateway.log_level", "The least important messages that are logged.", Unit::kChoice, "info", 0,
     0, kLogLevels},
};

}  // namespace

std::span<const Setting> nbdSettings() {
  return kNbd;
}
std::span<const Setting> mdsSettings() {
  return kMds;
}
std::span<const Setting> osdSettings() {
  return kOsd;
}
std::span<const Setting> clientSettings() {
  return kClient;
}
std::span<const Setting> tierdSettings() {
  return kTierd;
}
std::span<const Setting> gatewaySettings() {
  return kGateway;
}

}  // namespace cairn
