#include "tools/cairn/proof/snapshot_plan.h"

#include <sys/stat.h>

#include "common/base/text.h"
#include "tools/cairn/transfer/ledger.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::proof {

namespace {

// A directory that stays in its place is not read as a whole: its changed entries have own pairs.
bool needsReading(const EntryPair& pair) {
  if (!pair.before || !pair.after || pair.before->path != pair.after->path) return true;
  return pair.touched() &&
         (!S_ISDIR(pair.after->mode) || pair.before->isView || pair.after->isView);
}

Subtrees changedSubtrees(const std::vector<EntryPair>& pairs) {
  Subtrees changed;
  for (const EntryPair& pair : pairs) {
    if (!needsReading(pair)) continue;
    if (pair.before) changed.tops.insert(pair.before->path);
    if (pair.after) changed.tops.insert(pair.after->path);
  }
  // The pairs name the files in which a view is stored. Each of them can affect the whole view.
  for (const EntryPair& pair : pairs)
    if (pair.after && pair.after->isView && changed.beginBelow(pair.after->path))
      changed.tops.insert(pair.after->path);
  return changed;
}

}  // namespace

Task<Result<void>> planSnapshot(transfer::Site& site, transfer::Directory dir, std::string name,
                                std::optional<Origin> base, Origin& origin, Subtrees& changed) {
  auto snapshot = co_await transfer::findSnapshot(site, dir, name);
  CO_TRY(snapshot);
  auto id = co_await transfer::Ledger::identify(site, *snapshot);
  CO_TRY(id);
  origin = {name, *id};
  if (!base) co_return {};

  const Error lacking(Errc::kNotFound,
                      quotedName(dir.path) + " does not have the snapshot " +
                          quotedName(base->name) +
                          " from which the older manifest was made; leave out --since");
  auto older = co_await transfer::findSnapshot(site, dir, base->name);
  if (transfer::failedWith(older, Errc::kNotFound)) co_return fail(lacking);
  CO_TRY(older);
  id = co_await transfer::Ledger::identify(site, *older);
  CO_TRY(id);
  if (*id != base->id) co_return fail(lacking);
  auto pairs = co_await pairEntries(site.mds, older->top, snapshot->top);
  CO_TRY(pairs);
  changed = changedSubtrees(*pairs);
  co_return {};
}

}  // namespace cairn::tools::proof
