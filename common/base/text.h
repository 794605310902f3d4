// Makes file names and other external text safe to output. A name can hold any bytes, but a
// terminal treats some as commands, and JSON allows only UTF-8.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn {

// Length of the printable UTF-8 sequence at the start of `text`; 0 for anything else. C1 controls
// are not printable: terminals act on them.
size_t printableUtf8(std::string_view text);

// Returns `text` as one line, with unprintable bytes escaped like \n, \t or \x1b. For messages that
// may contain names.
std::string printable(std::string_view text);

// A file name as ls(1) shows it on a terminal: as it is, or quoted so that a shell reads the same
// bytes.
std::string quotedName(std::string_view name);

// The closest UTF-8: U+FFFD stands for each byte that belongs to no character.
std::string closestUtf8(std::string_view bytes);

std::string toBase64(std::string_view bytes);
std::optional<std::string> fromBase64(std::string_view text);

}  // namespace cairn
