// Scenarios for shared leases (common/schema/LEASES.md).
#include <fcntl.h>

#include <algorithm>
#include <array>

#include "client/core/file.h"
#include "test/sim/batch_run.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

// Three mounts have one file open. It consists of *records*, each filled with one byte value.
// Neighbouring records share a block, and record 8 lies in two chunks.
class ParallelRun : public BatchRun {
 public:
  static constexpr uint32_t kRecordBytes = 5001;
  static constexpr ClusterOptions kCopies{
      .osds = 3, .replicas = 2, .clients = 3, .batching = 1, .parallel = 3};
  static uint64_t offsetOf(size_t record) { return kChunkSize - 42'000 + record * kRecordBytes; }

  explicit ParallelRun(uint64_t seed, ClusterOptions options = kCopies) : BatchRun(seed, options) {
    must({{PathStep::kWrite, "f", "head"}, {PathStep::kSync}});
    file = value(0, statPath(cluster.fs(0), top, "f")).ino;
    for (size_t m : {0, 1, 2})
      handles[m] = value(m, cluster.fs(m).open(file, m == 0 ? O_WRONLY : O_RDWR)).handle;
  }

  Task<Result<void>> write(size_t m, size_t record, uint8_t fill, int flags = O_WRONLY) {
    Buffer data = cluster.clientEnv(m).buffers.get(kRecordBytes);
    std::ranges::fill(data.bytes(), fill);
    return cluster.fs(m).write(handles[m], offsetOf(record), std::move(data), {.flags = flags});
  }
  void put(size_t m, size_t record, uint8_t fill) { REQUIRE(result(m, write(m, record, fill))); }
  // The value of the record's bytes: 0 past the end of the file, -1 if they differ.
  Task<Result<int>> read(size_t m, size_t record, std::shared_ptr<client::Handle> other = {}) {
    const auto parts =
        co_await cluster.fs(m).read(other ? other : handles[m], offsetOf(record), kRecordBytes, {});
    CO_TRY(parts);
    std::string text;
    for (const Buffer& part : *parts) text += mds::asText(part.bytes());
    text.resize(kRecordBytes);
    co_return text == std::string(kRecordBytes, text[0]) ? uint8_t(text[0]) : -1;
  }
  int get(size_t record) { return value(2, read(2, record)); }
  [[nodiscard]] size_t sharers() {
    const mds::LeaseTable& table = cluster.mds().server().leases().table();
    return table.shared(file) ? table.holders(file).size() : 0;
  }
  // Leaves all mounts with shared leases.
  void share() {
    for (size_t record = 0; record < 12; ++record) put(record % 3, record, 1);
    REQUIRE(sharers() == 3);
  }
  void closeAndCheck(size_t expectedLosses = 0) {
    handles = {};
    check(expectedLosses);
  }

  InodeId file;
  std::array<std::shared_ptr<client::Handle>, 3> handles;
};

// Writes, syncs and reads at random. A mount overwrites another's record only after a sync or read.
class RecordLoad : public ParallelRun {
 public:
  using ParallelRun::ParallelRun;
  void start(size_t m) {
    ++running_;
    cluster.clientNode(m).spawn(work(m));
  }
  void verify() {
    for (size_t r = 0; r < end_; ++r) REQUIRE_MESSAGE(get(r) == records_[r].fill, r);
    CHECK(value(1, cluster.fs(1).getattr(file)).size == offsetOf(end_));
  }
  size_t sharedWrites = 0;

