#include "common/wire/cluster_key.h"

#include <openssl/crypto.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <utility>

#include "common/crypto/key_file.h"
#include "common/logging/log.h"
#include "common/reactor/clock.h"

namespace cairn {

namespace {

constexpr std::string_view kMark = "cairn1:";
constexpr size_t kMaxKeys = 2;

Result<std::vector<Secret>> parseKeys(const std::string& file, const std::string& text) {
  const auto bad = [&file](const char* why) {
    return fail(Errc::kInvalid, file + ": " + why +
                                    "; copy the key file of the cluster's other machines, or make "
                                    "one for a new cluster: cairn key new FILE");
  };
  std::vector<Secret> keys;
  for (std::string_view line : keyLines(text)) {
    if (line.starts_with("cairndisk")) return bad("holds a disk key, not a cluster's key");
    if (!line.starts_with(kMark) || line.size() != kMark.size() + 2 * kSecretBytes)
      return bad("not a Cairn key file");
    const auto key = secretOfDigits(line.substr(kMark.size()));
    if (!key) return bad("a key has a character that is not a hexadecimal digit");
    keys.push_back(*key);
  }
  if (keys.empty()) return bad("the file contains no key");
  if (keys.size() > kMaxKeys) return bad("the file contains more than two keys");
  return keys;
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

TlsSecret tlsSecretOf(const Secret& key) {
  return {hmac(key, "cairn tls name"), hmac(key, "cairn tls key")};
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
  keys_ = std::move(*keys);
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
  auto loaded = read(std::string(file_), file_ != options_.file);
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
  for (const Secret& key : keys_) {
    const Secret proof = hmac(key, text);
    proofs.insert(proofs.end(), proof.begin(), proof.end());
  }
  return proofs;
}

std::optional<TlsSecret> ClusterKeys::accepts(Side side, const Handshake& handshake, Bytes proofs) {
  const auto ours = prove(side, handshake);
  const size_t theirs = std::min(proofs.size() / kSecretBytes, kMaxKeys);
  for (size_t a = 0; a < keys_.size(); ++a)
    for (size_t b = 0; b < theirs; ++b)
      if (::CRYPTO_memcmp(ours.data() + a * kSecretBytes, proofs.data() + b * kSecretBytes,
                          kSecretBytes) == 0)
        return tlsSecretOf(keys_[a]);
  return std::nullopt;
}

std::vector<TlsSecret> ClusterKeys::tlsSecrets() const {
  std::vector<TlsSecret> secrets;
  for (const Secret& key : keys_) secrets.push_back(tlsSecretOf(key));
  return secrets;
}

bool onOneMachine(const std::string& local, const std::string& peer) {
  const auto here = parseEndpoint(local), there = parseEndpoint(peer);
  if (!here || !there) return false;
  return here->host == there->host || there->host.starts_with("127.") || there->host == "::1";
}

Result<void> makeKeyFile(const std::string& file) {
  return createKeyFile(
      file,
      "# Secret key of a Cairn cluster. Each machine of the cluster needs a copy of this file.\n"
      "# Any reader of it can read and change every file of the cluster.\n" +
          std::string(kMark) + keyDigits(randomSecret(&systemRandom64)) + "\n");
}

}  // namespace cairn
