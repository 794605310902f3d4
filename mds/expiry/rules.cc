#include "mds/expiry/rules.h"

#include <algorithm>

#include "common/base/access_time.h"
#include "common/base/reserved_names.h"
#include "mds/ops/limits.h"
#include "mds/readonly/records.h"
#include "mds/state/record_version.h"
#include "mds/state/state.h"

namespace cairn::mds {
namespace {

// Users can set any atime, so the sum saturates.
WallNs laterBy(WallNs timeNs, Duration span) {
  return std::min(timeNs, ExpiryRules::kNever - span.count()) + span.count();
}

// True if `next` can remove a name earlier than `old` does, or needs marks that `old` has not made.
bool needsNewStart(const ExpiryRule& next, const ExpiryRule& old) {
  return old.afterSec == 0 || next.afterSec < old.afterSec || next.ignoreReads != old.ignoreReads ||
         (next.dirsFrom != 0 && (old.dirsFrom == 0 || next.dirsFrom < old.dirsFrom));
}

}  // namespace

bool ExpiryRule::trusts(WallNs now) const {
  const Duration gap(now - tickNs);
  return gap >= -kTickEvery && gap <= std::max<Duration>(after() / 4, 3 * kTickEvery);
}

WallNs ExpiryRule::dueAfter(WallNs usedNs) const {
  return laterBy(std::max(usedNs, sinceNs), after());
}

bool isExemptFromExpiry(std::string_view name) {
  return name.starts_with(kViewStateName) || name == kVolumesName;
}

Result<ExpiryRule> decodeExpiryRule(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  const uint32_t afterSec = in.varint32(), flags = in.u8(), dirsFrom = in.varint32();
  const ExpiryRule rule{.dir = InodeId(keys::be64(key, 2)),
                        .afterSec = afterSec,
                        .ignoreReads = flags != 0,
                        .dirsFrom = static_cast<uint16_t>(dirsFrom),
                        .sinceNs = static_cast<WallNs>(in.fixed64()),
                        .tickNs = static_cast<WallNs>(in.fixed64())};
  if (version != kRecordVersion || flags > 1 || dirsFrom > UINT16_MAX || !in.done())
    return fail(damaged(key, version));
  return rule;
}

void ExpiryRules::put(const ExpiryRule& rule) {
  Encoder out;
  out.u8(kRecordVersion).varint(rule.afterSec).u8(rule.ignoreReads ? 1 : 0).varint(rule.dirsFrom);
  out.fixed64(static_cast<uint64_t>(rule.sinceNs)).fixed64(static_cast<uint64_t>(rule.tickNs));
  state_.txn.put(keys::expiryRule(rule.dir), out.take());
}

Result<std::optional<ExpiryRule>> ExpiryRules::own(InodeId dir) {
  if (assumed_ && assumed_->dir == dir) return assumed_;
  const std::string key = keys::expiryRule(dir);
  auto value = state_.txn.get(key);
  TRY(value);
  if (!*value) return std::nullopt;
  auto rule = decodeExpiryRule(key, **value);
  TRY(rule);
  return *rule;
}

Result<bool> ExpiryRules::hasOwn(InodeId dir) {
  if (assumed_ && assumed_->dir == dir) return true;
  auto value = state_.txn.get(keys::expiryRule(dir));
  TRY(value);
  return value->has_value();
}

Result<std::vector<InodeId>> ExpiryRules::directories() {
  std::vector<InodeId> dirs;
  const auto add = [&](std::string_view key, std::string_view) {
    dirs.emplace_back(keys::be64(key, 2));
    return true;
  };
  TRY(state_.txn.scan(keys::expiryRules(), keys::expiryRules(), add));
  return dirs;
}

Result<std::vector<ExpiryRule>> ExpiryRules::list(InodeId after, size_t limit) {
  Result<std::vector<ExpiryRule>> rules;
  const auto add = [&](std::string_view key, std::string_view value) {
    if (auto rule = decodeExpiryRule(key, value))
      rules->push_back(*rule);
    else
      rules = fail(rule.error());
    return rules && rules->size() < limit;
  };
  TRY(state_.txn.scan(keys::expiryRules(), keys::expiryRule(after) + '\0', add));
  return rules;
}

Result<WallNs> ExpiryRules::markOf(InodeId ino) {
  const std::string key = keys::expiryMark(ino);
  auto value = state_.txn.get(key);
  TRY(value);
  if (!*value) return 0;
  auto timeNs = decodeNumber(key, **value);
  TRY(timeNs);
  return static_cast<WallNs>(*timeNs);
}

Result<WallNs> ExpiryRules::recordedUse(const Inode& file) {
  auto markNs = markOf(file.ino);
  TRY(markNs);
  return std::max({file.ctimeNs, file.atimeNs, *markNs});
}

void ExpiryRules::mark(InodeId ino, WallNs timeNs) {
  state_.txn.put(keys::expiryMark(ino), encodeNumber(static_cast<uint64_t>(timeNs)));
}

// Most inodes have neither record, and a deletion would cost the database a tombstone.
Result<void> ExpiryRules::drop(const Inode& inode) {
  const auto erase = [this](std::string key) -> Result<void> {
    auto stored = state_.txn.get(key);
    TRY(stored);
    if (*stored) state_.txn.del(std::move(key));
    return {};
  };
  if (inode.isDirectory()) TRY(erase(keys::expiryRule(inode.ino)));
  return erase(keys::expiryMark(inode.ino));
}

// True for a view and an S3 bucket. Their files belong to programs that keep indexes, versions or
// locks for them. Also true for a read-only directory.
Result<bool> ExpiryRules::isExemptItself(const Inode& dir) {
  auto readOnly = ReadOnlyRecords(state_).contains(dir.ino);
  if (!readOnly || *readOnly || dir.ino == kRootInode) return readOnly;
  auto work = state_.dentry(dir.ino, kBucketWorkName);
  TRY(work);
  return dir.view || *work;
}

// The number of directories above `dir`. Empty at and below `.volumes`, `.cairn`, and a directory
// for which isExemptItself() is true.
Result<std::optional<uint32_t>> ExpiryRules::ancestorsUnlessExempt(InodeId dir) {
  for (uint32_t depth = 0;; ++depth) {
    auto inode = state_.inode(dir);
    TRY(inode);
    if (!*inode) return std::nullopt;
    auto exempt = isExemptItself(**inode);
    TRY(exempt);
    if (*exempt) return std::nullopt;
    if (dir == kRootInode) return depth;
    if (depth == ops::kMaxDepth) return std::nullopt;
    for (const char* name : {kVolumesName, kViewStateName}) {
      auto entry = state_.dentry((*inode)->parent, name);
      TRY(entry);
      if (*entry && (*entry)->ino == dir) return std::nullopt;
    }
    dir = (*inode)->parent;
  }
}

Result<ExpiryRule> ExpiryRules::ruleFor(const Inode& dir, schema::ExpirySet::Reader args,
                                        WallNs now) {
  if (dir.ino == kRootInode)
    return fail(Errc::kInvalid, "the root cannot have an expiry rule; name a directory below it");
  auto ancestors = ancestorsUnlessExempt(dir.ino);
  TRY(ancestors);
  if (!*ancestors)
    return fail(Errc::kInvalid,
                "nothing expires in views, S3 buckets, .volumes, .cairn and read-only directories; "
                "use the retention of the view, lifecycle rules of the bucket, or "
                "`cairn readonly unset`");
  auto old = own(dir.ino);
  TRY(old);
  ExpiryRule rule{dir.ino, args.getAfterSec(), args.getIgnoreReads(), args.getDirsFrom(), now, now};
  if (args.getNow())
    rule.sinceNs = 0;
  else if (*old && (*old)->trusts(now) && !needsNewStart(rule, **old))
    rule.sinceNs = (*old)->sinceNs;
  return rule;
}

Result<ExpiryTerms> ExpiryRules::termsIn(InodeId dir) {
  std::vector<InodeId> path;  // from `dir` up to the rule's directory
  std::optional<ExpiryRule> rule;
  for (InodeId at = dir; !rule;) {
    if (at == kRootInode || path.size() == ops::kMaxDepth) return ExpiryTerms();
    auto inode = state_.inode(at);
    TRY(inode);
    if (!*inode || (*inode)->nlink == 0) return ExpiryTerms();
    auto found = own(at);
    TRY(found);
    rule = *found;
    path.push_back(std::exchange(at, (*inode)->parent));
  }
  auto ancestors = ancestorsUnlessExempt(dir);
  TRY(ancestors);
  if (!*ancestors) return ExpiryTerms();
  for (InodeId step : std::span(path).first(path.size() - 1)) {
    auto markNs = markOf(step);
    TRY(markNs);
    rule->sinceNs = std::max(rule->sinceNs, *markNs);
  }
  return ExpiryTerms{*rule, static_cast<uint32_t>(path.size()), **ancestors};
}

Result<ExpiryTerms> ExpiryRules::termsBelow(ExpiryTerms above, const Inode& dir) {
  auto exempt = isExemptItself(dir);
  TRY(exempt);
  if (*exempt || above.ancestors == ops::kMaxDepth) return ExpiryTerms();
  auto markNs = markOf(dir.ino);
  TRY(markNs);
  above.rule.sinceNs = std::max(above.rule.sinceNs, *markNs);
  return ExpiryTerms{above.rule, above.depth + 1, above.ancestors + 1};
}

Result<WallNs> ExpiryRules::dueNs(const ExpiryTerms& terms, const Inode& entry) {
  const ExpiryRule& rule = terms.rule;
  if (!terms.active() || !entry.protection.allowsRemoving(kNever)) return kNever;
  if (entry.worm && entry.isRegular() && !entry.protection.sealed()) return kNever;
  const WallNs keptNs = entry.protection.sealedUntilNs;
  if (rule.ignoreReads && (entry.isRegular() || entry.isSymlink()))
    return std::max(keptNs, rule.dueAfter(entry.ctimeNs));
  if (entry.isRegular()) {
    auto usedNs = recordedUse(entry);
    TRY(usedNs);
    WallNs latestNs = laterBy(*usedNs, rule.slack());
    // The rule also judges the time before it was set, for which there are no marks.
    if (rule.sinceNs == 0 && entry.atimeNs > entry.ctimeNs)
      latestNs = std::max(latestNs, laterBy(entry.atimeNs, kAtimeLag));
    return std::max(keptNs, rule.dueAfter(latestNs));
  }
  // The MDS does not see the use of a symbolic link, a socket, a FIFO or a device.
  if (!entry.isDirectory() || entry.size != 0 || rule.dirsFrom == 0 || terms.depth < rule.dirsFrom)
    return kNever;
  auto ownRule = hasOwn(entry.ino);
  TRY(ownRule);
  auto readOnly = ReadOnlyRecords(state_).contains(entry.ino);
  TRY(readOnly);
  const Quota* quota = state_.quotas.find(entry.ino);
  const auto isTop = [&](const auto& key) { return key.second.realm == entry.ino; };
  if (*ownRule || *readOnly || entry.view || entry.worm == entry.ino ||
      (quota != nullptr && (quota->ownLimits || quota->subdirs || quota->isScope)) ||
      state_.snapshots.shownOf(entry.ino) ||
      std::ranges::any_of(state_.cluster.map.keys.all, isTop))
    return kNever;
  auto markNs = markOf(entry.ino);
  TRY(markNs);
  // A listing is no use: find(1) would keep all directories alive.
  return rule.dueAfter(std::max(entry.ctimeNs, *markNs));
}

}  // namespace cairn::mds
