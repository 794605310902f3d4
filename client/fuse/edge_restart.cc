// The part of FuseEdge that prepares for a crash, and continues the mount after one. README.md has
// the steps.
#include <linux/fuse.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <set>

#include "client/core/decode.h"
#include "client/fuse/edge.h"
#include "client/fuse/newer_ops.h"
#include "client/fuse/request_parts.h"
#include "common/logging/log.h"

namespace cairn::client {

namespace {

fuse_in_header& headerIn(std::string& request) {
  return *reinterpret_cast<fuse_in_header*>(request.data());
}

// Answers the request's INTERRUPT with EAGAIN, which fails with ENOENT if the request has ended.
// If the crashed process had read such an INTERRUPT, the kernel also sends it again.
bool kernelAwaits(int fuseFd, uint64_t unique) {
  const fuse_out_header reply{sizeof reply, -EAGAIN, unique | 1};
  return ::write(fuseFd, &reply, sizeof reply) >= 0 || errno != ENOENT;
}

bool isRelease(const fuse_in_header& header) {
  return header.opcode == FUSE_RELEASE || header.opcode == FUSE_RELEASEDIR;
}

bool mayRunTwice(std::string& request) {
  if (headerIn(request).len != request.size()) return false;
  switch (headerIn(request).opcode) {
    case FUSE_OPEN:
      return (bodyIn<fuse_open_in>(request).flags & O_TRUNC) == 0;
    case FUSE_LOOKUP:
    case FUSE_GETATTR:
    case kStatx:
    case FUSE_STATFS:
    case FUSE_READLINK:
    case FUSE_GETXATTR:
    case FUSE_LISTXATTR:
    case FUSE_OPENDIR:
    case FUSE_READDIR:
    case FUSE_READDIRPLUS:
    case FUSE_FSYNCDIR:
    case FUSE_READ:
    case FUSE_LSEEK:
    case FUSE_POLL:
    case FUSE_FLUSH:
    case FUSE_FSYNC:
    case FUSE_GETLK:
    case FUSE_SETLK:
    case FUSE_SETLKW:
      return true;
    default:
      return false;
  }
}

// An answer of the MDS shows that the old session has ended. So the request cannot take effect
// after its error. A request that locks pages must not wait, because page drops wait for it.
Task<Result<void>> failUnfinished(FuseEdge& edge, std::string request) {
  const fuse_in_header header = headerIn(request);
  if (header.opcode == FUSE_WRITE) {
    const auto write = bodyIn<fuse_write_in>(request);
    fuse_file_info info{};
    info.fh = write.fh;
    const std::shared_ptr<OpenFile> file = edge.openFile(&info);
    edge.onGivenUp[header.unique] = [&] { file->failed.killed(header.pid, edge.reactor.now()); };
    if ((write.write_flags & FUSE_WRITE_LOCKOWNER) != 0)
      co_await edge.writeFailed(file->ino, *file, header.pid, write.offset + write.size);
  } else if (header.opcode != FUSE_READ) {
    (void)co_await edge.fs.getattr(edge.top());
  }
  co_return fail(Errc::kIo, "the mount has crashed: the outcome of a request is unknown");
}

}  // namespace

// ---- Before a crash ----

void FuseEdge::deposit() {
  if (memory_ == nullptr || !mounted_ || init_.empty() || !successor.deposit) return;
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<schema::Handover>();
  out.getEdge().setFuseFd(fuse_session_fd(session_));
  out.getEdge().setInit(bytes(init_));
  out.getEdge().setTop(top_.value);
  out.getRestart().setNotesFd(memory_->notesDescriptor());
  out.getRestart().setRequestsFd(memory_->requestsDescriptor());
  fs.succession().saveSettings(out);
  successor.deposit(message);
}

void FuseEdge::noteOpen(OpenFile& file, uint64_t id, uint64_t unique) {
  file.failed.noteIn(memory_, file.handle.get());
  file.note =
      CrashNote(memory_, {.kind = CrashFact::Kind::kOpenFile,
                          .flags = (file.writable ? O_WRONLY : 0) | (file.direct ? O_DIRECT : 0),
                          .handle = file.handle.get(),
                          .id = id,
                          .request = unique});
}

void FuseEdge::noteOpen(OpenDir& dir, uint64_t id, uint64_t unique) {
  dir.note = CrashNote(memory_, {.kind = CrashFact::Kind::kOpenDirectory,
                                 .flags = dir.quiet ? O_NOATIME : 0,
                                 .ino = dir.ino,
                                 .id = id,
                                 .request = unique});
}

void FuseEdge::noteCached(InodeId ino) {
  if (memory_ != nullptr)
    cachedNotes_.try_emplace(ino, memory_, CrashFact{.kind = CrashFact::Kind::kCached, .ino = ino});
}

// The request may be the cause of the crash. So it is stored with a wrong length, and fails after
// another crash. A wait for a lock is exempt, because it can outlast unrelated crashes.
void FuseEdge::noteInherited(std::string request) {
  if (memory_ == nullptr) return;
  fuse_in_header& header = headerIn(request);
  header.nodeid = nodeOf(InodeId(header.nodeid));
  if (header.opcode != FUSE_SETLKW) header.len = UINT32_MAX;
  memory_->addRequest(request);
}

// ---- After a crash ----

Result<void> FuseEdge::restart(schema::Handover::Reader in,
                               const std::vector<std::string>& arguments) {
  using enum CrashFact::Kind;
  TRY(reattach(in.getEdge(), arguments));
  std::vector<CrashFact> facts = CrashMemory::factsIn(in.getRestart().getNotesFd());
  std::set<uint64_t> released;
  for (std::string& request : CrashMemory::requestsIn(in.getRestart().getRequestsFd())) {
    fuse_in_header& header = headerIn(request);
    if (!kernelAwaits(fuse_session_fd(session_), header.unique)) continue;
    header.nodeid = inodeOf(header.nodeid).value;
    if (isRelease(header)) released.insert(bodyIn<fuse_release_in>(request).fh);
    // No system call waits for the write-back of a mapping, so the file must report its failure.
    if (header.opcode == FUSE_WRITE &&
        (bodyIn<fuse_write_in>(request).write_flags & FUSE_WRITE_CACHE) != 0)
      facts.push_back({.kind = kUnstored, .ino = InodeId(header.nodeid)});
    noteInherited(request);
    unfinished_[header.unique] = request;
  }
  released.erase(0);  // the number of a replay's file, and of each fact without a number
  std::erase_if(facts, [&](const CrashFact& f) {
    return released.contains(f.id) || unfinished_.contains(f.request);
  });
  const Handles handles = fs.succession().recover(in, facts);
  std::unordered_map<const void*, OpenFile*> files;
  for (size_t i = 0; const CrashFact& fact : facts) {
    if (fact.kind == kOpenFile)
      files[fact.handle] = &inheritFile(fact.id, handles.at(i++), fact.flags);
    if (fact.kind == kOpenDirectory) inheritDirectory(fact.id, fact.ino, fact.flags != 0);
    if (fact.kind == kReplay) replays.prepare(fact.pid, fact.id, {});
    // The true count is unknown. With a larger one, attrForgotten() could wait for ever.
    if (fact.kind == kCached && forgetAttr(fact.ino) && fact.ino != top_) {
      known_[fact.ino].lookups = 1;
      noteCached(fact.ino);
    }
  }
  for (const CrashFact& fact : facts)
    if (fact.kind == kFailedWrite && files.contains(fact.handle))
      files.at(fact.handle)->failed.failed(fact.pid, fact.size, fact.end, reactor.now());
  env.log.warning("restarted after a crash",
                  {{"files", open_.size()}, {"requests", unfinished_.size()}});
  return {};
}

void FuseEdge::resumeUnfinished() {
  for (auto& [unique, request] : std::exchange(unfinished_, {})) {
    if (mayRunTwice(request)) {
      dispatch(request);
    } else if (isRelease(headerIn(request))) {
      (void)tell(unique, 0, {});
    } else if (headerIn(request).opcode == FUSE_LOOKUP) {
      // After EIO, the kernel would invalidate the name, with the harm that edge.h describes.
      (void)tell(unique, EINTR, {});
    } else {
      callers_.asked({reinterpret_cast<uint8_t*>(request.data()), request.size()}, reactor.now());
      run(unique, "unfinished", failUnfinished(*this, std::move(request)));
    }
  }
}

}  // namespace cairn::client
