// The ioctls of chattr(1) and lsattr(1). Linux sends them in two forms, with the same meaning
// (ioctl_iflags(2), ioctl_xfs_fsgetxattr(2)).
#include <linux/fs.h>

#include <cstring>

#include "client/fuse/asker.h"
#include "client/fuse/edge.h"

namespace cairn::client {

namespace {

// The bits of the two flags in one of the forms.
struct FlagBits {
  uint32_t immutable, appendOnly;

  [[nodiscard]] uint32_t encode(Protection p) const {
    return (p.immutable() ? immutable : 0) | (p.appendOnly() ? appendOnly : 0);
  }
  [[nodiscard]] Result<Protection> decode(uint32_t bits) const {
    if ((bits & ~(immutable | appendOnly)) != 0) return fail(Errc::kNotSupported);
    Protection p;
    if ((bits & immutable) != 0) p.flags |= Protection::kImmutable;
    if ((bits & appendOnly) != 0) p.flags |= Protection::kAppendOnly;
    return p;
  }
};
constexpr FlagBits kInodeFlags{FS_IMMUTABLE_FL, FS_APPEND_FL};
constexpr FlagBits kExtendedFlags{FS_XFLAG_IMMUTABLE, FS_XFLAG_APPEND};

template <class Reply>
void replyIoctl(fuse_req_t request, const Reply& reply) {
  fuse_reply_ioctl(request, 0, &reply, sizeof reply);
}

Task<Result<void>> tellFlags(fuse_req_t request, InodeId ino, bool extended) {
  auto attr = co_await FuseEdge::of(request).fs.getattr(ino);
  CO_TRY(attr);
  if (extended) {
    fsxattr all{};
    all.fsx_xflags = kExtendedFlags.encode(attr->protection);
    replyIoctl(request, all);
  } else {
    replyIoctl(request, kInodeFlags.encode(attr->protection));
  }
  co_return Result<void>{};
}

Result<Protection> wantedFlags(std::string_view argument, bool extended) {
  fsxattr all{};
  static_assert(offsetof(fsxattr, fsx_xflags) == 0);  // so the short form fills this field
  if (argument.size() != (extended ? sizeof all : sizeof all.fsx_xflags))
    return fail(Errc::kInvalid);
  std::memcpy(&all, argument.data(), argument.size());
  if (all.fsx_extsize != 0 || all.fsx_projid != 0 || all.fsx_cowextsize != 0)
    return fail(Errc::kNotSupported);
  return (extended ? kExtendedFlags : kInodeFlags).decode(all.fsx_xflags);
}

Task<Result<void>> changeFlags(fuse_req_t request, InodeId ino, Result<Protection> wanted) {
  CO_TRY(wanted);
  auto& e = FuseEdge::of(request);
  Caller caller = e.callerOf(request);
  auto attr = co_await e.fs.getattr(ino);
  CO_TRY(attr);
  if (attr->protection.flags != wanted->flags) {
    // The kernel compared the flags with older ones, which another mount may have changed since.
    if (!Asker(request).mayHave(CAP_LINUX_IMMUTABLE)) co_return fail(Errc::kPermission);
    CO_TRY(co_await e.fs.protect(ino, *wanted, std::move(caller)));
  }
  fuse_reply_ioctl(request, 0, nullptr, 0);
  co_return Result<void>{};
}

}  // namespace

bool takeFlagIoctl(fuse_req_t r, InodeId ino, unsigned command, std::string_view argument) {
  auto& e = FuseEdge::of(r);
  const bool extended = command == FS_IOC_FSGETXATTR || command == FS_IOC_FSSETXATTR;
  if (command == FS_IOC_GETFLAGS || command == FS_IOC_FSGETXATTR)
    e.run(r, "getflags", tellFlags(r, ino, extended));
  else if (command == FS_IOC_SETFLAGS || command == FS_IOC_FSSETXATTR)
    e.run(r, "setflags", changeFlags(r, ino, wantedFlags(argument, extended)));
  else
    return false;
  return true;
}

}  // namespace cairn::client
