#include "tools/cairn/transfer/stream.h"

#include <sys/stat.h>
#include <xxhash.h>

#include "common/base/codec.h"
#include "common/base/protection.h"
#include "common/base/text.h"

namespace cairn::tools::transfer {

namespace {

constexpr std::string_view kStreamMagic = "CAIRNSND";
constexpr uint64_t kPlainVersion = 1, kFlagsVersion = 2, kResumedVersion = 3;
constexpr size_t kWord = 8;  // the size of the magic, the version, a length and a checksum
constexpr uint64_t kMaxStepBytes = kMaxStepData + kKiB;

enum Field {
  kNode = 1,
  kParent = 2,
  kName = 4,
  kOffset = 8,
  kLength = 16,
  kType = 32,
  kStat = 64,
  kData = 128,
  kFlags = 256
};

int fieldsOf(Step::Kind kind) {
  switch (kind) {
    case Step::kSnapshot:
    case Step::kBase:
      return kName | kData;
    case Step::kFind:
    case Step::kDetach:
    case Step::kAttach:
    case Step::kLink:
      return kNode | kParent | kName;
    case Step::kRemove:
      return kParent | kName;
    case Step::kMake:
      return kNode | kParent | kName | kType | kData;
    case Step::kWrite:
      return kNode | kOffset | kData;
    case Step::kPunch:
      return kNode | kOffset | kLength;
    case Step::kXattr:
      return kNode | kName | kData;
    case Step::kFinish:
      return kNode | kStat;
    case Step::kKeep:
      return kNode;
    case Step::kLift:
    case Step::kProtect:
      return kNode | kFlags;
    case Step::kResume:
      return kData;
    default:
      return 0;
  }
}

bool hasValidName(const Step& step) {
  const std::string& name = step.name;
  if (name.empty() || name.size() > kMaxNameBytes || name.contains('\0')) return false;
  if (step.kind == Step::kXattr) return true;
  if (name == ".snap" && (fieldsOf(step.kind) & kParent)) return false;
  return name != "." && name != ".." && !name.contains('/');
}

uint64_t checksumOf(std::string_view bytes, uint64_t previous) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), previous);
}

std::string asWord(uint64_t value) {
  return codec::Encoder().fixed64(value).take();
}

uint64_t wordAt(std::string_view bytes, size_t offset) {
  return codec::Decoder(bytes.substr(offset)).fixed64();
}

void appendStep(const Step& step, std::string& bytes) {
  const int fields = fieldsOf(step.kind);
  codec::Encoder out;
  out.u8(step.kind);
  if (fields & kNode) out.varint(step.node);
  if (fields & kParent) out.varint(step.parent);
  if (fields & kName) out.bytes(step.name);
  if (fields & kOffset) out.varint(step.offset);
  if (fields & kLength) out.varint(step.length);
  if (fields & kType) out.varint(step.stat.mode).varint(step.rdev);
  if (fields & kStat) {
    out.varint(step.stat.mode).varint(step.stat.uid).varint(step.stat.gid).varint(step.stat.size);
    out.delta(step.stat.mtimeNs, 0).delta(step.atimeNs, 0);
  }
  if (fields & kFlags) out.u8(step.flags);
  if (fields & kData) out.varint(step.data.size());
  bytes += out.take();
  if (fields & kData) bytes += step.data;
}

}  // namespace

std::unexpected<Error> illFormed(const std::string& reason) {
  return fail(Errc::kBadMessage,
              "the stream is ill-formed: " + reason + "; make a new one with: cairn snapshot send");
}

std::string encodeStep(const Step& step) {
  std::string body;
  appendStep(step, body);
  return body;
}

