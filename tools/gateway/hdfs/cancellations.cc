#include "tools/gateway/hdfs/cancellations.h"

#include <sys/stat.h>

#include "common/base/text.h"
#include "tools/gateway/open_file.h"

namespace cairn::hdfs {

namespace {

constexpr const char* kCanceledName = ".cairn-hdfs-canceled";
constexpr uint64_t kDayMs = 86'400'000;
constexpr uint64_t kMostNotesOfUser = 100'000;  // for each day; no user's quota limits them
constexpr size_t kLongestUserInName = 200;
constexpr uint32_t kMostDays = 512, kForgottenAtOnce = 8;

std::string dayOf(const Pass& token) {
  return std::to_string(token.endMs / kDayMs);
}

// If all users may write to the root, any of them can make the directory before the gateway.
Task<Outcome<client::Attr>> ensurePrivateDirectory(client::Filesystem& fs, InodeId parent,
                                                   std::string name, client::Maker maker) {
  auto found = co_await fs.lookup(parent, name);
  if (!found && found.error().code == Errc::kNotFound)
    found = co_await fs.mkdir(parent, name, 0700, maker);
  if (!found && found.error().code == Errc::kExists) found = co_await fs.lookup(parent, name);
  CO_TRY(found);
  if (!gateway::plainDirectory(*found) || (found->uid != maker.uid && found->uid != 0) ||
      (found->mode & (S_IWGRP | S_IWOTH)) != 0)
    co_return kRefused(std::string("other users can change /") + kCanceledName +
                       "; give it the mode 700 and the owner root, on a mount");
  co_return *found;
}

// Each note of a user's token is a hard link to the user's *tally*, so the link count counts them.
Task<Result<client::Attr>> ensureTally(client::Filesystem& fs, InodeId day, std::string user,
                                       client::Maker maker) {
  const std::string name = "user-" + percentEncoded(user).substr(0, kLongestUserInName);
  auto found = co_await fs.lookup(day, name);
  if (!found && found.error().code == Errc::kNotFound)
    found = co_await fs.mknod(day, name, S_IFREG | 0600, 0, maker);
  if (!found && found.error().code == Errc::kExists) found = co_await fs.lookup(day, name);
  co_return found;
}

// Another gateway may remove the same entries.
Result<void> unlessGone(const Error& error) {
  if (gateway::vanished(error)) return {};
  return fail(error);
}

Task<Result<void>> forgetDay(client::Filesystem& fs, InodeId top, client::DirEntry day,
                             const client::Caller& caller) {
  const auto notes = co_await fs.readdir(day.ino, 0, kForgottenAtOnce, false, true);
  if (!notes) co_return unlessGone(notes.error());
  for (const client::DirEntry& note : notes->entries) {
    if (note.name.starts_with('.')) continue;
    const auto removed = co_await fs.unlink(day.ino, note.name, caller);
    if (!removed) CO_TRY(unlessGone(removed.error()));
  }
  if (!notes->end) co_return {};
  const auto removed = co_await fs.rmdir(top, day.name, caller);
  co_return removed ? removed : unlessGone(removed.error());
}

}  // namespace

Task<Outcome<bool>> isCanceled(client::Filesystem& fs, const Pass& token) {
  InodeId at = fs.root();
  for (const std::string& name : {std::string(kCanceledName), dayOf(token), token.id}) {
    const auto found = co_await fs.lookup(at, name);
    if (!found && gateway::vanished(found.error())) co_return false;
    CO_TRY(found);
    if (name != token.id && !gateway::plainDirectory(*found)) co_return false;
    at = found->ino;
  }
  co_return true;
}

Task<Outcome<void>> noteCanceled(client::Filesystem& fs, const Pass& token,
                                 const client::Caller& caller) {
  const auto root = co_await fs.getattr(fs.root());
  CO_TRY(root);
  const client::Maker maker{root->uid, root->gid, 0, caller};
  const auto top = co_await ensurePrivateDirectory(fs, root->ino, kCanceledName, maker);
  CO_TRY(top);
  const auto day = co_await ensurePrivateDirectory(fs, top->ino, dayOf(token), maker);
  CO_TRY(day);
  const auto tally = co_await ensureTally(fs, day->ino, token.user, maker);
  CO_TRY(tally);
  if (tally->nlink > kMostNotesOfUser && !co_await fs.lookup(day->ino, token.id))
    co_return kRefused("too many tokens of " + token.user +
                       " were canceled; this one stays valid until it expires");
  const auto note = co_await fs.link(tally->ino, day->ino, token.id, caller);
  if (!note && note.error().code != Errc::kExists) co_return fail(note.error());
  co_return Outcome<void>{};
}

Task<Result<void>> forgetExpired(client::Filesystem& fs, const client::Caller& caller) {
  const auto top = co_await fs.lookup(fs.root(), kCanceledName);
  CO_TRY(top);
  const auto days = co_await fs.readdir(top->ino, 0, kMostDays, false, true);
  CO_TRY(days);
  // A note stays for one more day, because the clock of the MDS may step back.
  const uint64_t yesterday = static_cast<uint64_t>(fs.mdsTimeNs() / 1'000'000) / kDayMs - 1;
  for (const client::DirEntry& day : days->entries)
    if (gateway::wholeNumber(day.name).value_or(yesterday) < yesterday)
      co_return co_await forgetDay(fs, top->ino, day, caller);
  co_return {};
}

}  // namespace cairn::hdfs
