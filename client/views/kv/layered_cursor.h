// Reads stored tables and in-memory maps (called *layers*) as one sorted sequence. Each key appears
// once, with its newest value. Erased keys appear with an empty value. One reactor thread.
#pragma once

#include "client/views/kv/sorted_map.h"

namespace cairn::client::views::kv {

class LayeredCursor {
 public:
  // `ids` selects the tables to read. `ids` and `layers` are each ordered from oldest to newest,
  // and every layer is newer than every table. Requires: the layers outlive the cursor, and no
  // entry is removed from them while the cursor exists.
  LayeredCursor(storage::Tables& tables, std::span<const storage::TableId> ids,
                const std::vector<const Entries*>& layers)
      : stored_(tables, ids) {
    for (const Entries* layer : layers) layers_.emplace_back(layer, layer->end());
  }

  Task<Result<void>> seek(std::string key) {
    CO_TRY(co_await stored_.seek(key));
    for (auto& [layer, at] : layers_) at = layer->lower_bound(key);
    findLeast();
    co_return {};
  }

  Task<Result<void>> next() {
    for (auto& [layer, at] : layers_)
      if (at != layer->end() && at->first == key()) ++at;
    if (stored_.valid() && stored_.key() == key()) CO_TRY(co_await stored_.next());
    findLeast();
    co_return {};
  }

  [[nodiscard]] bool valid() const { return inMemory_ != nullptr || stored_.valid(); }
  [[nodiscard]] std::string_view key() const {
    return inMemory_ ? inMemory_->first : stored_.key();
  }
  [[nodiscard]] std::string_view value() const {
    return inMemory_ ? inMemory_->second : stored_.value();
  }

 private:
  void findLeast() {
    inMemory_ = nullptr;
    for (const auto& [layer, at] : layers_)
      if (at != layer->end() && (!valid() || at->first <= key())) inMemory_ = &*at;
  }

  storage::MergedCursor stored_;
  std::vector<std::pair<const Entries*, Entries::const_iterator>> layers_;
  const Entries::value_type* inMemory_ = nullptr;
};

}  // namespace cairn::client::views::kv
