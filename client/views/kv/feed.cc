#include "client/views/kv/feed.h"

#include "client/views/kv/feed_text.h"
#include "common/logging/log.h"

namespace cairn::client::views::kv {

namespace {

// Offsets count from the first line that the feed ever had. The file shows [start, end).
struct FeedHead {
  uint64_t sequence, start, nextStart, end, timeMs;
};

Task<Result<FeedHead>> headOf(Transaction& t, char prefix) {
  auto bytes = co_await t.get({'#', prefix});
  CO_TRY(bytes);
  storage::Decoder in(*bytes);
  co_return FeedHead{in.varint(), in.varint(), in.varint(), in.varint(), in.varint()};
}

class FeedReader final : public ReadOnlyItem {
 public:
  FeedReader(Store& store, char prefix) : store_(store), prefix_(prefix) {}

  Task<Result<std::string>> read(uint64_t offset, uint32_t length) override {
    return store_.query<std::string>([=, this](Transaction& t) { return copy(t, offset, length); });
  }

 private:
  Task<Result<std::string>> copy(Transaction& t, uint64_t offset, uint32_t length) {
    constexpr size_t kLinesPerScan = 128;
    auto head = co_await headOf(t, prefix_);
    CO_TRY(head);
    // A reader keeps its offsets across a cut. tail(1) sees the smaller size and begins at 0 again.
    if (!start_ || offset == 0) start_ = head->start;
    uint64_t at = *start_ + offset;
    if (at < head->start) co_return fail(Errc::kStale, "these lines are no longer in the feed");
    std::string text;
    while (at < head->end && text.size() < length) {
      auto lines = co_await t.scan({prefix_}, orderedKey(prefix_, at + 1), kLinesPerScan);
      CO_TRY(lines);
      const uint64_t before = at;
      for (const auto& [key, line] : *lines) {
        const uint64_t end = splitOrderedKey(key).first;
        if (end - at > line.size()) break;
        text.append(line, line.size() - (end - at));
        at = end;
      }
      if (at == before) co_return fail(Errc::kCorrupt, "a line of the feed is missing");
    }
    co_return text.substr(0, length);
  }

  Store& store_;
  const char prefix_;
  std::optional<uint64_t> start_;
};

}  // namespace

Task<Result<uint64_t>> Feed::append(Transaction& t, std::string fields) const {
  auto head = co_await headOf(t, prefix);
  CO_TRY(head);
  if (head->end - head->nextStart >= limitBytes / 2) {
    head->start = std::exchange(head->nextStart, head->end);
    t.put({kFloorPrefix, prefix}, orderedKey(prefix, head->start + 1));
  }
  std::string line = "{\"seq\":" + std::to_string(++head->sequence) +
                     ",\"time\":" + jsonTime(t.nowMs()) + "," + fields + "}\n";
  head->end += line.size();
  t.put(orderedKey(prefix, head->end), std::move(line));
  t.put({'#', prefix},
        packNumbers({head->sequence, head->start, head->nextStart, head->end, t.nowMs()}));
  co_return head->sequence;
}

Task<Result<Item>> Feed::describe(Transaction& t) const {
  auto head = co_await headOf(t, prefix);
  CO_TRY(head);
  co_return Item{.size = head->end - head->start,
                 .mtimeNs = static_cast<int64_t>(head->timeMs * 1'000'000)};
}

std::shared_ptr<OpenItem> Feed::open(Store& store) const {
  return std::make_shared<FeedReader>(store, prefix);
}

const Feed* feedNamed(std::string_view fileName) {
  for (const Feed* feed : {&kChanges, &kRejected})
    if (feed->fileName == fileName) return feed;
  return nullptr;
}

Task<void> listRefusal(Env& env, Store& store, std::string name, Error why) {
  const std::string reason = why.message.empty() ? why.text() : why.message;
  const std::string fields = "\"name\":" + jsonString(name) + ",\"reason\":" + jsonString(reason);
  uint64_t sequence = 0;
  auto listed = co_await store.write(
      [&](Transaction& t) { return Store::assign(kRejected.append(t, fields), sequence); });
  if (!listed) env.log.warning("a view refused a write", {{"name", name}, {"reason", reason}});
}

}  // namespace cairn::client::views::kv
