// The sorted entries that a listing holds in memory. If the client reads them slowly while other
// listings wait for the budget (listing_budget.h), the batch drops most entries and gives its share
// of the budget back. The listing reads the dropped entries again in its next batch. One reactor
// thread.
#pragma once

#include <map>

#include "client/core/filesystem.h"
#include "tools/gateway/hdfs/listing_budget.h"

namespace cairn::hdfs {

class ListingBatch final : Timer {
 public:
  // A reader is slow if it takes fewer than kLeastPerPeriod entries, about 1 MB, in a period.
  static constexpr Duration kPeriod = 2s;
  static constexpr uint64_t kLeastPerPeriod = 5000;

  // `budget` must outlive the batch.
  ListingBatch(Reactor& reactor, const ListingBudget& budget, ListingBudget::Share room)
      : Timer(reactor), reactor_(reactor), budget_(budget), room_(std::move(room)) {}

  // Keeps the lowest names that fit. Requires: take() has not been called.
  void add(const std::string& name, const client::Attr& attr) {
    entries_[name] = attr;
    trim();
  }
  // Removes the lowest entry, and returns its node. The node is empty at the end of the batch.
  auto take() {
    if (!armed() && room_.counted) arm(reactor_.now() + kPeriod);
    ++taken_;
    return entries_.empty() ? Entries::node_type{} : entries_.extract(entries_.begin());
  }
  // The number of entries that are left for later batches.
  [[nodiscard]] uint64_t remaining() const { return remaining_; }
  // The size of the listing's next batch. It halves when the share is given back, so that slow
  // readers soon fit into the budget together, and stop taking it from each other.
  [[nodiscard]] uint64_t nextEntries() const { return nextEntries_; }

 private:
  using Entries = std::map<std::string, client::Attr>;

  void trim() {
    for (; entries_.size() > room_.entries; ++remaining_) entries_.erase(std::prev(entries_.end()));
  }
  void fire() override {
    if (std::exchange(taken_, 0) >= kLeastPerPeriod || !budget_.wanted())
      return arm(reactor_.now() + kPeriod);
    if (nextEntries_ >= 2 * kLeastPerPeriod) nextEntries_ /= 2;
    room_ = {ListingBudget::kUncounted, nullptr};
    trim();
  }

  Reactor& reactor_;
  const ListingBudget& budget_;
  ListingBudget::Share room_;
  uint64_t nextEntries_ = room_.entries;
  Entries entries_;
  uint64_t remaining_ = 0;
  uint64_t taken_ = 0;  // in this period
};

}  // namespace cairn::hdfs
