#include "tools/cairn/top_rows.h"

#include <algorithm>
#include <tuple>

namespace cairn::tools {
namespace {

double topSortValue(const TopRow& row, std::string_view sort) {
  if (sort == "metadata") return row.rates.metadata;
  if (sort == "read") return row.rates.readBytes;
  if (sort == "written") return row.rates.writtenBytes;
  return sort == "latency" ? row.meanLatencyMs() : row.rates.requests;
}

}  // namespace

void TopRows::add(schema::LoadPage::Report::Reader report) {
  Client& client = clients_[report.getSession()];
  client.host = report.getHost().cStr();
  client.mount = report.getMount().cStr();
  client.seconds += report.getPeriodMs() / 1e3;
  (report.getAttributed() ? client.attributed : client.unattributed).add(report.getTable());
}

std::vector<TopRow> TopRows::ranked(schema::LoadBy by, const std::string& sort, size_t most,
                                    Duration interval, Duration beat) const {
  using Kind = TopRow::Kind;
  using Seconds = std::chrono::duration<double>;
  std::map<std::tuple<Kind, LoadKey, std::string>, TopRow> merged;
  for (const auto& [session, client] : clients_) {
    // The load of a client that ran for only a part of the interval is spread over all of it.
    const bool partial = Seconds(client.seconds) + 2 * beat < interval;
    const double seconds = partial ? Seconds(interval).count() : client.seconds;
    const auto merge = [&](Kind kind, const LoadKey& key, const LoadCounts& counts) {
      if (counts == LoadCounts{}) return;
      const bool local = kind == Kind::kNamed && by == schema::LoadBy::PROCESS;
      TopRow& row = merged[{kind, key, local ? client.host : ""}];
      row.kind = kind;
      row.key = key;
      row.rates.add(counts, 1 / seconds);
      row.hosts.insert(client.host);
    };
    for (const auto& [key, counts] : client.attributed.rows())
      merge(key == LoadKey{} ? Kind::kUnknown : Kind::kNamed, key, counts);
    merge(Kind::kOthers, {}, client.attributed.others);
    merge(Kind::kUnattributed, {.name = client.mount}, client.unattributed.others);
  }
  TopRow others, unattributed{.kind = Kind::kUnattributed, .key = {.name = "other clients"}};
  std::vector<TopRow> rows;
  for (auto& [id, row] : merged)
    (row.kind == Kind::kOthers ? others : rows.emplace_back()) = std::move(row);
  std::ranges::sort(rows, std::greater(), [&](const TopRow& row) {
    return std::pair(topSortValue(row, sort), row.rates.requests);
  });
  for (; rows.size() > most; rows.pop_back()) {
    TopRow& sum = rows.back().kind == Kind::kUnattributed ? unattributed : others;
    sum.rates.add(rows.back().rates);
    sum.hosts.merge(rows.back().hosts);
  }
  if (!unattributed.hosts.empty()) rows.push_back(std::move(unattributed));
  if (!others.hosts.empty()) rows.push_back(std::move(others));
  return rows;
}

}  // namespace cairn::tools
