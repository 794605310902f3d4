#include "common/audit/record.h"

#include <openssl/evp.h>

#include <algorithm>

#include "common/base/assert.h"
#include "common/base/codec.h"

namespace cairn::audit {
namespace {
constexpr uint8_t kRecordVersion = 1, kRecordWithKey = 2;
}

// Fields that consecutive records share are adjacent, so that the compressor finds one long match.
std::string Record::encode() const {
  codec::Encoder out;
  out.u8(key.empty() ? kRecordVersion : kRecordWithKey)
      .varint(number)
      .varint(static_cast<uint64_t>(timeUs));
  out.varint(session).bytes(host).bytes(mount).bytes(address);
  if (!key.empty()) out.bytes(key);
  out.varint(uid + 1u).varint(gid + 1u).varint(loginUid + 1u).varint(pid).bytes(process);
  out.varint(static_cast<uint16_t>(outcome)).bytes(op).bytes(detail);
  return out.varint(ino).bytes(path).bytes(newPath).take();
}

bool Record::decode(std::string_view bytes) {
  codec::Decoder in(bytes);
  const uint8_t version = in.u8();
  if (version != kRecordVersion && version != kRecordWithKey) return false;
  number = in.varint();
  timeUs = static_cast<int64_t>(in.varint());
  session = in.varint();
  host = in.bytes();
  mount = in.bytes();
  address = in.bytes();
  key.clear();
  if (version == kRecordWithKey) key = in.bytes();
  uid = in.varint32() - 1;
  gid = in.varint32() - 1;
  loginUid = in.varint32() - 1;
  pid = in.varint32();
  process = in.bytes();
  outcome = static_cast<Errc>(in.varint32());
  op = in.bytes();
  detail = in.bytes();
  ino = in.varint();
  path = in.bytes();
  newPath = in.bytes();
  return in.done();
}

void appendToRun(std::string& run, std::string_view record) {
  run.append(codec::Encoder().varint(record.size()).take()).append(record);
}

Result<std::vector<std::string_view>> splitRun(std::string_view run) {
  std::vector<std::string_view> records;
  for (codec::Decoder in(run); !in.done();) {
    records.push_back(in.bytes());
    if (in.failed()) return fail(Errc::kCorrupt, "an audit record is cut short");
  }
  return records;
}

Result<std::vector<Record>> decodeRun(std::string_view run) {
  auto parts = splitRun(run);
  TRY(parts);
  std::vector<Record> records(parts->size());
  for (size_t i = 0; i < records.size(); ++i)
    if (!records[i].decode((*parts)[i]))
      return fail(Errc::kCorrupt, "an audit record is damaged, or was written by a later release");
  return records;
}

Digest sha256(std::string_view bytes) {
  // Looking the algorithm up costs more than hashing a record.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  Digest digest;
  const int done =
      EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, algorithm, nullptr);
  CAIRN_ASSERT(done == 1, "OpenSSL has SHA-256");
  return digest;
}

Digest chain(const Digest& head, std::string_view record) {
  return sha256(std::string(rawOf(head)).append(record));
}

std::string_view rawOf(const Digest& digest) {
  return {reinterpret_cast<const char*>(digest.data()), digest.size()};
}

Digest digestIn(std::string_view bytes) {
  Digest digest{};
  std::ranges::copy(bytes.substr(0, digest.size()), reinterpret_cast<char*>(digest.data()));
  return digest;
}

std::string hexOf(const Digest& digest) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (uint8_t byte : digest) text.append({kDigits[byte >> 4], kDigits[byte & 15]});
  return text;
}

}  // namespace cairn::audit
