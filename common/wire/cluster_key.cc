#include "common/wire/cluster_key.h"

#include <openssl/crypto.h>
#include <sys/stat.h>
#include <unistd.h>

#include <charconv>
#include <cstring>
#include <fstream>
#include <utility>

#include "common/base/assert.h"
#include "common/crypto/key_file.h"
#include "common/logging/log.h"
#include "common/reactor/clock.h"

namespace cairn {

namespace {

constexpr std::string_view kMark = "cairn1:", kClientMark = "cairnclient1:";
constexpr size_t kMaxKeys = 2;

// The part of a line before the secret.
std::string markOf(const Credential& key) {
  if (!key.id) return std::string(kMark);
  return std::string(kClientMark) + roleName(key.role) + ":" + std::to_string(key.id.value) + ":";
}

// The default value if `line` does not begin like that of a client key.
Credential credentialIn(std::string_view line) {
  if (!line.starts_with(kClientMark)) return {};
  line.remove_prefix(kClientMark.size());
  const size_t colon = line.find(':');
  const auto role = clientRoleNamed(line.substr(0, colon));
  if (!role || colon == std::string_view::npos) return {};
  KeyId id;
  std::from_chars(line.data() + colon + 1, line.data() + line.size(), id.value);
  return id ? Credential{id, *role} : Credential{};
}

struct ParsedKeys {
  Credential owner;
  std::vector<Secret> secrets;
};

Result<ParsedKeys> parseKeys(const std::string& file, const std::string& text) {
  const auto bad = [&](const char* why) {
    if (text.contains(kClientMark))
      return fail(Errc::kInvalid,
                  file + ": " + why + "; write the file again: cairn key export NAME FILE");
    return fail(Errc::kInvalid, file + ": " + why +
                                    "; copy the key file of the cluster's other machines, or make "
                                    "one for a new cluster: cairn key new FILE");
  };
  Credential owner;
  std::vector<Secret> keys;
  for (std::string_view line : keyLines(text)) {
    if (line.starts_with("cairndisk")) return bad("holds a disk key, not a cluster's key");
    if (keys.empty()) owner = credentialIn(line);
    if (owner != credentialIn(line)) return bad("a client key must be alone in its file");
    const std::string mark = markOf(owner);
    if (!line.starts_with(mark) || line.size() != mark.size() + 2 * kSecretBytes)
      return bad("not a Cairn key file");
    const auto key = secretOfDigits(line.substr(mark.size()));
    if (!key) return bad("a key has a character that is not a hexadecimal digit");
    keys.push_back(*key);
  }
  if (keys.empty()) return bad("the file contains no key");
  if (keys.size() > kMaxKeys) return bad("the file contains more than two keys");
  return ParsedKeys{owner, std::move(keys)};
}

void append(std::string& out, std::string_view bytes) {
  const uint64_t size = bytes.size();
  out.append(reinterpret_cast<const char*>(&size), sizeof size);
  out.append(bytes);
}

void append(std::string& out, const Identity& identity) {
  const uint64_t words[] = {static_cast<uint64_t>(identity.role), identity.cluster.hi,
                            identity.cluster.lo, identity.peer};
  append(out, {reinterpret_cast<const char*>(words), sizeof words});
}

std::string_view view(const Secret& s) {
  return {reinterpret_cast<const char*>(s.data()), s.size()};
}

// The name of a client key begins with its id and role, from which the server derives the secret.
TlsSecret tlsSecretOf(const Secret& key, const Credential& owner) {
  TlsSecret secret{hmac(key, "cairn tls name"), hmac(key, "cairn tls key")};
  if (owner.id) {
    std::memcpy(secret.name.data(), &owner.id.value, sizeof owner.id.value);
    secret.name[sizeof owner.id.value] = static_cast<uint8_t>(owner.role);
  }
  return secret;
}

// Identifies this boot of the machine and the process's network namespace. On another machine or in
// another namespace, the same address means a different endpoint.
std::string thisMachine() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  char space[64] = "";
  if (::readlink("/proc/self/ns/net", space, sizeof space - 1) < 0) space[0] = '\0';
  return boot + " " + space;
}

}  // namespace

ClusterKeys::Options ClusterKeys::ofProcess(std::string file, bool required) {
  return {std::move(file), required, thisMachine(), &systemRandom64};
}

Result<void> ClusterKeys::load() {
  return options_.file.empty() ? Result<void>{} : read(options_.file, false);
}

Result<void> ClusterKeys::adopt(const std::string& file) {
  if (!keys_.empty()) return {};
  return read(file, true);
}

