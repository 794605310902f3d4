// The first key exchange of a connection, and the authentication of its user.
#include <algorithm>

#include "tools/gateway/sftp/connection.h"

namespace cairn::sftp {

namespace {

constexpr int kMostFailedSignIns = 6;
constexpr int kMostGuestMessages = 64;  // an agent offers its keys one by one
constexpr uint64_t kMostGuestBytes = 256 * kKiB;
constexpr size_t kMostConnections = 1024, kMostConnectionsOfUser = 256;
constexpr Duration kLongestLdapOutage = 60s;  // a connection pauses for this long, and then ends

struct Offer {
  std::optional<std::string> password;
  std::string publicKey;
  bool proven = false;  // libssh has verified a signature of the key
};

// libssh prefers callbacks to these functions, but a callback cannot wait for a password's hash.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
Offer offerOf(ssh_message request) {
  Offer offer;
  const int method = ::ssh_message_subtype(request);
  if (method == SSH_AUTH_METHOD_PASSWORD) offer.password = ::ssh_message_auth_password(request);
  if (method != SSH_AUTH_METHOD_PUBLICKEY) return offer;
  const auto state = ::ssh_message_auth_publickey_state(request);
  offer.proven = state == SSH_PUBLICKEY_STATE_VALID;
  char* text = nullptr;
  if ((offer.proven || state == SSH_PUBLICKEY_STATE_NONE) &&
      ::ssh_pki_export_pubkey_base64(::ssh_message_auth_pubkey(request), &text) == SSH_OK)
    offer.publicKey = text;
  ::ssh_string_free_char(text);
  return offer;
}
#pragma GCC diagnostic pop

void sendBanner(ssh_session ssh, const std::string& line) {
  const ssh_string text = ::ssh_string_from_char(("cairn-gateway: " + line + '\n').c_str());
  if (text != nullptr) ::ssh_send_issue_banner(ssh, text);
  ::ssh_string_free(text);
}

// A further group is no reason to end a connection.
bool keepsIds(const share::Account& account, const share::User& user) {
  if (!account.unixUser.empty()) return true;
  const ldap::Person& person = *account.person;
  const auto kept = [&](uint32_t gid) { return gid == person.gid || person.gids.contains(gid); };
  return person.uid == user.caller.uid && std::ranges::all_of(*user.groups, kept);
}

}  // namespace

Task<void> Connection::signIn() {
  int exchange = SSH_AGAIN, messages = 0;
  while (!user_ && alive() && exchange != SSH_ERROR && messages < kMostGuestMessages &&
         failedSignIns_ < kMostFailedSignIns && counter_.in_bytes < kMostGuestBytes) {
    ssh_message request = nullptr;
    const auto step = [&] {
      if (exchange == SSH_AGAIN) exchange = ::ssh_handle_key_exchange(ssh_);
      if (exchange == SSH_OK) request = ::ssh_message_get(ssh_);
    };
    // Signatures take milliseconds, and libssh may look up host names if a client asks for GSSAPI.
    co_await offloaded(reactor_, step, Blocks::kElsewhere);
    if (request == nullptr) {
      if (exchange != SSH_ERROR) co_await await(true, hasUnsent());
      continue;
    }
    ++messages;
    if (::ssh_message_type(request) == SSH_REQUEST_AUTH)
      co_await authenticate(request);
    else
      ::ssh_message_reply_default(request);
    ::ssh_message_free(request);
  }
  if (!user_ && keyRefusedFor_) {
    const share::Fault fault(401, "", "");
    reportSignIn(*keyRefusedFor_, &fault);
  }
}

Task<void> Connection::authenticate(ssh_message request) {
  share::Users& users = server_.users_;
  const char* given = ::ssh_message_auth_user(request);
  const std::string name = given != nullptr ? given : "";
  const Offer offer = offerOf(request);
  if (const char* banner = ::ssh_get_clientbanner(ssh_)) software_ = banner;
  if (!offer.password && offer.publicKey.empty()) {
    ::ssh_message_reply_default(request);
    co_return;
  }
  const auto account = co_await users.find(name);
  if (!account && account.error().status != 401)
    co_return refuseSignIn(request, name, account.error());
  account_ = account.value_or(share::Account{});
  publicKey_ = offer.publicKey;
  if (!offer.password && std::ranges::count(account_.publicKeys, publicKey_) == 0) {
    keyRefusedFor_ = name;
    ::ssh_message_reply_default(request);
    co_return;
  }
  if (!offer.password && !offer.proven) {
    ::ssh_message_auth_reply_pk_ok_simple(request);  // asks for the signature
    co_return;
  }
  auto user = offer.password ? co_await users.signIn(share::Login{name, *offer.password})
                             : co_await users.userOf(name, account_);
  if (user && (server_.signedIn_.size() >= kMostConnections ||
               server_.signedIn_.count(user->name) >= kMostConnectionsOfUser))
    user = share::refuse(503, "there are too many connections; close some, or try again later");
  if (!user) co_return refuseSignIn(request, name, user.error());
  user_ = std::move(*user);
  server_.signedIn_.insert(user_->name);
  ::ssh_message_auth_reply_success(request, 0);
  reportSignIn(name, nullptr);
}

void Connection::refuseSignIn(ssh_message request, const std::string& name,
                              const share::Fault& fault) {
  ++failedSignIns_;
  if (fault.status != 401) sendBanner(ssh_, fault.message);
  ::ssh_message_reply_default(request);
  reportSignIn(name, &fault);
  keyRefusedFor_.reset();
}

void Connection::reportSignIn(const std::string& name, const share::Fault* fault) {
  if (fault != nullptr) ++server_.refused_;
  report({.began = lastActive_,
          .complete = true,
          .login = server_.users_.knows(name) ? name : "",
          .operation = "sign_in"},
         "", fault);
}

Task<bool> Connection::accountStillValid() {
  const TimePoint deadline = reactor_.now() + kLongestLdapOutage;
  auto now = co_await server_.users_.find(user_->name);
  while (!now && now.error().status == 503 && account_.person && reactor_.now() < deadline) {
    co_await sleepFor(reactor_, 500ms);
    if (!alive()) co_return false;
    now = co_await server_.users_.find(user_->name);
  }
  if (!now || !alive()) co_return false;
  const bool same = now->unixUser == account_.unixUser && keepsIds(*now, *user_) &&
                    now->readOnly == account_.readOnly && now->directory == account_.directory;
  if (!same) co_return false;
  co_return publicKey_.empty() ? now->password == account_.password
                               : std::ranges::count(now->publicKeys, publicKey_) != 0;
}

}  // namespace cairn::sftp
