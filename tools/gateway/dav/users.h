// The users that may sign in, and the Unix ids with which they act. cairn-webdav(7) has the format
// of their file. One reactor thread.
#pragma once

#include <map>
#include <memory>

#include "client/views/credentials.h"
#include "tools/gateway/dav/fault.h"
#include "tools/gateway/dav/passwords.h"
#include "tools/gateway/reloaded_file.h"

namespace cairn::dav {

struct UnixIds {
  uint32_t uid = 0;
  std::vector<uint32_t> groups = {};  // the primary group comes first
};

// A line of the file.
struct Account {
  std::string password;  // in its stored form (passwords.h)
  std::string unixUser;
  std::optional<UnixIds> ids;  // set if `unixUser` consists of numbers
  bool readOnly = false;
};
using Accounts = std::map<std::string, Account>;
// Errors: kInvalid. The message names the line, and never quotes it.
Result<Accounts> parseAccounts(std::string_view text);
// Finds the account whose name and password are in the value of an Authorization header.
// `passwords` must outlive the call; `accounts` may change while it waits. Errors: 401, 503.
Task<Outcome<Accounts::value_type>> authenticate(Passwords& passwords, const Accounts& accounts,
                                                 std::string authorization);

// The sender of a request.
struct User : client::views::Credentials {
  std::string name;
  bool readOnly = false;
};

class Users {
 public:
  // Reads the file. If it does not exist, creates it with one user. `env` must outlive the result.
  static Result<Users> load(Env& env, std::string path);

  // Errors: 401; 503; 403 if this machine does not know the account's Unix user.
  Task<Outcome<User>> signIn(std::string authorization);
  Result<void> health() { return file_.health(); }

 private:
  Users(Env& env, std::string path);
  Task<std::optional<UnixIds>> idsOf(std::string unixUser);

  struct Cached {
    UnixIds ids;
    TimePoint until;
  };
  Reactor& reactor_;
  gateway::ReloadedFile<Accounts> file_;
  std::unique_ptr<Passwords> passwords_;
  std::map<std::string, Cached> unixUsers_;
};

}  // namespace cairn::dav
