#include "common/audit/verifier.h"

#include <algorithm>

namespace cairn::audit {
namespace {
// Only commands that were in flight together can lie between a seal and the record that it covers.
constexpr size_t kMostHeads = 1u << 20;
}  // namespace

void Verifier::expect(const std::string& holder, uint64_t number, const std::string& name,
                      int64_t timeUs) {
  Expected& seal = expected_[{number, name}];
  seal.holders += (seal.holders.empty() ? "" : ", ") + holder;
  seal.timeUs = std::max(seal.timeUs, timeUs);
}

void Verifier::interrupt() {
  heads_.clear();
  previous_.reset();
}

void Verifier::addFile(uint64_t first, std::string_view bytes) {
  auto say = [&](const std::string& text) {
    verdict_.problems.push_back(fileName(first) + ": " + text);
  };
  const ReadAt read = [bytes](uint64_t offset, uint64_t length) {
    return std::string(bytes.substr(offset, length));
  };
  const FileLayout layout = *readLayout(read, bytes.size());
  for (const std::string& text : layout.damage) say(text);
  if (bytes.empty()) say("the file is empty");
  for (const Block& block : layout.blocks) {
    if (block.last < from_) continue;
    // Searches find records by the names of the files.
    if (block.offset == 0 && block.first != first)
      say("the file should have the name " + fileName(block.first));
    const uint64_t begin = std::max(block.first, from_);
    if (begin > next_) gaps_.emplace_back(next_, begin - 1);
    if (begin < next_) say("there is a second copy of record " + std::to_string(begin));
    if (begin != next_) interrupt();
    if (auto added = addBlock(block, read); !added) {
      say(added.error().message);
      interrupt();
    }
    next_ = block.last + 1;
  }
}

Result<void> Verifier::addBlock(const Block& block, const ReadAt& read) {
  auto filter = block.filter(read);
  TRY(filter);
  auto run = block.run(read);
  TRY(run);
  const auto contents = analyze(block.before, *run);
  if (!contents || contents->summary != block || contents->filter != *filter)
    return fail(Errc::kCorrupt, "the block at byte " + std::to_string(block.offset) +
                                    " was altered: " + recordsText(block.first, block.last));
  if (!heads_.empty() && heads_.back() != block.before)
    verdict_.problems.push_back("the chain is broken before record " + std::to_string(block.first));
  for (size_t i = 0; i < contents->records.size(); ++i) {
    const Record& record = contents->records[i];
    if (record.number < from_) continue;
    if (verdict_.records++ == 0) {
      verdict_.first = record.number;
      verdict_.oldestUs = record.timeUs;
    }
    // A restore is never record 1. So a check of the whole trail excuses no seal.
    if (from_ > 1 && record.number == from_ && record.op == kRestoreOp) restoredUs_ = record.timeUs;
    verdict_.last = record.number;
    verdict_.newestUs = record.timeUs;
    if (record.op == kSealOp) addSeal(record);
    if (heads_.size() == kMostHeads) heads_.pop_front();
    heads_.push_back(contents->heads[i]);
  }
  return {};
}

void Verifier::addSeal(const Record& record) {
  auto say = [&](const std::string& text) {
    verdict_.problems.push_back("the seal in record " + std::to_string(record.number) + " " + text);
  };
  const auto seal = Seal::decode(record.detail);
  if (!seal || !seal->signatureHolds() || seal->number >= record.number ||
      seal->first > seal->number + 1 || record.number - seal->number > kMostHeads)
    return say("is forged");
  const uint64_t back = record.number - seal->number;
  if (back <= heads_.size() && heads_[heads_.size() - back] != seal->head)
    say("does not match the records before it: they were altered");
  if (previous_ && seal->previous != sha256(previous_->encode()))
    say("does not follow the seal before it");
  else if (previous_ && seal->key != previous_->nextKey)
    say("has an unannounced key: the key was lost, or the trail was rewritten");
  expected_.erase({seal->number, seal->name()});
  ++verdict_.seals;
  previous_ = verdict_.newestSeal = seal;
}

Verdict Verifier::finish() {
  auto& problems = verdict_.problems;
  const auto& seal = verdict_.newestSeal;
  // Records that are there have not expired, whatever a seal says.
  const uint64_t kept = std::max(from_, std::min(seal ? seal->first : 1, verdict_.first));
  for (auto [first, last] : gaps_)
    if (last >= kept) problems.push_back("missing: " + recordsText(std::max(first, kept), last));
  for (const auto& [wanted, copy] : expected_) {
    const std::string held =
        "the seal of record " + std::to_string(wanted.first) + " (kept by " + copy.holders + ")";
    if (wanted.first < kept || copy.timeUs < std::min(restoredUs_, acceptedUs_)) {
      verdict_.expiredSeal = held;
      continue;
    }
    if (wanted.first + 1 >= next_)
      problems.push_back("the trail is cut after record " + std::to_string(next_ - 1) +
                         ", before " + held);
    else
      problems.push_back("the trail lacks " + held);
    if (copy.timeUs < restoredUs_)
      problems.back() +=
          "; record " + std::to_string(from_) +
          (acceptedUs_ == INT64_MIN
               ? " claims a later restore: if you made it, give its time with --restored-at"
               : " claims a later restore, but the seal is newer than the time of --restored-at");
  }
  if (!seal) problems.emplace_back("the trail has no seal");
  // The record of the seal itself does not count.
  verdict_.unsealed =
      seal ? verdict_.last - std::min(verdict_.last, seal->number + 1) : verdict_.records;
  return std::move(verdict_);
}

}  // namespace cairn::audit
