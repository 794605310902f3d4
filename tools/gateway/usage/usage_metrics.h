// Counts requests and bytes for each account and each bucket. One reactor thread.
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
  using ByProtocol = std::map<std::string, Counters, std::less<>>;
  struct Table {
    std::string kind;
    std::map<std::string, ByProtocol> named = {};
    ByProtocol others = {};
  };
  void countIn(Table& table, const std::string& name, std::string_view protocol,
               const RequestRecord& record);
  Counters& countersOf(ByProtocol& series, const std::string& kind, std::string_view name,
                       std::string_view protocol);

  MetricsRegistry& metrics_;
  const size_t mostNames_;
  Table accounts_{"account"}, buckets_{"bucket"};
  ByProtocol anonymous_;
};

}  // namespace cairn::gateway
