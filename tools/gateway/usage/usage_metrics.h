// Counts requests and bytes for each account and each bucket. Only authenticated accounts and
// existing buckets get series, so strangers cannot add any. One reactor thread.
#pragma once

#include "common/metrics/metrics.h"
#include "tools/gateway/request_record.h"

namespace cairn::gateway {

class UsageMetrics {
 public:
  // The first `mostNames` accounts get their own series, and later ones share the name "(other)".
  // The same holds for buckets. `metrics` must outlive the object.
  UsageMetrics(MetricsRegistry& metrics, size_t mostNames)
      : metrics_(metrics), mostNames_(mostNames) {}

  void count(std::string_view protocol, const RequestRecord& record);

 private:
  struct Counters {
    uint64_t &requests, &clientErrors, &serverErrors, &overLimit, &receivedBytes, &sentBytes;
    void add(const RequestRecord& record);
  };
  struct Table {
    std::string kind;
    std::map<std::string, Counters> byLabels = {};
  };
  Counters& countersOf(Table& table, std::string_view protocol, std::string_view name);

  MetricsRegistry& metrics_;
  const size_t mostNames_;
  Table accounts_{"account"}, buckets_{"bucket"};
};

}  // namespace cairn::gateway
