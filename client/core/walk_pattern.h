// Some programs list a directory and then open its files one by one. WalkPattern predicts which
// files such a program will open next. It recognizes three orders: as listed (tar, grep -r), by
// inode number (cp -r) and by name (a shell's wildcard). Pure.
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
  // Call whenever a file is opened for reading. Returns the files to prefetch. As long as the
  // program keeps to one order, no file is returned twice.
  std::vector<InodeId> opened(InodeId ino);

 private:
  enum Order : uint8_t { kAsListed, kByInode, kByName, kOrders };
  struct Listing {
    InodeId dir;
    std::vector<std::pair<InodeId, std::string>> files;  // the regular files, as listed
    // `indexAt[order][p]` is the index in `files` of the file at position p in that order.
    // `positionOf[order]` is the inverse mapping. Both are empty until a file is opened.
    std::array<std::vector<uint32_t>, kOrders> indexAt, positionOf;
    std::optional<uint32_t> last;  // the index of the file that was opened last
    Order order = kAsListed;
    uint32_t run = 0;      // the number of consecutive opens that have followed `order`
    uint32_t aheadTo = 0;  // prediction has reached this position in `order` (exclusive)
  };
  static void sort(Listing& listing, Order order);
  static std::optional<uint32_t> find(Listing& listing, InodeId ino);
  static bool follows(Listing& listing, Order order, uint32_t index);
  static std::vector<InodeId> advance(Listing& listing, uint32_t index);

  std::list<Listing> listings_;  // most recently used first
};

}  // namespace cairn::client
