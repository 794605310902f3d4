// Converts between keys and file names, and parses the numbers that appear in paths and extended
// attributes. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::client::views::kv {

// A slash becomes %2F, a zero byte becomes %00, and a leading dot becomes %2E. A percent sign
// becomes %25 only if it begins one of the sequences %2F, %00, %2E or %25 in the key. So "50%" is
// unchanged, and "a%2F" becomes "a%252F".
std::string fileNameOf(std::string_view key);
// The inverse of fileNameOf(). Null if no key has this file name.
std::optional<std::string> keyOf(std::string_view fileName);

std::optional<uint64_t> parseUnsigned(std::string_view text);

inline constexpr uint64_t kMaxTtlMs = 1000ull * 365 * 86'400'000;
// Parses a whole number with the unit ms, s, min, h or d. A number without a unit means seconds.
// Returns null if the text is invalid, or if the time is outside the range 1 ms to kMaxTtlMs.
std::optional<uint64_t> parseTtlMs(std::string_view text);

// Removes the first component from `path`, and returns it: for "a/b/c", returns "a" and leaves
// "b/c".
std::string_view takeName(std::string_view& path);

// True if an editor would use `name` for the backup of `original`.
bool isBackupName(std::string_view name, std::string_view original);

}  // namespace cairn::client::views::kv
