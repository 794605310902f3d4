// Prints the results of `cairn bench`: a row after each test, or JSON at the end.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/cairn/speed/figures.h"

namespace cairn::tools::speed {

struct BenchResult {
  const char* key;    // in JSON
  const char* title;  // in the table
  uint64_t bytesEach = 0;
  std::optional<bool> cold = {};  // only for tests that a cache could serve
  Duration elapsed{};
  Latencies latencies = {};
};

class BenchReport {
 public:
  BenchReport(std::string directory, uint32_t threads, bool json);
  void add(const BenchResult& result);
  void finish(uint64_t sizeBytes, uint64_t files, const std::vector<std::string>& notes) const;

 private:
  const std::string directory_;
  const uint32_t threads_;
  const bool json_;
  std::vector<BenchResult> results_;
};

}  // namespace cairn::tools::speed
