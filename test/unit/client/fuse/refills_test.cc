#include "client/fuse/refills.h"

#include <doctest/doctest.h>

#include <stdexcept>

#include "common/sim/sim_world.h"

using namespace cairn;
using namespace cairn::client;

namespace {
struct RefilledFile {
  static constexpr InodeId kIno{7};
  static constexpr uint32_t kWriter = 1, kReader = 2;

  // Writes zeros into three pages, except for the last `shortBy` bytes. Returns a letter for each
  // page: 'D' if the reply waits for its drop, 'd' if it is dropped without waiting, or else '-'.
  std::string write(uint64_t shortBy) {
    std::string pages = "---";
    node.spawn(markStale(3 * pageBytes() - shortBy, pages));
    for (world.run(1ms); refills.waiting(); world.run(1ms)) refills.retrieved(1, lastPage);
    return pages;
  }
  Task<void> markStale(uint64_t length, std::string& pages) {
    const auto drop = [&](Refills::Stale stale) -> Task<void> {
      for (const auto& [span, mark] : {std::pair{stale.maybeLocked, 'd'}, {stale.unlocked, 'D'}})
        if (span)
          for (uint64_t at = span->from; at < span->to; at += pageBytes())
            pages.at(at / pageBytes()) = mark;
      refills.mend(kIno, 0, writtenBack);
      co_return;
    };
    CHECK(co_await refills.watch({1, kIno, kWriter, 0, node.buffers().zeroed(length), size},
                                 store(), drop));
  }
  Task<Result<void>> store() {
    if (killed) refills.abandoned(kIno, 1);
    if (readDuringWrite) read(*readDuringWrite);
    co_return Result<void>{};
  }
  void read(uint64_t page, uint32_t thread = kReader) {
    refills.filled(kIno, {page * pageBytes(), std::min(size, (page + 1) * pageBytes())}, thread);
  }

  uint64_t size = kGiB;
  std::vector<uint8_t> lastPage;     // the kernel's reply to a retrieve
  std::vector<uint8_t> writtenBack;  // by the drop, from offset 0
  std::optional<uint64_t> readDuringWrite;
  bool retrieves = true, killed = false;
  sim::SimWorld world{1};
  sim::SimNode& node = world.addNode("host");
  Refills refills{node.reactor(), [this](uint64_t, InodeId, Refills::Span) { return retrieves; }};
};
}  // namespace

TEST_CASE_FIXTURE(RefilledFile,
                  "refills: only the pages that another thread has read are dropped") {
  read(9);
  read(0, kWriter);
  read(2);
  CHECK(write(0) == "--D");
  CHECK(write(0) == "---");
  for (uint64_t page = 201; page != UINT64_MAX; page -= 2) read(page);  // too many to list
  CHECK(write(0) == "-DD");
}

TEST_CASE_FIXTURE(RefilledFile, "refills: a write never waits for a page that it may have locked") {
  read(1);
  read(2);
  SUBCASE("the kernel returns no bytes") {
    CHECK(write(100) == "-Dd");
  }
  SUBCASE("the kernel refuses the retrieve") {
    retrieves = false;
    CHECK(write(100) == "-Dd");
  }
  SUBCASE("the file ends in the page") {
    size = 2 * pageBytes() + 1;
    CHECK(write(0) == "-Dd");
  }
  SUBCASE("the page has the new data") {
    lastPage = {0, 0};
    CHECK(write(100) == "-D-");
  }
  SUBCASE("the page has old data") {
    lastPage = {0, 1};
    CHECK(write(100) == "-DD");
  }
  SUBCASE("the page is read after the write has arrived") {
    readDuringWrite = 2;
    CHECK(write(100) == "-DD");
  }
}

TEST_CASE_FIXTURE(RefilledFile, "refills: the write-back of a refilled page keeps the write") {
  const std::vector<uint8_t> old(3 * pageBytes(), 'o');
  auto expected = writtenBack = old;
  SUBCASE("the write replaces bytes") {}
  SUBCASE("the write appends bytes") {
    size = 2 * pageBytes() + 1;
  }
  read(0);  // this page may be up to date
  readDuringWrite = 2;
  CHECK(write(100) == "DDD");
  std::ranges::fill(std::span(expected).subspan(2 * pageBytes(), pageBytes() - 100), 0);
  CHECK(writtenBack == expected);
  writtenBack = old;
  refills.mend(kIno, 0, writtenBack);  // the write has returned
  CHECK(writtenBack == old);
}

TEST_CASE_FIXTURE(RefilledFile, "refills: a killed writer's bytes replace no later store") {
  const auto stores = writtenBack = std::vector<uint8_t>(3 * pageBytes(), 's');
  readDuringWrite = 2;
  killed = true;
  CHECK(write(100) == "--D");
  CHECK(writtenBack == stores);
}

TEST_CASE_FIXTURE(RefilledFile, "refills: a write that has thrown changes no later write-back") {
  const auto throwing = [](RefilledFile& file) -> Task<Result<void>> {
    file.read(0);
    throw std::runtime_error("malformed reply");
    co_return Result<void>{};
  };
  const auto watch = [](RefilledFile& file, Task<Result<void>> task) -> Task<void> {
    const Refills::Write write{1, kIno, kWriter, 0, file.node.buffers().zeroed(100), file.size};
    try {
      (void)co_await file.refills.watch(write, std::move(task), {});
      FAIL_CHECK("the exception was swallowed");
    } catch (const std::runtime_error&) {
      file.writtenBack.assign(pageBytes(), 's');
    }
  };
  node.spawn(watch(*this, throwing(*this)));
  world.run(1ms);
  refills.mend(kIno, 0, writtenBack);
  CHECK(writtenBack == std::vector<uint8_t>(pageBytes(), 's'));
}
