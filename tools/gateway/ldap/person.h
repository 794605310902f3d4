// What an LDAP directory knows about one user. Any thread.
#pragma once

#include <set>

#include "tools/gateway/ldap/connection.h"

namespace cairn::ldap {

struct Person {
  std::string name;  // in lower case
  std::string dn;
  // The stamp changes if the entry is replaced by a new entry with the same name. If the server
  // records password changes, the stamp also changes with each new password. It is not secret.
  std::string stamp = {};
  std::optional<uint32_t> uid = {}, gid = {};  // no id is below Options::minId
  std::set<uint32_t> gids = {};                // of `groups`
  std::set<std::string> groups = {};           // in lower case
  std::vector<std::string> publicKeys = {};    // lines in OpenSSH's format

  // Ignores case. All people are in the group "*".
  [[nodiscard]] bool isIn(std::string_view group) const;
};

// Blocks. Requires: `name` is in lower case. Errors: kAccess if there is not exactly one such
// person, or if the account is disabled or has expired.
Result<Person> searchPerson(Connection& connection, const Options& options, const std::string& name,
                            WallNs now);

}  // namespace cairn::ldap
