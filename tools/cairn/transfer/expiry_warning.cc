#include "tools/cairn/transfer/expiry_warning.h"

#include <iostream>

#include "common/base/text.h"

namespace cairn::tools::transfer {
namespace {

constexpr size_t kNamedDirectories = 10;

using Expiring = std::map<InodeId, bool>;  // by directory: whether the nearest rule removes files

Task<Result<Expiring>> expiryRulesOf(MdsConnection& mds) {
  Expiring rules;
  for (uint64_t after = 0;;) {
    auto page = co_await mds.ask([=](auto b) { b.setExpiryRules(after); });
    CO_TRY(page);
    const auto rows = page->body<schema::MdsReply>().getExpiryRules();
    if (rows.size() == 0) co_return rules;
    for (auto row : rows) {
      after = row.getRule().getDir();
      rules[InodeId(after)] = row.getRule().getAfterSec() != 0;
    }
  }
}

// Adds `dir` and the directories above it to `known`.
Task<Result<bool>> expiresIn(Site& site, InodeId dir, Expiring& known) {
  std::vector<InodeId> passed;
  while (!known.contains(dir)) {
    passed.push_back(dir);
    auto attr = co_await site.fs.getattr(dir);
    CO_TRY(attr);
    dir = attr->parent;
  }
  const bool expires = known.at(dir);
  for (InodeId below : passed) known[below] = expires;
  co_return expires;
}

}  // namespace

Task<Result<void>> warnOfExpiry(Site& site, Directory top, const std::vector<EntryPair>& pairs) {
  auto known = co_await expiryRulesOf(site.mds);
  CO_TRY(known);
  if (known->empty()) co_return {};
  known->try_emplace(kRootInode, false);
  std::map<InodeId, const DiffEntry*> made;
  for (const EntryPair& pair : pairs)
    if (!pair.before && S_ISDIR(pair.after->mode) && !pair.after->isView && !pair.after->belowView)
      made[pair.after->ino] = &*pair.after;
  size_t count = 0;
  for (const auto& [ino, dir] : made) {
    if (made.contains(dir->place.first)) continue;
    auto expires = co_await expiresIn(site, ino, *known);
    CO_TRY(expires);
    if (*expires && count++ < kNamedDirectories)
      std::cerr << "cairn: made anew: " << quotedName(top.path + "/" + dir->path) << "\n";
  }
  if (count > kNamedDirectories)
    std::cerr << "cairn: and " << count - kNamedDirectories << " more\n";
  if (count != 0)
    std::cerr << "cairn: an expiry rule lies above these trees; if a directory in them was "
                 "exempt, exempt it again with: cairn expire set DIR --after never\n";
  co_return {};
}

}  // namespace cairn::tools::transfer
