// Translates the commands of an I/O queue into ranges of the volume, and checks them. Pure.
#pragma once

#include <expected>
#include <vector>

#include "tools/nbd/nvme/pages.h"
#include "tools/nbd/nvme/protocol.h"

namespace cairn::nbd::nvme {

struct BlockCommand {
  enum class Kind : uint8_t { kRead, kWrite, kFlush, kTrim, kWriteZeroes };
  struct Range {
    uint64_t offset, length;
  };
  Kind kind;
  std::vector<Range> ranges = {};  // inside the disk; exactly one for a read or a write
  bool keepSpace = false;          // of zeros
};

// Checks that the command's data is where its descriptor says, and is not too large.
// `inCapsule`: the number of bytes that came with the command.
Status checkData(const Command& command, size_t inCapsule);
// `data`: all data from the host.
std::expected<BlockCommand, Status> parseBlockCommand(const Command& command, Bytes data,
                                                      const Namespace& disk);

}  // namespace cairn::nbd::nvme
