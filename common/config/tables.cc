// Every setting of every program: the single source of what is accepted, of its bounds and default,
// and of cairn.conf(5). To add a setting, add a line; the man page and its test follow.
// The OSD's table is in osd_table.cc.
//
// Descriptions are whole sentences without the unit or the bounds: the page prints those itself.
#include "common/config/table_parts.h"

namespace cairn {
namespace {

using namespace table_parts;

constexpr Setting readLimitSetting(std::string_view name) {
  return {name,
          "Bytes a second that may be read from the OSDs, at least 64KiB; see cairn-limits(7). 0: "
          "no limit.",
          Unit::kBytes,
          "0",
          0,
          kTi};
}

constexpr Setting writeLimitSetting(std::string_view name) {
  return {name,
          "Bytes a second that may be written to the OSDs, at least 64KiB. 0: no limit.",
          Unit::kBytes,
          "0",
          0,
          kTi};
}

constexpr Setting iopsLimitSetting(std::string_view name) {
  return {name,
          "Requests a second that may be sent to the OSDs. 0: no limit.",
          Unit::kCount,
          "0",
          0,
          1'000'000'000};
}

constexpr Setting readNearSetting(std::string_view name) {
  return {name,
          "Where this client is, so that it can read from the nearest copy: auto (this host), "
          "host:NAME or rack:NAME; see mount.cairn(8). off: all data comes from the primaries.",
          Unit::kText, "off"};
}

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
     "Free space kept on the file system of mds.data, so that the metadata store always has room. "
     "With less free space, no new files can be created; removals still work.",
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

constexpr Setting kClient[] = {
    {"client.metadata_cache",
     "Memory for the names and attributes of files that were used in the last hour; about 1 KiB "
     "for each file. The cache is never stale. With 0, it holds only the last few seconds, and "
     "reads no directory ahead. See cairn-cache(7).",
     Unit::kBytes, "128MiB", 0, 64 * kGiB},
    {"client.cache_bytes",
     "Memory for file data that was read or is read ahead. With more, one reader uses more disks "
     "at once; see cairn-speed(7).",
     Unit::kBytes, "256MiB", 16 * kMi, 1 * kTi},
    {"client.disk_cache",
     "Directory on a local disk in which a mount keeps file data that it has read; see "
     "cairn-cache(7). Each mount needs its own. Unset: no disk cache.",
     Unit::kPath, ""},
    {"client.disk_cache_bytes",
     "Size of the disk cache. The space is reserved at once. A new size empties the cache.",
     Unit::kBytes, "10GiB", 64 * kMi, 8 * kTi},
    {"client.disk_cache_key",
     "File with the disk key that encrypts the disk cache; see cairn-cache(7). A new key empties "
     "the cache. Unset: no encryption.",
     Unit::kPath, ""},
    {"client.write_buffer_bytes",
     "Unflushed data a mount may hold. Writers wait once it is reached.", Unit::kBytes, "128MiB",
     4 * kMi, 64 * kGi},
    {"client.flush_age",
     "Longest time before written data is sent to the OSDs, even without fsync or close. The data "
     "of a file that is no longer being written is sent after a sixth of this time.",
     Unit::kDuration, "3s", 10 * kMs, 10 * kMinute},
    {"client.readahead_bytes",
     "How far ahead of a sequential reader data is fetched. 0: not at all; a program that reads "
     "the files of a directory in turn then gets no files fetched ahead either. With at least "
     "16MiB, a waiting reader also fetches from later chunks; see cairn-speed(7).",
     Unit::kBytes, "16MiB", 0, 1 * kGi},
    readNearSetting("client.read_near"),
    liveSetting(readLimitSetting("client.read_limit")),
    liveSetting(writeLimitSetting("client.write_limit")),
    liveSetting(iopsLimitSetting("client.iops_limit")),
    liveSetting({"client.metadata_limit",
                 "Lookups, listings, opens and changes a second that may be sent to the metadata "
                 "server. 0: no limit.",
                 Unit::kCount, "0", 0, 1'000'000'000}),
    {"client.request_timeout",
     "How long an operation waits for unreachable servers before it fails with an error. 0: no "
     "limit.",
     Unit::kDuration, "0s", 0, 24 * kHour},
    {"client.key",
     "File with the cluster's secret key. Both ends of every connection must prove that they have "
     "it. `cairn key new FILE` creates one; each machine of the cluster needs a copy. Unset: the "
     "file that the metadata server names, if root or the caller owns it.",
     Unit::kPath, ""},
    pollSetting("client.poll"),
    {"client.metrics_listen",
     "Address and port of a mount's /metrics and /healthz; see cairn-monitoring(7). Each mount of "
     "a host needs its own port. Empty: none.",
     Unit::kEndpoint, ""},
    {"client.log_level", "Lowest level of the messages that are logged.", Unit::kChoice, "info", 0,
     0, kLogLevels},
};

constexpr Setting kNbd[] = {
    {"nbd.mds", "Addresses of the metadata servers.", Unit::kEndpoints, "127.0.0.1:7700"},
    {"nbd.key",
     "File with the cluster's secret key. Both ends of every connection must prove that they have "
     "it. `cairn key new FILE` creates one; each machine of the cluster needs a copy. Unset: the "
     "file that the metadata server names.",
     Unit::kPath, ""},
    {"nbd.key_required",
     "Whether peers without the key are refused. Set it to false only while adding a key to a "
     "cluster that had none.",
     Unit::kBool, "true"},
    {"nbd.file", "The file that is served, as a path in the cluster: /.volumes/NAME for a volume.",
     Unit::kText, ""},
    {"nbd.name", "Name of the export. Unset: the last part of nbd.file.", Unit::kText, ""},
    {"nbd.protocol",
     "How clients reach the volume. With vhost-user, one QEMU on this machine shares its guest's "
     "memory with the daemon, which is faster. With nvme-tcp, other machines see an NVMe disk.",
     Unit::kChoice, "nbd", 0, 0, "nbd|vhost-user|nvme-tcp"},
    {"nbd.socket",
     "Unix socket on which clients are served. Not used when the service manager hands over a "
     "socket.",
     Unit::kPath, ""},
    {"nbd.socket_group",
     "Group whose members may use nbd.socket too, such as that of libvirt's QEMU. They can then "
     "read and write the volume. Unset: only the daemon's user may.",
     Unit::kText, ""},
    {"nbd.listen",
     "Address and port where clients are served instead of on the socket. By default it must be a "
     "loopback address, and every user of the machine can read and write the volume. TLS, "
     "nbd.nvme_secrets and nbd.nvme_networks allow other addresses.",
     Unit::kEndpoint, ""},
    {"nbd.tls_psk",
     "File with lines USER:KEY, as psktool(1) writes them. Clients must use TLS, and have one of "
     "these keys.",
     Unit::kPath, ""},
    {"nbd.tls_certificates",
     "Directory with ca-cert.pem, server-cert.pem, server-key.pem and optionally ca-crl.pem. "
     "Clients must use TLS, and show a certificate of that authority.",
     Unit::kPath, ""},
    {"nbd.nvme_secrets",
     "File with one secret of DH-HMAC-CHAP a line. NVMe hosts must prove one of them. See "
     "cairn-nvme(7).",
     Unit::kPath, ""},
    {"nbd.nvme_networks",
     "Networks or addresses from which NVMe hosts may connect, with commas between them. Unset: "
     "any.",
     Unit::kText, ""},
    {"nbd.read_only",
     "Clients cannot change the volume. Several hosts may export it read-only at once.",
     Unit::kBool, "false"},
    {"nbd.shared",
     "Several hosts may export the volume at once, for the live migration of a guest. The guest "
     "must ensure that only one of them writes.",
     Unit::kBool, "false"},
    {"nbd.machine",
     "Id that is recorded to identify this machine as the last one with write access to the "
     "volume. Unset: the id in /etc/machine-id.",
     Unit::kText, ""},
    {"nbd.cache_bytes", "Memory for data that was read or is read ahead.", Unit::kBytes, "64MiB",
     16 * kMi, 1 * kTi},
    {"nbd.readahead_bytes", "How far ahead of a sequential reader data is fetched. 0: not at all.",
     Unit::kBytes, "16MiB", 0, 1 * kGi},
    readNearSetting("nbd.read_near"),
    readLimitSetting("nbd.read_limit"),
    writeLimitSetting("nbd.write_limit"),
    iopsLimitSetting("nbd.iops_limit"),
    pollSetting("nbd.poll"),
    {"nbd.metrics_listen",
     "Address and port of /metrics and /healthz. Each volume of a host needs its own port. Empty: "
     "none.",
     Unit::kEndpoint, ""},
    {"nbd.log_level", "Lowest level of the messages that are logged.", Unit::kChoice, "info", 0, 0,
     kLogLevels},
};

constexpr Setting kTierd[] = {
    {"tierd.mds", "Addresses of the metadata servers.", Unit::kEndpoints, "127.0.0.1:7700"},
    {"tierd.key",
     "File with the cluster's secret key, as client.key. Unset: the file that the metadata server "
     "names, if root or the user of the daemon owns it.",
     Unit::kPath, ""},
    {"tierd.key_required",
     "Whether servers without the key are refused. Set it to false only while adding a key to a "
     "cluster that had none.",
     Unit::kBool, "true"},
    {"tierd.interval",
     "Time between two scans for changed directories. A file that becomes due, a new rule and a "
     "pool above its high mark are noticed earlier.",
     Unit::kDuration, "10s", kSecond, 24 * kHour},
    {"tierd.share",
     "Percentage of the time in which data is moved while clients are busy. 100: moves never "
     "pause.",
     Unit::kCount, "10", 1, 100},
    {"tierd.while_exists",
     "The daemon exits when this file is removed. An embedded cluster names one of its own files "
     "here, so that the daemon does not outlive the cluster.",
     Unit::kPath, ""},
    {"tierd.metrics_listen", "Address and port of /metrics and /healthz. Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7721"},
    {"tierd.log_level", "Lowest level of the messages that are logged.", Unit::kChoice, "info", 0,
     0, kLogLevels},
};

constexpr Setting kGateway[] = {
    {"gateway.mds", "Addresses of the metadata servers.", Unit::kEndpoints, ""},
    {"gateway.listen",
     "Address and port where HTTP is served. The address must be local to this machine.",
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
     "Address and port for Redis clients. The address must be local to this machine.",
     Unit::kEndpoint, "127.0.0.1:6379"},
    {"gateway.token",
     "File with the token that every request for a view has to carry. The gateway creates it at "
     "its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.s3_root",
     "The directory whose subdirectories S3 clients get as buckets, as a path from the root of the "
     "filesystem. Unset: S3 is not served.",
     Unit::kText, ""},
    {"gateway.s3_listen",
     "Address and port for S3 clients. An address that other machines can reach needs "
     "gateway.s3_certificate.",
     Unit::kEndpoint, "127.0.0.1:7712"},
    {"gateway.s3_domain",
     "The gateway's host name, such as s3.example.org. Clients may then also name a bucket as "
     "BUCKET.s3.example.org. Unset: the bucket is always in the path.",
     Unit::kText, ""},
    {"gateway.s3_keys",
     "File with the access keys and roles of S3 clients: see cairn-s3-access(7). The gateway "
     "creates it "
     "with one key at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.s3_certificate",
     "PEM file with the gateway's TLS certificate, followed by those of its issuers. Unset: S3 is "
     "served without TLS.",
     Unit::kPath, ""},
    {"gateway.s3_private_key", "PEM file with the private key of gateway.s3_certificate.",
     Unit::kPath, ""},
    {"gateway.s3_storage_classes",
     "The pools of S3's storage classes, as CLASS=POOL[,CLASS=POOL...], the coldest last: see "
     "cairn-s3(7). Unset: the only class is STANDARD.",
     Unit::kText, ""},
    {"gateway.s3_assume_encrypted",
     "Declares that the servers encrypt at rest, where the gateway cannot check that: see "
     "cairn-s3(7). If this is wrong, S3 clients are told that plain data is encrypted.",
     Unit::kBool, "false"},
    {"gateway.s3_share_parts",
     "Stores the parts of new multipart uploads so that completion need not copy them. Turn it off "
     "while gateways without this setting serve the same clients: see cairn-s3(7).",
     Unit::kBool, "true"},
    {"gateway.s3_lifecycle_interval",
     "The pause between two passes over the lifecycle rules of all buckets. 0: this gateway "
     "applies no rules.",
     Unit::kDuration, "6h", 0, 168 * kHour},
    {"gateway.website_listen",
     "Address and port for the visitors of the buckets' websites: see cairn-s3-website(7). Unset: "
     "websites are not served.",
     Unit::kEndpoint, ""},
    {"gateway.website_domain",
     "A domain such as sites.example.org. The host BUCKET.sites.example.org then shows the website "
     "of that bucket. Any other host needs a bucket with the whole name of the host.",
     Unit::kText, ""},
    {"gateway.website_certificate",
     "PEM file with the TLS certificate for all websites, followed by those of its issuers. Unset: "
     "websites are served without TLS.",
     Unit::kPath, ""},
    {"gateway.website_private_key", "PEM file with the private key of gateway.website_certificate.",
     Unit::kPath, ""},
    {"gateway.dav_root",
     "The directory that WebDAV clients get, as a path from the root of the filesystem. Unset: "
     "WebDAV is not served.",
     Unit::kText, ""},
    {"gateway.dav_listen",
     "Address and port for WebDAV clients. An address that other machines can reach needs "
     "gateway.dav_certificate.",
     Unit::kEndpoint, "127.0.0.1:7713"},
    {"gateway.dav_users",
     "File with the names and passwords of WebDAV users: see cairn-webdav(7). The gateway creates "
     "it with one user at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.dav_certificate",
     "PEM file with the gateway's TLS certificate, followed by those of its issuers. Unset: WebDAV "
     "is served without TLS.",
     Unit::kPath, ""},
    {"gateway.dav_private_key", "PEM file with the private key of gateway.dav_certificate.",
     Unit::kPath, ""},
    {"gateway.hdfs_root",
     "The directory that Hadoop's clients get, as a path from the root of the filesystem. Unset: "
     "WebHDFS is not served.",
     Unit::kText, ""},
    {"gateway.hdfs_listen",
     "Address and port for WebHDFS clients. An address that other machines can reach needs "
     "gateway.hdfs_certificate.",
     Unit::kEndpoint, "127.0.0.1:7715"},
    {"gateway.hdfs_users",
     "File with the names and passwords of WebHDFS users: see cairn-hadoop(7). The gateway creates "
     "it with one user at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.hdfs_trust_names",
     "Whether a WebHDFS client may act as any user of gateway.hdfs_users without a password. Users "
     "with the uid 0 or the group 0 always need theirs.",
     Unit::kBool, "false"},
    {"gateway.hdfs_token_lifetime",
     "How long a new WebHDFS token is valid. 0: for ever, or a year if it is fetched with "
     "Kerberos.",
     Unit::kDuration, "168h", 0, 8760 * kHour},
    {"gateway.hdfs_certificate",
     "PEM file with the gateway's TLS certificate, followed by those of its issuers. Unset: "
     "WebHDFS is served without TLS.",
     Unit::kPath, ""},
    {"gateway.hdfs_private_key", "PEM file with the private key of gateway.hdfs_certificate.",
     Unit::kPath, ""},
    {"gateway.sftp_root",
     "The directory that SFTP clients get, as a path from the root of the filesystem. Unset: SFTP "
     "is not served.",
     Unit::kText, ""},
    {"gateway.sftp_listen", "Address and port for SFTP clients.", Unit::kEndpoint,
     "127.0.0.1:7716"},
    {"gateway.sftp_users",
     "File with the names, passwords and public keys of SFTP users: see cairn-sftp(7). The gateway "
     "creates it with one user at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.sftp_host_key",
     "File with the private SSH key that identifies the gateway. Make it with ssh-keygen(1), "
     "without a passphrase, and give all gateways the same file.",
     Unit::kPath, ""},
    {"gateway.sftp_sign_in_time", "How long an SFTP client may take to sign in.", Unit::kDuration,
     "60s", kSecond, kHour},
    {"gateway.sftp_buffer_bytes",
     "Memory for the buffers of all SFTP sessions. Beyond it, the gateway closes connections.",
     Unit::kBytes, "4GiB", 16 * kMi, 1 * kTi},
    {"gateway.ldap_servers",
     "URLs of the LDAP servers that know further users, with commas between them: see "
     "cairn-ldap(7).",
     Unit::kText, ""},
    {"gateway.ldap_ca",
     "PEM file with the authorities of the LDAP servers' certificates. Unset: no TLS, and only "
     "servers on this machine.",
     Unit::kPath, ""},
    {"gateway.ldap_bind_dn", "The account that searches LDAP. Unset: anonymous.", Unit::kText, ""},
    {"gateway.ldap_bind_password_file", "File with the password of gateway.ldap_bind_dn.",
     Unit::kPath, ""},
    {"gateway.ldap_user_base", "The DN below which users are searched.", Unit::kText, ""},
    {"gateway.ldap_user_filter", "LDAP filter that a user must fit.", Unit::kText,
     "(objectClass=*)"},
    {"gateway.ldap_name_attribute", "The attribute with a user's name.", Unit::kText, "uid"},
    {"gateway.ldap_key_attribute", "The attribute with SSH keys.", Unit::kText, "sshPublicKey"},
    {"gateway.ldap_group_base", "The DN below which groups are searched.", Unit::kText, ""},
    {"gateway.ldap_group_filter",
     "LDAP filter for the groups of the user with the name %u, the DN %d and the gidNumber %g.",
     Unit::kText,
     "(|(memberUid=%u)(member=%d)(uniqueMember=%d)(&(objectClass=posixGroup)(gidNumber=%g)))"},
    {"gateway.ldap_min_id", "The lowest uidNumber or gidNumber that is accepted from LDAP.",
     Unit::kCount, "1000", 1, UINT32_MAX - 1},
    {"gateway.ldap_timeout", "How long an LDAP server may take to connect, and then to answer.",
     Unit::kDuration, "5s", kSecond / 10, 60 * kSecond},
    {"gateway.ldap_cache_time", "How long an answer of an LDAP server is used.", Unit::kDuration,
     "60s", kSecond / 10, kHour},
    {"gateway.kerberos_keytab",
     "Keytab with the keys of HTTP/HOST, for clients of WebDAV and WebHDFS that sign in with "
     "Kerberos: see cairn-kerberos(7).",
     Unit::kPath, ""},
    {"gateway.access_log",
     "File that gets a line of JSON for each request to S3, websites, WebDAV, WebHDFS and SFTP: "
     "see cairn-gateway(8). Unset: requests are not logged.",
     Unit::kPath, ""},
    {"gateway.usage_names",
     "How many accounts, and how many buckets, get usage metrics of their own. The others are "
     "counted together.",
     Unit::kCount, "500", 0, 10000},
    {"gateway.metadata_cache", "Memory for names and attributes, as client.metadata_cache.",
     Unit::kBytes, "128MiB", 0, 64 * kGi},
    {"gateway.cache_bytes",
     "Memory for file data that was read or is read ahead. If only views are served, the default "
     "is 32MiB.",
     Unit::kBytes, "256MiB", 16 * kMi, 1 * kTi},
    {"gateway.write_buffer_bytes",
     "Memory for data that is not stored yet. Uploads wait once it is full. If only views are "
     "served, the default is 32MiB.",
     Unit::kBytes, "128MiB", 4 * kMi, 64 * kGi},
    {"gateway.disk_cache",
     "Directory on a local disk in which the gateway keeps file data that it has read: see "
     "cairn-gateway(8). Each gateway needs its own. Unset: no disk cache.",
     Unit::kPath, ""},
    {"gateway.disk_cache_bytes", "Size of the disk cache, as client.disk_cache_bytes.",
     Unit::kBytes, "10GiB", 64 * kMi, 8 * kTi},
    {"gateway.disk_cache_key",
     "File with the disk key that encrypts the disk cache, as client.disk_cache_key. Unset: no "
     "encryption.",
     Unit::kPath, ""},
    {"gateway.drain_delay",
     "How long a stopping gateway keeps its ports open while /healthz fails, so that a load "
     "balancer can notice the stop.",
     Unit::kDuration, "0s", 0, 1 * kHour},
    {"gateway.drain_time",
     "How long a stopping gateway lets running requests finish. It refuses new connections "
     "meanwhile, so raise it only if other gateways take those: see cairn-gateway(8).",
     Unit::kDuration, "5s", 0, 24 * kHour},
    {"gateway.key",
     "File with the cluster's secret key, as client.key. Unset: the file that the metadata server "
     "names, if root or the user of the gateway owns it.",
     Unit::kPath, ""},
    {"gateway.key_required",
     "Whether servers without the key are refused. Set it to false only while adding a key to a "
     "cluster that had none.",
     Unit::kBool, "true"},
    readNearSetting("gateway.read_near"),
    {"gateway.metrics_listen", "Address and port of /metrics and /healthz. Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7711"},
    {"gateway.log_level", "Lowest level of the messages that are logged.", Unit::kChoice, "info", 0,
     0, kLogLevels},
};

}  // namespace

std::span<const Setting> nbdSettings() {
  return kNbd;
}
std::span<const Setting> mdsSettings() {
  return kMds;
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
