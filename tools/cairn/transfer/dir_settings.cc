#include "tools/cairn/transfer/dir_settings.h"

#include <sys/stat.h>

#include <iostream>
#include <ranges>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/cluster/key_terms.h"
#include "common/tiering/rule.h"
#include "tools/cairn/cluster_view.h"

namespace cairn::tools::transfer {
namespace {

using schema::DirSetting;

constexpr size_t kNamedDirectories = 10;

std::string kindOf(DirSetting::Reader setting) {
  switch (setting.which()) {
    case DirSetting::QUOTA:
      return "quota";
    case DirSetting::TRASH:
      return "trash setting";
    case DirSetting::EXPIRY:
      return "expiry rule";
    case DirSetting::TIER:
      return setting.getTier().getAs<schema::TierSet>().isPin() ? "pin" : "tiering rule";
    case DirSetting::AUDIT_WATCH:
      return "audit watch";
    case DirSetting::READ_ONLY:
      return "read-only";
  }
  return "unknown setting";
}

void writeRequest(DirSetting::Reader setting, InodeId dir, schema::MdsRequest::Builder out) {
  if (setting.isTier()) {
    auto request = out.initTier().initAs<schema::TierRequest>();
    request.setSet(setting.getTier().getAs<schema::TierSet>());
    return request.getSet().setIno(dir.value);
  }
  auto m = out.initMutate();
  switch (setting.which()) {
    case DirSetting::QUOTA:
      m.setQuotaSet(setting.getQuota());
      return m.getQuotaSet().setDir(dir.value);
    case DirSetting::TRASH:
      m.setTrashSet(setting.getTrash());
      return m.getTrashSet().setDir(dir.value);
    case DirSetting::EXPIRY:
      m.setExpirySet(setting.getExpiry());
      return m.getExpirySet().setDir(dir.value);
    default:
      m.initAudit().setWatch(true);
      return m.getAudit().setIno(dir.value);
  }
}

bool isEndedPin(DirSetting::Reader setting, WallNs now) {
  if (!setting.isTier()) return false;
  const auto set = setting.getTier().getAs<schema::TierSet>();
  return set.isPin() && !tiering::Pin::read(set.getPin()).holdsAt(now);
}

// True if a repeated rollback would fail in the same way, for example because a pool is gone.
bool isRefusal(const Error& error) {
  return error.code == Errc::kInvalid || error.code == Errc::kNotFound ||
         error.code == Errc::kNoSpace || error.code == Errc::kTooManyLinks ||
         error.code == Errc::kCorrupt || error.code == Errc::kNotSupported;
}

}  // namespace

Task<Result<void>> SettingsRestorer::restore(Directory made, InodeId original) {
  made_[original] = made.ino;
  CO_TRY(co_await copy(original, made.ino, Origin::kOriginal));
  auto earlier = co_await removedEarlier(made.path);
  CO_TRY(earlier);
  const auto now = removed_.find(made.path);
  if (*earlier)
    replaced_[made.ino] = inView(viewOf(interrupted_), *earlier);
  else if (now != removed_.end())
    replaced_[made.ino] = inView(viewOf(present_), now->second);
  const InodeId both[] = {*earlier, now == removed_.end() ? InodeId{} : now->second};
  for (const InodeId replaced : both) {
    if (!replaced || replaced == original) continue;
    made_[replaced] = made.ino;
    CO_TRY(co_await copy(replaced, made.ino, Origin::kReplaced));
  }
  co_return {};
}

Task<Result<void>> SettingsRestorer::warnOfS3Changes(std::string path, const client::Attr& inode,
                                                     const std::vector<std::string>& present,
                                                     const BucketWarnings::Xattrs& wanted) {
  if (S_ISREG(inode.mode)) buckets_.checkFile(path, present, wanted);
  if (!S_ISDIR(inode.mode)) co_return {};
  const InodeId former = replaced_.contains(inode.ino) ? replaced_.at(inode.ino) : inode.ino;
  co_return co_await buckets_.checkDirectory(std::move(path), former, wanted);
}

Task<Result<InodeId>> SettingsRestorer::removedEarlier(std::string path) {
  if (!interrupted_) co_return InodeId{};
  InodeId at = interrupted_;
  const std::string below = path.substr(topPath_.size() + 1);
  for (const auto name : std::views::split(below, '/')) {
    auto found = co_await site_.fs.lookup(at, std::string(name.begin(), name.end()));
    if (failedWith(found, Errc::kNotFound) || failedWith(found, Errc::kStale)) co_return InodeId{};
    CO_TRY(found);
    if (!S_ISDIR(found->mode)) co_return InodeId{};
    at = found->ino;
  }
  auto live = co_await site_.fs.getattr(liveOf(at));
  if (failedWith(live, Errc::kStale)) co_return liveOf(at);
  CO_TRY(live);
  co_return live->nlink == 0 ? liveOf(at) : InodeId{};
}

Task<Result<void>> SettingsRestorer::copy(InodeId from, InodeId to, Origin origin) {
  for (uint32_t skip = 0; !mdsTooOld_;) {
    auto reply = co_await site_.mds.ask([&](schema::MdsRequest::Builder b) {
      b.initSettingsOf().setDir(from.value);
      b.getSettingsOf().setSkip(skip);
    });
    if (!reply) {
      if (!isRefusal(reply.error())) CO_TRY(reply);
      mdsTooOld_ = reply.error().code == Errc::kNotSupported;
      if (!mdsTooOld_) outcomes_[to].refusals.emplace("settings", reply.error());
      break;
    }
    const auto page = reply->body<schema::MdsReply>().getDirSettings();
    if (page.size() == 0) break;
    skip += page.size();
    for (auto setting : page) CO_TRY(co_await apply(setting, to, origin));
  }
  co_return {};
}

Task<Result<void>> SettingsRestorer::apply(DirSetting::Reader setting, InodeId to, Origin origin) {
  if (isEndedPin(setting, site_.env.reactor.wallNow())) co_return {};
  Result<void> done;
  if (setting.which() > DirSetting::READ_ONLY) {
    done = fail(Errc::kNotSupported, "this cairn is older than the metadata server");
  } else if (setting.isReadOnly()) {
    readOnly_.insert(to);
  } else {
    auto reply =
        co_await site_.mds.ask([&](auto b) { writeRequest(setting, to, b); }, kRecallPatience);
    if (!reply) done = fail(reply.error());
  }
  if (!done && !isRefusal(done.error())) co_return done;
  Outcome& outcome = outcomes_[to];
  if (done)
    outcome.origins[kindOf(setting)] = origin;
  else
    outcome.refusals.emplace(kindOf(setting), done.error());
  co_return {};
}

Task<Result<void>> SettingsRestorer::finish() {
  for (InodeId dir : readOnly_)
    CO_TRY(co_await site_.mds.ask(
        [&](auto b) { b.initMutate().initReadonlySet().setDir(dir.value); }, kRecallPatience));
  if (made_.empty()) co_return {};
  auto status = co_await site_.mds.ask([](auto b) { b.setStatus(); });
  CO_TRY(status);
  const ClusterView view = ClusterView::read(status->body<schema::MdsReply>().getStatus());
  for (const auto& [id, key] : view.map.keys.all)
    if (made_.contains(key.realm) && !isRevokedForGood(key))
      outcomes_[made_.at(key.realm)].lostKeys.push_back(key.name);
  co_return {};
}

void SettingsRestorer::report(const Directory& top, const std::vector<EntryPair>& pairs) const {
  std::map<std::string, const Outcome*> byPath;
  for (const EntryPair& pair : pairs)
    if (const auto found = outcomes_.find(pair.after->ino); found != outcomes_.end())
      byPath[top.path + "/" + pair.after->path] = &found->second;
  buckets_.finish();
  size_t restored = 0;
  for (const auto& [path, outcome] : byPath) {
    std::string kinds;
    for (const auto& [kind, origin] : outcome->origins)
      kinds += (kinds.empty() ? "" : ", ") + kind +
               (origin == Origin::kReplaced ? " (of the directory that it replaces)" : "");
    if (!kinds.empty() && restored++ < kNamedDirectories)
      std::cerr << "cairn: " << quotedName(path) << " has its settings again: " << kinds << "\n";
    for (const auto& [kind, error] : outcome->refusals)
      std::cerr << "cairn: " << quotedName(path) << " is back without its earlier " << kind << ": "
                << (error.message.empty() ? error.text() : error.message) << "\n";
    for (const std::string& key : outcome->lostKeys)
      std::cerr << "cairn: " << quotedName(path) << " is a new directory, so the key " << key
                << " does not reach it; see ROLLBACK in cairn-send(7)\n";
  }
  if (restored > kNamedDirectories)
    std::cerr << "cairn: " << restored << " directories in all have their settings again\n";
  if (mdsTooOld_)
    std::cerr << "cairn: the metadata server is too old to keep the settings of removed "
                 "directories; set their quotas and rules again\n";
}

}  // namespace cairn::tools::transfer
