#include "tools/gateway/s3/assembly.h"

#include <algorithm>

#include "common/base/text.h"
#include "tools/gateway/s3/checksum.h"
#include "tools/gateway/s3/slots.h"

namespace cairn::s3 {

namespace {

std::unexpected<Fault> invalidPart(const ChosenPart& part) {
  return refuse(kInvalidPart,
                "part " + std::to_string(part.number) + " is missing, or has another ETag");
}

class Assembly {
 public:
  Assembly(Call& call, const Upload& upload)
      : call_(call),
        store_(call.store),
        upload_(upload.directory.ino),
        envelope_(upload.record.envelope) {}

  Task<Outcome<void>> choose(std::vector<ChosenPart> chosen) {
    for (uint64_t offset = envelope_ ? ssec::kMagic.size() : 0; parts_.size() < chosen.size();) {
      std::vector<Task<Outcome<Object>>> batch;
      for (size_t i = parts_.size(); i < chosen.size() && batch.size() < kPartsAtOnce; ++i)
        batch.push_back(find(chosen[i], false));
      auto results = co_await whenAll(store_.env.reactor, std::move(batch));
      for (auto& found : results) {
        CO_TRY(found);
        const uint64_t length = bytesOfPart(*found).length;
        parts_.push_back({chosen[parts_.size()], std::move(found->record), offset, length});
        offset += length;
      }
    }
    co_return Outcome<void>{};
  }

  [[nodiscard]] PartTable table() const {
    PartTable all;
    for (const Part& part : parts_)
      all.add(envelope_ ? *part.record.plainSize : part.length,
              checksumHeader(part.record.headers));
    return all;
  }

  // Reads no data. Returns nothing unless all parts have a checksum of the same kind.
  [[nodiscard]] std::optional<HttpField> checksumFromParts(bool ofBytes) const {
    auto checksum = checksumHeader(parts_.front().record.headers);
    if (!checksum || envelope_) return std::nullopt;
    const Digest::Kind kind = *Digest::ofHeader(checksum->name);
    if (kind == Digest::Kind::kCrc64Nvme) ofBytes = true;
    Digest whole(kind);
    std::string joined;
    for (const Part& part : parts_) {
      const auto one =
          fromBase64(gateway::valueOf(part.record.headers, checksum->name)).value_or("");
      if (one.empty() || (ofBytes && !whole.addByCrc(one, part.length))) return std::nullopt;
      joined += one;
    }
    checksum->value =
        ofBytes ? toBase64(whole.finish())
                : toBase64(Digest::of(kind, joined)) + '-' + std::to_string(parts_.size());
    return checksum;
  }

  // Returns the checksum to store with the object.
  Task<Outcome<std::optional<HttpField>>> settleChecksum(AskedChecksum asked) {
    const auto known = checksumFromParts(asked.ofBytes);
    const auto& given = asked.given;
    if (!given) co_return known;
    // Clients may omit the number of parts, or send a checksum of the bytes without saying so.
    if (!asked.ofBytes && (!known || known->name != given->name || known->value == given->value ||
                           known->value.starts_with(given->value + '-')))
      co_return known;
    if (isComposite(*given)) co_return refuse(kBadDigest, "the parts do not match " + given->name);
    CO_TRY(co_await verify(*given));
    co_return given;
  }

  // Reads only the parts that were not uploaded with a CRC of this kind.
  Task<Outcome<void>> verify(HttpField checksum) {
    Digest digest(*Digest::ofHeader(checksum.name));
    for (const Part& part : parts_) {
      const auto known = fromBase64(gateway::valueOf(part.record.headers, checksum.name));
      if (known && digest.addByCrc(*known, part.length)) continue;
      auto source = co_await open(part);
      CO_TRY(source);
      ByteRange range = bytesOfPart(*source);
      if (envelope_) {
        source->contents = std::make_shared<ssec::Contents>(
            ssec::Contents{*call_.customerKey, envelope_->salt, {part.segment()}, 0});
        range.length = *part.record.plainSize;
      }
      while (range.length != 0) {
        if (call_.http.stopped()) co_return gatewayStops();
        Outcome<std::vector<Buffer>> pieces;
        if (envelope_)
          pieces = co_await store_.read(*source, range);
        else
          pieces = co_await gateway::readPiece(store_.fs, source->file, range);
        CO_TRY(pieces);
        for (const Buffer& piece : *pieces) co_await addToAll(store_.env.reactor, {&digest}, piece);
      }
    }
    if (fromBase64(checksum.value) != digest.finish())
      co_return refuse(kBadDigest, "the object does not match " + checksum.name);
    co_return Outcome<void>{};
  }