 private:
  struct Record {
    uint8_t fill = 0;
    bool busy = false;
    std::optional<size_t> bufferedBy;
  };
  Task<Result<void>> step(size_t m, size_t r) {
    SimWorld& world = cluster.world;
    Record& record = records_[r];
    if (m != 0 && world.chance(0.03)) {
      const auto found = co_await read(m, r);
      CO_TRY(found);
      if (*found != record.fill)
        co_return fail(Errc::kCorrupt, "wrong record " + std::to_string(r));
      record.bufferedBy.reset();
    } else if (const size_t end = end_; end != 0 && world.chance(0.01)) {
      const auto attr = co_await cluster.fs(m).getattr(file);
      CO_TRY(attr);
      if (attr->size < offsetOf(end)) co_return fail(Errc::kCorrupt, "the size is stale");
    } else if (record.bufferedBy.value_or(m) == m) {
      const bool direct = world.chance(0.2), syncs = world.chance(0.2);
      CO_TRY(co_await write(m, r, ++record.fill, direct ? O_DIRECT : 0));
      if (handles[m]->file->shared()) ++sharedWrites;
      end_ = std::max(end_, r + 1);
      if (syncs) CO_TRY(co_await cluster.fs(m).fdatasync(handles[m]));
      record.bufferedBy = direct || syncs ? std::nullopt : std::optional(m);
    }
    co_return Result<void>{};
  }
  Task<void> work(size_t m) {
    SimWorld& world = cluster.world;
    for (int i = 0; i < 300 && wrong_.empty(); ++i) {
      co_await sleepFor(cluster.clientEnv(m).reactor,
                        20ms - world.elapsed() % 20ms + upTo(world, 2ms));
      const size_t r =
          world.chance(0.1) ? end_ + world.random().below(3) : world.random().below(end_ + 1);
      if (std::exchange(records_[r].busy, true)) continue;
      if (const auto done = co_await step(m, r); !done) wrong_ = done.error().text();
      records_[r].busy = false;
    }
    --running_;
  }
  [[nodiscard]] bool done() const override { return running_ == 0; }
  [[nodiscard]] const std::string& failure() const override { return wrong_; }

  std::map<size_t, Record> records_;
  size_t end_ = 0, running_ = 0;
  std::string wrong_;
};

}  // namespace

TEST_CASE("parallel writes: no record is lost or stale, and no snapshot changes, under failures") {
  forSeeds(3, [](uint64_t seed) {
    ClusterOptions options = ParallelRun::kCopies;
    if (seed % 3 == 1) options.striped = StripedPool{2, 1, 16 * kKiB, 2};
    if (seed % 3 == 2) options.parallel = 2;
    RecordLoad run(seed, options);
    SimWorld& world = run.cluster.world;
    const auto recordsIn = [&](const std::string& snapshot) {
      const InodeId ino = run.value(2, statPath(run.cluster.fs(2), run.top, snapshot + "/f")).ino;
      const auto handle = run.value(2, run.cluster.fs(2).open(ino, O_RDONLY | O_DIRECT)).handle;
      std::vector<int> fills;
      for (size_t r = 0; r < 30; ++r) fills.push_back(run.value(2, run.read(2, r, handle)));
      world.await(run.cluster.clientNode(2), run.cluster.fs(2).release(handle));
      return fills;
    };
    std::map<std::string, std::vector<int>> snapshots;
    for (size_t m : {0, 0, 1, 1, 2}) run.start(m);
    while (run.go(upTo(world, 800ms))) {
      if (snapshots.size() < 3 && world.chance(0.3)) {
        const std::string path = ".snap/" + std::to_string(snapshots.size());
        if (run.take(2, {PathStep::kMkdir, path}) == Errc::kOk) snapshots[path] = recordsIn(path);
      } else if (world.chance(0.5)) {
        world.chance(0.5) ? killDaemon(run) : disturb(run, 2s);
      }
    }
    run.finish();
    run.verify();
    CHECK(run.sharedWrites > 50);
    for (const auto& [path, fills] : snapshots) {
      CHECK(recordsIn(path) == fills);
      CHECK(std::ranges::count(fills, -1) == 0);
      run.must({{PathStep::kRmdir, path}});
    }
    run.closeAndCheck();
  });
}

