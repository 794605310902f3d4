#include "mds/group/member_log.h"

#include "mds/log/log_file.h"
#include "mds/state/codec.h"

namespace cairn::mds {

Result<std::vector<LogEntry>> decodeEntries(std::string_view bytes) {
  std::vector<LogEntry> entries;
  for (Decoder in(bytes); !in.done();) {
    entries.push_back({in.varint(), std::string(in.bytes())});
    if (in.failed()) return fail(Errc::kCorrupt, "a batch of commands is unreadable");
  }
  return entries;
}

Task<Result<void>> MemberLog::make(Env& env, std::string path, uint64_t bytes, Uuid identity,
                                   LogPosition base) {
  if (auto gone = co_await env.disk.remove(path); !gone && gone.error().code != Errc::kNotFound)
    co_return gone;
  {
    auto file = co_await createLogFile(env, path, bytes);
    CO_TRY(file);
    CO_TRY(co_await RingLog::format(env, **file, {0, bytes}, identity));
  }
  MemberLog log(env);
  CO_TRY(co_await log.load(path, identity));
  auto written = co_await log.write(base.index, std::vector(1, LogEntry{base.epoch, ""}), 0);
  co_await log.close();
  co_return written;
}

Task<Result<std::unique_ptr<MemberLog>>> MemberLog::open(Env& env, std::string path, Uuid identity,
                                                         LogIndex applied) {
  std::unique_ptr<MemberLog> log(new MemberLog(env));
  CO_TRY(co_await log->load(path, identity));
  if (!log->entries_.empty() && log->inMemory(applied.value)) co_return log;
  co_await log->close();
  co_return fail(Errc::kCorrupt, path + ": does not hold command " + std::to_string(applied.value) +
                                     ", at which the database ends");
}

Task<Result<void>> MemberLog::load(std::string path, Uuid identity) {
  auto file = co_await openLogFile(env_, path);
  CO_TRY(file);
  file_ = std::move(*file);
  auto ring =
      co_await RingLog::open(env_, *file_, {0, roundDown(file_->size(), kBlockSize)}, identity,
                             [this](Lsn lsn, Bytes record) { return replay(lsn, asText(record)); });
  if (!ring) co_return fail(ring.error().code, path + ": " + ring.error().message);
  ring_ = std::move(*ring);
  co_return Result<void>{};
}

Result<void> MemberLog::replay(Lsn lsn, std::string_view record) {
  Decoder in(record);
  const uint64_t first = in.varint();
  committed_ = std::max(committed_, in.varint());
  auto entries = decodeEntries(in.rest());
  TRY(entries);
  if (in.failed() || entries->empty() || (!entries_.empty() && !inMemory(first - 1)))
    return fail(Errc::kCorrupt, "record " + std::to_string(lsn) + " does not continue the log");
  place(lsn, record.size(), first, std::move(*entries));
  return {};
}

void MemberLog::place(Lsn lsn, uint64_t recordBytes, uint64_t first,
                      std::vector<LogEntry> entries) {
  if (entries_.empty()) first_ = first;
  for (; entries_.size() > first - first_; entries_.pop_back())
    memoryBytes_ -= entries_.back().command.size();
  for (LogEntry& entry : entries) {
    memoryBytes_ += entry.command.size();
    entries_.push_back(std::move(entry));
  }
  while (!batches_.empty() && batches_.back().first >= first) batches_.pop_back();
  writtenBytes_ += recordBytes + kBlockSize;  // the ring pads each write to whole blocks
  batches_.push_back({lsn, first, writtenBytes_});
}

Task<Result<void>> MemberLog::write(uint64_t first, std::vector<LogEntry> entries,
                                    uint64_t committed) {
  CAIRN_ASSERT(entries_.empty() || (inMemory(first - 1) && first > committed_),
               "a write continues the log, and replaces nothing committed");
  committed_ = std::max(committed_, committed);
  Encoder out;
  out.varint(first).varint(committed_);
  for (const LogEntry& entry : entries) out.varint(entry.epoch).bytes(entry.command);
  std::vector<Buffer> record(1, env_.buffers.copyOf(asBytes(out.take())));
  place(ring_->lastAppended() + 1, record[0].size(), first, std::move(entries));
  CO_TRY(co_await ring_->append(std::move(record)));
  co_return Result<void>{};
}

std::vector<Bytes> MemberLog::commands(uint64_t first, uint64_t upTo) const {
  std::vector<Bytes> all;
  for (uint64_t i = first; i <= upTo; ++i) all.push_back(asBytes(at(i).command));
  return all;
}

std::string MemberLog::encodeAfter(uint64_t& index) const {
  Encoder out;
  for (uint64_t bytes = 0; index < last() && bytes < batchBytes();) {
    const LogEntry& entry = at(++index);
    out.varint(entry.epoch).bytes(entry.command);
    bytes += entry.command.size();
  }
  return out.take();
}

uint64_t MemberLog::batchBytes() const {
  return std::min(256 * kKiB, ring_->capacityBytes() / 32);
}

uint64_t MemberLog::maxCommandBytes() const {
  return std::min(2 * kMiB, ring_->capacityBytes() / 6);
}

void MemberLog::forget(uint64_t index, uint64_t keptBytes) {
  for (; first_ < index && memoryBytes_ > keptBytes; ++first_, entries_.pop_front())
    memoryBytes_ -= entries_.front().command.size();
}

void MemberLog::trim(LogIndex upTo) {
  while (batches_.size() > 1 && batches_[1].first <= upTo.value &&
         writtenBytes_ - batches_[0].endBytes > ring_->capacityBytes() / 8)
    batches_.pop_front();
  ring_->trim(batches_[0].lsn - 1);
}

double MemberLog::fullness() const {
  return static_cast<double>(ring_->usedBytes()) / static_cast<double>(ring_->capacityBytes());
}

}  // namespace cairn::mds
