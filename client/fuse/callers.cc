#include "client/fuse/callers.h"

#include <linux/fuse.h>

#include <cstring>

#include "client/fuse/thread_state.h"

namespace cairn::client {

namespace {

// False for requests that have no reply, or whose reply no process waits for.
bool counts(uint32_t opcode) {
  switch (opcode) {
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
    case FUSE_INIT:
    case FUSE_DESTROY:
    case FUSE_RELEASE:
    case FUSE_RELEASEDIR:
      return false;
    default:
      return true;
  }
}

// Requests that change no file and no name. OPEN is not one of them: it may truncate.
bool onlyAsks(uint32_t opcode) {
  switch (opcode) {
    case FUSE_LOOKUP:
    case FUSE_GETATTR:
    case FUSE_READLINK:
    case FUSE_READ:
    case FUSE_STATFS:
    case FUSE_FSYNC:
    case FUSE_GETXATTR:
    case FUSE_LISTXATTR:
    case FUSE_FLUSH:
    case FUSE_OPENDIR:
    case FUSE_READDIR:
    case FUSE_READDIRPLUS:
    case FUSE_FSYNCDIR:
    case FUSE_GETLK:
    case FUSE_SETLK:
    case FUSE_SETLKW:
    case FUSE_LSEEK:
      return true;
    default:
      return false;
  }
}

}  // namespace

void Callers::asked(std::span<const uint8_t> request, TimePoint now) {
  fuse_in_header header;
  if (request.size() < sizeof header) return;
  std::memcpy(&header, request.data(), sizeof header);
  // Without a thread: pages that the kernel writes back, or a caller of another pid namespace.
  if (header.pid == 0 || !counts(header.opcode)) return;
  Request& r = requests_[header.unique];
  r = {.thread = header.pid,
       .opcode = header.opcode,
       .ino = InodeId(header.nodeid),
       .target = {},
       .at = now};
  fuse_copy_file_range_in copy;
  if (header.opcode != FUSE_COPY_FILE_RANGE || request.size() < sizeof header + sizeof copy) return;
  std::memcpy(&copy, request.data() + sizeof header, sizeof copy);
  r.target = InodeId(copy.nodeid_out);
}

std::optional<Callers::Swallowed> Callers::swallowed(uint64_t unique) {
  auto it = requests_.find(unique);
  if (it == requests_.end()) return std::nullopt;
  const Request request = it->second;
  requests_.erase(it);
  if (!request.given) return std::nullopt;
  return Swallowed{!onlyAsks(request.opcode), {request.ino, request.target}};
}

std::vector<uint64_t> Callers::abandoned(TimePoint cutoff) {
  std::vector<uint64_t> out;
  for (auto& [unique, request] : requests_) {
    if (request.given || request.at > cutoff) continue;
    const ThreadState thread = threadState(request.thread).value_or(ThreadState{});
    if (!thread.killed && !(thread.exiting && request.opcode == FUSE_FLUSH)) continue;
    request.given = true;
    out.push_back(unique);
  }
  return out;
}

}  // namespace cairn::client
