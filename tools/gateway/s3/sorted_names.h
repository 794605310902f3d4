// Caches the sorted names of large directories, so that the pages of a listing need not read them
// again. Each change of a directory raises its ctime, so a hit is never stale. One reactor thread.
#pragma once

#include <algorithm>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "client/core/filesystem.h"

namespace cairn::s3 {

class SortedNames {
 public:
  using Names = std::shared_ptr<const std::vector<std::string>>;
  static constexpr size_t kLeastNames = 256;  // fewer are not kept

  // Returns the directory's names that begin with `prefix`, or null.
  Names find(const client::Attr& directory, const std::string& prefix) {
    std::erase_if(kept_, [&](const Kept& k) {
      return k.directory == directory.ino && k.ctimeNs != directory.ctimeNs;
    });
    const auto found = std::ranges::find_if(
        kept_, [&](const Kept& k) { return k.directory == directory.ino && k.prefix == prefix; });
    if (found == kept_.end()) return nullptr;
    kept_.splice(kept_.end(), kept_, found);
    return found->names;
  }

  // Requires: the attributes in `directory` were fetched before `names` was listed.
  void keep(const client::Attr& directory, std::string prefix, Names names) {
    size_t total = names->size();
    if (total < kLeastNames || total > kMostNames || find(directory, prefix)) return;
    for (const Kept& k : kept_) total += k.names->size();
    for (; total > kMostNames || kept_.size() >= kMostKept; kept_.pop_front())
      total -= kept_.front().names->size();
    kept_.push_back({directory.ino, directory.ctimeNs, std::move(prefix), std::move(names)});
  }

 private:
  static constexpr size_t kMostKept = 64, kMostNames = 2'000'000;
  struct Kept {
    InodeId directory;
    int64_t ctimeNs;
    std::string prefix;
    Names names;
  };
  std::list<Kept> kept_;  // the least recently used first
};

}  // namespace cairn::s3
