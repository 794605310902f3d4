#include "common/kv/gaps.h"

#include <thread>
#include <utility>

#include "common/base/assert.h"
#include "common/kv/level_iterator.h"
#include "leveldb/comparator.h"
#include "leveldb/write_batch.h"

namespace cairn {
namespace {

// A seek takes up to about 300 comparisons, and a step over one deleted key about 4.
constexpr uint64_t kComparisonsOfGap = 1024;

thread_local uint64_t comparisonsOfThread = 0;

class CountingComparator final : public leveldb::Comparator {
 public:
  int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    ++comparisonsOfThread;
    return a.compare(b);
  }
  const char* Name() const override { return leveldb::BytewiseComparator()->Name(); }
  void FindShortestSeparator(std::string* start, const leveldb::Slice& limit) const override {
    leveldb::BytewiseComparator()->FindShortestSeparator(start, limit);
  }
  void FindShortSuccessor(std::string* key) const override {
    leveldb::BytewiseComparator()->FindShortSuccessor(key);
  }
};

std::string keyAfter(std::string_view key) {
  return std::string(key) + '\0';
}

class GapIterator final : public KvIterator {
 public:
  GapIterator(std::unique_ptr<KvIterator> inner, KeyGaps& gaps)
      : inner_(std::move(inner)), gaps_(gaps), writes_(gaps.writes()) {}

  void seek(std::string_view key) override {
    from_ = key;
    nextGap_ = "";
    advance([this] { inner_->seek(from_); });
  }
  void next() override {
    from_.assign(key()).push_back('\0');
    advance([this] { inner_->next(); });
  }
  void seekLast() override {
    ended_ = false;
    inner_->seekLast();
  }
  void prev() override { inner_->prev(); }
  [[nodiscard]] bool valid() const override { return !ended_ && inner_->valid(); }
  [[nodiscard]] std::string_view key() const override { return inner_->key(); }
  [[nodiscard]] std::string_view value() const override { return inner_->value(); }
  [[nodiscard]] Result<void> status() const override { return inner_->status(); }

 private:
  // Null if `from_` is in no gap. A lookup for each key would halve the speed of a scan.
  const KeyGaps::End* endOfGap() {
    if (!nextGap_ || from_ < *nextGap_) return nullptr;
    nextGap_ = gaps_.startAfter(from_);
    return gaps_.endOf(from_);
  }

  // Moves to the first key that is not below `from_`. `step` does that without the gaps.
  void advance(auto step) {
    ended_ = false;
    if (std::this_thread::get_id() != owner_ || gaps_.writes() != writes_) return step();
    const uint64_t before = keyComparisons();
    if (const KeyGaps::End* end = endOfGap(); end == nullptr)
      step();
    else if (*end)
      inner_->seek(**end);
    else
      ended_ = true;
    // LevelDB also steps over unreadable blocks, which may hold keys.
    if (keyComparisons() - before >= kComparisonsOfGap && status())
      gaps_.add(from_, valid() ? KeyGaps::End(key()) : std::nullopt);
  }

  const std::unique_ptr<KvIterator> inner_;
  KeyGaps& gaps_;
  const uint64_t writes_;
  const std::thread::id owner_ = std::this_thread::get_id();
  std::string from_;
  KeyGaps::End nextGap_;  // keys below this one need no lookup
  bool ended_ = false;    // in a gap without an end
};

}  // namespace

const leveldb::Comparator& countingComparator() {
  static const auto* const order = new CountingComparator;  // LevelDB's thread outlives main()
  return *order;
}

uint64_t keyComparisons() {
  return comparisonsOfThread;
}

void KeyGaps::add(std::string from, End to) {
  if (to == from) return;
  merge(std::move(from), {std::move(to), true});
  trim();
}

const KeyGaps::End* KeyGaps::endOf(std::string_view key) {
  const auto at = containing(key);
  if (at == gaps_.end()) return nullptr;
  at->second.used = true;
  return &at->second.to;
}

KeyGaps::End KeyGaps::startAfter(std::string_view key) const {
  const auto at = gaps_.upper_bound(key);
  return at == gaps_.end() ? std::nullopt : End(at->first);
}

void KeyGaps::written(const leveldb::WriteBatch& batch) {
  struct Changes final : leveldb::WriteBatch::Handler {
    explicit Changes(KeyGaps& of) : gaps(of) {}
    void Put(const leveldb::Slice& key, const leveldb::Slice&) override { gaps.keyPut(view(key)); }
    void Delete(const leveldb::Slice& key) override { gaps.keyDeleted(view(key)); }
    KeyGaps& gaps;
  } changes(*this);
  ++writes_;
  if (gaps_.empty()) return;
  const leveldb::Status status = batch.Iterate(&changes);
  CAIRN_ASSERT(status.ok(), "an applied batch is well-formed");
}

KeyGaps::Map::iterator KeyGaps::containing(std::string_view key) {
  auto at = gaps_.upper_bound(key);
  if (at == gaps_.begin()) return gaps_.end();
  const End& to = (--at)->second.to;
  return !to || key < *to ? at : gaps_.end();
}

// Inserts the gap, and joins it with all gaps that it overlaps or touches.
void KeyGaps::merge(std::string from, Gap gap) {
  auto at = gaps_.upper_bound(from);
  if (at != gaps_.begin() && std::prev(at)->second.reaches(from)) from = (--at)->first;
  for (; at != gaps_.end() && gap.reaches(at->first); at = gaps_.erase(at)) {
    if (gap.to && at->second.reaches(*gap.to)) gap.to = std::move(at->second.to);
    gap.used |= at->second.used;
  }
  gaps_.emplace_hint(at, std::move(from), std::move(gap));
}

void KeyGaps::keyPut(std::string_view key) {
  const auto at = containing(key);
  if (at == gaps_.end()) return;
  End to = std::exchange(at->second.to, std::string(key));
  if (at->first == key) gaps_.erase(at);
  if (std::string after = keyAfter(key); to != after)
    gaps_.emplace(std::move(after), Gap{std::move(to)});
  trim();
}

void KeyGaps::keyDeleted(std::string_view key) {
  std::string after = keyAfter(key);
  const auto at = gaps_.upper_bound(after);
  if (at != gaps_.begin() && std::prev(at)->second.reaches(key))
    merge(std::string(key), {std::move(after)});
}

// New keys can split a gap into many parts that no iterator needs.
void KeyGaps::trim() {
  if (gaps_.size() <= kMaxGaps) return;
  std::erase_if(gaps_, [](const auto& entry) { return !entry.second.used; });
  if (gaps_.size() > kMaxGaps / 2) gaps_.clear();
  for (auto& [from, gap] : gaps_) gap.used = false;
}

std::unique_ptr<KvIterator> skippingGaps(std::unique_ptr<KvIterator> inner, KeyGaps& gaps) {
  return std::make_unique<GapIterator>(std::move(inner), gaps);
}

}  // namespace cairn
