// POSIX access control lists, acl(5). They follow Linux's implementation of POSIX 1003.1e draft 17.
// The lists are stored in the extended attributes system.posix_acl_access (the *access list*) and
// system.posix_acl_default. The format is Linux's: u32 version 2, then for each entry u16 tag, u16
// permissions, u32 id, all little-endian. Each mount's kernel enforces the lists. The MDS keeps
// them consistent with the inode's mode, and also enforces them for user keys.
//
// The entries USER_OBJ, GROUP_OBJ and OTHER of an access list equal the mode's owner, group and
// other bits. If the list has a MASK entry, the mode's group bits equal MASK instead of GROUP_OBJ.
// A list with only USER_OBJ, GROUP_OBJ and OTHER is equivalent to the mode and is not stored.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace cairn::mds::ops {

inline constexpr std::string_view kAccessAcl = "system.posix_acl_access";
inline constexpr std::string_view kDefaultAcl = "system.posix_acl_default";

class Acl {
 public:
  // Errors: kInvalid if `bytes` is not a valid list (see acl_valid(3)); kNotSupported if the
  // format's version is not 2.
  static Result<Acl> parse(std::string_view bytes);
  [[nodiscard]] std::string encode() const;

  // To remove an ACL, Linux passes an empty list.
  [[nodiscard]] bool empty() const { return entries_.empty(); }
  // True if the list is equivalent to its mode().
  [[nodiscard]] bool minimal() const { return entries_.size() == 3; }
  // The nine permission bits. Requires: not empty().
  [[nodiscard]] uint32_t mode() const;
  // chmod(2): copies the mode's bits into the list.
  void setMode(uint32_t mode);
  // Removes the permissions that `mode` lacks. Call this on the access list of a new inode that is
  // created with `mode`.
  void limit(uint32_t mode);
  // True if the list grants all `rights` (bits of rwx) to a user who is in `groups`. `fileGid` is
  // the inode's group. Requires: the user does not own the inode.
  [[nodiscard]] bool permits(uint32_t uid, const std::vector<uint32_t>& groups, uint32_t fileGid,
                             uint32_t rights) const;

 private:
  enum Tag : uint16_t {
    kUserObj = 0x01,
    kUser = 0x02,
    kGroupObj = 0x04,
    kGroup = 0x08,
    kMask = 0x10,
    kOther = 0x20,
  };
  struct Entry {
    uint16_t tag = 0, permissions = 0;
    uint32_t id = 0;
  };
  Entry& classEntry(uint32_t shift);
  [[nodiscard]] const Entry& classEntry(uint32_t shift) const;

  std::vector<Entry> entries_;
};

}  // namespace cairn::mds::ops
