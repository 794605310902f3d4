// Scenarios with full OSD disks. The writer gets an error, acknowledged writes are kept, a refused
// write either took effect or changed nothing, and freed space can be reused.
#include <doctest/doctest.h>
#include <fcntl.h>

#include <algorithm>
#include <cstring>

#include "common/reactor/clock.h"
#include "common/reactor/reactor.h"
#include "test/sim/failures.h"
#include "test/sim/redundancy.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

constexpr uint32_t kStretch = 16 * kBlockSize;  // bytes per write
constexpr size_t kStretches = 160;

// The word at offset `at` of a write. A quarter of each block repeats the write's number, and the
// rest looks random. So a pool compresses the data, but still fills up.
uint64_t fillerWord(uint64_t number, size_t at) {
  if (number == 0 || at % kBlockSize < kBlockSize / 4) return number;
  return SeededRandom(number * kStretch + at).next();
}

// An application that writes with O_DIRECT and tracks the possible contents of each block.
class Filler {
 public:
  Filler(Env& env, client::Filesystem& fs, size_t number, uint64_t seed)
      : env_(env), fs_(fs), name_("full" + std::to_string(number)), random_(seed) {}

  Task<void> run(uint64_t steps) {
    auto made = co_await fs_.create(kRootInode, name_, 0644, {}, O_RDWR | O_CREAT | O_DIRECT);
    if (!made) {
      failure_ = "create: " + made.error().text();
    } else {
      ino_ = made->attr.ino;
      for (uint64_t i = 0; i < steps && failure_.empty(); ++i) {
        if (refusedInTurn_ == 8)
          co_await empty();
        else if (random_.chance(2, 3))
          co_await write(made->handle, random_.below(kStretches));
        else
          co_await read(made->handle, random_.below(kStretches));
      }
      for (size_t at = 0; at < kStretches && failure_.empty(); ++at)
        co_await read(made->handle, at);
      if (failure_.empty()) co_await empty();
      co_await fs_.release(made->handle);
    }
    done_ = true;
  }

  [[nodiscard]] bool done() const { return done_; }
  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] size_t refused() const { return refused_; }

 private:
  // Each block has the number of its write; 0 is a hole.
  struct Block {
    uint64_t now = 0;
    std::optional<uint64_t> orElse = {};  // the number of a refused write
  };

  Task<void> write(std::shared_ptr<client::Handle> h, size_t stretch) {
    const uint64_t number = ++written_;
    Buffer data = env_.buffers.get(kStretch);
    for (size_t at = 0; at < kStretch; at += 8) {
      const uint64_t word = fillerWord(number, at);
      std::memcpy(data.data() + at, &word, 8);
    }
    auto done = co_await fs_.write(h, stretch * kStretch, data);
    if (!done && done.error().code != Errc::kNoSpace) {
      failure_ = "write: " + done.error().text();
      co_return;
    }
    if (done) {
      std::fill_n(&blocks_[stretch * 16], 16, Block{number});
      refusedInTurn_ = 0;
      co_return;
    }
    ++refused_;
    ++refusedInTurn_;
    // Read at once, so that each block has two possible contents at the most.
    for (size_t i = 0; i < 16; ++i) blocks_[stretch * 16 + i].orElse = number;
    co_await read(h, stretch);
  }

  Task<void> read(std::shared_ptr<client::Handle> h, size_t stretch) {
    auto parts = co_await fs_.read(h, stretch * kStretch, kStretch);
    if (!parts) {
      failure_ = "read: " + parts.error().text();
      co_return;
    }
    std::string got;
    for (const Buffer& b : *parts) got.append(reinterpret_cast<const char*>(b.data()), b.size());
    got.resize(kStretch, '\0');  // pad past the end of the file
    for (size_t i = 0; i < 16; ++i) {
      Block& block = blocks_[stretch * 16 + i];
      uint64_t number = 0;
      std::memcpy(&number, got.data() + i * kBlockSize, 8);
      bool whole = true;
      for (size_t at = i * kBlockSize; at < (i + 1) * kBlockSize; at += 8) {
        const uint64_t word = fillerWord(number, at);
        whole &= std::memcmp(got.data() + at, &word, 8) == 0;
      }
      if (!whole || (number != block.now && number != block.orElse)) {
        failure_ = name_ + ": block " + std::to_string(stretch * 16 + i) + " holds " +
                   std::to_string(number) + (whole ? "" : ", in part") + ", not " +
                   std::to_string(block.now);
        co_return;
      }
      block = {number};
    }
  }

  Task<void> empty() {
    client::AttrChange change;
    change.size = 0;
    if (auto done = co_await fs_.setattr(ino_, change); !done)
      failure_ = "truncate: " + done.error().text();
    blocks_.assign(blocks_.size(), {});
    refusedInTurn_ = 0;
    co_await sleepFor(env_.reactor, 1s);  // let the OSDs free the space
  }

  Env& env_;
  client::Filesystem& fs_;
  const std::string name_;
  SeededRandom random_;
  InodeId ino_;
  std::vector<Block> blocks_ = std::vector<Block>(kStretches * 16);
  uint64_t written_ = 0;
  size_t refused_ = 0, refusedInTurn_ = 0;
  bool done_ = false;
  std::string failure_;
};

