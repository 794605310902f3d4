// The content of a file: its bytes, its checksum and its blocks.
#include <unistd.h>
#include <bit>

#include "common/base/text.h"
#include "tools/gateway/hdfs/call.h"
#include "tools/gateway/s3/digest.h"

namespace cairn::hdfs {

namespace {

using gateway::ByteRange, s3::Digest;

Task<Outcome<File>> openForReading(Call& call) {
  for (int attempt = 0; attempt < share::kMostLookups; ++attempt) {
    auto target = co_await call.existingFile();
    CO_TRY(target);
    auto file = co_await call.tree.open(*target);
    if (file || !kFileNotFound.describes(file.error())) co_return file;
  }
  co_return fail(Errc::kBusy, "other clients keep replacing the file");
}

ByteRange askedRange(const Request& request, uint64_t size) {
  const uint64_t offset = std::min(request.number("offset").value_or(0), size);
  return {offset, std::min(request.number("length").value_or(size), size - offset)};
}

// The MD5 of the CRCs of one block.
Task<Outcome<std::string>> blockDigest(Call& call, File file, ByteRange block) {
  std::string crcs;
  while (block.length != 0) {
    auto parts = co_await gateway::readPiece(call.tree.fs, file, file->attr, block);
    CO_TRY(parts);
    std::string piece;
    for (const Buffer& part : *parts)
      piece.append(static_cast<const char*>(part.iov().iov_base), part.size());
    for (size_t at = 0; at < piece.size(); at += kBytesPerCrc)
      crcs += Digest::of(Digest::Kind::kCrc32c, std::string_view(piece).substr(at, kBytesPerCrc));
  }
  co_return Digest::of(Digest::Kind::kMd5, crcs);
}

template <class T>
std::string bigEndianHex(T number) {
  std::string bytes(sizeof number, '\0');
  for (size_t i = bytes.size(); i-- != 0; number >>= 8) bytes[i] = static_cast<char>(number);
  return toHex(bytes);
}

// The blocks of a file above 1 TiB are larger, so that the reply stays small.
std::vector<ByteRange> askedBlocks(const Request& request, uint64_t size) {
  const uint64_t step = std::max(kHdfsBlockBytes, std::bit_ceil(size / 8192));
  const auto [offset, length] = askedRange(request, size);
  std::vector<ByteRange> blocks;
  for (uint64_t at = roundDown(offset, step); length != 0 && at < offset + length; at += step)
    blocks.push_back({at, std::min(step, size - at)});
  return blocks;
}

}  // namespace

// Without the redirection, Hadoop's client would start each download twice.
Answer openFile(Call& call) {
  auto file = co_await openForReading(call);
  CO_TRY(file);
  const uint64_t size = (*file)->attr.size;
  if (call.request.number("offset") > size)
    co_return kEndOfFile(shown(call.request.path) + " has only " + std::to_string(size) + " bytes");
  if (!call.secondStep()) co_return call.redirect();
  call.http.allowPauses(kLongestPause);
  co_return co_await call.sendRange({200, {{"Content-Type", "application/octet-stream"}}}, *file,
                                    askedRange(call.request, size), /*exact=*/false);
}

// README.md defines the checksum.
Answer fileChecksum(Call& call) {
  auto file = co_await openForReading(call);
  CO_TRY(file);
  const uint64_t size = (*file)->attr.size;
  Reply reply = jsonReply("");
  std::string digests;
  for (uint64_t at = 0; at < size; at += kHdfsBlockBytes) {
    if (at != 0) reply.body = " ";  // the client gives up after a minute of silence
    CO_TRY(co_await call.sendPart(reply, 1));
    auto digest = co_await blockDigest(call, *file, {at, std::min(kHdfsBlockBytes, size - at)});
    CO_TRY(digest);
    digests += *digest;
  }
  digests.resize(std::max<size_t>(32, std::bit_ceil(digests.size())));
  const uint32_t bytesPerCrc = size == 0 ? 0 : kBytesPerCrc;
  const uint64_t crcsPerBlock = size > kHdfsBlockBytes ? kHdfsBlockBytes / kBytesPerCrc : 0;
  const std::string algorithm = "MD5-of-" + std::to_string(crcsPerBlock) + "MD5-of-" +
                                std::to_string(bytesPerCrc) + (size == 0 ? "CRC32" : "CRC32C");
  const std::string hex = bigEndianHex(bytesPerCrc) + bigEndianHex(crcsPerBlock) +
                          toHex(Digest::of(Digest::Kind::kMd5, digests));
  co_return jsonReply("FileChecksum",
                      {{"algorithm", algorithm}, {"bytes", hex}, {"length", hex.size() / 2}});
}

// Schedulers take the host "localhost" to mean that no machine is nearer to the data than another.
Answer blockLocations(Call& call) {
  auto file = co_await call.existingFile();
  CO_TRY(file);
  CO_TRY(co_await call.tree.may(R_OK, *file->attr, file->path));
  Json blocks = Json::array();
  for (const auto [offset, length] : askedBlocks(call.request, file->attr->size))
    blocks.push_back({{"offset", offset},
                      {"length", length},
                      {"corrupt", false},
                      {"hosts", {"localhost"}},
                      {"names", {"127.0.0.1:0"}},
                      {"topologyPaths", {"/default-rack/127.0.0.1:0"}},
                      {"storageTypes", {"DISK"}},
                      {"cachedHosts", Json::array()}});
  co_return jsonReply("BlockLocations", {{"BlockLocation", std::move(blocks)}});
}

Answer locatedBlocks(Call& call) {
  auto file = co_await call.existingFile();
  CO_TRY(file);
  CO_TRY(co_await call.tree.may(R_OK, *file->attr, file->path));
  const Json node{{"hostName", "localhost"},
                  {"ipAddr", "127.0.0.1"},
                  {"storageID", "cairn"},
                  {"xferPort", 0},
                  {"infoPort", 0},
                  {"ipcPort", 0},
                  {"networkLocation", "/default-rack"}};
  Json blocks = Json::array();
  for (const auto [offset, length] : askedBlocks(call.request, file->attr->size)) {
    const Json block{{"blockPoolId", "cairn"},
                     {"blockId", offset},
                     {"numBytes", length},
                     {"generationStamp", 0}};
    blocks.push_back({{"block", block},
                      {"startOffset", offset},
                      {"isCorrupt", false},
                      {"locations", Json::array({node})},
                      {"storageTypes", {"DISK"}}});
  }
  co_return jsonReply("LocatedBlocks", {{"fileLength", file->attr->size},
                                        {"isUnderConstruction", false},
                                        {"isLastBlockComplete", true},
                                        {"locatedBlocks", std::move(blocks)}});
}

}  // namespace cairn::hdfs
