// The key of a simulated cluster, and client keys that are derived from it.
#pragma once

#include <doctest/doctest.h>

#include <list>

#include "common/crypto/key_file.h"
#include "common/wire/cluster_key.h"
#include "test/unit/common/disk/scratch_dir.h"

namespace cairn {

// Must outlive every Env that it has given keys to.
class TestKeys {
 public:
  // The keys for a server. The server also admits peers without a key, so the other processes of a
  // fixture need no key.
  ClusterKeys* ofCluster() { return load("cairn1:" + std::string(2 * kSecretBytes, 'a')); }
  ClusterKeys* of(const Credential& client) { return load(ofCluster()->linesOf(client)); }

 private:
  ClusterKeys* load(const std::string& text) {
    const std::string file = dir_.path("key" + std::to_string(all_.size()));
    REQUIRE(createKeyFile(file, text));
    all_.emplace_back(ClusterKeys::Options{file, false, "", [this] { return ++counter_; }});
    REQUIRE(all_.back().load());
    return &all_.back();
  }

  ScratchDir dir_;
  std::list<ClusterKeys> all_;
  uint64_t counter_ = 0;
};

}  // namespace cairn
