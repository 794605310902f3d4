#include "common/wire/cluster_key.h"

#include <fcntl.h>
#include <grp.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "common/base/assert.h"
#include "common/logging/log.h"
#include "common/reactor/clock.h"

namespace cairn {

namespace {

constexpr std::string_view kMark = "cairn1:";
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";  // UTF-8
constexpr size_t kMaxKeys = 2;
constexpr size_t kMaxFileBytes = 4096;

int digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return -1;
}

Result<std::vector<Secret>> parseKeys(const std::string& file, const std::string& text) {
  const auto bad = [&file](const char* why) {
    return fail(Errc::kInvalid, file + ": " + why +
                                    "; copy the key file of the cluster's other machines, or make "
                                    "one for a new cluster: cairn key new FILE");
  };
  std::vector<Secret> keys;
  for (size_t at = text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0;
       at < text.size();) {
    const size_t end = std::min(text.find('\n', at), text.size());
    std::string_view line = std::string_view(text).substr(at, end - at);
    line = line.substr(0, line.find_last_not_of(" \t\r") + 1);
    at = end + 1;
    if (line.empty() || line[0] == '#') continue;
    if (!line.starts_with(kMark) || line.size() != kMark.size() + 2 * kSecretBytes)
      return bad("not a Cairn key file");
    Secret key;
    for (size_t i = 0; i < key.size(); ++i) {
      const int high = digit(line[kMark.size() + 2 * i]);
      const int low = digit(line[kMark.size() + 2 * i + 1]);
      if (high < 0 || low < 0) return bad("a key has a character that is not a hexadecimal digit");
      key[i] = static_cast<uint8_t>(high << 4 | low);
    }
    keys.push_back(key);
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

Secret hmac(const Secret& key, std::string_view text) {
  Secret out;
  unsigned size = out.size();
  const auto* done =
      ::HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const uint8_t*>(text.data()), text.size(), out.data(), &size);
  CAIRN_ASSERT(done != nullptr && size == out.size(), "SHA-256 is there and gives 32 bytes");
  return out;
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
  // Do not block on a pipe, and do not acquire a controlling terminal.
  const int fd = ::open(file.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
  if (fd < 0) return fail(errnoError(errno, file));
  struct stat st{};
  std::string text(kMaxFileBytes + 1, '\0');
  ssize_t n = ::fstat(fd, &st);
  if (n == 0 && S_ISREG(st.st_mode)) n = ::read(fd, text.data(), text.size());
  const int err = errno;
  ::close(fd);
  if (n < 0) return fail(errnoError(err, file));
  if (!S_ISREG(st.st_mode)) return fail(Errc::kInvalid, file + ": not a regular file");
  if (static_cast<size_t>(n) > kMaxFileBytes)
    return fail(Errc::kInvalid, file + ": too large for a key file");
  if ((st.st_mode & (S_IWGRP | S_IRWXO)) != 0)
    return fail(Errc::kPermission,
                file + ": other users can read or change this key; run: chmod 640 " + file +
                    ", and give it the group of the daemons (with the packages: chgrp cairn " +
                    file + ")");
  if (namedByServer && st.st_uid != 0 && st.st_uid != ::geteuid())
    return fail(Errc::kPermission, file +
                                       ": this key belongs to another user, and its path came from "
                                       "a server, not from your settings");
  text.resize(static_cast<size_t>(n));
  auto keys = parseKeys(file, text);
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
  Secret out;
  for (size_t at = 0; at < out.size(); at += sizeof(uint64_t)) {
    const uint64_t word = options_.random();
    std::memcpy(out.data() + at, &word, sizeof word);
  }
  return out;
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
  const int fd = ::open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0 && errno == EEXIST)
    return fail(Errc::kExists,
                file +
                    ": exists already; a key that is in use must not be lost: choose another "
                    "name, or remove the file if no cluster uses it");
  if (fd < 0) return fail(errnoError(errno, file));
  std::string text =
      "# Secret key of a Cairn cluster. Each machine of the cluster needs a copy of this file.\n"
      "# Any reader of it can read and change every file of the cluster.\n" +
      std::string(kMark);
  for (size_t i = 0; i < kSecretBytes / sizeof(uint64_t); ++i) {
    uint64_t word = systemRandom64();
    for (int n = 0; n < 16; ++n, word >>= 4) text += "0123456789abcdef"[word & 15];
  }
  text += "\n";
  bool ok = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  // The daemons of the packages run as user and group `cairn`.
  if (const group* g = ::geteuid() == 0 ? ::getgrnam("cairn") : nullptr; ok && g != nullptr)
    ok = ::fchown(fd, static_cast<uid_t>(-1), g->gr_gid) == 0 && ::fchmod(fd, 0640) == 0;
  ok = ok && ::fsync(fd) == 0;
  const int err = errno;
  ::close(fd);
  if (ok) return {};
  ::unlink(file.c_str());
  return fail(errnoError(err, file));
}

}  // namespace cairn
