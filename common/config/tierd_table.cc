// The settings of cairn-tierd. See table_parts.h.
#include "common/config/table_parts.h"

namespace cairn {
namespace {

using namespace table_parts;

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

}  // namespace

std::span<const Setting> tierdSettings() {
  return kTierd;
}

}  // namespace cairn
