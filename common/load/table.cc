#include "common/load/table.h"

#include <algorithm>
#include <vector>

namespace cairn {
namespace {

constexpr std::array kColumns = {&LoadCounts::requests, &LoadCounts::metadata,
                                 &LoadCounts::readBytes, &LoadCounts::writtenBytes,
                                 &LoadCounts::latencyNs};

LoadCounts readCounts(schema::LoadCounts::Reader in) {
  const auto real = [](uint64_t n) { return static_cast<double>(n); };
  return {real(in.getRequests()), real(in.getMetadata()), real(in.getReadBytes()),
          real(in.getWrittenBytes()), real(in.getLatencyNs())};
}

void writeCounts(const LoadCounts& counts, schema::LoadCounts::Builder out) {
  const auto whole = [](double n) { return static_cast<uint64_t>(std::min(n, 1e19)); };
  out.setRequests(whole(counts.requests));
  out.setMetadata(whole(counts.metadata));
  out.setReadBytes(whole(counts.readBytes));
  out.setWrittenBytes(whole(counts.writtenBytes));
  out.setLatencyNs(whole(counts.latencyNs));
}

}  // namespace

void LoadCounts::add(const LoadCounts& other, double factor) {
  for (auto column : kColumns) this->*column += other.*column * factor;
}

void LoadTable::add(const LoadKey& key, const LoadCounts& counts) {
  rows_[key].add(counts);
  if (rows_.size() > kMostRows) trim(kMostRows / 2);
}

void LoadTable::add(schema::LoadTable::Reader in) {
  others.add(readCounts(in.getOthers()));
  const auto rows = in.getRows();
  for (uint32_t i = 0; i < rows.size() && i < kReportedRows; ++i) {
    const auto name = rows[i].getName().asChars();
    const char* end = name.begin() + std::min(name.size(), LoadKey::kLongestName);
    add({rows[i].getId(), rows[i].getUid(), {name.begin(), end}}, readCounts(rows[i].getCounts()));
  }
}

void LoadTable::trim(size_t most) {
  if (rows_.size() <= most) return;
  LoadCounts total = others;
  for (const auto& [key, counts] : rows_) total.add(counts);
  using Weighted = std::pair<double, decltype(rows_)::iterator>;
  std::vector<Weighted> ranked;
  for (auto row = rows_.begin(); row != rows_.end(); ++row) {
    double weight = 0;
    for (auto column : kColumns)
      if (total.*column > 0) weight = std::max(weight, row->second.*column / total.*column);
    ranked.emplace_back(weight, row);
  }
  auto light = ranked.begin() + static_cast<ptrdiff_t>(most);
  std::ranges::nth_element(ranked, light, std::greater(), &Weighted::first);
  for (; light != ranked.end(); ++light) {
    others.add(light->second->second);
    rows_.erase(light->second);
  }
}

void LoadTable::write(schema::LoadTable::Builder out) const {
  writeCounts(others, out.initOthers());
  auto rows = out.initRows(static_cast<uint32_t>(rows_.size()));
  for (uint32_t i = 0; const auto& [key, counts] : rows_) {
    auto row = rows[i++];
    row.setId(key.id);
    row.setUid(key.uid);
    row.setName(kj::arrayPtr(key.name.data(), key.name.size()).asBytes());
    writeCounts(counts, row.initCounts());
  }
}

}  // namespace cairn
