// The key-value store of a simulated process. It is the real store (LevelKv), running on the
// process's simulated file system (SimKvEnv). Every operation of a killed process fails with
// kCanceled. LevelDB's background work runs later, in separate events of the simulation, so that a
// crash can happen before that work is done.
#pragma once

#include <memory>
#include <string>

#include "common/kv/kv.h"

namespace cairn::sim {

class SimNode;

class SimKvFactory final : public KvFactory {
 public:
  explicit SimKvFactory(SimNode& node);
  Result<std::unique_ptr<Kv>> open(Reactor& reactor, const std::string& path,
                                   KvOptions options) override;
  Result<void> destroy(const std::string& path) override;
  leveldb::Env& files() override { return level_->files(); }
  leveldb::Env& secretFiles() override { return level_->secretFiles(); }

 private:
  SimNode& node_;
  std::unique_ptr<KvFactory> level_;
};

}  // namespace cairn::sim
