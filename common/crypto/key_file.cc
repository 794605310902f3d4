#include "common/crypto/key_file.h"

#include <fcntl.h>
#include <grp.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>

namespace cairn {
namespace {

struct KeyAccess {
  uid_t owner = static_cast<uid_t>(-1);
  gid_t group = static_cast<gid_t>(-1);
  mode_t mode = 0600;
};

// Writes a new file at `path`, and renames it to `name` if that differs.
Result<void> writeKeyFile(const std::string& path, const std::string& name, KeyAccess access,
                          std::string_view text) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return fail(errnoError(errno, path));
  errno = ENOSPC;  // the cause of a short write
  bool ok = ::write(fd, text.data(), text.size()) == std::ssize(text) &&
            ::fchown(fd, access.owner, access.group) == 0 && ::fchmod(fd, access.mode) == 0 &&
            ::fsync(fd) == 0 && (path == name || ::rename(path.c_str(), name.c_str()) == 0);
  if (ok) {
    const std::string parent = name.substr(0, name.rfind('/') + 1) + ".";
    const int directory = ::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    // The directory may be unreadable. syncfs(2) does not reach a Cairn mount, but there fsync(2)
    // covers all names.
    ok = directory >= 0 ? ::fsync(directory) == 0 : ::syncfs(fd) == 0 && ::fsync(fd) == 0;
    if (directory >= 0) ::close(directory);
  }
  const int err = errno;
  ::close(fd);
  if (ok) return {};
  ::unlink(path.c_str());
  return fail(errnoError(err, name));
}

}  // namespace

Result<KeyFile> readKeyFile(const std::string& path) {
  // Do not block on a pipe, and do not acquire a controlling terminal.
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
  if (fd < 0) return fail(errnoError(errno, path));
  KeyFile file{std::string(kMaxKeyFileBytes + 1, '\0')};
  ssize_t n = ::fstat(fd, &file.status);
  const mode_t mode = file.status.st_mode;
  if (n == 0 && S_ISREG(mode)) n = ::read(fd, file.text.data(), file.text.size());
  const int err = errno;
  ::close(fd);
  if (n < 0) return fail(errnoError(err, path));
  if (!S_ISREG(mode)) return fail(Errc::kInvalid, path + ": not a regular file");
  if (static_cast<size_t>(n) > kMaxKeyFileBytes)
    return fail(Errc::kInvalid, path + ": too large for a key file");
  if ((mode & (S_IWGRP | S_IRWXO)) != 0)
    return fail(Errc::kPermission,
                path + ": other users can read or change this key; run: chmod 640 " + path +
                    ", and give it the group of the daemons (with the packages: chgrp cairn " +
                    path + ")");
  file.text.resize(static_cast<size_t>(n));
  return file;
}

Result<void> createKeyFile(const std::string& path, std::string_view text) {
  KeyAccess access;
  // The daemons of the packages run as user and group `cairn`.
  if (const group* g = ::geteuid() == 0 ? ::getgrnam("cairn") : nullptr)
    access = {.group = g->gr_gid, .mode = 0640};
  auto made = writeKeyFile(path, path, access, text);
  if (made || made.error().code != Errc::kExists) return made;
  return fail(Errc::kExists,
              path +
                  ": exists already; a key that is in use must not be lost: choose another "
                  "name, or remove the file if no cluster uses it");
}

Result<void> replaceKeyFile(const std::string& path, const KeyFile& old, std::string_view text) {
  if (text.size() > kMaxKeyFileBytes)
    return fail(Errc::kInvalid, path + ": the file is full; move old keys to another file");
  std::error_code ec;
  const std::string target = std::filesystem::canonical(path, ec);  // a link stays a link
  if (ec) return fail(errnoError(ec.value(), path));
  auto made = writeKeyFile(target + ".new", target,
                           {old.status.st_uid, old.status.st_gid, old.status.st_mode & 0777}, text);
  if (!made && made.error().code == Errc::kExists) made.error().message += "; move it away";
  return made;
}

std::vector<std::string_view> keyLines(std::string_view text) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    line = line.substr(0, line.find_last_not_of(" \t") + 1);
    if (line.empty()) continue;
    line.remove_prefix(line.find_first_not_of(" \t"));
    if (line[0] != '#') lines.push_back(line);
  }
  return lines;
}

std::string keyDigits(Bytes bytes) {
  std::string digits;
  for (uint8_t byte : bytes)
    for (int half : {byte >> 4, byte & 15}) digits += "0123456789abcdef"[half];
  return digits;
}

std::optional<Secret> secretOfDigits(std::string_view digits) {
  if (digits.size() != 2 * kSecretBytes) return std::nullopt;
  Secret secret;
  for (size_t i = 0; i < secret.size(); ++i) {
    const char* pair = digits.data() + 2 * i;
    if (std::from_chars(pair, pair + 2, secret[i], 16).ptr != pair + 2) return std::nullopt;
  }
  return secret;
}

Secret randomSecret(const std::function<uint64_t()>& random) {
  Secret secret;
  for (size_t at = 0; at < secret.size(); at += sizeof(uint64_t)) {
    const uint64_t word = random();
    std::memcpy(secret.data() + at, &word, sizeof word);
  }
  return secret;
}

}  // namespace cairn
