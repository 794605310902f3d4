#include "osd/store/log_move.h"

#include <algorithm>

#include "common/logging/log.h"

namespace cairn::osd {

namespace {

constexpr uint64_t kMarkOffset = kSuperblockCopies * kBlockSize;

// Copies the log to the location that `moved` names. Returns the new file; null for the device.
Task<Result<std::unique_ptr<File>>> copyLog(Env& env, const StoreOptions& options,
                                            StoreFiles& files, const Superblock& moved,
                                            const std::optional<Secret>& secret) {
  std::unique_ptr<File> log;
  if (moved.logMoved) {
    auto made = co_await createOptionalFile(env, options, moved, logPath(options), moved.walBytes);
    CO_TRY(made);
    log = secret ? encryptedLog(env, std::move(*made), *secret) : std::move(*made);
  }
  File& target = log ? *log : *files.file;
  for (uint64_t at = 0; at < moved.walBytes; at += kMiB) {
    std::vector<Buffer> parts(1, env.buffers.get(std::min<uint64_t>(kMiB, moved.walBytes - at)));
    CO_TRY(co_await files.logFile().read(parts[0], files.superblock.wal().offset + at));
    CO_TRY(co_await target.write(std::move(parts), moved.wal().offset + at, false));
  }
  CO_TRY(co_await target.sync());
  co_return log;
}

}  // namespace

Task<Result<void>> moveLog(Env& env, const StoreOptions& options, StoreFiles& files,
                           const std::optional<Secret>& secret) {
  Superblock moved = files.superblock;
  moved.logMoved = !moved.logMoved;
  auto log = co_await copyLog(env, options, files, moved, secret);
  if (!log) {
    env.log.warning(
        "the write-ahead log cannot move as osd.wal_location asks: remove the cause, then restart",
        {{"reason", log.error().message}});
    co_return {};
  }
  CO_TRY(co_await writeSuperblocks(env, *files.file, moved));
  files.superblock = moved;
  files.log = std::move(*log);
  env.log.info("the write-ahead log has moved",
               {{"to", moved.logMoved ? logPath(options) : files.path}});
  co_return {};
}

Task<void> markProgress(Env& env, StoreFiles& files, Lsn durable) {
  const Lsn mark[] = {durable, ~durable};
  std::vector<Buffer> parts(1, env.buffers.zeroed(kBlockSize));
  std::memcpy(parts[0].data(), mark, sizeof mark);
  if (auto done = co_await files.file->write(std::move(parts), kMarkOffset, true); !done)
    env.log.warning("the store's progress cannot be written to its device: check the disk",
                    {{"reason", done.error().message}});
}

Task<Result<void>> checkProgress(Env& env, const StoreOptions& options, StoreFiles& files) {
  const Buffer block = env.buffers.get(kBlockSize);
  if (!co_await files.file->read(block, kMarkOffset)) co_return {};
  Decoder mark(block.bytes());
  const auto marked = mark.get<Lsn>();
  if (mark.get<Lsn>() != ~marked || marked <= files.applied) co_return {};
  co_return fail(
      Errc::kCorrupt,
      options.directory + " is older than the data on " + files.path +
          ": put back the current directory, or replace this OSD if other OSDs have its data");
}

}  // namespace cairn::osd