TEST_CASE("parallel writes: a close and an unlock order them, and the MDS may restart") {
  forSeeds(1, [](uint64_t seed) {
    ParallelRun run(seed);
    SimCluster& c = run.cluster;
    const auto lockFile = run.value(0, c.fs(0).create(run.top, "lock", 0644, {}, O_RDWR)).handle;
    const auto lock = [&](LockType type) {
      client::LockRequest request;
      request.piece.type = type;
      REQUIRE(run.result(0, c.fs(0).lock(lockFile, request, nullptr)));
    };
    lock(LockType::kWrite);
    run.share();
    c.world.kill(c.mdsNode());
    c.endMds();
    c.startMds();
    REQUIRE(c.world.runUntil([&] { return run.sharers() == 3; }, 5s));
    for (size_t record : {20, 21}) {
      run.put(0, record, 2);
      if (record == 20) lock(LockType::kNone);
      if (record == 21) REQUIRE(run.result(0, c.fs(0).flush(run.handles[0])));
      REQUIRE(run.result(1, run.write(1, record, 3, O_DIRECT)));
    }
    CHECK(run.sharers() == 3);
    CHECK((run.get(20) == 3 && run.get(21) == 3));
    run.closeAndCheck();
  });
}

TEST_CASE("parallel writes: the close of a small file waits, and its cached data is dropped") {
  forSeeds(1, [](uint64_t seed) {
    ParallelRun run(seed);
    SimCluster& c = run.cluster;
    const auto write = [&](size_t m, uint64_t offset, uint8_t byte) {
      Buffer data = c.clientEnv(m).buffers.get(1);
      data.bytes()[0] = byte;
      REQUIRE(run.result(m, c.fs(m).write(run.handles[m], offset, std::move(data))));
      REQUIRE(run.result(m, c.fs(m).flush(run.handles[m])));
      CHECK((!run.handles[m]->file->shared() || run.handles[m]->file->flushed()));
    };
    const auto first = [&] {
      return run.value(1, c.fs(1).read(run.handles[1], 0, kMiB)).front().bytes()[0];
    };
    for (size_t m : {1, 2}) write(m, 0, 'a');
    write(1, 2 * kMiB, 'a');
    CHECK(first() == 'a');
    run.value(2, c.fs(2).getattr(run.file, true));  // takes the write lease, and changes nothing
    for (size_t m : {1, 2, 1}) write(m, m == 2 ? 0 : 2 * kMiB, 'b');
    CHECK(run.sharers() == 2);
    CHECK(first() == 'b');
    run.closeAndCheck();
  });
}

TEST_CASE("parallel writes: the data of a dead mount past the end does not appear later") {
  forSeeds(3, [](uint64_t seed) {
    ParallelRun run(seed);
    SimCluster& c = run.cluster;
    const bool alone = seed % 3 == 0;  // no other mount commits under a shared lease
    alone ? run.put(1, 12, 1) : run.share();
    c.world.run(1s);
    for (size_t record = 20; record < 500; ++record) run.put(0, record, 9);  // overflows the buffer
    run.handles[0].reset();
    c.killMount(0);
    if (!alone) run.put(1, 12, 1);
    REQUIRE(run.value(1, c.fs(1).getattr(run.file)).size == run.offsetOf(13));
    if (seed % 3 == 2) run.put(2, 0, 1);  // mount 1 then gets a shared lease first
    run.put(1, 500, 1);
    for (size_t record = 20; record < 500; record += 20) REQUIRE(run.get(record) == 0);
    c.mount(0);
    run.closeAndCheck();
  });
}

TEST_CASE("parallel writes: a quota keeps the reservation of each mount") {
  forSeeds(1, [](uint64_t seed) {
    ParallelRun run(seed);
    run.cluster.administer([&](schema::Mutation::Builder m) {
      m.initQuotaSet().setDir(run.top.value);
      m.getQuotaSet().setHardBytes(roundUp(run.offsetOf(1000), kBlockSize));
    });
    run.share();
    run.put(0, 999, 1);
    run.put(1, 500, 1);
    CHECK(run.take(2, {PathStep::kWrite, "other", "x"}) == Errc::kQuota);
    CHECK(!run.result(2, run.write(2, 1000, 1)));
    CHECK(run.sharers() == 3);
    run.closeAndCheck();
  });
}

}  // namespace cairn::sim::test
