#include "mds/backup/change_writer.h"

#include "common/audit/files.h"
#include "common/disk/disk.h"
#include "common/logging/log.h"
#include "leveldb/env.h"

namespace cairn::mds {
namespace {

constexpr Duration kChangeInterval = 1s;
// Even a block of the smallest commands has fewer than kCommandsPerChangeFile.
constexpr size_t kChangeBlockBytes = kMiB;
constexpr size_t kMaxPendingBlocks = 64;
constexpr uint64_t kChangeFileBytes = 16 * kMiB;  // a reader holds a whole file in memory

}  // namespace

ChangeWriter::ChangeWriter(Env& env, BackupOptions options, Uuid cluster, CommandMark state)
    : env_(env),
      options_(std::move(options)),
      cluster_(cluster),
      last_(state),
      work_(env.reactor),
      roundEnded_(std::make_shared<Event>(env.reactor)) {}

void ChangeWriter::add(LogIndex index, Bytes command) {
  if (!on()) return;
  const CommandMark before = std::exchange(last_, markOfCommand(index, command));
  if (index.value != before.index.value + 1) {
    CAIRN_ASSERT(pending_.empty(), "only the first command may be out of order");
    return;
  }
  if (pending_.empty() || pending_.back().commands.size() >= kChangeBlockBytes) {
    if (pending_.size() == kMaxPendingBlocks) {
      pending_.pop_front();
      ++gaps_;
    }
    pending_.push_back({before});
  }
  pending_.back().add(command);
}

Task<void> ChangeWriter::run() {
  for (bool last = !on(); !last;) {
    static_cast<void>(co_await work_.waitFor(kChangeInterval));
    work_.reset();
    last = stopped_;
    const auto ended = std::exchange(roundEnded_, std::make_shared<Event>(env_.reactor));
    roundBegan_ = env_.reactor.now();
    const auto written = co_await writePending();
    roundBegan_.reset();
    if (!written && problem_.empty())
      env_.log.error("changes cannot be backed up", {{"reason", written.error().message}});
    if (written && !problem_.empty()) env_.log.info("changes are backed up again");
    problem_ = written ? ""
                       : "the latest changes of the metadata are not backed up: " +
                             written.error().message + "; check mds.backup";
    ended->set();
  }
}

void ChangeWriter::stop() {
  stopped_ = true;
  work_.set();
}

Task<bool> ChangeWriter::flush(Duration patience) {
  if (pending_.empty() && !writing_) co_return true;
  if (stopped_) co_return false;
  const auto ended = roundEnded_;
  work_.set();
  const bool inTime = co_await ended->waitFor(patience);
  co_return inTime&& problem_.empty();
}

Task<void> ChangeWriter::findDeletedFiles(LogIndex dumped) {
  auto missing = std::exchange(known_, {});  // write() may add names during the listing
  std::vector<std::string> names;
  co_await offloaded(env_.reactor, [&] {
    static_cast<void>(env_.kv.files().GetChildren(options_.directory, &names));  // or all are gone
  });
  for (const std::string& name : names) {
    missing.erase(name);
    if (endOfChangeFile(name, cluster_)) known_.insert(name);
  }
  for (const std::string& name : missing) {
    if (endOfChangeFile(name, cluster_) <= dumped) continue;
    env_.log.warning("a change file is gone", {{"file", options_.directory + "/" + name}});
    ++gaps_;
  }
}

Task<Result<void>> ChangeWriter::writePending() {
  const LogIndex upTo = last_.index;
  while (writing_ || (!pending_.empty() && pending_.front().before.index < upTo)) {
    if (!writing_) {
      writing_ = std::move(pending_.front());
      pending_.pop_front();
    }
    CO_TRY(co_await write(*writing_));
    writing_.reset();
  }
  co_return {};
}

Task<Result<void>> ChangeWriter::write(const ChangeBlock& block) {
  // The call fails if the directory is still missing.
  const auto free = co_await env_.disk.freeBytes(options_.directory);
  if (free && *free < options_.reserve)
    co_return fail(Errc::kNoSpace, options_.directory + " has less than " +
                                       std::to_string(options_.reserve / kMiB) + " MiB free");
  if (file_) {
    Result<uint64_t> size;
    co_await offloaded(env_.reactor, [&] {
      size = audit::sizeOfFile(env_.kv.secretFiles(), options_.directory + "/" + file_->name);
    });
    // If the file was deleted, a new one of the same name would replace the good copies.
    if (size != file_->bytes) {
      file_.reset();
      ++gaps_;
    }
  }
  const LogIndex first(block.before.index.value + 1);
  if (!file_ || file_->bytes >= kChangeFileBytes ||
      first.value + block.count > file_->first.value + kCommandsPerChangeFile)
    file_ = OpenFile{changeFileName(cluster_, first, env_.random.next()), first};
  Result<void> done;
  co_await offloaded(env_.reactor, [&] {
    leveldb::Env& files = env_.kv.secretFiles();
    const std::string path = options_.directory + "/" + file_->name;
    const std::string bytes = block.encode(file_->name);
    const bool isNew = file_->bytes == 0;
    if (isNew) static_cast<void>(files.CreateDir(options_.directory));  // the append reports errors
    done = audit::appendDurably(files, path, bytes);
    if (isNew && done) done = audit::syncDirectory(files, options_.directory);
    if (isNew && !done) static_cast<void>(files.RemoveFile(path));
    file_->bytes += bytes.size();
  });
  if (done)
    known_.insert(file_->name);
  else
    file_.reset();  // its end is unknown
  co_return done;
}

}  // namespace cairn::mds
