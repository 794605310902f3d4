#include "tools/cairn/transfer/qcow2.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <bit>

#include "common/base/owned_fd.h"
#include "common/base/text.h"
#include "tools/nbd/protocol.h"

namespace cairn::tools::transfer {

namespace {

constexpr uint32_t kImageMagic = 0x514649fb, kImageVersion = 3, kImageHeaderBytes = 104;
constexpr uint32_t kBackingFormatExtension = 0xe2792aca, kNoteExtension = 0x43726e31;
constexpr uint64_t kEntryUnshared = uint64_t{1} << 63, kEntryZeros = 1;
// An autoclear feature bit. A program must clear those that it does not know before it writes.
constexpr uint64_t kImageUntouched = uint64_t{1} << 63;
constexpr uint64_t kEntriesPerUnit = kImageUnit / 8, kRefcountsPerUnit = kImageUnit / 2;

uint64_t unitsFor(uint64_t items, uint64_t itemsPerUnit) {
  return (items + itemsPerUnit - 1) / itemsPerUnit;
}

std::string headerExtension(uint32_t type, std::string_view data) {
  std::string out;
  nbd::append(out, type);
  nbd::append<uint32_t>(out, data.size());
  out += data;
  out.resize(roundUp(out.size(), 8));
  return out;
}

}  // namespace

Result<ImageLabel> readImageLabel(const std::string& path) {
  const OwnedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::vector<uint8_t> head(kImageUnit);
  struct stat st{};
  if (file.fd < 0 || ::fstat(file.fd, &st) != 0 || ::read(file.fd, head.data(), head.size()) < 0)
    return fail(errnoError(errno, quotedName(path)));
  const auto at = [&](uint64_t offset) {
    return nbd::Reader(Bytes(head).subspan(std::min(offset, kImageUnit)));
  };
  const uint64_t l1End = at(40).take<uint64_t>() + uint64_t{8} * at(36).take<uint32_t>();
  if (at(0).take<uint32_t>() != kImageMagic || at(4).take<uint32_t>() != kImageVersion ||
      l1End > static_cast<uint64_t>(st.st_size))
    return fail(Errc::kCorrupt, quotedName(path) + " is not a whole qcow2 image");
  if ((at(88).take<uint64_t>() & kImageUntouched) == 0)
    return fail(Errc::kCorrupt, quotedName(path) + " was opened for writing by another program");
  ImageLabel label;
  label.backing = at(at(8).take<uint64_t>()).text(at(16).take<uint32_t>());
  nbd::Reader extensions = at(at(100).take<uint32_t>());
  while (const auto type = extensions.take<uint32_t>()) {
    const auto length = extensions.take<uint32_t>();
    const std::string data = extensions.text(roundUp(length, 8));
    if (type == kNoteExtension) label.note = data.substr(0, length);
  }
  return label;
}

ImageWriter::ImageWriter(std::string path, uint64_t sizeBytes, ImageLabel label)
    : file_(std::move(path)),
      sizeBytes_(roundUp(sizeBytes, 512)),  // QEMU would drop a partial sector
      label_(std::move(label)) {}

Result<void> ImageWriter::open() {
  if (sizeBytes_ > uint64_t{1} << 51)
    return fail(Errc::kInvalid, "a qcow2 image holds at most 2 PiB; use cairn snapshot send");
  l1_.resize(unitsFor(sizeBytes_, kEntriesPerUnit * kImageUnit));
  TRY(file_.open(WholeFile::IfExists::kFail));
  return append(std::string(kImageUnit, 0));  // for the header
}

Result<void> ImageWriter::write(uint64_t offset, std::string_view data) {
  for (uint64_t at = 0; at < data.size(); at += kImageUnit) {
    const std::string_view unit = data.substr(at, kImageUnit);
    if (unit.find_first_not_of('\0') == unit.npos) {
      TRY(zero(offset + at, kImageUnit));
      continue;
    }
    auto entry = entryFor(offset + at);
    TRY(entry);
    **entry = fileBytes_ | kEntryUnshared;
    TRY(append(unit));
  }
  return {};
}

Result<void> ImageWriter::zero(uint64_t offset, uint64_t length) {
  if (label_.backing.empty()) return {};
  for (uint64_t at = 0; at < length; at += kImageUnit) {
    auto entry = entryFor(offset + at);
    TRY(entry);
    **entry = kEntryZeros;
  }
  return {};
}

Result<void> ImageWriter::finish() {
  TRY(storeL2());
  const auto refcountBlocks = appendRefcounts();
  TRY(refcountBlocks);
  const auto refcountTableAt = appendTable(*refcountBlocks);
  TRY(refcountTableAt);
  const auto l1At = appendTable(l1_);
  TRY(l1At);
  TRY(file_.overwriteStart(header(*l1At, *refcountTableAt)));
  return file_.finish();
}

Result<void> ImageWriter::append(std::string_view bytes) {
  fileBytes_ += bytes.size();
  return file_.append(bytes);
}

// Returns the table's offset in the file.
Result<uint64_t> ImageWriter::appendTable(const std::vector<uint64_t>& entries) {
  std::string table;
  for (const uint64_t entry : entries) nbd::append(table, entry);
  table.resize(roundUp(table.size(), kImageUnit));
  TRY(append(table));
  return fileBytes_ - table.size();
}

Result<uint64_t*> ImageWriter::entryFor(uint64_t offset) {
  const uint64_t unit = offset / kImageUnit;
  if (unit / kEntriesPerUnit != l1Index_) TRY(storeL2());
  l1Index_ = unit / kEntriesPerUnit;
  l2_.resize(kEntriesPerUnit);
  return &l2_[unit % kEntriesPerUnit];
}

Result<void> ImageWriter::storeL2() {
  if (l2_.empty()) return {};
  const auto at = appendTable(l2_);
  TRY(at);
  l1_.at(l1Index_) = *at | kEntryUnshared;
  l2_.clear();
  return {};
}

// Gives each unit of the finished file the count 1. That includes the refcount blocks themselves,
// and the two tables after them. Returns the offsets of the blocks.
Result<std::vector<uint64_t>> ImageWriter::appendRefcounts() {
  const uint64_t others = fileBytes_ / kImageUnit + unitsFor(l1_.size(), kEntriesPerUnit);
  std::vector<uint64_t> blocks;
  const auto total = [&] {
    return others + blocks.size() + unitsFor(blocks.size(), kEntriesPerUnit);
  };
  while (blocks.size() * kRefcountsPerUnit < total())
    blocks.push_back(fileBytes_ + blocks.size() * kImageUnit);
  for (uint64_t unit = 0; unit < total();) {
    std::string block;
    while (block.size() < kImageUnit) nbd::append<uint16_t>(block, unit++ < total() ? 1 : 0);
    TRY(append(block));
  }
  return blocks;
}

std::string ImageWriter::header(uint64_t l1At, uint64_t refcountTableAt) const {
  const bool backed = !label_.backing.empty();
  const std::string extensions = (backed ? headerExtension(kBackingFormatExtension, "qcow2") : "") +
                                 headerExtension(kNoteExtension, label_.note) +
                                 headerExtension(0, "");
  std::string out;
  nbd::append(out, kImageMagic);
  nbd::append(out, kImageVersion);
  nbd::append<uint64_t>(out, backed ? kImageHeaderBytes + extensions.size() : 0);
  nbd::append<uint32_t>(out, label_.backing.size());
  nbd::append<uint32_t>(out, std::countr_zero(kImageUnit));
  nbd::append(out, sizeBytes_);
  nbd::append<uint32_t>(out, 0);  // no encryption
  nbd::append<uint32_t>(out, l1_.size());
  nbd::append(out, l1At);
  nbd::append(out, refcountTableAt);
  nbd::append<uint32_t>(out, (l1At - refcountTableAt) / kImageUnit);
  out.append(28, 0);  // no internal snapshots, no incompatible or compatible features
  nbd::append(out, kImageUntouched);
  nbd::append<uint32_t>(out, 4);  // a refcount has 2^4 bits
  nbd::append(out, kImageHeaderBytes);
  return out + extensions + label_.backing;
}

}  // namespace cairn::tools::transfer