Result<Step> decodeStep(std::string_view body) {
  codec::Decoder in(body);
  Step step{.kind = static_cast<Step::Kind>(in.u8())};
  if (step.kind < Step::kSnapshot || step.kind > Step::kResume)
    return illFormed("a step has an unknown kind");
  const int fields = fieldsOf(step.kind);
  if (fields & kNode) step.node = in.varint();
  if (fields & kParent) step.parent = in.varint();
  if (fields & kName) step.name = in.bytes();
  if (fields & kOffset) step.offset = in.varint();
  if (fields & kLength) step.length = in.varint();
  if (fields & kType) {
    step.stat.mode = in.varint32();
    step.rdev = in.varint();
  }
  if (fields & kStat) {
    step.stat = {in.varint32(), in.varint32(), in.varint32(), in.varint(), in.delta(0)};
    step.atimeNs = in.delta(0);
  }
  if (fields & kData) step.data = in.bytes();
  if (fields & kFlags) step.flags = in.u8();
  if (!in.done()) return illFormed("a step has the wrong length");
  if ((step.flags & ~Protection::kAll) != 0) return illFormed("a step has an unknown flag");
  if ((fields & kName) && !hasValidName(step))
    return illFormed(quotedName(step.name.substr(0, kMaxNameBytes)) + " is not a valid name");
  if (std::max({step.offset, step.length, step.stat.size,
                step.offset + step.length + step.data.size()}) > kMaxFileSize ||
      step.node == UINT64_MAX || step.stat.mode > (S_IFMT | ALLPERMS) ||
      step.data.size() > (step.kind == Step::kWrite ? kMaxStepData : kMaxXattrBytes))
    return illFormed("a number is too large");
  return step;
}

std::string StreamEncoder::add(const Step& step) {
  std::string out;
  append(step, out);
  return out;
}

void StreamEncoder::append(const Step& step, std::string& out) {
  const uint64_t version = resumed_ ? kResumedVersion : withFlags_ ? kFlagsVersion : kPlainVersion;
  if (!checksum_) out.append(kStreamMagic).append(asWord(version));
  const size_t frame = out.size();
  out.resize(frame + 2 * kWord);
  appendStep(step, out);
  const std::string_view body = std::string_view(out).substr(frame + 2 * kWord);
  checksum_ = checksumOf(body, checksum_.value_or(0));
  out.replace(frame, 2 * kWord, asWord(body.size()) + asWord(*checksum_));
}

void StreamDecoder::feed(std::string_view bytes) {
  buffer_.erase(0, used_).append(bytes);
  dropped_ += std::exchange(used_, 0);
}

Result<void> StreamDecoder::takeOpening() {
  if (!rest().starts_with(kStreamMagic))
    return fail(Errc::kBadMessage,
                "the input is not a snapshot stream; make one with: cairn snapshot send");
  const uint64_t version = wordAt(rest(), kWord);
  if (version < kPlainVersion || version > kResumedVersion)
    return fail(Errc::kVersion, "the stream has the unknown version " + std::to_string(version) +
                                    "; update cairn on this machine");
  mayDeclare_ = version >= kFlagsVersion;
  awaitsResume_ = version == kResumedVersion;
  used_ = 2 * kWord;
  return {};
}

Result<std::optional<Step>> StreamDecoder::next() {
  if (ended_ && !rest().empty()) return illFormed("bytes follow its end");
  if (dropped_ + used_ == 0 && rest().size() >= 2 * kWord) TRY(takeOpening());
  if (rest().size() < 2 * kWord) return std::nullopt;
  const uint64_t length = wordAt(rest(), 0), checksum = wordAt(rest(), kWord);
  const std::string_view body = rest().substr(2 * kWord, length);
  if (length <= kMaxStepBytes && body.size() < length) return std::nullopt;
  if (length > kMaxStepBytes || checksumOf(body, checksum_) != checksum)
    return fail(Errc::kCorrupt, "the stream is damaged after byte " +
                                    std::to_string(dropped_ + used_) + "; send it again");
  auto step = decodeStep(body);
  TRY(step);
  if ((step->kind == Step::kSnapshot) != (steps_ == 0) ||
      (step->kind == Step::kBase && steps_ != 1))
    return illFormed("its snapshots are not named at its start");
  if (step->kind > Step::kBase &&
      (step->kind == Step::kResume) != std::exchange(awaitsResume_, false))
    return illFormed("its token is missing or in a wrong place");
  if (step->declaresFlags() && !mayDeclare_) return illFormed("it declares flags in a wrong place");
  mayDeclare_ &= step->isHeader() || step->declaresFlags();
  ++steps_;
  used_ += 2 * kWord + length;
  checksum_ = checksum;
  ended_ = step->kind == Step::kEnd;
  return std::move(*step);
}

Result<void> StreamDecoder::finish() const {
  if (ended_) return {};
  return fail(Errc::kCorrupt, "the stream is cut off after " +
                                  std::to_string(dropped_ + buffer_.size()) +
                                  " bytes; check the sender, and send it again");
}

}  // namespace cairn::tools::transfer
