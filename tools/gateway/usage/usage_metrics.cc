#include "tools/gateway/usage/usage_metrics.h"

namespace cairn::gateway {

void UsageMetrics::Counters::add(const RequestRecord& record) {
  ++requests;
  if (record.overLimit)
    ++overLimit;
  else if (record.status >= 500)
    ++serverErrors;
  else if (record.status >= 400)
    ++clientErrors;
  receivedBytes += record.receivedBytes;
  sentBytes += record.sentBytes;
}

UsageMetrics::Counters& UsageMetrics::countersOf(ByProtocol& series, const std::string& kind,
                                                 std::string_view name, std::string_view protocol) {
  if (const auto known = series.find(protocol); known != series.end()) return known->second;
  const std::string labels = metricLabel("protocol", protocol) + ',' + metricLabel(kind, name);
  const auto counter = [&](const char* what, const char* help) -> uint64_t& {
    return metrics_.counter("gateway_" + kind + '_' + what, help, labels);
  };
  const Counters added{
      counter("requests", "Requests that have ended"),
      counter("client_errors", "Requests with a status from 400 to 499"),
      counter("server_errors", "Requests with a status from 500, except by a limit"),
      counter("over_limit", "Requests that a limit has refused"),
      counter("received_bytes", "Bytes in the bodies of requests"),
      counter("sent_bytes", "Bytes in the bodies of replies")};
  return series.emplace(protocol, added).first->second;
}

void UsageMetrics::countIn(Table& table, const std::string& name, std::string_view protocol,
                           const RequestRecord& record) {
  // A failed anonymous request adds no name, so probing private buckets cannot fill the table.
  const bool mayAdd = !record.account.empty() || record.status < 400;
  if ((mayAdd && table.named.size() < mostNames_) || table.named.contains(name))
    countersOf(table.named[name], table.kind, name, protocol).add(record);
  else
    countersOf(table.others, table.kind, "(other)", protocol).add(record);
}

void UsageMetrics::count(std::string_view protocol, const RequestRecord& record) {
  if (record.account.empty())
    countersOf(anonymous_, accounts_.kind, "(anonymous)", protocol).add(record);
  else
    countIn(accounts_, record.account, protocol, record);
  if (record.bucketExists) countIn(buckets_, record.bucket, protocol, record);
}

}  // namespace cairn::gateway
