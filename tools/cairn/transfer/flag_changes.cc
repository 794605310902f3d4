#include "tools/cairn/transfer/flag_changes.h"

#include <functional>

#include "client/views/documents/document_file.h"

namespace cairn::tools::transfer {

namespace {

// Fails if `attr` has a flag that `known` lacks.
Result<void> checkNoOtherFlag(const client::Attr& attr, Protection known) {
  return flagsBeyond(attr.protection, known).allowsChanging();
}

// The MDS could seal a file between two steps, and the command could then never finish.
Result<void> checkNotWriteOnce(const client::Attr& attr) {
  if (!attr.writeOnce) return {};
  return fail(Errc::kPermission,
              "it is write-once, so no rollback or receive can change it; name a directory beside "
              "it, or use: cairn snapshot clone");
}

}  // namespace

void FlagChanges::declare(const Step& step) {
  if (step.kind == Step::kKeep) kept_.insert(step.node);
  if (step.kind == Step::kLift) lifts_[step.node] = {step.flags};
  if (step.kind == Step::kProtect && rules_.sets) protects_[step.node] = {step.flags};
}

Task<Result<void>> FlagChanges::admit(uint64_t node, client::Attr attr, InodeId original,
                                      std::string path) {
  if (keeps(node)) co_return {};
  CO_TRY(checkNotWriteOnce(attr));
  // The sender lacks this flag. If it returned, it would stop the next stream too.
  const bool drops = !lifts_.contains(node) && rules_.released.contains(attr.ino);
  if (drops) want(attr.ino, {}, path);
  if (!attr.protection.any()) co_return {};
  Protection allowed = flagsIn(rules_.own, attr.ino);
  if (rules_.liftsBase && original) {
    auto base = co_await site_.fs.getattr(original);
    CO_TRY(base);
    allowed.flags |= base->protection.flags;
  }
  allowed.flags &= lifts_.contains(node) ? lifts_.at(node).flags : uint8_t{0};
  allowed.flags |= flagsIn(rules_.released, attr.ino).flags;
  CO_TRY(checkNoOtherFlag(attr, allowed));
  admitted_[attr.ino] = attr.protection;
  // An inode that only loses a name gets no kFinish, and must stay protected under its other names.
  if (!drops) want(attr.ino, attr.protection, std::move(path));
  co_return {};
}

Result<void> FlagChanges::admitRemoval(const client::Attr& attr) {
  TRY(checkNotWriteOnce(attr));
  if (attr.protection.any() && rules_.released.contains(attr.ino))
    admitted_.emplace(attr.ino, rules_.released.at(attr.ino));
  return checkNoOtherFlag(attr, flagsIn(admitted_, attr.ino));
}

Task<Result<void>> FlagChanges::lift() {
  if (admitted_.empty()) co_return {};
  co_return co_await changeAll(std::exchange(admitted_, {}), &FlagChanges::liftOne, "");
}

void FlagChanges::want(InodeId ino, Protection flags, std::string path) {
  applied_.flags[ino] = flags;
  paths_[ino] = std::move(path);
}

Task<Result<void>> FlagChanges::set(std::string top) {
  if (applied_.flags.empty()) co_return {};
  if (rules_.note) {
    auto noted = co_await rules_.note(applied_.flags);
    if (!noted) co_return fail(errorAt(top, noted.error()));
  }
  co_return co_await changeAll(applied_.flags, &FlagChanges::setOne, std::move(top));
}

Task<Result<void>> FlagChanges::changeAll(FlagMap all, Change change, std::string top) {
  const std::vector<std::pair<InodeId, Protection>> list(all.begin(), all.end());
  co_return co_await client::views::documents::forEach(
      site_.env.reactor, list.size(), [&](size_t i) {
        const auto [ino, flags] = list[i];
        return changeOne(change, ino, flags, paths_.contains(ino) ? paths_.at(ino) : top);
      });
}

Task<Result<void>> FlagChanges::changeOne(Change change, InodeId ino, Protection flags,
                                          std::string path) {
  auto done = co_await std::invoke(change, this, ino, flags);
  if (!done) co_return fail(errorAt(path, done.error()));
  co_return {};
}

Task<Result<void>> FlagChanges::liftOne(InodeId ino, Protection flags) {
  auto attr = co_await site_.fs.getattr(ino);
  CO_TRY(attr);
  CO_TRY(checkNoOtherFlag(*attr, flags));  // the check in admit() may be minutes old
  co_return co_await setFlags(site_, ino, {});
}

Task<Result<void>> FlagChanges::setOne(InodeId ino, Protection flags) {
  auto attr = co_await site_.fs.getattr(ino);
  CO_TRY(attr);
  // The new ctime would hide that change.
  const auto ctime = applied_.ctimesNs.find(ino);
  if (!checkNoOtherFlag(*attr, flags) ||
      (ctime != applied_.ctimesNs.end() && ctime->second != attr->ctimeNs))
    co_return fail(Errc::kBusy, "another program has changed it meanwhile; stop that program");
  if (attr->protection.flags == flags.flags) co_return {};
  CO_TRY(co_await setFlags(site_, ino, flags));
  if (ctime == applied_.ctimesNs.end()) co_return {};
  attr = co_await site_.fs.getattr(ino);
  CO_TRY(attr);
  ctime->second = attr->ctimeNs;
  co_return {};
}

}  // namespace cairn::tools::transfer
