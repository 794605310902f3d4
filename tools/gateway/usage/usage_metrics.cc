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

UsageMetrics::Counters& UsageMetrics::countersOf(Table& table, std::string_view protocol,
                                                 std::string_view name) {
  const std::string first = metricLabel("protocol", protocol) + ',';
  std::string labels = first + metricLabel(table.kind, name);
  if (table.byLabels.size() >= mostNames_ && !table.byLabels.contains(labels))
    labels = first + metricLabel(table.kind, "(other)");
  if (const auto known = table.byLabels.find(labels); known != table.byLabels.end())
    return known->second;
  const auto counter = [&](const char* what, const char* help) -> uint64_t& {
    return metrics_.counter("gateway_" + table.kind + '_' + what, help, labels);
  };
  const Counters added{
      counter("requests", "Requests that have ended"),
      counter("client_errors", "Requests with a status from 400 to 499"),
      counter("server_errors", "Requests with a status from 500, except by a limit"),
      counter("over_limit", "Requests that a limit has refused"),
      counter("received_bytes", "Bytes in the bodies of requests"),
      counter("sent_bytes", "Bytes in the bodies of replies")};
  return table.byLabels.emplace(labels, added).first->second;
}

void UsageMetrics::count(std::string_view protocol, const RequestRecord& record) {
  countersOf(accounts_, protocol, record.account.empty() ? "(anonymous)" : record.account)
      .add(record);
  if (record.bucketExists) countersOf(buckets_, protocol, record.bucket).add(record);
}

}  // namespace cairn::gateway
