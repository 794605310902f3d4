// The stream that a mount sends to `cairn trace` through a pipe. It is a sequence of
//   TraceRecord, `nameBytes` bytes of the name, `otherNameBytes` bytes of the other name
// in the machine's byte order. Increase kTraceVersion with every change of the format.
#pragma once

#include <cstdint>
#include <string_view>
#include <type_traits>

namespace cairn::client {

constexpr uint32_t kTraceVersion = 1;

// The reply to kOpenTrace (control.h). The tracer opens /proc/`pid`/fd/`fd` for reading.
struct TracePipe {
  uint32_t version = 0;
  uint32_t pid = 0, fd = 0;
  uint32_t reserved = 0;
  uint64_t ino = 0;  // identifies the pipe; `pid` can be wrong in another pid namespace
};

struct TraceRecord {
  enum class Kind : uint16_t {
    kRequest,  // a request has got its reply
    kName,     // a listing has shown that the name in `dir` leads to `ino`
    kTick,     // sent at regular times, and first of all; only `atNs` and `dropped` are set
  };
  static constexpr uint64_t kNone = UINT64_MAX;

  Kind kind = Kind::kRequest;
  uint16_t opcode = 0;  // of linux/fuse.h
  uint16_t nameBytes = 0, otherNameBytes = 0;
  int64_t atNs = 0;  // kRequest: the reply's time of day; kTick: the monotonic clock
  int64_t latencyNs = 0;
  uint64_t dropped = 0;  // the requests that this tracer has missed since its start
  // A request names either the inode `ino`, or a name in `dir`. In the second case `ino` is taken
  // from the reply, and is 0 if the reply has no inode.
  uint64_t ino = 0, dir = 0;
  // For a rename, `other` is the new directory, and the other name is the new name. For a copy,
  // `other` is the target file. For all remaining requests, `other` is 0, and the other name is the
  // name of the request's extended attribute, if there is one.
  uint64_t other = 0;
  uint64_t offset = kNone, size = kNone;
  uint64_t doneBytes = kNone;    // read, written or copied
  uint32_t pid = 0, thread = 0;  // 0 if the kernel names no caller
  uint32_t uid = UINT32_MAX;
  int32_t error = 0;      // errno
  char program[16] = {};  // padded with NULs
};
static_assert(sizeof(TraceRecord) == 112 && std::has_unique_object_representations_v<TraceRecord>);

// The name of an operation for users, such as "lookup". Empty if `opcode` is not known, or if its
// requests get no reply. Every known opcode is below kTraceOpcodes.
std::string_view traceOpName(uint32_t opcode);
constexpr uint32_t kTraceOpcodes = 64;

}  // namespace cairn::client
