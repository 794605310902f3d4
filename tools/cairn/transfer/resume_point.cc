#include "tools/cairn/transfer/resume_point.h"

#include <sys/stat.h>
#include <xxhash.h>

#include "common/base/codec.h"
#include "common/base/text.h"

namespace cairn::tools::transfer {

namespace {

constexpr uint8_t kTokenVersion = 1;

bool belongsToFile(const Step& step) {
  if (step.kind == Step::kWrite || step.kind == Step::kPunch) return true;
  return (step.kind == Step::kMake || step.kind == Step::kFinish) && !S_ISDIR(step.stat.mode);
}

}  // namespace

ResumePoint ResumePoint::atStart(const Step& snapshot, const std::optional<Step>& base) {
  return {snapshot.name, snapshot.data, base ? base->name : "", base ? base->data : ""};
}

Result<ResumePoint> ResumePoint::parse(std::string_view token) {
  const std::string bytes = fromHex(token).value_or("");
  codec::Decoder in(bytes);
  ResumePoint point;
  in.u8();
  for (std::string* text : {&point.snapshot, &point.snapshotId, &point.base, &point.baseId})
    *text = in.bytes();
  point.items = in.varint();
  point.digest = in.fixed64();
  for (uint64_t left = in.varint(); left > 0 && !in.failed(); --left) {
    const uint64_t node = in.varint();
    point.open[node] = in.varint();
  }
  if (point.token() == token) return point;  // this checks the version and the checksum
  return fail(Errc::kInvalid,
              "the token is damaged, or comes from a later release; get it with: cairn snapshot "
              "receive --token NEWDIR");
}

std::string ResumePoint::token() const {
  codec::Encoder out;
  out.u8(kTokenVersion).bytes(snapshot).bytes(snapshotId).bytes(base).bytes(baseId);
  out.varint(items).fixed64(digest).varint(open.size());
  for (const auto& [node, end] : open) out.varint(node).varint(end);
  const std::string bytes = out.take();
  return toHex(bytes + codec::Encoder().fixed64(XXH3_64bits(bytes.data(), bytes.size())).take());
}

void ResumePoint::pass(const Step& step) {
  if (step.kind == Step::kXattr) return;
  if (base.empty() && (step.kind == Step::kFind || step.declaresFlags())) return;
  std::string item;
  if (belongsToFile(step)) {
    const auto [file, first] = open.try_emplace(step.node);
    if (step.kind == Step::kWrite) file->second = step.offset + step.data.size();
    if (step.kind == Step::kFinish) open.erase(file);
    if (!first) return;
  } else if (step.kind != Step::kFinish) {
    item = encodeStep(step);
  }
  if (item.empty()) item = codec::Encoder().u8(0).varint(step.node).take();
  digest = XXH3_64bits_withSeed(item.data(), item.size(), digest);
  ++items;
}

bool ResumePoint::sameSnapshots(const ResumePoint& other) const {
  return snapshot == other.snapshot && snapshotId == other.snapshotId && base == other.base &&
         baseId == other.baseId;
}

}  // namespace cairn::tools::transfer
