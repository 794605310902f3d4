#include "tools/cairn/mds_backup.h"

#include <iostream>

#include "common/base/text.h"
#include "common/base/units.h"
#include "tools/cairn/backup_directory.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace {

class BackupCopier {
 public:
  BackupCopier(Env& env, MdsConnection& mds, const MdsBackupOptions& options)
      : env_(env), mds_(mds), options_(options), directory_(options.directory) {}

  Task<Result<void>> run();

 private:
  static constexpr Duration kInterval = 1s, kTimeout = 15s;
  // Each request repeats this many bytes. If they differ, the server has replaced the file: with a
  // new disk key, or after a restore.
  static constexpr uint64_t kOverlap = 256;
  static constexpr uint64_t kBytesPerSync = 8 * kMiB;
  enum class Copy { kWhole, kPartial, kDiffers };

  // One round. Returns false if a part of the dump is left for the next round, so that the changes
  // do not wait for a large dump.
  Task<Result<bool>> copyAll();
  Task<Result<Copy>> copyFile(std::string name, uint64_t size);
  // Appends the next part of the server's file `name` to `local`.
  Task<Result<Copy>> extend(std::string local, std::string name, uint64_t size);

  Env& env_;
  MdsConnection& mds_;
  const MdsBackupOptions& options_;
  BackupDirectory directory_;
  std::string dump_;                // the dump that is being copied; empty: none
  std::set<std::string> compared_;  // files that were compared over this connection
  uint64_t connection_ = 0;
  bool caughtUp_ = false;
  bool overtaken_ = false;  // the server made a new dump while the last one was copied
};

Task<Result<void>> BackupCopier::run() {
  CO_TRY(directory_.open());
  std::optional<std::string> said;  // the last error that was printed; empty after a success
  for (;;) {
    const auto whole = co_await copyAll();
    caughtUp_ = whole.value_or(false);
    if (whole && !caughtUp_) continue;
    if (!whole && (!options_.follow || whole.error().code == Errc::kWrongCluster))
      co_return fail(whole.error());
    if (const std::string state = whole ? "" : whole.error().text(); state != said) {
      said = state;
      if (whole)
        std::cout << shownName(options_.directory) << ": holds all metadata as it is now"
                  << std::endl;
      else
        printError(whole.error());
    }
    if (!options_.follow) co_return {};
    co_await sleepFor(env_.reactor, kInterval);
  }
}

Task<Result<bool>> BackupCopier::copyAll() {
  const auto reply = co_await mds_.ask(
      [this](auto request) {
        auto part = request.initDump();
        part.setName("*");
        part.setList(true);
        part.setCaughtUp(caughtUp_);
      },
      kTimeout);
  if (!reply && reply.error().message.contains("*: is not the name of a dump"))
    co_return fail(
        Errc::kVersion,
        "the metadata server is too old for this command; upgrade it, or use cairn mds dump");
  CO_TRY(reply);
  if (std::exchange(connection_, mds_.connections()) != mds_.connections()) compared_.clear();
  const auto listing = reply->body<schema::MdsReply>().getDump();
  CO_TRY(directory_.claim(listing.getCluster().cStr()));

  std::set<std::string> listed;
  std::map<std::string, uint64_t> dumps;
  for (const auto file : listing.getFiles()) {
    const std::string name = file.getName().cStr();
    if (!isBackupFileName(name)) continue;
    listed.insert(name);
    if (name.ends_with(".dump")) dumps[name] = file.getBytes();
  }
  if (!dumps.empty()) {
    // Finish one dump before the next, or a slow link would never complete any.
    if (!dumps.contains(dump_)) dump_ = dumps.rbegin()->first;
    // Makes room on a full disk. A failure must not stop the copy; the second call reports it.
    (void)directory_.prune(listed, dump_);
  }
  Result<void> others;  // one unreadable file must not hold up the rest
  for (const auto file : listing.getFiles()) {
    const std::string name = file.getName().cStr();
    if (!listed.contains(name) || dumps.contains(name)) continue;
    Result<Copy> copied = Copy::kPartial;
    while (copied == Copy::kPartial) copied = co_await copyFile(name, file.getBytes());
    if (!copied && copied.error().retryable()) co_return fail(copied.error());
    if (!copied) others = fail(copied.error());
  }
  if (!dumps.empty()) {
    const std::string& newest = dumps.rbegin()->first;
    const TimePoint pause = env_.reactor.now() + kInterval;
    Result<Copy> copied = Copy::kPartial;
    do copied = co_await copyFile(dump_, dumps[dump_]);
    while (copied == Copy::kPartial && env_.reactor.now() < pause);
    // An unreadable dump must not hold up newer ones.
    if (!copied && !copied.error().retryable()) dump_.clear();
    CO_TRY(copied);
    if (copied == Copy::kPartial) co_return false;
    CO_TRY(directory_.prune(listed));
    const bool again = std::exchange(overtaken_, std::exchange(dump_, "") != newest);
    if (overtaken_ && again)
      co_return fail(Errc::kBusy,
                     "the server makes dumps faster than they can be copied; raise "
                     "mds.backup_interval, or use a faster link");
    if (overtaken_) co_return false;
  }
  CO_TRY(others);
  std::erase_if(compared_, [&](const std::string& name) { return !listed.contains(name); });
  if (listing.getProblem().size() != 0)
    co_return fail(Errc::kBusy, quotedName(options_.directory) +
                                    ": is not up to date: " + listing.getProblem().cStr());
  co_return true;
}

