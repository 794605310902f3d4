#include "tools/gateway/s3/record.h"

#include <algorithm>
#include <ranges>

#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

constexpr std::string_view kRecordVersion = "1\n";
constexpr size_t kMaxMetadataBytes = 8 * kKiB;

// aws-chunked describes the transfer, not the object.
std::string withoutAwsChunked(std::string_view codings) {
  std::string out;
  for (const std::string& one : split(codings, ','))
    if (gateway::withoutBlanks(one) != "aws-chunked") out += (out.empty() ? "" : ",") + one;
  return std::string(gateway::withoutBlanks(out));
}

std::optional<Slot> decodeSlot(std::string_view text) {
  const auto words = split(text, ' ');
  if (words.size() != 3) return std::nullopt;
  const auto file = gateway::wholeNumber(words[0]), offset = gateway::wholeNumber(words[1]),
             length = gateway::wholeNumber(words[2]);
  if (!file || !offset || !length) return std::nullopt;
  return Slot{InodeId(*file), *offset, *length};
}

}  // namespace

void Record::setPlainSize(uint64_t bytes) {
  plainSize = bytes;
  encrypted = false;
  std::erase_if(headers, [](const HttpField& f) { return Digest::ofHeader(f.name).has_value(); });
}

bool Record::stampHasSize(uint64_t bytes) const {
  return stamp.starts_with(std::to_string(bytes) + " ");
}

std::string Record::encode() const {
  std::string out(kRecordVersion);
  if (!stamp.empty()) out += "stamp: " + stamp + "\n";
  if (!etag.empty()) out += "etag: " + etag + "\n";
  if (!upload.empty()) out += "upload: " + upload + "\n";
  if (!key.empty()) out += "key: " + percentEncoded(key, "/") + "\n";
  if (!version.empty()) out += "version: " + version + "\n";
  if (!storageClass.empty()) out += "class: " + storageClass + "\n";
  if (encrypted) out += "encrypted: 1\n";
  if (plainSize) out += "plain-size: " + std::to_string(*plainSize) + "\n";
  if (envelope) out += "envelope: " + envelope->encode() + "\n";
  if (slot)
    out += "slot: " + std::to_string(slot->file.value) + " " + std::to_string(slot->offset) + " " +
           std::to_string(slot->length) + "\n";
  if (!tags.empty()) out += "tags: " + encodeTags(tags) + "\n";
  for (const auto& [name, value] : headers) out += name + ": " + value + "\n";
  return out;
}

std::optional<Record> Record::decode(std::string_view text) {
  if (!text.starts_with(kRecordVersion)) return std::nullopt;
  Record record;
  for (const auto piece : std::views::split(text.substr(kRecordVersion.size()), '\n')) {
    const std::string_view line(piece);
    if (line.empty()) continue;
    auto field = gateway::parseHttpField(line);
    if (!field) return std::nullopt;
    const std::string_view name = field->name;
    if (name == "slot" && !decodeSlot(field->value)) return std::nullopt;
    if (name == "envelope" && !ssec::Envelope::decode(field->value)) return std::nullopt;
    if (name == "stamp")
      record.stamp = std::move(field->value);
    else if (name == "etag")
      record.etag = std::move(field->value);
    else if (name == "upload")
      record.upload = field->value;
    else if (name == "key")
      record.key = percentDecoded(field->value).value_or("");
    else if (name == "version")
      record.version = field->value;
    else if (name == "class")
      record.storageClass = field->value;
    else if (name == "encrypted")
      record.encrypted = true;
    else if (name == "slot")
      record.slot = decodeSlot(field->value);
    else if (name == "plain-size")
      record.plainSize = gateway::wholeNumber(field->value).value_or(0);
    else if (name == "envelope")
      record.envelope = ssec::Envelope::decode(field->value);
    else if (name == "tags")
      record.tags = decodeTags(field->value, kMostObjectTags).value_or(Tags{});
    else
      record.headers.push_back(std::move(*field));
  }
  return record;
}

Outcome<Record> Record::ofRequest(const Request& request) {
  Record record;
  for (auto [name, value] : request.headers) {
    if (name == "content-encoding") value = withoutAwsChunked(value);
    if (name.starts_with("x-amz-meta-") ||
        (std::ranges::count(kStoredHeaders, name) != 0 && !value.empty()))
      record.headers.push_back({std::move(name), std::move(value)});
  }
  if (const std::string target(request.header(kRedirectHeader)); !target.empty()) {
    if (!target.starts_with('/') && !target.starts_with("http://") &&
        !target.starts_with("https://"))
      return refuse(kInvalidRedirect,
                    std::string(kRedirectHeader) + " must begin with /, http:// or https://");
    record.headers.push_back({kRedirectHeader, target});
  }
  if (record.encode().size() > kMaxMetadataBytes)
    return refuse(kMetadataTooLarge, "the metadata of an object may have at most 8 KiB");
  auto tags = decodeTags(request.header("x-amz-tagging"), kMostObjectTags);
  TRY(tags);
  record.tags = std::move(*tags);
  return record;
}

std::string stampOf(const client::Attr& attr) {
  return std::to_string(attr.size) + " " + std::to_string(attr.mtimeNs);
}

std::string etagWithoutMd5(const client::Attr& attr) {
  return toHex(
             Digest::of(Digest::Kind::kMd5, std::to_string(attr.ino.value) + " " + stampOf(attr))) +
         "-1";
}

void guessType(Record& record, std::string_view key, const client::Attr& attr) {
  if (!gateway::valueOf(record.headers, "content-type").empty()) return;
  const std::string_view type = gateway::typeOfName(key);
  if (type.empty() || record.etag != etagWithoutMd5(attr)) return;
  record.headers.push_back({"content-type", std::string(type)});
  // The file may be a stranger's upload that was later touched or copied on a mount.
  if (type == "text/html" || type.ends_with("xml"))
    record.headers.push_back({"content-security-policy", "sandbox allow-downloads"});
}

}  // namespace cairn::s3
