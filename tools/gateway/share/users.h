// The users that may sign in, and the Unix ids with which they act. One reactor thread.
#pragma once

#include <map>
#include <memory>

#include "client/core/credentials.h"
#include "tools/gateway/kerberos/acceptor.h"
#include "tools/gateway/reloaded_file.h"
#include "tools/gateway/share/accounts.h"
#include "tools/gateway/share/fault.h"
#include "tools/gateway/share/passwords.h"

namespace cairn::share {

// Finds the account that has the name and the password of `login`.
// `passwords` must outlive the call; `accounts` may change while it waits. Errors: 401, 503.
Task<Outcome<Accounts::value_type>> authenticate(Passwords& passwords, const Accounts& accounts,
                                                 std::optional<Login> login);

// The sender of a request.
struct User : client::Credentials {
  std::string name;
  bool readOnly = false;
  std::string storedPassword = {};  // of the account at the time of the sign-in
  bool fromLdap = false;
  std::string principal = {};  // set if the sender has signed in with Kerberos
  std::string proxy = {};      // the principal's own user, if it acts as this one
};

// The words that differ between the protocols.
struct Protocol {
  const char* prefix;  // of its settings, and of process names in the audit trail
  const char* manual;
  const char* complaint;  // logged when its file of users becomes invalid
  // True for SFTP. The other protocols refuse an account that is confined to a directory
  // (Account::directory). They admit an account without a password only through Kerberos.
  bool ssh = false;
};

class Users {
 public:
  // Reads the file. If it does not exist, creates it with one user. `env` must outlive the result.
  // So must `ldap` and `acceptor`, which may be null.
  static Result<Users> load(Env& env, const Protocol& protocol, std::string path,
                            ldap::Directory* ldap, kerberos::Acceptor* acceptor);

  // The account of the file, or the one that a rule gives to an LDAP user. Errors: 401, 503.
  Task<Outcome<Account>> find(std::string name);
  // Errors: 401; 503; 403 if this machine does not know the account's Unix user, or if the
  // account does not fit the protocol.
  Task<Outcome<User>> signIn(std::optional<Login> login);
  // Signs in without a password. Errors: 503; 403, also for the uid 0 or the group 0.
  Task<Outcome<User>> trust(std::string name);
  // Requires: the caller has authenticated the sender. Errors: 403, as for signIn().
  Task<Outcome<User>> userOf(std::string name, Account account);
  // Null unless the gateway has a keytab, and the file has a line kerberos:PRINCIPAL.
  kerberos::Acceptor* kerberos() { return accounts().principals.empty() ? nullptr : acceptor_; }
  // Requires: the caller has authenticated the principal. Errors: as for signIn().
  Task<Outcome<User>> ofPrincipal(std::string principal);
  // Lets a result of ofPrincipal() act as the user `name`. Errors: 403, 503.
  Task<Outcome<User>> actAs(User proxy, std::string name);
  // True for a user of the file, and for one whom LDAP has recently found.
  bool knows(const std::string& name);
  // The name in an Authorization header, if knows() is true for it; otherwise empty.
  std::string knownName(std::string_view authorization);
  const Accounts& accounts() { return file_.content(); }  // valid until the next call or wait
  // The signed-in LDAP users that have their own uid.
  [[nodiscard]] const std::map<std::string, uint32_t>& ldapUids() const { return ldapUids_; }
  Result<void> health();

 private:
  Users(Env& env, const Protocol& protocol, std::string path, ldap::Directory* ldap,
        kerberos::Acceptor* acceptor);
  Task<Outcome<User>> withIds(std::string name, Account account);
  bool belongsToLdap(const std::string& name);
  [[nodiscard]] Fault signInFault(const Error& error = Error(Errc::kAccess));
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
  ldap::Directory* ldap_;
  kerberos::Acceptor* acceptor_;
  std::map<std::string, uint32_t> ldapUids_;
};

}  // namespace cairn::share