// Never returns kDiffers.
Task<Result<BackupCopier::Copy>> BackupCopier::copyFile(std::string name, uint64_t size) {
  const std::string unfinished = name + BackupDirectory::kUnfinished;
  const auto have = directory_.sizeOf(name), arriving = directory_.sizeOf(unfinished);
  CO_TRY(have);
  CO_TRY(arriving);
  if (*have && !*arriving) {
    if (**have >= size && compared_.contains(name)) co_return Copy::kWhole;
    const auto grown = co_await extend(name, name, size);
    if (grown == Copy::kWhole) compared_.insert(name);
    if (grown != Copy::kDiffers) co_return grown;
  }
  const auto grown = co_await extend(unfinished, name, size);
  if (grown == Copy::kWhole) CO_TRY(directory_.finish(name));
  if (grown != Copy::kDiffers) co_return grown;
  CO_TRY(directory_.remove(unfinished));
  co_return Copy::kPartial;
}

Task<Result<BackupCopier::Copy>> BackupCopier::extend(std::string local, std::string name,
                                                      uint64_t size) {
  const auto have = directory_.sizeOf(local);
  CO_TRY(have);
  // A copy that is longer than the server's file stays as it is, if they agree.
  const uint64_t common = std::min(have->value_or(0), size),
                 from = common - std::min(common, kOverlap);
  std::string bytes;  // of the server's file, beginning at `from`
  while (from + bytes.size() < size && bytes.size() < kBytesPerSync) {
    const uint64_t again = std::min<uint64_t>(bytes.size(), kOverlap);
    const auto reply = co_await mds_.ask(
        [&](auto request) {
          auto part = request.initDump();
          part.setName(name);
          part.setOffset(from + bytes.size() - again);
          part.setStored(true);
        },
        kTimeout);
    CO_TRY(reply);
    const std::string data = nameText(reply->body<schema::MdsReply>().getDump().getData());
    if (data.size() <= again || !bytes.ends_with(data.substr(0, again)))
      co_return fail(Errc::kBusy, name + ": was replaced while it was copied; run this again");
    bytes.append(data, again);
  }
  const std::string_view got = std::string_view(bytes).substr(0, size - from);
  if (!directory_.holds(local, from, got.substr(0, common - from))) co_return Copy::kDiffers;
  CO_TRY(directory_.append(local, got.substr(common - from)));
  co_return from + got.size() == size ? Copy::kWhole : Copy::kPartial;
}

Task<Result<void>> copyBackup(Env& env, const MdsBackupOptions& options) {
  auto servers = options.target.endpoints();
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  BackupCopier copier(env, mds, options);
  const auto done = co_await copier.run();
  co_await mds.close();
  co_return done;
}

}  // namespace

int runMdsBackup(const MdsBackupOptions& options) {
  return runInWorld([&](Env& env, UringReactor&) { return copyBackup(env, options); },
                    options.target.keyFile());
}

}  // namespace cairn::tools
