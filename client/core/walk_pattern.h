// Predicts the next files of a program that lists a directory and then opens its files one by one.
// Recognizes three orders: as listed (tar, grep -r), by inode number (cp -r) and by name (a shell's
// wildcard). Pure.
#pragma once

#include <array>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "client/core/filesystem.h"

namespace cairn::client {

class WalkPattern {
 public:
  // Call for each page of a listing. A page with `cookie` 0 starts the listing anew.
  void listed(InodeId dir, uint64_t cookie, const std::vector<DirEntry>& entries);
  // Call for each open for reading. Returns the files to fetch ahead. While the opens keep
  // following the same order, no file is returned twice.
  std::vector<InodeId> opened(InodeId ino);

 private:
  enum Order : uint8_t { kAsListed, kByInode, kByName, kOrders };
  struct Listing {
    InodeId dir;
    std::vector<std::pair<InodeId, std::string>> files;  // the regular files, as listed
    // For each order: `indexAt` maps a position in that order to an index in `files`, and
    // `positionOf` is the inverse. Empty until a file is opened.
    std::array<std::vector<uint32_t>, kOrders> indexAt, positionOf;
    std::optional<uint32_t> last;  // the index of the file that was opened last
    Order order = kAsListed;
    uint32_t run = 0;      // opens in a row that have followed `order`
    uint32_t aheadTo = 0;  // prediction has reached this position in `order` (exclusive)
  };
  static void sort(Listing& listing, Order order);
  static std::optional<uint32_t> find(Listing& listing, InodeId ino);
  static bool follows(Listing& listing, Order order, uint32_t index);
  static std::vector<InodeId> advance(Listing& listing, uint32_t index);

  std::list<Listing> listings_;  // most recently used first
};

}  // namespace cairn::client
