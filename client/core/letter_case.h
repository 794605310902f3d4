// Compares names without regard to case, letter by letter, as Windows does. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <utility>

namespace cairn::client {

// The result is the same for two names if they differ only in case. Bytes that are not valid UTF-8
// match only themselves. The result depends on the C library's version of Unicode, so it must not
// be stored.
std::u32string foldCase(std::string_view name);

// Chooses the entry of a directory that matches a name if case is ignored. An entry with exactly
// that name wins. Otherwise the first match in byte order wins, so that all mounts choose the same.
class SpellingChoice {
 public:
  explicit SpellingChoice(std::string name) : name_(std::move(name)), folded_(foldCase(name_)) {}

  void consider(const std::string& entry);
  // Empty if no entry has matched.
  [[nodiscard]] const std::string& best() const { return best_; }

 private:
  const std::string name_;
  const std::u32string folded_;
  std::string best_;
};

}  // namespace cairn::client
