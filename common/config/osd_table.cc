// The settings of cairn-osd. See table_parts.h.
#include "common/config/table_parts.h"

namespace cairn {
namespace {

using namespace table_parts;

constexpr Setting kOsd[] = {
    {"osd.data",
     "Directory of the store: its metadata and, without osd.device, its data. One daemon at a time "
     "uses it.",
     Unit::kPath, ""},
    {"osd.device",
     "Raw block device that holds the data. All of it is used. Unset: a file in osd.data.",
     Unit::kPath, ""},
    {"osd.discard",
     "Whether the OSD tells osd.device about free space, for SSDs and thin-provisioned devices. "
     "See cairn-osd(8).",
     Unit::kBool, "false"},
    {"osd.replace",
     "Whether an OSD that finds no store in osd.data creates one when another OSD of the cluster "
     "had the same address. The risk is that the old disk is merely not mounted. never: an "
     "administrator must remove the old OSD first (cairn osd rm). spared: only if other OSDs have "
     "all of the old OSD's data, and it had no bucket. always: in every case.",
     Unit::kChoice, "never", 0, 0, "never|spared|always"},
    {"osd.size",
     "Size of the store's file when there is no osd.device. It is preallocated when the store is "
     "created. With osd.bucket: the capacity of the OSD, which takes no space until it is used.",
     Unit::kBytes, "16GiB", 64 * kMi, 1024 * kTi},
    {"osd.grow",
     "Whether an existing store grows at the start, to fill osd.device or to reach osd.size. A "
     "store cannot shrink again. See cairn-osd(8).",
     Unit::kBool, "false"},
    {"osd.bucket",
     "URL of an S3 bucket that holds the data, with an optional prefix: "
     "https://HOST/BUCKET/PREFIX. "
     "Set it before the store is created. See cairn-cloud(7). Unset: the data is on a local disk.",
     Unit::kText, ""},
    {"osd.bucket_credentials",
     "File with the access key for osd.bucket, in the format of ~/.aws/credentials. A change of "
     "the "
     "file needs no restart.",
     Unit::kPath, ""},
    {"osd.bucket_spool",
     "Local space for data that waits for its upload to osd.bucket. Set when the store is created.",
     Unit::kBytes, "1GiB", 64 * kMi, 64 * kGi},
    {"osd.bucket_delay",
     "How long the OSD waits for further changes before it uploads an incomplete object, or "
     "removes deleted data from osd.bucket.",
     Unit::kDuration, "30s", 100 * kMs, 24 * kHour},
    {"osd.bucket_point_interval",
     "Time between two recovery points in osd.bucket. If osd.data is lost, the OSD can be rebuilt "
     "from the last one. Each point reads the whole local index. An idle OSD saves none. 0: no "
     "recovery points.",
     Unit::kDuration, "5min", 0, 24 * kHour},
    liveSetting({"osd.bucket_scrub_interval",
                 "Replaces osd.deep_scrub_interval if osd.bucket is set, because a deep scrub "
                 "downloads all "
                 "data. 0: only when asked.",
                 Unit::kDuration, "0s", 0, 365 * 24 * kHour}),
    {"osd.listen",
     "Address and port where clients and other OSDs are served. Each OSD of a host needs its own "
     "port.",
     Unit::kEndpoint, "0.0.0.0:7800"},
    {"osd.advertise",
     "Address that others use to reach this OSD, where it differs from osd.listen. "
     "Unset: osd.listen, or, when that is 0.0.0.0, the host's name or an address of the host, "
     "whichever the metadata server reaches.",
     Unit::kEndpoint, ""},
    {"osd.peer_network",
     "A second network for the traffic between OSDs, such as 10.1.0.0/24. While it fails, they use "
     "their usual addresses. See cairn-osd(8).",
     Unit::kText, ""},
    {"osd.mds", "Addresses of the metadata servers.", Unit::kEndpoints, "127.0.0.1:7700"},
    {"osd.key",
     "File with the cluster's secret key. Both ends of every connection must prove that they have "
     "it. `cairn key new FILE` creates one; each machine of the cluster needs a copy. Unset: the "
     "file that the metadata server names.",
     Unit::kPath, ""},
    {"osd.key_required",
     "Whether peers without the key are refused. Set it to false only while adding a key to a "
     "cluster that had none.",
     Unit::kBool, "true"},
    {"osd.disk_key",
     "File with the disk keys that encrypt the store. "
     "Set it before the store is created. See cairn-encryption(7). Unset: no encryption.",
     Unit::kPath, ""},
    {"osd.disk_key_command",
     "Shell command that prints the disk keys, instead of osd.disk_key. It runs once, at the "
     "start.",
     Unit::kText, ""},
    {"osd.metrics_listen",
     "Address and port of /metrics and /healthz. Each OSD of a host needs its own port. "
     "Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7900"},
    pollSetting("osd.poll"),
    liveSetting({"osd.log_level", "Lowest level of the messages that are logged.", Unit::kChoice,
                 "info", 0, 0, kLogLevels}),
    {"osd.class",
     "Class of the device. A pool can be restricted to one class. An OSD with osd.bucket always "
     "has the class cloud.",
     Unit::kChoice, "ssd", 0, 0, "ssd|hdd"},
    {"osd.host", "Name of the host as a failure domain. Unset: the host's own name.", Unit::kText,
     ""},
    {"osd.rack", "Name of the rack as a failure domain.", Unit::kText, ""},
    {"osd.wal_bytes",
     "Size of the write-ahead log for small writes, preallocated and recycled. Set when the store "
     "is created.",
     Unit::kBytes, "256MiB", 16 * kMi, 64 * kGi},
    {"osd.wal_location",
     "Where an OSD with osd.device keeps its write-ahead log. device: on osd.device. data: in "
     "osd.data, which is faster if that is on an SSD. The log moves at the next start. See "
     "cairn-hdd(7).",
     Unit::kChoice, "device", 0, 0, "device|data"},
    {"osd.memory_cache",
     "Memory for data that clients have read. The default applies only to the class hdd; other "
     "OSDs have no such cache unless this is set. See cairn-hdd(7). 0: none.",
     Unit::kBytes, "256MiB", 0, 256 * kGi},
    {"osd.ssd_cache",
     "Size of a file in osd.data for data that clients have read from osd.device. See "
     "cairn-hdd(7). 0: none.",
     Unit::kBytes, "0", 0, 4 * kTi},
    {"osd.cache_bytes", "Memory for the blocks of the store's metadata.", Unit::kBytes, "256MiB",
     8 * kMi, 1 * kTi},
    liveSetting(
        {"osd.disk_patience",
         "A disk is unfit if, within the last few seconds, it has kept operations waiting for this "
         "long and completed almost none. Other OSDs then take over, if they can, until the disk "
         "responds normally again.",
         Unit::kDuration, "1500ms", kSecond, kHour}),
    liveSetting({"osd.disk_warnings",
                 "Whether `cairn status` and the alerts warn if this OSD's disk is failing, worn "
                 "or slow. See cairn-disks(7).",
                 Unit::kBool, "true"}),
    {"osd.smart",
     "Directory in which cairn-smart.service leaves the SMART data of this machine's disks. Empty: "
     "none.",
     Unit::kPath, "/run/cairn-smart"},
    liveSetting({"osd.scrub_interval",
                 "How often the copies of each placement group that this OSD leads are compared by "
                 "chunks and "
                 "versions. 0: only when asked (cairn scrub start).",
                 Unit::kDuration, "24h", 0, 365 * 24 * kHour}),
    liveSetting(
        {"osd.deep_scrub_interval",
         "How often every block of the placement groups that this OSD leads is read, verified, "
         "compared and, if necessary, repaired.",
         Unit::kDuration, "168h", 0, 365 * 24 * kHour}),
    liveSetting({"osd.scrub_hours",
                 "Hours in which the regular scrub of a placement group may begin, in local time: "
                 "22-6 means "
                 "from 22:00 until 6:00. A scrub that is late by a whole interval begins at any "
                 "hour, and so "
                 "does `cairn scrub start`. Containers usually have UTC. Unset: all day.",
                 Unit::kText, ""}),
    liveSetting(
        {"osd.priority",
         "Which work goes first while data lacks redundancy. clients: the rebuild pauses for "
         "clients. rebuild: it runs at full speed, and clients are slower. See cairn-config(7).",
         Unit::kChoice, "clients", 0, 0, "clients|rebuild"}),
    liveSetting(
        {"osd.recovery_limit",
         "Bytes a second that this OSD may transfer for rebuilds and moves of the "
         "placement groups that it leads, at least 64KiB. See cairn-config(7). 0: no limit.",
         Unit::kBytes, "0", 0, kTi}),
    {"osd.reserve",
     "Free space that user data may not take, so that deletes and metadata always find room.",
     Unit::kBytes, "64MiB", 4 * kMi, 1 * kTi},
};

}  // namespace

std::span<const Setting> osdSettings() {
  return kOsd;
}

}  // namespace cairn
