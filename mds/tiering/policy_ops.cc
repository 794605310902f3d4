// Rules and pins. A rule, and a pin without an end, also set the layout of their inode, so that new
// data needs no move.
#include "mds/tiering/ops.h"
#include "mds/tiering/records.h"

namespace cairn::mds::ops {
namespace {

Result<void> checkTierPool(OpContext& ctx, PoolId pool) {
  if (ctx.cluster().map.pool(pool) != nullptr) return {};
  return fail(Errc::kNotFound,
              "there is no pool " + std::to_string(pool.value) + "; see: cairn pool ls");
}

bool isForEver(const tiering::Pin& pin) {
  return pin.pool && pin.untilNs == 0;
}

Result<void> changePolicy(OpContext& ctx, const Inode& inode, schema::TierSet::Reader args,
                          tiering::Policy& policy) {
  switch (args.which()) {
    case schema::TierSet::RULE:
      if (!inode.isDirectory())
        return fail(Errc::kNotDirectory,
                    "a rule can be set only on a directory; for a single file, use a pin");
      policy.rule = tiering::Rule::read(args.getRule());
      for (const tiering::Stage& stage : policy.rule.stages) TRY(checkTierPool(ctx, stage.pool));
      return policy.rule.check();
    case schema::TierSet::PIN: {
      const auto pin = tiering::Pin::read(args.getPin());
      // An administrator may have set a pin since cairn-tierd looked.
      if (!pin.byHeat || policy.pin.byHeat || !policy.pin.holdsAt(ctx.timeNs())) policy.pin = pin;
      return checkTierPool(ctx, pin.pool);
    }
    case schema::TierSet::CLEAR:
      if (!policy)
        return fail(Errc::kNotFound, "has no rule or pin of its own; see: cairn tier ls");
      policy = {inode.ino, {}, {}};
      return {};
    case schema::TierSet::UNPIN:
      if (!policy.pin.pool)
        return fail(Errc::kNotFound, "has no pin of its own; see: cairn tier ls");
      policy.pin = {};
      return {};
    case schema::TierSet::EXPIRE:
      if (!policy.pin.holdsAt(ctx.timeNs())) policy.pin = {};
      return {};
  }
  return fail(Errc::kNotSupported, "this MDS does not know that change of a rule");
}

// No time changes: backups must not take a pinned file for a changed one.
Result<void> followPolicy(OpContext& ctx, Inode& inode) {
  auto path = TierRecords(ctx.state()).inherited(inode.ino);
  TRY(path);
  const tiering::Policy now = tiering::effective(*path, ctx.timeNs());
  if (!isForEver(now.pin) && !now.rule) return {};
  ctx.setPool(inode, isForEver(now.pin) ? now.pin.pool : now.rule.stages.front().pool);
  ctx.touch(inode);
  return {};
}

}  // namespace

Result<void> setPolicy(OpContext& ctx, schema::TierSet::Reader args) {
  auto found = ctx.inode(InodeId(args.getIno()));
  TRY(found);
  Inode& inode = **found;
  if (!inode.isDirectory() && !inode.isRegular())
    return fail(Errc::kInvalid, "only files and directories have data to move");
  auto policy = TierRecords(ctx.state()).policy(inode.ino);
  TRY(policy);
  TRY(changePolicy(ctx, inode, args, *policy));
  if (*policy)
    ctx.state().txn.put(keys::policy(inode.ino), encodePolicy(*policy));
  else
    ctx.state().txn.del(keys::policy(inode.ino));
  return changesLayout(args) ? followPolicy(ctx, inode) : Result<void>{};
}

bool changesLayout(schema::TierSet::Reader args) {
  return !args.isExpire() && !(args.isPin() && args.getPin().getByHeat());
}

Result<void> replacePool(OpContext& ctx, schema::TierReplacePool::Reader args) {
  const PoolId from(args.getFrom()), to(args.getTo());
  TRY(checkTierPool(ctx, from));
  TRY(checkTierPool(ctx, to));
  for (uint64_t number : args.getInodes()) {
    auto found = ctx.storedInode(InodeId(number));
    TRY(found);
    if (*found == nullptr) continue;
    Inode& inode = **found;
    auto policy = TierRecords(ctx.state()).policy(inode.ino);
    TRY(policy);
    if (const auto replaced = policy->withPoolReplaced(from, to); replaced != *policy) {
      if (replaced.rule) TRY(replaced.rule.check());
      ctx.state().txn.put(keys::policy(inode.ino), encodePolicy(replaced));
    }
    if (inode.pool != from) continue;
    ctx.setPool(inode, to);
    // touch() would keep a version of every inode for the snapshots. Without a version, a snapshot
    // sees the new layout. Versions that are kept already still name the old pool.
    ++inode.changeVersion;
    ctx.store(inode);
  }
  return {};
}

Result<void> dropPolicy(OpContext& ctx, InodeId ino) {
  std::string key = keys::policy(ino);
  auto stored = ctx.state().txn.get(key);
  TRY(stored);
  if (*stored) ctx.state().txn.del(std::move(key));
  return {};
}

Result<void> checkNoPolicyNames(OpContext& ctx, const Pool& pool) {
  bool named = false;
  TRY(TierRecords(ctx.state()).eachPolicy({}, [&](const tiering::Policy& policy) {
    // A pin by heat counts only while a rule names its pool.
    const tiering::Pin& pin = policy.pin;
    named = policy.rule.stageOf(pool.id) != policy.rule.stages.size() ||
            (pin.pool == pool.id && !pin.byHeat && pin.holdsAt(ctx.timeNs()));
    return !named;
  }));
  if (!named) return {};
  return fail(Errc::kBusy, "pool " + pool.name +
                               " is in use: a tiering rule or pin names it; see cairn tier ls, "
                               "then change or remove the rule");
}

}  // namespace cairn::mds::ops
