// The settings of a mount. See table_parts.h.
#include "common/config/table_parts.h"

namespace cairn {
namespace {

using namespace table_parts;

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
     "Unflushed data a mount may hold. Writers wait once it is reached. If none of that data is "
     "stored for a second, write(2) to other files bypasses the buffer.",
     Unit::kBytes, "128MiB", 4 * kMi, 64 * kGi},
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

}  // namespace

std::span<const Setting> clientSettings() {
  return kClient;
}

}  // namespace cairn
