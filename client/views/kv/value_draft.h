// A key that is open for writing. Its new value stays in memory until it is committed (draft.h).
// One reactor thread; the database must outlive the draft.
#pragma once

#include "client/views/draft.h"
#include "client/views/kv/database.h"
#include "client/views/kv/key_path.h"

namespace cairn::client::views::kv {

Item itemOf(const KeyInfo& info);

class ValueDraft final : public Draft {
 public:
  // Requires: `path.key` is set. If that key existed at the open, `request.item` describes it.
  ValueDraft(Env& env, Database& database, const OpenRequest& request, KeyPath path,
             std::string value);

  [[nodiscard]] std::optional<Item> saved() const override { return saved_; }

 private:
  Task<Result<bool>> commit(std::string_view bytes, bool final) override;
  Task<void> refused(Error why) override;
  bool moveTo(const std::string& path) override;
  Task<Result<void>> store(Keys& keys, std::string_view bytes, KeyInfo& stored);

  Env& env_;
  Database& database_;
  KeyPath path_;
  const uint64_t openedVersion_;  // 0: the key was absent
  std::optional<Item> saved_;
};

}  // namespace cairn::client::views::kv
