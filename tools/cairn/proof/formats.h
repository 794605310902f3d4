// Converts manifests and proofs to and from text (FORMAT.md). Any thread.
#pragma once

#include <iosfwd>

#include "tools/cairn/proof/merkle.h"

namespace cairn::tools::proof {

// Identifies the snapshot from which a manifest was made.
struct Origin {
  std::string name, id;
  bool operator==(const Origin&) const = default;
};

struct Manifest {
  Digest root{};
  std::optional<Origin> origin;
  Listing listing;
  bool operator==(const Manifest&) const = default;
};

std::string textOf(const Manifest& manifest);
std::string textOf(const Proof& proof);
// Also checks that the entries match the root. Errors: kInvalid, kVersion, kCorrupt, kIo.
Result<Manifest> readManifest(std::istream& in);
// Checks only the syntax; see holds(). Errors: kInvalid, kVersion, kIo.
Result<Proof> readProof(std::istream& in);

// Parses 64 hexadecimal digits.
std::optional<Digest> parseDigest(std::string_view text);
// Returns `path` as a Listing has it: "./a//b/" becomes "a/b". Fails if the path is empty, is
// absolute, or has the component "..".
std::optional<std::string> listedPath(std::string_view path);

}  // namespace cairn::tools::proof
