#include "tools/gateway/sftp/packet.h"

#include <algorithm>

#include "common/base/text.h"
#include "tools/gateway/http_content.h"

namespace cairn::sftp {

namespace {

constexpr uint32_t kHasSize = 1, kHasOwner = 2, kHasMode = 4, kHasTimes = 8;

// No symbolic link is followed, so ".." needs no lookup. At the top it has no effect.
Outcome<std::string> resolvedPath(std::string_view text) {
  if (text.size() > share::kLongestPath) return share::refuse(414, "a path has at most 4096 bytes");
  std::string path;
  for (const std::string& name : gateway::split(text, '/')) {
    if (name == "..")
      path = share::parentOf(path);
    else if (!name.empty() && name != ".")
      path += '/' + name;
  }
  return share::parsePath(share::urlOf(path, true), "");  // checks the names
}

Status statusOf(const Fault& fault) {
  switch (fault.status) {
    case 400:
    case 414:
      return Status::kBadMessage;
    case 403:
      return Status::kDenied;
    case 404:
      return Status::kNoSuchFile;
    default:
      return Status::kFailure;
  }
}

}  // namespace

std::string_view PacketReader::take(size_t bytes) {
  tooShort_ |= bytes > rest_.size();
  return tooShort_ ? "" : std::exchange(rest_, rest_.substr(bytes)).substr(0, bytes);
}

uint64_t PacketReader::number(size_t bytes) {
  uint64_t value = 0;
  for (const char byte : take(bytes)) value = value << 8 | static_cast<uint8_t>(byte);
  return value;
}

// Attributes are always the last field, so their extensions can stay unread.
client::AttrChange PacketReader::attributes() {
  client::AttrChange change;
  const uint32_t flags = u32();
  if ((flags & kHasSize) != 0) change.size = number(8);
  if ((flags & kHasOwner) != 0)
    for (auto* id : {&change.uid, &change.gid})
      if (const uint32_t given = u32(); given != UINT32_MAX) *id = given;  // as in chown(2)
  if ((flags & kHasMode) != 0) change.mode = u32() & 01777;  // clients cannot set the set-ID bits
  if ((flags & kHasTimes) != 0)
    for (auto* time : {&change.atime, &change.mtime})
      *time = client::AttrChange::Time{.ns = u32() * gateway::kSecondNs};
  return change;
}

Outcome<void> PacketReader::parse(std::string_view form, Request& request) {
  for (const char field : form) {
    if (field == 'h') request.handles.push_back(string());
    if (field == 'd') request.data = string();
    if (field == 'a') request.attributes = attributes();
    if (field == '4' || field == '8') request.numbers.push_back(number(field - '0'));
    if (field == 'p') {
      auto path = resolvedPath(string());
      TRY(path);
      request.paths.push_back(std::move(*path));
    }
  }
  if (tooShort_) return share::refuse(400, "the request lacks a field of SFTP version 3");
  if (request.attributes.size > kMaxFileSize ||
      std::ranges::any_of(request.numbers, [](uint64_t n) { return n > kMaxFileSize; }))
    return share::refuse(400, "an offset or a length exceeds the largest size of a file");
  return {};
}

Reply::Reply(Type type) {
  u32(0).bytes_ += static_cast<char>(type);
  u32(0);
}

Reply::Reply(Status status, std::string_view message) : Reply(kStatus) {
  u32(std::to_underlying(status)).string(message).string("en");
}

Reply::Reply(const Fault& fault) : Reply(statusOf(fault), printable(fault.message)) {}

void Reply::put(size_t at, uint64_t value) {
  for (size_t i = 0; i < 4; ++i) bytes_[at + i] = static_cast<char>(value >> (24 - 8 * i));
}

Reply& Reply::u32(uint64_t value) {
  bytes_.append(4, '\0');
  put(bytes_.size() - 4, value);
  return *this;
}

Reply& Reply::string(std::string_view text) {
  u32(text.size()).bytes_ += text;
  return *this;
}

size_t Reply::data(const std::vector<Buffer>& parts) {
  size_t length = 0;
  for (const Buffer& part : parts) length += part.size();
  u32(length);
  bytes_.reserve(bytes_.size() + length);
  for (const Buffer& part : parts)
    bytes_.append(reinterpret_cast<const char*>(part.data()), part.size());
  return length;
}

Reply& Reply::attributes(const client::Attr& attr) {
  u32(kHasSize | kHasOwner | kHasMode | kHasTimes).u64(attr.size);
  u32(attr.uid).u32(attr.gid).u32(attr.mode);
  for (const int64_t ns : {attr.atimeNs, attr.mtimeNs})
    u32(std::clamp<int64_t>(ns / gateway::kSecondNs, 0, UINT32_MAX));
  return *this;
}

std::string Reply::finish(uint32_t id) && {
  put(0, bytes_.size() - 4);
  put(5, id);
  return std::move(bytes_);
}

}  // namespace cairn::sftp
