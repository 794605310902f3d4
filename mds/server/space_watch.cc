#include "mds/server/space_watch.h"

#include <algorithm>

#include "common/base/units.h"
#include "common/disk/disk.h"
#include "common/logging/log.h"

namespace cairn::mds {

Task<void> SpaceWatch::look() {
  auto free = co_await env_.disk.freeBytes(directory_);
  std::string problem;
  if (!free) {
    problem = "the free space of the metadata server is not known: " + free.error().message;
  } else if (*free < reserve_) {
    problem = "the metadata server has " + std::to_string(*free / kMiB) + " MiB left at " +
              directory_ + " and creates nothing new with less than " +
              std::to_string(reserve_ / kMiB) + " MiB: free space there";
  }
  if (problem.empty() && !problem_.empty()) env_.log.info("there is space again");
  if (!problem.empty() && problem_.empty()) env_.log.warning("low on space", {{"reason", problem}});
  problem_ = std::move(problem);
  room_ = free ? std::optional(*free - std::min(*free, reserve_)) : std::nullopt;
  roomForChunks_ = free && *free >= reserve_ / 2;
}

Result<void> SpaceWatch::admits(schema::Mutation::Reader change) const {
  if (problem_.empty()) return {};
  switch (change.which()) {
    // Clients need chunks for data that they have buffered, and to rewrite a file after O_TRUNC.
    case schema::Mutation::ALLOC_CHUNKS:
      if (roomForChunks_) return {};
      [[fallthrough]];
    case schema::Mutation::MAKE:
    case schema::Mutation::LINK:
    case schema::Mutation::SETXATTR:
    case schema::Mutation::POOL_CREATE:
      return fail(Errc::kNoSpace, problem_);
    default:
      return {};
  }
}

}  // namespace cairn::mds