Result<void> ClusterKeys::read(const std::string& file, bool namedByServer) {
  if (!file.starts_with('/'))
    return fail(Errc::kInvalid, "\"" + file + "\": the path of a key file begins with \"/\"");
  const auto stored = readKeyFile(file);
  TRY(stored);
  const struct stat& st = stored->status;
  if (namedByServer && st.st_uid != 0 && st.st_uid != ::geteuid())
    return fail(Errc::kPermission, file +
                                       ": this key belongs to another user, and its path came from "
                                       "a server, not from your settings");
  auto keys = parseKeys(file, stored->text);
  TRY(keys);
  if (known() && keys->owner != own_)
    return fail(Errc::kInvalid, file +
                                    ": now holds a key with another name or role; to use it, mount "
                                    "again or restart this program");
  own_ = keys->owner;
  keys_ = std::move(keys->secrets);
  file_ = file;
  version_ = {st.st_ino, static_cast<uint64_t>(st.st_size),
              st.st_ctim.tv_sec * 1'000'000'000 + st.st_ctim.tv_nsec};
  return {};
}

void ClusterKeys::refresh(Log& log) {
  if (file_.empty()) return;
  Version now;
  if (struct stat st{}; ::stat(file_.c_str(), &st) == 0)
    now = {st.st_ino, static_cast<uint64_t>(st.st_size),
           st.st_ctim.tv_sec * 1'000'000'000 + st.st_ctim.tv_nsec};
  const bool changed = std::exchange(version_, now) != now;
  // A failure may end without a change of the file, for example a lack of descriptors.
  if (!changed && whyOutdated_.empty()) return;
  auto loaded = read(std::string(file_), namedByServer());
  whyOutdated_ = loaded ? "" : loaded.error().message;
  if (loaded)
    log.info("key file reloaded", {{"file", file_}, {"keys", keys_.size()}});
  else if (changed)
    log.warning("key file not reloaded: the old keys stay valid", {{"reason", whyOutdated_}});
}

bool ClusterKeys::required() {
  return demanded_ || (!options_.file.empty() && options_.required);
}

Secret ClusterKeys::random() const {
  return randomSecret(options_.random);
}

std::vector<Secret> ClusterKeys::secretsOf(const Credential& key) const {
  if (key == own_) return keys_;
  std::vector<Secret> derived;
  if (!own_.id && key.isOfClient())
    for (const Secret& root : keys_) derived.push_back(hmac(root, markOf(key)));
  return derived;
}

std::string ClusterKeys::linesOf(const Credential& client) const {
  CAIRN_ASSERT(known() && !own_.id && client.isOfClient(),
               "a client key is derived from the cluster's");
  std::string lines;
  for (const Secret& secret : secretsOf(client)) lines += markOf(client) + keyDigits(secret) + "\n";
  return lines;
}

std::vector<uint8_t> ClusterKeys::prove(Side side, const Handshake& h) {
  std::string text;
  append(text, side == Side::kClient ? "cairn client" : "cairn server");
  append(text, h.client);
  append(text, h.server);
  append(text, view(h.clientRandom));
  append(text, view(h.serverRandom));
  append(text, h.reached);
  append(text, h.encrypt ? std::string() : options_.machine);
  append(text, h.required ? "required" : "");
  std::vector<uint8_t> proofs;
  for (const Secret& key : secretsOf(h.client.key)) {
    const Secret proof = hmac(key, text);
    proofs.insert(proofs.end(), proof.begin(), proof.end());
  }
  return proofs;
}

std::optional<TlsSecret> ClusterKeys::accepts(Side side, const Handshake& handshake, Bytes proofs) {
  const auto secrets = secretsOf(handshake.client.key);
  const auto ours = prove(side, handshake);
  const size_t theirs = std::min(proofs.size() / kSecretBytes, kMaxKeys);
  for (size_t a = 0; a < secrets.size(); ++a)
    for (size_t b = 0; b < theirs; ++b)
      if (::CRYPTO_memcmp(ours.data() + a * kSecretBytes, proofs.data() + b * kSecretBytes,
                          kSecretBytes) == 0)
        return tlsSecretOf(secrets[a], handshake.client.key);
  return std::nullopt;
}

std::vector<TlsSecret> ClusterKeys::tlsSecrets() const {
  std::vector<TlsSecret> secrets;
  for (const Secret& key : keys_) secrets.push_back(tlsSecretOf(key, own_));
  return secrets;
}

std::optional<std::pair<Credential, TlsSecret>> ClusterKeys::clientOf(
    const TlsSecret::Name& name) const {
  Credential client;
  std::memcpy(&client.id.value, name.data(), sizeof client.id.value);
  client.role = static_cast<KeyRole>(name[sizeof client.id.value]);
  if (!client.isOfClient()) return std::nullopt;
  for (const Secret& key : secretsOf(client))
    if (const TlsSecret secret = tlsSecretOf(key, client); secret.name == name)
      return std::pair{client, secret};
  return std::nullopt;
}

bool hasReadOnlyKey(const Env& env) {
  return env.keys != nullptr && baseRole(env.keys->own().role) == KeyRole::READ_ONLY;
}

bool hasConfinedKey(const Env& env) {
  return env.keys != nullptr && env.keys->own().confined();
}

bool hasUserKey(const Env& env) {
  return env.keys != nullptr && env.keys->own().isOfUser();
}

bool onOneMachine(const std::string& local, const std::string& peer) {
  const auto here = parseEndpoint(local), there = parseEndpoint(peer);
  if (!here || !there) return false;
  return here->host == there->host || there->host.starts_with("127.") || there->host == "::1";
}

Result<void> makeKeyFile(const std::string& file) {
  return createKeyFile(
      file,
      "# Secret key of a Cairn cluster. Each server of the cluster needs a copy of this file.\n"
      "# Any reader of it can read and change every file of the cluster.\n" +
          std::string(kMark) + keyDigits(randomSecret(&systemRandom64)) + "\n");
}

}  // namespace cairn
