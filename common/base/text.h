// Makes file names and other external text safe to output. A name can hold any bytes, but a
// terminal treats some bytes as commands, and JSON allows only UTF-8.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn {

// Returns the length in bytes of the first character of `text`. Returns 0 if `text` begins with
// invalid UTF-8 or with a control character. The C1 controls (U+0080 to U+009F) count as control
// characters too, because terminals act on them.
size_t printableUtf8(std::string_view text);

// Returns `text` as one line, with unprintable bytes escaped like \n, \t or \x1b. Use it for
// messages that may contain file names.
std::string printable(std::string_view text);

// Formats a file name as ls(1) does on a terminal. If necessary, the name is quoted, so that a
// shell would parse the result as the original bytes.
std::string quotedName(std::string_view name);

// Converts `bytes` to valid UTF-8. U+FFFD replaces each byte that is not part of a valid character.
std::string closestUtf8(std::string_view bytes);

// Encodes every byte except letters, digits, "-_.~" and the characters in `kept`.
std::string percentEncoded(std::string_view bytes, std::string_view kept = "");
// Fails if a '%' is not followed by two hexadecimal digits.
std::optional<std::string> percentDecoded(std::string_view text);
std::string toHex(std::string_view bytes);
std::optional<std::string> fromHex(std::string_view text);
std::string toBase64(std::string_view bytes);
std::optional<std::string> fromBase64(std::string_view text);

}  // namespace cairn
