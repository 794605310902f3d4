// The *passes* that the MDS has given to a client with a user key. A pass proves that the client
// has found a file by a permitted path (mds/users/README.md). One reactor thread.
#pragma once

#include <functional>
#include <unordered_map>

#include "common/base/ids.h"
#include "common/schema/handover.capnp.h"
#include "common/schema/kj_fix.h"
#include "common/schema/mds.capnp.h"

namespace cairn::client {

class Passes {
 public:
  // A file's pass is kept at least until passes for this many other files have arrived.
  static constexpr size_t kRecent = 65536;

  // An older pass (see kRecent) is kept as long as `inUse` returns true for its file.
  explicit Passes(std::function<bool(InodeId)> inUse) : inUse_(std::move(inUse)) {}

  void learn(InodeId file, uint64_t pass);
  // If a pass is stored for a file that the request names, adds that pass to the request.
  void addTo(schema::MdsRequest::Builder request) const;
  // For a reload; see succession.h.
  void save(schema::Handover::Session::Builder out) const;
  void restore(schema::Handover::Session::Reader in);

 private:
  struct Entry {
    uint64_t pass;
    bool recent;  // true if learned since the last sweep
  };

  const std::function<bool(InodeId)> inUse_;
  std::unordered_map<InodeId, Entry> entries_;
  size_t sweepAt_ = kRecent;
};

}  // namespace cairn::client
