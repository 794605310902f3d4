// Parses a kernel request and its reply, and extracts the details that a trace shows.
#pragma once

#include <sys/uio.h>

#include <functional>
#include <optional>
#include <span>
#include <string>

#include "client/fuse/trace_record.h"
#include "common/base/units.h"

namespace cairn::client {

// Translates a node id of the kernel to an inode number; see FuseEdge::inodeOf.
using InodeOfNode = std::function<uint64_t(uint64_t)>;

struct TracedRequest {
  // `request`: the bytes from the kernel, with the header's node id already translated.
  // `longSetxattr`: see FuseEdge. Returns nullopt for a request that gets no reply.
  static std::optional<TracedRequest> of(std::span<const uint8_t> request, bool longSetxattr,
                                         const InodeOfNode& inodeOf);
  // `reply` begins with the fuse_out_header. Returns the kName records of a listing, encoded.
  std::string takeReply(std::span<const iovec> reply, const InodeOfNode& inodeOf);

  uint64_t unique = 0;
  TimePoint arrival{};
  TraceRecord record;
  std::string name, otherName;
};

// Encodes a record at the end of `out`.
void appendTraceRecord(std::string& out, TraceRecord record, std::string_view name = {},
                       std::string_view otherName = {});

}  // namespace cairn::client
