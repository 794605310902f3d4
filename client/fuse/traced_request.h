// Parses a kernel request and its reply, and extracts the details for traces and load reports.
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
using OnListed = std::function<void(uint64_t ino, uint32_t mode, std::string_view name)>;

struct TracedRequest {
  // `request`: the bytes from the kernel, with the header's node id already translated.
  // `longSetxattr`: see FuseEdge. Returns nullopt for a request that gets no reply.
  static std::optional<TracedRequest> of(std::span<const uint8_t> request, bool longSetxattr,
                                         const InodeOfNode& inodeOf);
  // `reply` begins with the fuse_out_header. Calls `listed` for each entry of a listing.
  void takeReply(std::span<const iovec> reply, const InodeOfNode& inodeOf, const OnListed& listed);

  uint64_t unique = 0;
  TimePoint arrival{};
  TraceRecord record;
  std::string name, otherName;
  bool writesBack = false;  // a write of mapped pages, which any thread may have started
  uint64_t handle = 0;      // the open file or directory that is opened, read, written or closed
  uint32_t mode = 0;        // of the inode that `name` leads to, if the reply has it
};

// Encodes a record at the end of `out`.
void appendTraceRecord(std::string& out, TraceRecord record, std::string_view name = {},
                       std::string_view otherName = {});

}  // namespace cairn::client
