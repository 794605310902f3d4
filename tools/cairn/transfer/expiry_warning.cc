#include "tools/cairn/transfer/expiry_warning.h"

#include <iostream>

#include "common/base/text.h"

namespace cairn::tools::transfer {
namespace {

using Expiring = std::map<InodeId, bool>;  // by directory: whether its files expire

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
  for (const EntryPair& pair : pairs) {
    if (pair.before || !S_ISDIR(pair.after->mode)) continue;
    auto expires = co_await expiresIn(site, pair.after->ino, *known);
    CO_TRY(expires);
    if (!*expires) continue;
    std::cerr << "cairn: files will expire in the directories that were made anew, such as "
              << quotedName(top.path + "/" + pair.after->path)
              << "; if one was exempt, exempt it again with: cairn expire set DIR --after never\n";
    break;
  }
  co_return {};
}

}  // namespace cairn::tools::transfer
