// Counts the places (physical blocks) found unreadable or corrupt since the store was created. The
// count reveals a dying disk even if every block is repaired from other copies. One reactor thread.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "common/base/units.h"
#include "osd/store/layout.h"

namespace cairn::osd {

class BadBlocks {
 public:
  // The name under which the store keeps the output of text(); see Store::putNote().
  static constexpr std::string_view kNote = "bad-blocks";
  // Parses the output of text(); ignores anything else.
  void load(std::string_view text);
  [[nodiscard]] std::string text() const;

  // Counts a bad place. The same place is counted again only after good() has reported a successful
  // read of it.
  void found(PhysBlock at, WallNs now);
  void good(PhysBlock at) {
    if (!known_.empty()) known_.erase(at);
  }

  [[nodiscard]] uint64_t count() const { return count_; }
  [[nodiscard]] WallNs lastNs() const { return lastNs_; }  // 0: never

 private:
  static constexpr size_t kMaxKnown = 65536;
  // The bad places that were already counted. When the set is full, further places may be counted
  // repeatedly.
  std::set<PhysBlock> known_;
  uint64_t count_ = 0;
  WallNs lastNs_ = 0;
};

}  // namespace cairn::osd
