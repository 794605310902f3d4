// A table of request counts that takes bounded memory (README.md). Not thread-safe.
#pragma once

#include <array>
#include <map>
#include <string>

#include "common/schema/load.capnp.h"

namespace cairn {

// The fields of schema::LoadCounts, or their rates. Floating point keeps sums from wrapping around.
struct LoadCounts {
  double requests = 0, metadata = 0, readBytes = 0, writtenBytes = 0, latencyNs = 0;
  void add(const LoadCounts& other, double factor = 1);
  bool operator==(const LoadCounts&) const = default;
};

// Identifies a row. The default value stands for an unknown caller.
struct LoadKey {
  static constexpr size_t kLongestName = 128;
  uint64_t id = 0;            // process: the pid; file, dir: the inode
  uint32_t uid = UINT32_MAX;  // user, process
  std::string name = {};      // process: the program; job: the job. May hold any bytes.
  auto operator<=>(const LoadKey&) const = default;
};

// The sum of rows() and `others` is always exact. The counts of a single row may be too low. If the
// table overflows, trim() adds the lightest rows to `others` and removes them. If the key of such a
// row appears again, its row starts from zero.
class LoadTable {
 public:
  static constexpr size_t kMostRows = 1024, kReportedRows = 64;

  void add(const LoadKey& key, const LoadCounts& counts);
  // Accepts any input. Cuts long names, and ignores the rows after the first kReportedRows.
  void add(schema::LoadTable::Reader in);
  // Keeps the `most` heaviest rows. A row's weight is its largest share of the total in any column.
  // For example, a process with 1 % of the requests and 60 % of the written bytes has the weight
  // 0.6. So its row is kept, even if many other processes each send more requests.
  void trim(size_t most);
  void write(schema::LoadTable::Builder out) const;
  [[nodiscard]] const std::map<LoadKey, LoadCounts>& rows() const { return rows_; }

  LoadCounts others;

 private:
  std::map<LoadKey, LoadCounts> rows_;
};

using LoadTables = std::array<LoadTable, 5>;  // in the order of schema::LoadBy

}  // namespace cairn
