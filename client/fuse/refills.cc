#include "client/fuse/refills.h"

#include <kj/common.h>

#include <algorithm>

namespace cairn::client {
namespace {

Refills::Span spanAround(Refills::Span a, Refills::Span b) {
  return {std::min(a.from, b.from), std::max(a.to, b.to)};
}

// If the spans do not overlap, `from` is at least `to`.
Refills::Span overlapOf(Refills::Span a, Refills::Span b) {
  return {std::max(a.from, b.from), std::min(a.to, b.to)};
}

// Widens `pages` to include the pages in which `a` and `b` overlap.
void addOverlap(std::optional<Refills::Span>& pages, Refills::Span a, Refills::Span b) {
  const auto [from, to] = overlapOf(a, b);
  if (from >= to) return;
  const Refills::Span overlap{roundDown(from, pageBytes()), roundUp(to, pageBytes())};
  pages = spanAround(pages.value_or(overlap), overlap);
}

}  // namespace

void Refills::filled(InodeId ino, Span bytes, uint32_t thread) {
  constexpr size_t kMostFills = 16;
  for (auto [it, end] = running_.equal_range(ino); it != end; ++it) {
    Running& write = it->second;
    // The kernel pads a short read with zeros, which replace the bytes that the write appends.
    const Span common = overlapOf(write.bytes, {bytes.from, roundUp(bytes.to, pageBytes())});
    if (write.stored || common.from >= common.to) continue;
    addOverlap(write.stale.unlocked, common, common);
    write.refilled.push_back(common);
  }
  std::vector<Fill>& fills = fills_[ino];
  if (fills.empty() || (fills.size() < kMostFills && fills.back().bytes.to != bytes.from))
    fills.push_back({bytes, thread});
  else
    fills.back() = {spanAround(fills.back().bytes, bytes),
                    fills.back().thread == thread ? thread : 0};
}

Task<Result<void>> Refills::watch(Write write, Task<Result<void>> task, Finish finish) {
  const auto running = running_.emplace(
      write.ino,
      Running{write.unique, {write.offset, write.offset + write.data.size()}, write.data.bytes()});
  KJ_DEFER(running_.erase(running));  // also if the task throws: the entry points into `write`
  // Before the write, so that a reload need not take further requests to let a slow write end.
  if (auto fills = fills_.extract(write.ino))
    co_await checkEarlier(write, std::move(fills.mapped()), running->second.stale);
  auto written = co_await std::move(task);
  running->second.stored = true;
  if (written) co_await finish(running->second.stale);
  co_return written;
}

void Refills::abandoned(InodeId ino, uint64_t unique) {
  for (auto [it, end] = running_.equal_range(ino); it != end; ++it)
    if (it->second.unique == unique) it->second.data = {};
}

void Refills::mend(InodeId ino, uint64_t offset, MutBytes writtenBack) const {
  for (auto [it, end] = running_.equal_range(ino); it != end; ++it) {
    const Running& write = it->second;
    if (write.data.empty()) continue;
    for (const Span refilled : write.refilled) {
      const auto [from, to] = overlapOf(refilled, {offset, offset + writtenBack.size()});
      if (from < to)
        std::ranges::copy(write.data.subspan(from - write.bytes.from, to - from),
                          writtenBack.subspan(from - offset).begin());
    }
  }
}

Task<void> Refills::checkEarlier(const Write& write, std::vector<Fill> fills, Stale& stale) {
  const uint64_t end = write.offset + write.data.size();
  Span tail{std::max(write.offset, roundDown(end - 1, pageBytes())), end};  // may be locked
  if (end - tail.from == pageBytes() && end <= write.sizeBefore) tail.from = end;
  std::optional<Span> lastPage;
  for (const Fill& fill : fills) {
    // The writer's own read came before the write, unless it writes from a mapping of this file.
    if (write.thread != 0 && fill.thread == write.thread) continue;
    addOverlap(stale.unlocked, {write.offset, tail.from}, fill.bytes);
    addOverlap(lastPage, tail, fill.bytes);
  }
  if (!lastPage) co_return;
  Wait wait{Event(reactor_), {}};
  if (retrieve_(write.unique, write.ino, tail)) {
    waits_[write.unique] = &wait;
    co_await wait.done.wait();
  }
  const Bytes wanted = write.data.bytes().subspan(tail.from - write.offset);
  if (wait.cached.empty())
    stale.maybeLocked = lastPage;
  else if (std::ranges::mismatch(wait.cached, wanted).in1 != wait.cached.end())
    addOverlap(stale.unlocked, tail, tail);
}

void Refills::retrieved(uint64_t unique, Bytes cached) {
  const auto wait = waits_.extract(unique);
  if (!wait) return;  // a predecessor has asked, and then crashed
  wait.mapped()->cached.assign(cached.begin(), cached.end());
  wait.mapped()->done.set();
}

void Refills::endWaits() {
  for (const auto& [unique, wait] : std::exchange(waits_, {})) wait->done.set();
}

}  // namespace cairn::client
