// A feed is a file of JSON lines that grows at its end. Its lines are kept in a Store. Each line
// describes one change or one rejected write, and is committed with the transaction that appends
// the line. When the file exceeds `limitBytes`, its older half is dropped.
#pragma once

#include "client/views/engine.h"
#include "client/views/kv/store.h"

namespace cairn::client::views::kv {

struct Feed {
  std::string_view fileName;
  char prefix;  // the first byte of the feed's keys in the Store
  uint64_t limitBytes;

  // Appends {"seq":N,"time":T,FIELDS} and returns N. Lines are numbered from 1, without gaps.
  Task<Result<uint64_t>> append(Transaction& t, std::string fields) const;
  Task<Result<Item>> describe(Transaction& t) const;
  [[nodiscard]] std::shared_ptr<OpenItem> open(Store& store) const;
};

inline constexpr Feed kChanges{".changes.jsonl", 'f', 256 * kMiB};
inline constexpr Feed kRejected{".rejected.jsonl", 'r', 64 * kMiB};

// Returns kChanges or kRejected by file name, or null.
const Feed* feedNamed(std::string_view fileName);

// Appends a line about a refused write to kRejected. If the append fails, reports the refusal as a
// warning in `env.log` instead.
Task<void> listRefusal(Env& env, Store& store, std::string name, Error why);

}  // namespace cairn::client::views::kv
