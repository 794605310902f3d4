// POSIX access control lists, acl(5), as Linux implements POSIX 1003.1e draft 17. They are stored
// in the extended attributes system.posix_acl_access and system.posix_acl_default, in Linux's
// format: u32 version 2, then for each entry u16 tag, u16 permissions, u32 id, all little-endian.
// Each mount's kernel enforces them; the MDS keeps them consistent with the mode.
//
// USER_OBJ, GROUP_OBJ and OTHER of an access list mirror the mode. If the list has a MASK, the
// mode's group bits mirror the MASK instead of GROUP_OBJ. A list with only USER_OBJ, GROUP_OBJ and
// OTHER is equivalent to the mode and is not stored.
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
  // kInvalid: not a list that acl_valid(3) accepts; kNotSupported: another version.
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
  // For the access list of an inode created with `mode`: removes permissions that `mode` lacks.
  void limit(uint32_t mode);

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
