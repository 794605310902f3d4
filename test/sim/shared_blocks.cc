#include "test/sim/shared_blocks.h"

#include <fcntl.h>
#include <linux/falloc.h>

#include <algorithm>
#include <cstring>

#include "common/base/buffer.h"
#include "common/reactor/reactor.h"

namespace cairn::sim::test {
namespace {

constexpr size_t kHot = 8;             // blocks that most operations touch
constexpr size_t kCopiedAtLeast = 32;  // blocks; a smaller copy is not cloned
constexpr size_t kPerBlock = BlockHistory::kCells;
constexpr uint64_t kCellBytes = BlockHistory::kCellBytes;

// The word that fills a cell. It identifies the write and the cell's position.
uint64_t wordOf(uint64_t number, size_t cell) {
  return number == 0 ? 0 : number << 16 | cell;
}

}  // namespace

bool SharedBlocks::fail(const std::string& what) {
  if (failure_.empty()) failure_ = what;
  return false;
}

// A mount that was killed is no failure.
bool SharedBlocks::failed(const Agent& a, const char* what, const Error& error) {
  if (error.code == Errc::kCanceled) return false;
  return fail("agent " + std::to_string(a.number) + ": " + what + ": " + error.text());
}

// ---- Operations ----

SharedBlocks::Cells SharedBlocks::some() {
  const size_t from = random_.below(random_.chance(3, 4) ? kHot * kPerBlock : kCells);
  size_t most = kPerBlock;
  if (random_.chance(1, 3)) most = kCells;
  Cells c{from, std::min(kCells, from + 1 + random_.below(most))};
  if (random_.chance(1, 3))
    c = {c.from / kPerBlock * kPerBlock, (c.to + kPerBlock - 1) / kPerBlock * kPerBlock};
  return c;
}

SharedBlocks::Noted SharedBlocks::note(const Agent& a, const char* what, BlockHistory::Kind kind,
                                       File file, Cells cells, uint64_t number) {
  const std::string who = "agent " + std::to_string(a.number) + (a.direct ? " (direct) " : " ") +
                          what + (file == kFrom ? " of the first " : " of the second ") +
                          std::to_string(cells.from) + ".." + std::to_string(cells.to) +
                          (number == 0 ? "" : " as " + std::to_string(number));
  Noted noted;
  for (size_t block = cells.from / kPerBlock; block * kPerBlock < cells.to; ++block) {
    uint8_t bits = 0;
    for (size_t i = 0; i < kPerBlock; ++i)
      if (const size_t cell = block * kPerBlock + i; cell >= cells.from && cell < cells.to)
        bits |= static_cast<uint8_t>(1u << (i + file * kPerBlock));
    noted.emplace_back(block, histories_[block].begin({kind, bits, number}, who));
  }
  return noted;
}

bool SharedBlocks::changed(Agent& a, const char* what, File file, const Noted& noted,
                           const Result<void>& done, bool durable) {
  if (!done && options_.full && done.error().code == Errc::kNoSpace) {
    ++refused_;
    a.refused = true;
    for (const auto& [block, id] : noted) histories_[block].refuse(id);
    return true;
  }
  if (!done) return failed(a, what, done.error());
  for (const auto& [block, id] : noted) {
    histories_[block].end(id);
    if (durable)
      histories_[block].durable(id);
    else
      unsynced_[{a.mount, file}].emplace_back(block, id);
  }
  return true;
}

Task<bool> SharedBlocks::write(Agent& a, File file, Cells cells) {
  const uint64_t number = ++numbers_;
  Buffer data = a.env->buffers.get((cells.to - cells.from) * kCellBytes);
  for (size_t at = 0; at < data.size(); at += 8) {
    const uint64_t word = wordOf(number, cells.from + at / kCellBytes);
    std::memcpy(data.data() + at, &word, 8);
  }
  const Noted noted = note(a, "writes cells", BlockHistory::Kind::kWrite, file, cells, number);
  auto done = co_await a.fs->write(a.files[file], offsetOf(cells.from), std::move(data));
  co_return changed(a, "write", file, noted, done, a.direct);
}

Task<bool> SharedBlocks::zero(Agent& a, File file, Cells cells) {
  const int mode = random_.chance(1, 2) ? FALLOC_FL_PUNCH_HOLE : FALLOC_FL_ZERO_RANGE;
  const Noted noted = note(a, "zeroes cells", BlockHistory::Kind::kWrite, file, cells);
  auto done = co_await a.fs->fallocate(a.files[file], mode | FALLOC_FL_KEEP_SIZE,
                                       offsetOf(cells.from), (cells.to - cells.from) * kCellBytes);
  if (done && a.direct) done = co_await a.fs->fsync(a.files[file]);
  co_return changed(a, "fallocate", file, noted, done, a.direct);
}

Task<bool> SharedBlocks::truncate(Agent& a) {
  const Cells cells{random_.below(kCells), kCells};
  const Noted noted = note(a, "cuts off cells", BlockHistory::Kind::kWrite, kTo, cells);
  client::AttrChange change;
  change.size = offsetOf(cells.from);
  auto done = co_await a.fs->setattr(inodes_[kTo], change);
  co_return changed(a, "truncate", kTo, noted, done ? Result<void>{} : cairn::fail(done.error()),
                    true);
}

Task<bool> SharedBlocks::copy(Agent& a, Cells cells) {
  const Noted noted = note(a, "copies cells", BlockHistory::Kind::kCopy, kTo, cells);
  const uint64_t length = (cells.to - cells.from) * kCellBytes, at = offsetOf(cells.from);
  Result<void> done;
  for (uint64_t copied = 0; copied < length && done;) {
    auto some = co_await a.fs->copyRange(a.files[kFrom], at + copied, a.files[kTo], at + copied,
                                         length - copied);
    if (!some) done = cairn::fail(some.error());
    if (some && *some == 0) co_return fail("a copy ends before its source");
    copied += some.value_or(0);
  }
  co_return changed(a, "copy", kTo, noted, done, a.direct);
}

Task<bool> SharedBlocks::readCells(Agent& a, File file, Cells cells, std::vector<uint64_t>& out) {
  const auto length = static_cast<uint32_t>((cells.to - cells.from) * kCellBytes);
  auto parts = co_await a.fs->read(a.files[file], offsetOf(cells.from), length);
  if (!parts) co_return failed(a, "read", parts.error());
  std::string got;
  for (const Buffer& b : *parts) got.append(reinterpret_cast<const char*>(b.data()), b.size());
  if (got.size() % kCellBytes != 0) co_return fail("a file ends within a cell");
  for (size_t cell = cells.from; cell < cells.from + got.size() / kCellBytes; ++cell) {
    const char* at = got.data() + (cell - cells.from) * kCellBytes;
    uint64_t word = 0;
    std::memcpy(&word, at, 8);
    out.push_back(word >> 16);
    for (size_t i = 0; i < kCellBytes; i += 8)
      if (std::memcmp(at + i, &word, 8) != 0 || word != wordOf(word >> 16, cell))
        co_return fail("agent " + std::to_string(a.number) + ": cell " + std::to_string(cell) +
                       (file == kFrom ? " of the first" : " of the second") + " file holds " +
                       std::to_string(word >> 16) + " of cell " + std::to_string(word & 0xffff) +
                       ", at byte " + std::to_string(i) + " something else");
  }
  co_return true;
}

Task<bool> SharedBlocks::read(Agent& a, File file, Cells cells) {
  const Noted noted = note(a, "reads cells", BlockHistory::Kind::kRead, file, cells);
  std::vector<uint64_t> numbers;
  if (!co_await readCells(a, file, cells, numbers)) co_return false;
  // A killed mount has dropped its buffered writes, but its code still answers from the cache.
  if (a.node != nullptr && !a.node->alive()) co_return false;
  for (const auto& [block, id] : noted) {
    BlockHistory::Content found{};
    uint8_t seen = 0;
    for (size_t i = 0; i < kPerBlock; ++i) {
      const size_t cell = block * kPerBlock + i, at = i + file * kPerBlock;
      if (cell < cells.from || cell >= cells.from + numbers.size()) continue;
      found.at(at) = numbers[cell - cells.from];
      seen |= static_cast<uint8_t>(1u << at);
    }
    histories_[block].endRead(id, found, seen);
  }
  co_return true;
}

Task<bool> SharedBlocks::readAll(Agent& a) {
  if (!co_await read(a, kFrom, {0, kCells})) co_return false;
  co_return co_await read(a, kTo, {0, kCells});
}

Task<bool> SharedBlocks::fsync(Agent& a, File file) {
  // The fsync need not cover writes that other agents make while it runs.
  Noted before = std::exchange(unsynced_[{a.mount, file}], {});
  auto done = co_await a.fs->fsync(a.files[file]);
  if (!done) co_return failed(a, "fsync", done.error());
  for (const auto& [block, id] : before) histories_[block].durable(id);
  co_return true;
}

Task<bool> SharedBlocks::step(Agent& a) {
  const File file = random_.chance(1, 2) ? kFrom : kTo;
  switch (random_.below(20)) {
    case 0:
    case 1:
    case 2:
    case 3:
    case 4:
    case 5:
    case 6:
      return write(a, file, some());
    case 7:
      return zero(a, file, some());
    case 8:
      return options_.full ? zero(a, kTo, some()) : truncate(a);
    case 9:
    case 10: {
      // Usually copy enough to be cloned.
      const size_t from = random_.below(kBlocks - kCopiedAtLeast);
      if (random_.chance(1, 4)) return copy(a, some());
      return copy(a, {from * kPerBlock, kCells});
    }
    case 11:
      return fsync(a, file);
    default:
      return read(a, file, some());
  }
}

// ---- Agents ----

Task<bool> SharedBlocks::open(Agent& a) {
  a.direct = options_.direct || random_.chance(1, 3);
  for (File file : {kFrom, kTo}) {
    auto opened = co_await a.fs->open(inodes_.at(file), O_RDWR | (a.direct ? O_DIRECT : 0));
    if (!opened) co_return failed(a, "open", opened.error());
    a.files.at(file) = opened->handle;
  }
  co_return true;
}

Task<void> SharedBlocks::prepare(Env& env, client::Filesystem& fs) {
  ++running_;
  histories_.resize(kBlocks);
  // At the start of a chunk, or over the end of one.
  base_ = random_.chance(2, 3) ? 0 : kChunkSize - kBlocks / 3 * kBlockSize;
  Agent a{.env = &env, .fs = &fs, .direct = true};
  for (File file : {kFrom, kTo}) {
    auto made = co_await fs.create(kRootInode, file == kFrom ? "first" : "second", 0644, {},
                                   O_RDWR | O_CREAT | O_EXCL | O_DIRECT);
    if (!made) {
      failed(a, "create", made.error());
      break;
    }
    inodes_.at(file) = made->attr.ino;
    a.files.at(file) = made->handle;
  }
  // The second file starts as a copy, so that its chunks are in the same groups as the first's.
  if (failure_.empty() && co_await write(a, kFrom, {0, kCells}))
    (void)co_await copy(a, {0, kCells});
  for (auto& h : a.files)
    if (h) co_await fs.release(h);
  --running_;
}

Task<void> SharedBlocks::run(size_t agent, size_t mount, const SimNode& node, Env& env,
                             client::Filesystem& fs, uint64_t steps) {
  ++running_;
  Agent a{.env = &env, .fs = &fs, .number = agent, .mount = mount, .node = &node};
  bool going = co_await open(a);
  for (uint64_t i = 0; i < steps && going && failure_.empty(); ++i) {
    going = co_await step(a);
    // Read everything after a refused write, so that few outcomes are uncertain at a time.
    if (going && std::exchange(a.refused, false)) going = co_await readAll(a);
    if (going && random_.chance(1, 6)) co_await sleepFor(env.reactor, 1ms * random_.below(200));
  }
  for (File file : {kFrom, kTo}) {
    if (going) going = co_await fsync(a, file);
    if (going) co_await fs.release(a.files.at(file));
  }
  --running_;
}

void SharedBlocks::judge() {
  for (size_t i = 0; i < histories_.size() && failure_.empty(); ++i)
    if (auto wrong = histories_[i].check(); !wrong.empty())
      fail("block " + std::to_string(i) + ": " + wrong);
}

Task<void> SharedBlocks::verify(Env& env, client::Filesystem& fs, bool crashed) {
  ++running_;
  Agent a{.env = &env, .fs = &fs, .number = 99};
  client::AttrChange whole;
  whole.size = offsetOf(kCells);
  auto extended = co_await fs.setattr(inodes_[kTo], whole);
  if (!extended) failed(a, "extend", extended.error());
  if (extended && co_await open(a)) {
    std::array<std::vector<uint64_t>, 2> found;
    for (File file : {kFrom, kTo}) {
      if (crashed)
        (void)co_await readCells(a, file, {0, kCells}, found.at(file));
      else
        (void)co_await read(a, file, {0, kCells});
      co_await fs.release(a.files.at(file));
    }
    if (failure_.empty() && crashed && found[kFrom].size() + found[kTo].size() != 2 * kCells)
      fail("a file is shorter than it was made");
    for (size_t block = 0; crashed && block < kBlocks && failure_.empty(); ++block) {
      BlockHistory::Content content{};
      for (size_t i = 0; i < content.size(); ++i)
        content.at(i) = found.at(i / kPerBlock).at(block * kPerBlock + i % kPerBlock);
      if (auto wrong = histories_[block].crashed(content); !wrong.empty())
        fail("block " + std::to_string(block) + ": " + wrong);
    }
  }
  if (crashed) unsynced_.clear();
  --running_;
}

}  // namespace cairn::sim::test
