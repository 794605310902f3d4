// Operations of the kernel's protocol that libfuse 3.14 does not know: STATX, which alone tells
// when a file was made, and TMPFILE. Parsed and answered here, in the kernel's own structures
// (linux/fuse.h; those that Debian 12's copy of it lacks are declared below).
#include "client/fuse/newer_ops.h"

#include <linux/fuse.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstring>

#include "client/fuse/raw_reply.h"

namespace cairn::client {

namespace {

struct StatxTime {
  int64_t seconds;
  uint32_t nanoseconds;
  int32_t reserved;
};

struct Statx {  // struct fuse_statx
  uint32_t mask;
  uint32_t blksize;
  uint64_t attributes;
  uint32_t nlink, uid, gid;
  uint16_t mode, spare0;
  uint64_t ino, size, blocks, attributesMask;
  StatxTime atime, btime, ctime, mtime;
  uint32_t rdevMajor, rdevMinor, devMajor, devMinor;
  uint64_t spare2[14];
};

struct StatxOut {  // struct fuse_statx_out
  uint64_t attrValid;
  uint32_t attrValidNsec, flags;
  uint64_t spare[2];
  Statx stat;
};
static_assert(sizeof(Statx) == 256 && sizeof(StatxOut) == 288);

StatxTime timeOf(const timespec& t) {
  return {t.tv_sec, static_cast<uint32_t>(t.tv_nsec), 0};
}

Task<Result<std::string>> statx(FuseEdge& edge, InodeId ino) {
  const auto settled = co_await edge.settledAttr(ino, false);
  CO_TRY(settled);
  const struct stat st = edge.statOf(settled->attr);
  StatxOut out{};
  setTimeout(settled->timeoutSec, out.attrValid, out.attrValidNsec);
  Statx& x = out.stat;
  x.mask = STATX_BASIC_STATS | STATX_BTIME;
  x.blksize = static_cast<uint32_t>(st.st_blksize);
  x.nlink = static_cast<uint32_t>(st.st_nlink);
  x.uid = st.st_uid;
  x.gid = st.st_gid;
  x.mode = static_cast<uint16_t>(st.st_mode);
  x.ino = st.st_ino;
  x.size = static_cast<uint64_t>(st.st_size);
  x.blocks = static_cast<uint64_t>(st.st_blocks);
  x.atime = timeOf(st.st_atim);
  x.mtime = timeOf(st.st_mtim);
  x.ctime = timeOf(st.st_ctim);
  x.btime = timeOf(FuseEdge::timeOf(settled->attr.btimeNs));
  x.rdevMajor = major(st.st_rdev);
  x.rdevMinor = minor(st.st_rdev);
  co_return bytesOf(out);
}

struct TmpfileOut {
  fuse_entry_out entry;
  fuse_open_out open;
};

// The reply hands an open file to the kernel. The file is released if the kernel rejects the reply.
Task<Result<void>> tmpfile(FuseEdge& edge, uint64_t unique, InodeId parent, fuse_create_in in,
                           Maker maker) {
  const int flags = static_cast<int>(in.flags);
  auto opened = co_await edge.fs.tmpfile(parent, in.mode, maker, flags);
  CO_TRY(opened);
  auto file = std::make_shared<OpenFile>(*opened, flags);
  const fuse_entry_param e = edge.entryOf(opened->attr);
  TmpfileOut out{};
  out.entry = rawEntry(e);
  out.open.fh = edge.newOpenId(*file, unique);
  out.open.open_flags = FuseEdge::bypassesPages(flags) ? FOPEN_DIRECT_IO : 0;
  if (edge.answer(unique, 0, bytesOf(out)) == -ENOENT) {
    co_await edge.fs.release(file->handle);
  } else {
    edge.handedOut(out.open.fh, std::move(file));
    edge.entryGiven(e);
  }
  co_return Result<void>{};
}

}  // namespace

bool takeNewer(FuseEdge& edge, std::span<const uint8_t> request) {
  fuse_in_header header{};
  if (request.size() < sizeof header) return false;
  std::memcpy(&header, request.data(), sizeof header);
  const InodeId ino{header.nodeid};
  switch (header.opcode) {
    case kStatx:
      edge.run(header.unique, "statx", replyBytes(edge, header.unique, statx(edge, ino)));
      return true;
    case FUSE_TMPFILE: {
      fuse_create_in in{};
      if (request.size() < sizeof header + sizeof in) return false;
      std::memcpy(&in, request.data() + sizeof header, sizeof in);
      const Maker maker{.uid = header.uid,
                        .gid = header.gid,
                        .umask = in.umask,
                        .caller = edge.processes.describe(
                            {.uid = header.uid, .gid = header.gid, .pid = header.pid})};
      edge.run(header.unique, "tmpfile", tmpfile(edge, header.unique, ino, in, maker));
      return true;
    }
    default:
      return false;
  }
}

}  // namespace cairn::client
