// Keeps some space free on the local file system that holds the MDS's database. While less than
// `reserve` bytes are free, the MDS refuses to create names, xattrs and pools. While less than half
// of `reserve` is free, the MDS also refuses to create chunks. The remaining space is kept for
// removals and database compactions, which also need room. One reactor thread.
#pragma once

#include <optional>
#include <string>

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/reactor/task.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/mds.capnp.h"
// clang-format on

namespace cairn::mds {

class SpaceWatch {
 public:
  // `directory` lies on the file system that is watched. `env` must outlive this object.
  SpaceWatch(Env& env, std::string directory, uint64_t reserve)
      : env_(env), directory_(std::move(directory)), reserve_(reserve) {}

  // Measures the free space.
  Task<void> look();
  // Errors: kNoSpace if `change` creates something for which too little space is free.
  [[nodiscard]] Result<void> admits(schema::Mutation::Reader change) const;
  // A sentence for `cairn status` if free space is below the reserve or unknown; otherwise empty.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  // The free bytes above the reserve at the last look(); nullopt if they are unknown.
  [[nodiscard]] std::optional<uint64_t> room() const { return room_; }

 private:
  Env& env_;
  const std::string directory_;
  const uint64_t reserve_;
  std::string problem_;
  std::optional<uint64_t> room_;
  bool roomForChunks_ = true;
};

}  // namespace cairn::mds
