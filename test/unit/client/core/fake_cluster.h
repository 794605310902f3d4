// A simulated world with the fake MDS, three fake OSDs and a mount.
#pragma once

#include <memory>
#include <optional>

#include "client/core/filesystem.h"
#include "client/core/kernel_cache.h"
#include "common/sim/sim_world.h"
#include "test/unit/client/core/fake_osd.h"

namespace cairn::client::test {

class FakeCluster {
 public:
  explicit FakeCluster(uint64_t seed = 1, Options options = {}, bool mountNow = true);
  ~FakeCluster();

  // Runs a task of the client to its end. Fails the test when it does not end.
  template <class T>
  T run(Task<T> task) {
    auto got = world.await(*clientNode_, std::move(task));
    if (!got) throw std::runtime_error("the operation does not end");
    return std::move(*got);
  }
  void run(Task<void> task);
  void spawn(Task<void> task) { clientNode_->spawn(std::move(task)); }

  // ---- The client, step by step ----
  std::shared_ptr<Handle> create(const std::string& name, int flags = 2 /* O_RDWR */);
  std::shared_ptr<Handle> open(const std::string& name, int flags = 2);
  Filesystem::Opened reopen(InodeId ino, int flags = 2);
  Result<void> write(const std::shared_ptr<Handle>& h, uint64_t offset, const std::string& data);
  std::string read(const std::shared_ptr<Handle>& h, uint64_t offset, uint32_t length);
  Buffer bytes(const std::string& data) { return env.buffers.copyOf({u8(data), data.size()}); }
  void remount();

  // After holdWrites(), OSDs receive writes but wait. They apply and acknowledge the writes only
  // after letWrites().
  void holdWrites();
  void letWrites();
  // Starts a new epoch. The second member of each placement group becomes the group's primary.
  void movePrimaries();
  [[nodiscard]] size_t indexOf(const std::string& event, size_t from = 0) const;
  [[nodiscard]] size_t count(const std::string& prefix) const;
  // The file's contents as the OSDs hold them, up to the size that the MDS has recorded.
  std::string stored(const std::string& name);

  sim::SimWorld world;
  Events events;

 private:
  static const uint8_t* u8(const std::string& s) {
    return reinterpret_cast<const uint8_t*>(s.data());
  }
  sim::SimNode* mdsNode_;
  Env mdsEnv_;

 public:
  FakeMds mds;
  FakeStorage storage;
  Event writesMayGo{mdsEnv_.reactor};

 private:
  struct Osd;
  std::vector<std::unique_ptr<Osd>> osds_;
  RpcServer mdsServer_;
  sim::SimNode* clientNode_;

 public:
  Env env;  // the client's
  Options options;
  std::unique_ptr<Filesystem> fs;
  KernelCache& kernelCache() { return fs->kernelCache(); }
  KernelFiles& kernelFiles() { return fs->kernelCache().files(); }
  FakeOsd& osd(size_t i);
  static constexpr size_t kOsds = 3;
  // Calls `f` for each OSD.
  void eachOsd(const std::function<void(FakeOsd&)>& f);
  sim::SimNode& clientNode() { return *clientNode_; }
  RpcServer& mdsServer() { return mdsServer_; }
};

// Deterministic bytes.
std::string pattern(size_t size, uint64_t seed);
std::string join(const std::vector<Buffer>& parts);

inline InodeId inoOf(FakeCluster& c, const std::string& name) {
  return InodeId{c.mds.names.at(name)};
}

// Whether the lease on the inode is given back within 5 s of simulated time.
inline bool returned(FakeCluster& c, InodeId ino) {
  return c.world.runUntil([&] { return !c.mds.leases.contains(ino.value); }, 5s);
}

// Starts an operation that may block, then runs the simulation for 100 ms. The returned optional
// stays empty until the operation completes.
template <class T>
std::shared_ptr<std::optional<T>> started(FakeCluster& c, Task<T> task) {
  auto out = std::make_shared<std::optional<T>>();
  c.spawn([](Task<T> t, std::shared_ptr<std::optional<T>> to) -> Task<void> {
    *to = co_await std::move(t);
  }(std::move(task), out));
  c.world.run(100ms);
  return out;
}

}  // namespace cairn::client::test
