// A power loss can leave zeros at the end of a LevelDB log (or MANIFEST). These functions find
// where the valid records of such a log end.
//
// Log format (LevelDB doc/log_format.md): a log consists of 32 KiB blocks. Each record has a crc (4
// bytes, the masked CRC32C of type and payload), a length (2 bytes), a type (1 byte) and a payload.
// A record never crosses a block boundary. A *logical record* is the data of one write. It is
// stored either as one FULL record, or in fragments: a FIRST record, any number of MIDDLE records,
// and a LAST record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace cairn {

// One record within a block: a FULL record, or one fragment of a logical record.
struct LogPart {
  enum Type : uint8_t { kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4 };
  size_t begin = 0, end = 0;  // offsets in the log; the range includes the record's header
  uint8_t type = 0;
  std::string_view payload;
  bool whole = false;  // true if the length and the type are valid and the checksum matches
};
// Returns the first LogPart that starts at or after `pos`. Returns nullopt if the rest of the log
// is too short to hold the whole part.
std::optional<LogPart> nextLogPart(std::string_view log, size_t pos);

// The zeros at the end of `log` may have damaged some logical records. Returns the offset of the
// first of these records; the log must be cut at this offset. Returns nullopt if there is nothing
// to cut. Also returns nullopt if the first bad record ends before the zeros begin. The zeros
// cannot explain such a record, so it is real damage, which LevelDB must report.
std::optional<size_t> tornLogTail(std::string_view log);
// The same for a decrypted log. `zeros` is the number of zero bytes at the log's end before
// decryption.
std::optional<size_t> tornLogTail(std::string_view log, size_t zeros);
size_t trailingZeros(std::string_view bytes);

}  // namespace cairn
