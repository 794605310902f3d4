// Finds the end of a LevelDB log (or MANIFEST) whose tail a power loss left zero-filled.
//
// Log format (LevelDB doc/log_format.md): blocks of 32 KiB; records of crc (4, masked CRC32C of
// type and payload), length (2), type (1), payload; a record does not cross a block, a logical
// record is FULL or FIRST MIDDLE* LAST.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace cairn {

// One record within a block: the whole of a logical record, or a part of it.
struct LogPart {
  enum Type : uint8_t { kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4 };
  size_t begin = 0, end = 0;  // with the header
  uint8_t type = 0;
  std::string_view payload;
  bool whole = false;  // the checksum matches
};
// The next part at or after `pos`; nullopt if the log ends before or within that part.
std::optional<LogPart> nextLogPart(std::string_view log, size_t pos);

// The offset to cut `log` at: the start of the first logical record that the zero-filled tail
// tears. nullopt when there is nothing to cut, or when the first bad record does not touch the
// tail: that is damage, and is for LevelDB to report.
std::optional<size_t> tornLogTail(std::string_view log);

}  // namespace cairn
