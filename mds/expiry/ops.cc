#include "mds/expiry/ops.h"

#include "mds/expiry/rules.h"

namespace cairn::mds::ops {

Result<void> expirySet(OpContext& ctx, schema::ExpirySet::Reader args) {
  auto dir = ctx.directory(InodeId(args.getDir()));
  TRY(dir);
  ExpiryRules rules(ctx.state());
  auto rule = rules.ruleFor(**dir, args, ctx.timeNs());
  TRY(rule);
  rules.put(*rule);
  return {};
}

Result<void> expiryUnset(OpContext& ctx, schema::ExpiryRef::Reader args) {
  auto dir = ctx.directory(InodeId(args.getDir()));
  TRY(dir);
  const InodeId ino = (*dir)->ino;
  ExpiryRules rules(ctx.state());
  auto exists = rules.hasOwn(ino);  // the rule may be damaged
  TRY(exists);
  if (!*exists)
    return fail(
        Errc::kNotFound,
        "it has no expiry rule of its own; to exempt it, use: cairn expire set --after never");
  TRY(rules.drop(**dir));
  return restartExpiryBelow(ctx, ino);
}

Result<void> expiryTick(OpContext& ctx, schema::ExpiryRef::Reader args) {
  ExpiryRules rules(ctx.state());
  auto found = rules.own(InodeId(args.getDir()));
  TRY(found);
  if (!*found) return {};
  ExpiryRule& rule = **found;
  if (!rule.trusts(ctx.timeNs())) rule.sinceNs = ctx.timeNs();
  rule.tickNs = ctx.timeNs();
  rules.put(rule);
  return {};
}

Result<void> expiryUsed(OpContext& ctx, capnp::List<uint64_t>::Reader files) {
  for (uint64_t ino : files) {
    auto file = ctx.state().inode(InodeId(ino));
    TRY(file);
    if (*file) ExpiryRules(ctx.state()).mark(InodeId(ino), ctx.timeNs());
  }
  return {};
}

Result<void> checkExpired(OpContext& ctx, const Inode& dir, const Inode& victim) {
  if (ctx.cluster().mapLost) return fail(Errc::kBusy, "the metadata is being restored");
  ExpiryRules rules(ctx.state());
  auto terms = rules.termsIn(dir.ino);
  TRY(terms);
  auto dueNs = rules.dueNs(*terms, victim);
  TRY(dueNs);
  if (*dueNs <= ctx.timeNs() && terms->rule.trusts(ctx.timeNs())) return {};
  return fail(Errc::kBusy, "the file is not due");
}

// A rename sets the ctime of a moved file, but not of the files below a moved directory.
Result<void> noteMoveForExpiry(OpContext& ctx, const Inode& moved, const Inode& to) {
  if (!moved.isDirectory()) return {};
  ExpiryRules rules(ctx.state());
  auto terms = rules.termsIn(to.ino);
  TRY(terms);
  if (terms->active()) rules.mark(moved.ino, ctx.timeNs());
  return {};
}

Result<void> restartExpiryBelow(OpContext& ctx, InodeId dir) {
  ExpiryRules rules(ctx.state());
  auto terms = rules.termsIn(dir);
  TRY(terms);
  if (!terms->active()) return {};
  terms->rule.sinceNs = ctx.timeNs();
  if (terms->rule.dir == dir)
    rules.put(terms->rule);
  else
    rules.mark(dir, ctx.timeNs());
  return {};
}

Result<void> restartExpiry(OpContext& ctx) {
  ExpiryRules rules(ctx.state());
  auto all = rules.list();
  TRY(all);
  for (ExpiryRule& rule : *all) {
    rule.sinceNs = rule.tickNs = ctx.timeNs();
    rules.put(rule);
  }
  return {};
}

}  // namespace cairn::mds::ops
