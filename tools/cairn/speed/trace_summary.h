// The totals of `cairn trace --summary`: by operation, by process and by file.
#pragma once

#include <map>
#include <vector>

#include "tools/cairn/speed/figures.h"
#include "tools/cairn/speed/trace_stream.h"

namespace cairn::tools::speed {

// Finds the keys whose requests take the most time. Memory is limited: when there are too many
// keys, the less busy half is forgotten.
template <class Key>
class Busiest {
 public:
  struct Load {
    uint64_t count = 0, bytes = 0;
    Duration total{};
  };
  void add(const Key& key, Duration latency, uint64_t bytes);
  // The busiest first.
  [[nodiscard]] std::vector<std::pair<Key, Load>> top(size_t count) const;

 private:
  std::map<Key, Load> loads_;
};

class TraceSummary {
 public:
  void add(const TraceEvent& event, const std::string& path);
  void printTables(Duration length, uint64_t dropped) const;
  void printAsJson(Duration length, uint64_t dropped) const;

 private:
  struct Operation {
    Latencies latencies;
    uint64_t errors = 0, bytes = 0;
  };
  // Sorted by total time, longest first.
  [[nodiscard]] std::vector<std::pair<std::string_view, Operation>> sortedOperations() const;

  uint64_t requests_ = 0;
  std::map<std::string_view, Operation> operations_;
  Busiest<std::pair<uint32_t, std::string>> processes_;  // pid and program
  Busiest<std::string> files_;
};

}  // namespace cairn::tools::speed
