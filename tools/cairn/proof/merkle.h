// The Merkle tree of a directory, and proofs about single paths in it. FORMAT.md defines the
// hashes. These functions do no I/O. Any thread.
#pragma once

#include <map>
#include <optional>

#include "common/audit/record.h"

namespace cairn::tools::proof {

using audit::Digest;

inline constexpr size_t kKeyBits = 256;
inline constexpr const char* kTop = ".";  // the path of the directory itself

enum class Kind : char { kFile = 'f', kDirectory = 'd', kSymlink = 'l', kSpecial = 's' };

struct Entry {
  Kind kind;
  Digest digest{};  // SHA-256 of a file's content or a link's target; otherwise zeros
  bool operator==(const Entry&) const = default;
};

// All entries below a directory, by their relative paths. A whole listing also contains kTop.
using Listing = std::map<std::string, Entry>;

struct Leaf {
  Digest key, value;
  bool operator==(const Leaf&) const = default;
};

// States that `path` is a regular file with a certain content, or that `path` does not exist.
struct Proof {
  std::string path;
  std::optional<Digest> content;  // unset if `path` does not exist
  // The search for an absent path ends at an empty subtree, or at the leaf of another path. In the
  // second case, this is that leaf.
  std::optional<Leaf> other;
  std::vector<Digest> siblings;  // from the root downwards
  bool operator==(const Proof&) const = default;
};

Digest rootOf(const Listing& listing);
// Requires: `path` is a regular file in `listing`, or is missing from `listing`.
Proof prove(const Listing& listing, const std::string& path);
// True if the proof's statement holds for the tree that has this root.
bool holds(const Proof& proof, const Digest& root);

}  // namespace cairn::tools::proof