  // The first bytes that reach a chunk of the draft decide its placement group. So the parts that
  // can share the slot file's blocks go first. Each run of them is one copy.
  Task<Outcome<Assembled>> copyTo(File draft) {
    ByteRange run{0, 0};
    for (const Part& part : parts_) {
      if (!part.inPlace()) continue;
      CO_TRY(co_await requireSlotFile(part.chosen, *part.record.slot));
      if (part.offset != run.offset + run.length) {
        CO_TRY(co_await shareRun(run, draft));
        run = {part.offset, 0};
      }
      run.length += part.length;
    }
    CO_TRY(co_await shareRun(run, draft));
    for (const Part& part : parts_) {
      if (part.inPlace()) continue;
      auto source = co_await open(part);
      CO_TRY(source);
      CO_TRY(co_await call_.copyRange(source->file, bytesOfPart(*source), draft, part.offset));
      if (!source->record.slot) CO_TRY(co_await store_.checkUnchanged(*source));
    }
    if (!envelope_) co_return Assembled{draft};
    std::vector<ssec::Segment> segments;
    for (const Part& part : parts_) segments.push_back(part.segment());
    CO_TRY(co_await encloseSegments(store_, draft, *envelope_, segments));
    co_return Assembled{draft, ssec::plainBytesOf(segments)};
  }

 private:
  struct Part {
    ChosenPart chosen;
    Record record;
    uint64_t offset, length;  // in the object
    [[nodiscard]] bool inPlace() const { return record.slot && record.slot->offset == offset; }
    [[nodiscard]] ssec::Segment segment() const {
      return {chosen.number, *fromHex(record.etag), *record.plainSize};
    }
  };

  // A partial first block cannot be shared, so it must not be the first to reach its chunk.
  Task<Outcome<void>> shareRun(ByteRange run, File draft) {
    const uint64_t end = run.offset + run.length;
    const uint64_t aligned = std::min(roundUp(run.offset, kBlockSize), end);
    CO_TRY(co_await call_.copyRange(slotFile_, {aligned, end - aligned}, draft, aligned));
    co_return co_await call_.copyRange(slotFile_, {run.offset, aligned - run.offset}, draft,
                                       run.offset);
  }

  Task<Outcome<Object>> find(ChosenPart chosen, bool opened) {
    auto part = co_await store_.object(upload_, std::to_string(chosen.number), opened);
    CO_TRY(part);
    if (!*part || (*part)->record.etag != chosen.etag) co_return invalidPart(chosen);
    // A part that was changed on a mount has lost its segment's id.
    if (envelope_ && (!(*part)->record.plainSize || !fromHex(chosen.etag)))
      co_return invalidPart(chosen);
    co_return std::move(**part);
  }

  // The result's `file` holds the bytes. A repeated request may have replaced the part with an
  // equal one since choose(), so this looks it up again.
  Task<Outcome<Object>> open(const Part& part) {
    auto now = co_await find(part.chosen, true);
    CO_TRY(now);
    if (bytesOfPart(*now).length != part.length) co_return invalidPart(part.chosen);
    if (now->record.slot) {
      CO_TRY(co_await requireSlotFile(part.chosen, *now->record.slot));
      now->file = slotFile_;
    }
    co_return now;
  }

  // After an interrupted abortion, the slot file may be gone, or may be a new one.
  Task<Outcome<void>> requireSlotFile(ChosenPart chosen, Slot slot) {
    if (!slotFile_) {
      auto found = co_await store_.object(upload_, kSlotFile, true);
      CO_TRY(found);
      if (*found) slotFile_ = (*found)->file;
    }
    if (!slotFile_ || slotFile_->attr.ino != slot.file) co_return invalidPart(chosen);
    co_return Outcome<void>{};
  }

  Call& call_;
  Store& store_;
  const InodeId upload_;
  const std::optional<ssec::Envelope> envelope_;
  std::vector<Part> parts_;
  File slotFile_;
};

Task<Outcome<Assembled>> assembleOnce(Call& call, Upload upload, std::vector<ChosenPart> chosen,
                                      AskedChecksum checksum) {
  Assembly assembly(call, upload);
  CO_TRY(co_await assembly.choose(std::move(chosen)));
  auto settled = co_await assembly.settleChecksum(std::move(checksum));
  CO_TRY(settled);
  auto draft = co_await call.draftIn(upload.record.storageClass);
  CO_TRY(draft);
  auto copied = co_await assembly.copyTo(*draft);
  if (copied) co_return Assembled{copied->file, copied->plainSize, *settled, assembly.table()};
  if (copied.error().code == kQuotaExceeded) {
    // Closing the draft would return its share of the quota too late for vacateSlots().
    client::AttrChange change;
    change.size = 0;
    change.caller = call.store.caller;
    CO_TRY(co_await call.store.fs.setattr((*draft)->attr.ino, change));
  }
  co_return fail(copied.error());
}

}  // namespace

Task<Outcome<Assembled>> assemble(Call& call, Upload upload, std::vector<ChosenPart> chosen,
                                  AskedChecksum checksum) {
  auto draft = co_await assembleOnce(call, upload, chosen, checksum);
  if (draft || draft.error().code != kQuotaExceeded) co_return draft;
  auto vacated = co_await vacateSlots(call, upload.directory);
  CO_TRY(vacated);
  if (!*vacated) co_return draft;
  co_return co_await assembleOnce(call, std::move(upload), std::move(chosen), std::move(checksum));
}

}  // namespace cairn::s3