class FullRun : public Load {
 public:
  FullRun(uint64_t seed, ClusterOptions options) : Load(cluster_), cluster_(seed, options) {
    mountAll();
    for (size_t i = 0; i < 4; ++i)
      fillers_.push_back(std::make_unique<Filler>(cluster.clientEnv(i % 2), cluster.fs(i % 2), i,
                                                  cluster.world.random().next()));
  }
  void begin(uint64_t steps) {
    for (size_t i = 0; i < fillers_.size(); ++i)
      cluster.clientNode(i % 2).spawn(fillers_[i]->run(steps));
  }
  void check() {
    unmountAll();
    checkAtRest(Equality::kBelowSize);
  }
  [[nodiscard]] size_t refused() const {
    size_t n = 0;
    for (const auto& f : fillers_) n += f->refused();
    return n;
  }

 private:
  [[nodiscard]] bool done() const override {
    return std::ranges::all_of(fillers_, [](const auto& f) { return f->done(); });
  }
  [[nodiscard]] const std::string& failure() const override {
    for (const auto& f : fillers_)
      if (!f->failure().empty()) return f->failure();
    return none_;
  }

  const std::string none_;
  std::vector<std::unique_ptr<Filler>> fillers_;
  SimCluster cluster_;
};

// Fills the pool, makes a copy that is refused, and extends the target to 1 MiB. Returns how many
// of its bytes are zeros.
Task<Result<size_t>> extendRefusedCopy(Env& env, client::Filesystem& fs) {
  constexpr int kFlags = O_RDWR | O_CREAT | O_DIRECT;
  auto source = co_await fs.create(kRootInode, "source", 0644, {}, kFlags);
  CO_TRY(source);
  auto target = co_await fs.create(kRootInode, "target", 0644, {}, kFlags);
  CO_TRY(target);
  Buffer data = env.buffers.get(kStretch);
  std::ranges::fill(data.bytes(), 1);
  uint64_t at = 0;
  for (const uint64_t length : {uint64_t{kStretch}, uint64_t{kBlockSize}})
    for (Result<void> written; written; at += kStretch)
      written = co_await fs.write(source->handle, at, data.slice(0, length));

  // Whole stripes are shared, which needs no room. The last three blocks are copied.
  auto copied = co_await fs.copyRange(source->handle, 0, target->handle, 0, kMiB + 3 * kBlockSize);
  CHECK((!copied && copied.error().code == Errc::kNoSpace));

  client::AttrChange longer;
  longer.size = kMiB;
  CO_TRY(co_await fs.setattr(target->attr.ino, longer));
  auto parts = co_await fs.read(target->handle, 0, kMiB);
  CO_TRY(parts);
  size_t zeros = 0;
  for (const Buffer& part : *parts) zeros += std::ranges::count(part.bytes(), 0);
  co_await fs.release(source->handle);
  co_await fs.release(target->handle);
  co_return zeros;
}

}  // namespace

TEST_CASE("full: no part of a refused copy is there when the file grows over it") {
  SimCluster c(1, {.osds = 3,
                   .clients = 1,
                   .striped = StripedPool{2, 1, 16 * kKiB, 2},
                   .storeBytes = 9 * kMiB,
                   .compresses = false});
  c.mount(0);
  const auto zeros = c.world.await(c.clientNode(0), extendRefusedCopy(c.clientEnv(0), c.fs(0)));
  REQUIRE(zeros.has_value());
  REQUIRE_MESSAGE(zeros->has_value(), zeros->error().text());
  CHECK(**zeros == kMiB);
}

TEST_CASE("full: writes are refused, nothing else is wrong, and room comes back") {
  forSeeds(4, [](uint64_t seed) {
    ClusterOptions options = copiesOrShards(seed, seed / 2 % 2);
    options.storeBytes = options.striped ? 9 * kMiB : 14 * kMiB;
    FullRun run(seed, options);
    SimCluster& c = run.cluster;
    run.begin(200);
    const bool calm = c.world.chance(0.3);
    while (run.go(upTo(c.world, 2s)))
      if (!calm) c.world.chance(0.5) ? killDaemon(run) : disturb(run, 2s);
    run.finish();
    CHECK(run.refused() > 0);
    c.world.run(5s);
    c.waitForService();
    run.check();
  });
}

}  // namespace cairn::sim::test
