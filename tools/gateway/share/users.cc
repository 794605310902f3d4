#include "tools/gateway/share/users.h"

#include <grp.h>
#include <pwd.h>

#include <algorithm>
#include <climits>
#include <iterator>
#include <sstream>

#include "common/base/text.h"
#include "tools/gateway/http_content.h"
#include "tools/gateway/share/path.h"

namespace cairn::share {

namespace {

constexpr size_t kLongestUserName = 60;
constexpr size_t kLongestProcessName = 64;  // in the audit trail

// Parses UID:GID[,GID...].
std::optional<UnixIds> parseIds(std::string text) {
  const size_t colon = text.find(':');
  if (colon == text.npos || text.find(',') < colon) return std::nullopt;
  text[colon] = ',';
  std::vector<uint32_t> numbers;
  for (const std::string& piece : gateway::split(text, ',')) {
    const auto number = gateway::wholeNumber(piece);
    if (!number || *number >= UINT32_MAX) return std::nullopt;
    numbers.push_back(static_cast<uint32_t>(*number));
  }
  return UnixIds{numbers[0], {numbers.begin() + 1, numbers.end()}};
}

bool isKeyLine(const std::vector<std::string>& words) {
  return words.size() >= 3 && words[2].starts_with("AAAA") &&
         (words[1].starts_with("ssh-") || words[1].starts_with("ecdsa-") ||
          words[1].starts_with("sk-"));
}

Result<void> addPublicKey(Accounts& accounts, const std::vector<std::string>& words) {
  const auto account = accounts.find(words[0]);
  if (account == accounts.end())
    return fail(Errc::kInvalid,
                "the key has no user; write NAME PASSWORD UNIX-USER on an earlier line");
  if (words[1].contains("-cert-") || !fromBase64(words[2]).value_or("").contains(words[1]))
    return fail(Errc::kInvalid,
                "the key is damaged or is a certificate; copy the whole line of a public key");
  account->second.publicKeys.push_back(words[2]);
  return {};
}

Result<void> addAccount(Accounts& accounts, const std::vector<std::string>& words) {
  constexpr const char* kForm =
      "expected NAME PASSWORD UNIX-USER, and optionally read-only and directory=/PATH; "
      "or NAME and a public key in OpenSSH's format";
  if (words.size() < 3) return fail(Errc::kInvalid, kForm);
  const std::string& name = words[0];
  Account account{words[1], words[2], parseIds(words[2])};
  for (const std::string& option : std::span(words).subspan(3)) {
    if (option == "read-only") {
      account.readOnly = true;
    } else if (option.starts_with("directory=/") && account.directory.empty()) {
      const auto path = parsePath(urlOf(option.substr(option.find('/')), false), "");
      if (!path) return fail(Errc::kInvalid, "directory: " + path.error().message);
      account.directory = *path;
    } else {
      return fail(Errc::kInvalid, kForm);
    }
  }
  if (name.size() > kLongestUserName || name != percentEncoded(name, "@"))
    return fail(Errc::kInvalid, "a name has at most 60 letters, digits and characters of -_.~@");
  if (account.password != kNoPassword) TRY(checkStoredPassword(account.password));
  if (!account.ids && (account.unixUser.contains(':') || gateway::wholeNumber(account.unixUser)))
    return fail(Errc::kInvalid, "write the Unix user as a name, or in numbers as UID:GID[,GID...]");
  if (!accounts.emplace(name, account).second)
    return fail(Errc::kInvalid, "an earlier line has the same name; remove one");
  return {};
}

// May wait for a directory service.
std::optional<UnixIds> lookUpIds(const std::string& name) {
  passwd entry{}, *found = nullptr;
  std::vector<char> strings(64 * kKiB);
  ::getpwnam_r(name.c_str(), &entry, strings.data(), strings.size(), &found);
  int count = NGROUPS_MAX;
  std::vector<uint32_t> groups(NGROUPS_MAX);
  if (found == nullptr || ::getgrouplist(entry.pw_name, entry.pw_gid, groups.data(), &count) < 0)
    return std::nullopt;
  return UnixIds{entry.pw_uid, {groups.begin(), groups.begin() + count}};
}

}  // namespace

Result<Accounts> parseAccounts(std::string_view text) {
  if (text.contains('\0')) return fail(Errc::kInvalid, "the file is not UTF-8; save it as UTF-8");
  Accounts accounts;
  for (size_t number = 0; const std::string& line : gateway::split(text, '\n')) {
    ++number;
    std::istringstream in(line);
    const std::vector<std::string> words(std::istream_iterator<std::string>(in), {});
    if (words.empty() || words[0].starts_with('#')) continue;
    if (auto added = (isKeyLine(words) ? addPublicKey : addAccount)(accounts, words); !added)
      return fail(Errc::kInvalid, "line " + std::to_string(number) + ": " + added.error().message);
  }
  return accounts;
}

Task<Outcome<Accounts::value_type>> authenticate(Passwords& passwords, const Accounts& accounts,
                                                 std::optional<Login> login) {
  constexpr const char* kAdvice = "a password has 16 bytes or more";
  if (!login || accounts.empty()) co_return refuse(401, kAdvice);
  // Accounts differ in the cost of their hashes. An unknown name always costs as much as the same
  // one of them, so the time of a refusal does not show whether the name exists.
  const auto decoy = std::next(
      accounts.begin(), static_cast<ptrdiff_t>(passwords.lotOf(login->name) % accounts.size()));
  const auto found = accounts.find(login->name);
  const bool unknown = found == accounts.end();
  const Accounts::value_type account = *(unknown ? decoy : found);
  const auto right = co_await passwords.matches(*login, account.second.password, unknown);
  CO_TRY(right);
  if (!*right) co_return refuse(401, kAdvice);
  co_return account;
}

Users::Users(Env& env, const Protocol& protocol, std::string path)
    : reactor_(env.reactor),
      prefix_(protocol.prefix),
      ssh_(protocol.ssh),
      file_(env, std::move(path), parseAccounts, protocol.complaint),
      passwords_(std::make_unique<Passwords>(env.reactor)) {}

Result<Users> Users::load(Env& env, const Protocol& protocol, std::string path) {
  const client::Caller& own = client::ownCaller();
  const std::string first =
      "cairn " + randomHex(24) + ' ' + std::to_string(own.uid) + ':' + std::to_string(own.gid);
  Users users(env, protocol, path);
  TRY(ensureSecretFile(path, users.setting(),
                       "# NAME PASSWORD UNIX-USER [read-only]; see " +
                           std::string(protocol.manual) + '\n' + first + '\n'));
  TRY(users.file_.read());
  return users;
}

Task<std::optional<UnixIds>> Users::idsOf(std::string unixUser) {
  const auto known = unixUsers_.find(unixUser);
  if (known != unixUsers_.end() && known->second.until > reactor_.now())
    co_return known->second.ids;
  std::optional<UnixIds> ids;
  co_await offloaded(reactor_, [&] { ids = lookUpIds(unixUser); }, Blocks::kElsewhere);
  if (ids) unixUsers_[unixUser] = {*ids, reactor_.now() + 60s};
  co_return ids;
}

std::string Users::knownName(std::string_view authorization) {
  const auto login = decodeLogin(authorization);
  return login && accounts().contains(login->name) ? login->name : "";
}

Task<Outcome<User>> Users::signIn(std::optional<Login> login) {
  auto found = co_await authenticate(*passwords_, file_.content(), std::move(login));
  if (!found && found.error().status == 401)
    co_return refuse(401,
                     "sign in as a user of the file " + setting() + "; " + found.error().message);
  CO_TRY(found);
  co_return co_await userOf(found->first, found->second);
}

Task<Outcome<User>> Users::trust(std::string name) {
  const Accounts& all = accounts();
  if (!all.contains(name))
    co_return refuse(403, "the file " + setting() + " has no user " + quotedName(name));
  auto user = co_await userOf(name, all.at(name));
  if (user && (user->caller.uid == 0 || std::ranges::count(*user->groups, 0u) != 0))
    co_return refuse(403, name + " has the uid or the group of root, and so needs a password");
  co_return user;
}

Task<Outcome<User>> Users::userOf(std::string name, Account account) {
  // WebDAV's locks need the same paths for all users, and WebHDFS derives tokens from the password.
  if (!ssh_ && (!account.directory.empty() || account.password == kNoPassword))
    co_return refuse(403, name + " has a directory or no password in the file " + setting() +
                              ", and so can use only SFTP");
  if (!account.ids) account.ids = co_await idsOf(account.unixUser);
  if (!account.ids)
    co_return refuse(403, "the gateway's machine has no Unix user " + quotedName(account.unixUser) +
                              "; correct the file " + setting());
  const auto& [uid, groups] = *account.ids;
  const client::Caller caller{uid, groups[0], uid, client::ownCaller().pid,
                              (prefix_ + ':' + name).substr(0, kLongestProcessName)};
  co_return User{{caller, groups}, name, account.readOnly, account.password};
}

}  // namespace cairn::share
