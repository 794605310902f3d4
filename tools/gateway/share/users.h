// The users that may sign in, and the Unix ids with which they act. cairn-webdav(7) and
// cairn-sftp(7) have the format of their file. One reactor thread.
#pragma once

#include <map>
#include <memory>

#include "client/core/credentials.h"
#include "tools/gateway/reloaded_file.h"
#include "tools/gateway/share/fault.h"
#include "tools/gateway/share/passwords.h"

namespace cairn::share {

struct UnixIds {
  uint32_t uid = 0;
  std::vector<uint32_t> groups = {};  // the primary group comes first
};

// The value of Account::password for an account without a password. No login matches this
// value, because makeLogin() refuses such a short password.
inline constexpr std::string_view kNoPassword = "-";

struct Account {
  std::string password;  // in its stored form (passwords.h)
  std::string unixUser;
  std::optional<UnixIds> ids;  // set if `unixUser` consists of numbers
  bool readOnly = false;
  std::string directory = {};                // the path (path.h) to which the user is confined
  std::vector<std::string> publicKeys = {};  // in base64, as in OpenSSH's files
};
using Accounts = std::map<std::string, Account>;
// Errors: kInvalid. The message names the line, and never quotes it.
Result<Accounts> parseAccounts(std::string_view text);
// Finds the account that has the name and the password of `login`.
// `passwords` must outlive the call; `accounts` may change while it waits. Errors: 401, 503.
Task<Outcome<Accounts::value_type>> authenticate(Passwords& passwords, const Accounts& accounts,
                                                 std::optional<Login> login);

// The sender of a request.
struct User : client::Credentials {
  std::string name;
  bool readOnly = false;
  std::string storedPassword = {};  // of the account at the time of the sign-in
};

// The words that differ between the protocols.
struct Protocol {
  const char* prefix;  // of its settings, and of process names in the audit trail
  const char* manual;
  const char* complaint;  // logged when its file of users becomes invalid
  bool ssh = false;       // if false, accounts with a directory or without a password are refused
};

class Users {
 public:
  // Reads the file. If it does not exist, creates it with one user. `env` must outlive the result.
  static Result<Users> load(Env& env, const Protocol& protocol, std::string path);

  // Errors: 401; 503; 403 if this machine does not know the account's Unix user, or if the
  // account does not fit the protocol.
  Task<Outcome<User>> signIn(std::optional<Login> login);
  // Signs in without a password. Errors: 403, also if the account has the uid 0 or the group 0.
  Task<Outcome<User>> trust(std::string name);
  // Requires: the caller has authenticated the sender. Errors: 403, as for signIn().
  Task<Outcome<User>> userOf(std::string name, Account account);
  // The name in an Authorization header, if an account has that name; otherwise empty.
  std::string knownName(std::string_view authorization);
  const Accounts& accounts() { return file_.content(); }  // valid until the next call or wait
  Result<void> health() { return file_.health(); }

 private:
  Users(Env& env, const Protocol& protocol, std::string path);
  Task<std::optional<UnixIds>> idsOf(std::string unixUser);
  [[nodiscard]] std::string setting() const { return "gateway." + prefix_ + "_users"; }

  struct Cached {
    UnixIds ids;
    TimePoint until;
  };
  Reactor& reactor_;
  std::string prefix_;
  bool ssh_;
  gateway::ReloadedFile<Accounts> file_;
  std::unique_ptr<Passwords> passwords_;
  std::map<std::string, Cached> unixUsers_;
};

}  // namespace cairn::share
