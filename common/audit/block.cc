#include "common/audit/block.h"

#include <zstd.h>

#include <algorithm>
#include <charconv>

#include "common/audit/query.h"
#include "common/base/assert.h"
#include "common/base/codec.h"
#include "common/crc/crc32c.h"

namespace cairn::audit {
namespace {

constexpr std::string_view kMagic = "CairnAT1";
constexpr uint64_t kMaxPartBytes = 16 * kRunBytes;

uint64_t crcOf(std::string_view bytes) {
  return crc32c({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
}

std::optional<Block> decodeHeader(std::string_view bytes, uint64_t offset) {
  if (bytes.size() != Block::kHeaderBytes || !bytes.starts_with(kMagic)) return std::nullopt;
  Block b;
  b.offset = offset;
  b.before = digestIn(bytes.substr(kMagic.size()));
  b.after = digestIn(bytes.substr(kMagic.size() + sizeof(Digest)));
  codec::Decoder in(bytes.substr(kMagic.size() + 2 * sizeof(Digest)));
  b.oldestUs = static_cast<int64_t>(in.fixed64());
  b.newestUs = static_cast<int64_t>(in.fixed64());
  for (uint64_t* field :
       {&b.first, &b.last, &b.runBytes, &b.filterBytes, &b.packedBytes, &b.filterCrc, &b.packedCrc})
    *field = in.fixed64();
  if (in.fixed64() != crcOf(bytes.substr(0, bytes.size() - sizeof(uint64_t))) || b.first == 0 ||
      b.last < b.first || std::max({b.runBytes, b.filterBytes, b.packedBytes}) > kMaxPartBytes)
    return std::nullopt;
  return b;
}

std::unexpected<Error> damaged(const Block& b) {
  return fail(Errc::kCorrupt, "the block at byte " + std::to_string(b.offset) +
                                  " is damaged: " + recordsText(b.first, b.last));
}

}  // namespace

std::string fileName(uint64_t first) {
  const std::string digits = std::to_string(first);
  return std::string(20 - digits.size(), '0') + digits + ".trail";
}

std::optional<uint64_t> firstInFile(std::string_view name) {
  uint64_t first = 0;
  std::from_chars(name.data(), name.data() + name.size(), first);
  if (first == 0 || name != fileName(first)) return std::nullopt;
  return first;
}

std::string recordsText(uint64_t first, uint64_t last) {
  if (first == last) return "record " + std::to_string(first);
  return "records " + std::to_string(first) + " to " + std::to_string(last);
}

Result<Contents> analyze(const Digest& before, std::string_view run) {
  auto parts = splitRun(run);
  TRY(parts);
  if (parts->empty()) return fail(Errc::kCorrupt, "a block has no records");
  Contents c;
  Summary& s = c.summary;
  s = {.oldestUs = INT64_MAX, .newestUs = INT64_MIN, .before = before, .after = before};
  c.records.reserve(parts->size());
  for (std::string_view part : *parts) {
    Record& r = c.records.emplace_back();
    if (!r.decode(part) || (s.last != 0 && r.number != s.last + 1))
      return fail(Errc::kCorrupt, "an audit record is unreadable or out of order");
    s.last = r.number;
    s.oldestUs = std::min(s.oldestUs, r.timeUs);
    s.newestUs = std::max(s.newestUs, r.timeUs);
    s.after = c.heads.emplace_back(chain(s.after, part));
  }
  s.first = c.records.front().number;
  c.filter = makeFilter(c.records);
  return c;
}

std::string encodeBlock(const Contents& contents, std::string_view run) {
  std::string packed(ZSTD_compressBound(run.size()), '\0');
  const size_t size =
      ZSTD_compress(packed.data(), packed.size(), run.data(), run.size(), ZSTD_CLEVEL_DEFAULT);
  CAIRN_ASSERT(ZSTD_isError(size) == 0, "zstd stays within its bound");
  packed.resize(size);
  const Summary& s = contents.summary;
  codec::Encoder out;
  out.fixed64(static_cast<uint64_t>(s.oldestUs)).fixed64(static_cast<uint64_t>(s.newestUs));
  out.fixed64(s.first).fixed64(s.last);
  out.fixed64(run.size()).fixed64(contents.filter.size()).fixed64(packed.size());
  out.fixed64(crcOf(contents.filter)).fixed64(crcOf(packed));
  std::string block(kMagic);
  block.append(rawOf(s.before)).append(rawOf(s.after)).append(out.take());
  block += codec::Encoder().fixed64(crcOf(block)).take();
  CAIRN_ASSERT(block.size() == Block::kHeaderBytes, "the header has a fixed size");
  return block + contents.filter + packed;
}

Result<std::string> Block::filter(const ReadAt& read) const {
  auto bytes = read(offset + kHeaderBytes, filterBytes);
  if (bytes && crcOf(*bytes) != filterCrc) return damaged(*this);
  return bytes;
}

Result<std::string> Block::run(const ReadAt& read) const {
  auto packed = read(end() - packedBytes, packedBytes);
  TRY(packed);
  std::string bytes(runBytes, '\0');
  if (crcOf(*packed) != packedCrc ||
      ZSTD_decompress(bytes.data(), bytes.size(), packed->data(), packed->size()) != runBytes)
    return damaged(*this);
  return bytes;
}

Result<FileLayout> readLayout(const ReadAt& read, uint64_t fileBytes) {
  FileLayout layout;
  for (uint64_t at = 0; at < fileBytes;) {
    auto header = read(at, Block::kHeaderBytes);
    TRY(header);
    const auto block = decodeHeader(*header, at);
    if (block ? block->end() > fileBytes : fileBytes - at < Block::kHeaderBytes) {
      layout.damage.push_back("the file is cut inside the block at byte " + std::to_string(at));
      break;
    }
    if (block) {
      at = layout.blocks.emplace_back(*block).end();
      continue;
    }
    auto rest = read(at, fileBytes - at);
    TRY(rest);
    const uint64_t next = at + std::min(rest->find(kMagic, 1), fileBytes - at);
    layout.damage.push_back("bytes " + std::to_string(at) + " to " + std::to_string(next - 1) +
                            " are damaged");
    at = next;
  }
  return layout;
}

}  // namespace cairn::audit
