#include "client/core/walk_pattern.h"

#include <dirent.h>

#include <algorithm>
#include <numeric>

namespace cairn::client {

namespace {
// A recursive walk returns to a directory after it has been through the subdirectories.
constexpr size_t kMaxListings = 32;
// The most files in all listings together. Sorting this many takes a few milliseconds.
constexpr size_t kMaxListedFiles = 32768;
// In a small directory, two files are often neighbours by chance.
constexpr uint32_t kShortestWalk = 3;
constexpr uint32_t kMaxFilesAhead = 32;
}  // namespace

void WalkPattern::listed(InodeId dir, uint64_t cookie, const std::vector<DirEntry>& entries) {
  auto it = std::ranges::find(listings_, dir, &Listing::dir);
  if (cookie == 0) {
    Listing fresh;
    fresh.dir = dir;
    // A walk goes on in the next directory.
    if (!listings_.empty()) {
      fresh.order = listings_.front().order;
      fresh.run = listings_.front().run;
    }
    if (it != listings_.end()) listings_.erase(it);
    it = listings_.insert(listings_.begin(), std::move(fresh));
  }
  if (it == listings_.end()) return;
  for (const DirEntry& entry : entries)
    if (entry.type == DT_REG && it->files.size() < kMaxListedFiles)
      it->files.emplace_back(entry.ino, entry.name);

  size_t files = 0;
  for (const Listing& listing : listings_) files += listing.files.size();
  for (; listings_.size() > kMaxListings || files > kMaxListedFiles; listings_.pop_back())
    files -= listings_.back().files.size();
}

std::vector<InodeId> WalkPattern::opened(InodeId ino) {
  for (auto it = listings_.begin(); it != listings_.end(); ++it)
    if (const auto index = find(*it, ino)) {
      listings_.splice(listings_.begin(), listings_, it);
      return advance(*it, *index);
    }
  return {};
}

void WalkPattern::sort(Listing& listing, Order order) {
  const auto& files = listing.files;
  auto& indexes = listing.indexAt[order];
  if (indexes.size() == files.size()) return;
  indexes.resize(files.size());
  std::iota(indexes.begin(), indexes.end(), 0);
  if (order == kByInode) std::ranges::sort(indexes, {}, [&](uint32_t i) { return files[i].first; });
  if (order == kByName)
    std::ranges::sort(indexes, {}, [&](uint32_t i) { return std::string_view(files[i].second); });
  listing.positionOf[order].resize(files.size());
  for (uint32_t at = 0; at < indexes.size(); ++at) listing.positionOf[order][indexes[at]] = at;
}

std::optional<uint32_t> WalkPattern::find(Listing& listing, InodeId ino) {
  sort(listing, kByInode);
  const auto& indexes = listing.indexAt[kByInode];
  const auto inodeOf = [&](uint32_t i) { return listing.files[i].first; };
  const auto it = std::ranges::lower_bound(indexes, ino, {}, inodeOf);
  if (it == indexes.end() || inodeOf(*it) != ino) return std::nullopt;
  return *it;
}

// A walk may skip files that were predicted: tar does not open empty ones.
bool WalkPattern::follows(Listing& listing, Order order, uint32_t index) {
  sort(listing, order);
  const auto& positions = listing.positionOf[order];
  const uint32_t at = positions[index], next = listing.last ? positions[*listing.last] + 1 : 0;
  return at == next || (order == listing.order && at > next && at < listing.aheadTo);
}

std::vector<InodeId> WalkPattern::advance(Listing& listing, uint32_t index) {
  if (listing.last == index) return {};
  if (follows(listing, listing.order, index)) {
    ++listing.run;
  } else {
    listing.run = listing.aheadTo = 0;
    for (Order order : {kAsListed, kByInode, kByName})
      if (listing.run == 0 && follows(listing, order, index)) {
        listing.order = order;
        listing.run = 1;
      }
  }
  listing.last = index;
  if (listing.run < kShortestWalk) return {};

  // The window grows with the walk. It is refilled when half empty, so that requests share packets.
  const auto& indexes = listing.indexAt[listing.order];
  const uint32_t next = listing.positionOf[listing.order][index] + 1;
  const uint32_t window = std::min(listing.run, kMaxFilesAhead);
  if (listing.aheadTo > next + window / 2) return {};
  std::vector<InodeId> ahead;
  const uint32_t end = std::min(next + window, static_cast<uint32_t>(indexes.size()));
  for (uint32_t at = std::max(next, listing.aheadTo); at < end; ++at)
    ahead.push_back(listing.files[indexes[at]].first);
  listing.aheadTo = std::max(listing.aheadTo, end);
  return ahead;
}

}  // namespace cairn::client
