#include "client/fuse/traced_request.h"

#include <linux/fuse.h>
#include <array>
#include <utility>

#include <algorithm>
#include <cstring>

namespace cairn::client {

namespace {

// Removes a T from the front of `bytes`. Missing bytes count as zeros.
template <class T>
T takeStruct(std::string_view& bytes) {
  T value{};
  bytes.remove_prefix(bytes.copy(reinterpret_cast<char*>(&value), sizeof value));
  return value;
}

// Removes `skip` bytes and a string that ends with NUL from the front of `bytes`.
std::string takeString(std::string_view& bytes, size_t skip = 0) {
  constexpr size_t kLongest = 4096;  // the kernel sends no longer name
  bytes.remove_prefix(std::min(skip, bytes.size()));
  const std::string_view text = bytes.substr(0, std::min(bytes.find('\0'), kLongest));
  bytes.remove_prefix(std::min(text.size() + 1, bytes.size()));
  return std::string(text);
}

// For a request on a name in a directory: the offset of that name in the request's body.
std::optional<size_t> nameOffset(uint32_t opcode) {
  switch (opcode) {
    case FUSE_LOOKUP:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_SYMLINK:
      return 0;
    case FUSE_MKNOD:
      return sizeof(fuse_mknod_in);
    case FUSE_MKDIR:
      return sizeof(fuse_mkdir_in);
    case FUSE_CREATE:
    case FUSE_TMPFILE:
      return sizeof(fuse_create_in);
    case FUSE_LINK:
      return sizeof(fuse_link_in);
    case FUSE_RENAME:
      return sizeof(fuse_rename_in);
    case FUSE_RENAME2:
      return sizeof(fuse_rename2_in);
    default:
      return std::nullopt;
  }
}

void takeArguments(TracedRequest& t, std::string_view body, bool longSetxattr,
                   const InodeOfNode& inodeOf) {
  TraceRecord& r = t.record;
  auto range = [&r](uint64_t offset, uint64_t size) {
    r.offset = offset;
    r.size = size;
  };
  switch (r.opcode) {
    case FUSE_READ:
    case FUSE_WRITE: {  // fuse_write_in begins with the same fields
      const auto in = takeStruct<fuse_read_in>(body);
      t.handle = in.fh;
      t.writesBack = r.opcode == FUSE_WRITE && (in.read_flags & FUSE_WRITE_CACHE) != 0;
      return range(in.offset, in.size);
    }
    case FUSE_FLUSH:
    case FUSE_FSYNC:
    case FUSE_RELEASE:
    case FUSE_RELEASEDIR:
      t.handle = takeStruct<uint64_t>(body);
      return;
    case FUSE_FALLOCATE: {
      const auto in = takeStruct<fuse_fallocate_in>(body);
      return range(in.offset, in.length);
    }
    case FUSE_COPY_FILE_RANGE: {
      const auto in = takeStruct<fuse_copy_file_range_in>(body);
      r.other = inodeOf(in.nodeid_out);
      return range(in.off_in, in.len);
    }
    case FUSE_LSEEK:
      r.offset = takeStruct<fuse_lseek_in>(body).offset;
      return;
    case FUSE_SETATTR:
      if (const auto in = takeStruct<fuse_setattr_in>(body); (in.valid & FATTR_SIZE) != 0)
        r.size = in.size;
      return;
    case FUSE_GETXATTR:
      t.otherName = takeString(body, sizeof(fuse_getxattr_in));
      return;
    case FUSE_SETXATTR:
      t.otherName =
          takeString(body, longSetxattr ? sizeof(fuse_setxattr_in) : FUSE_COMPAT_SETXATTR_IN_SIZE);
      return;
    case FUSE_REMOVEXATTR:
      t.otherName = takeString(body);
      return;
    default:
      return;
  }
}

void forEachListed(std::string_view listing, const InodeOfNode& inodeOf, const OnListed& listed) {
  while (listing.size() >= FUSE_NAME_OFFSET_DIRENTPLUS) {
    fuse_direntplus entry;
    std::memcpy(&entry, listing.data(), FUSE_NAME_OFFSET_DIRENTPLUS);
    if (const uint64_t node = entry.entry_out.nodeid; node != 0)
      listed(inodeOf(node), entry.entry_out.attr.mode,
             listing.substr(FUSE_NAME_OFFSET_DIRENTPLUS, entry.dirent.namelen));
    listing.remove_prefix(std::min<size_t>(FUSE_DIRENTPLUS_SIZE(&entry), listing.size()));
  }
}

}  // namespace

std::string_view traceOpName(uint32_t opcode) {
  // clang-format off
  static constexpr std::pair<uint32_t, std::string_view> kOps[] = {
      {FUSE_LOOKUP, "lookup"}, {FUSE_GETATTR, "getattr"}, {FUSE_SETATTR, "setattr"},
      {FUSE_READLINK, "readlink"}, {FUSE_SYMLINK, "symlink"}, {FUSE_MKNOD, "mknod"},
      {FUSE_MKDIR, "mkdir"}, {FUSE_UNLINK, "unlink"}, {FUSE_RMDIR, "rmdir"},
      {FUSE_RENAME, "rename"}, {FUSE_LINK, "link"}, {FUSE_OPEN, "open"}, {FUSE_READ, "read"},
      {FUSE_WRITE, "write"}, {FUSE_STATFS, "statfs"}, {FUSE_RELEASE, "release"},
      {FUSE_FSYNC, "fsync"}, {FUSE_SETXATTR, "setxattr"}, {FUSE_GETXATTR, "getxattr"},
      {FUSE_LISTXATTR, "listxattr"}, {FUSE_REMOVEXATTR, "removexattr"}, {FUSE_FLUSH, "flush"},
      {FUSE_OPENDIR, "opendir"}, {FUSE_READDIR, "readdir"}, {FUSE_RELEASEDIR, "releasedir"},
      {FUSE_FSYNCDIR, "fsyncdir"}, {FUSE_GETLK, "getlk"}, {FUSE_SETLK, "setlk"},
      {FUSE_SETLKW, "setlkw"}, {FUSE_CREATE, "create"}, {FUSE_IOCTL, "ioctl"}, {FUSE_POLL, "poll"},
      {FUSE_FALLOCATE, "fallocate"}, {FUSE_READDIRPLUS, "readdir"}, {FUSE_RENAME2, "rename"},
      {FUSE_LSEEK, "lseek"}, {FUSE_COPY_FILE_RANGE, "copy_file_range"}, {FUSE_TMPFILE, "tmpfile"},
      {52 /* FUSE_STATX */, "statx"}};
  // clang-format on
  static constexpr auto kNames = [] {
    std::array<std::string_view, kTraceOpcodes> names;
    for (const auto& [code, name] : kOps) names[code] = name;
    return names;
  }();
  return opcode < kTraceOpcodes ? kNames[opcode] : std::string_view();
}

std::optional<TracedRequest> TracedRequest::of(std::span<const uint8_t> request, bool longSetxattr,
                                               const InodeOfNode& inodeOf) {
  std::string_view body(reinterpret_cast<const char*>(request.data()), request.size());
  const auto header = takeStruct<fuse_in_header>(body);
  if (traceOpName(header.opcode).empty()) return std::nullopt;
  TracedRequest t;
  t.unique = header.unique;
  TraceRecord& r = t.record;
  r.opcode = static_cast<uint16_t>(header.opcode);
  r.thread = header.pid;
  // The kernel sends a release with the uid 0, whichever user has closed the file.
  if (header.pid != 0 && header.opcode != FUSE_RELEASE && header.opcode != FUSE_RELEASEDIR)
    r.uid = header.uid;
  const auto nameAt = nameOffset(header.opcode);
  if (!nameAt) {
    r.ino = header.nodeid;
    takeArguments(t, body, longSetxattr, inodeOf);
    return t;
  }
  std::string_view fixed = body;
  r.dir = header.nodeid;
  t.name = takeString(body, *nameAt);
  if (header.opcode == FUSE_TMPFILE) t.name = "(unnamed)";
  if (header.opcode == FUSE_RENAME || header.opcode == FUSE_RENAME2) {
    r.other = inodeOf(takeStruct<fuse_rename_in>(fixed).newdir);
    t.otherName = takeString(body);
  }
  return t;
}

void TracedRequest::takeReply(std::span<const iovec> reply, const InodeOfNode& inodeOf,
                              const OnListed& listed) {
  auto part = [&](size_t i) {
    return i < reply.size()
               ? std::string_view(static_cast<const char*>(reply[i].iov_base), reply[i].iov_len)
               : std::string_view();
  };
  // Only the reply to a read has its body in several parts.
  std::string_view head = part(0), body = part(1);
  const auto header = takeStruct<fuse_out_header>(head);
  record.error = -header.error;
  if (record.error != 0) return;
  if (record.opcode == FUSE_READDIRPLUS) {
    forEachListed(body, inodeOf, listed);
  } else if (record.opcode == FUSE_READ) {
    record.doneBytes = header.len - sizeof header;
  } else if (record.opcode == FUSE_WRITE || record.opcode == FUSE_COPY_FILE_RANGE) {
    record.doneBytes = takeStruct<fuse_write_out>(body).size;
  } else if (record.opcode == FUSE_OPEN || record.opcode == FUSE_OPENDIR) {
    handle = takeStruct<fuse_open_out>(body).fh;
  } else if (record.dir != 0 && !body.empty()) {
    const auto entry = takeStruct<fuse_entry_out>(body);
    record.ino = inodeOf(entry.nodeid);
    mode = entry.attr.mode;
    handle = takeStruct<fuse_open_out>(body).fh;  // present only if a new file was opened
  }
}

void appendTraceRecord(std::string& out, TraceRecord record, std::string_view name,
                       std::string_view otherName) {
  record.nameBytes = static_cast<uint16_t>(name.size());
  record.otherNameBytes = static_cast<uint16_t>(otherName.size());
  out.append(reinterpret_cast<const char*>(&record), sizeof record).append(name).append(otherName);
}

}  // namespace cairn::client
