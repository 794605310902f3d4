#include "tools/cairn/proof/merkle.h"

#include <algorithm>
#include <span>

namespace cairn::tools::proof {

namespace {

using Leaves = std::span<const Leaf>;  // sorted by key

// The different tags keep an inner node from passing as a leaf (RFC 6962, 2.1).
constexpr char kLeafTag = 0, kNodeTag = 1;

Digest tagged(char tag, const Digest& first, std::string_view rest) {
  return audit::sha256(std::string(1, tag).append(audit::rawOf(first)).append(rest));
}

Digest leafHash(const Leaf& leaf) {
  return tagged(kLeafTag, leaf.key, audit::rawOf(leaf.value));
}

Digest nodeHash(const Digest& left, const Digest& right) {
  return tagged(kNodeTag, left, audit::rawOf(right));
}

Leaf leafOf(const std::string& path, const Entry& entry) {
  return {audit::sha256(path), tagged(std::to_underlying(entry.kind), entry.digest, path)};
}

std::vector<Leaf> leavesOf(const Listing& listing) {
  std::vector<Leaf> leaves;
  leaves.reserve(listing.size());
  for (const auto& [path, entry] : listing) leaves.push_back(leafOf(path, entry));
  std::ranges::sort(leaves, {}, &Leaf::key);
  return leaves;
}

bool goesRight(const Digest& key, size_t depth) {
  return (key[depth / 8] & (0x80 >> depth % 8)) != 0;
}

std::pair<Leaves, Leaves> halves(Leaves leaves, size_t depth) {
  const auto middle = std::ranges::partition_point(
      leaves, [depth](const Leaf& leaf) { return !goesRight(leaf.key, depth); });
  return {{leaves.begin(), middle}, {middle, leaves.end()}};
}

Digest subtreeHash(Leaves leaves, size_t depth) {
  if (leaves.empty()) return {};
  if (leaves.size() == 1) return leafHash(leaves.front());
  const auto [left, right] = halves(leaves, depth);
  return nodeHash(subtreeHash(left, depth + 1), subtreeHash(right, depth + 1));
}

}  // namespace

Digest rootOf(const Listing& listing) {
  return subtreeHash(leavesOf(listing), 0);
}

Proof prove(const Listing& listing, const std::string& path) {
  const std::vector<Leaf> all = leavesOf(listing);
  const Digest key = audit::sha256(path);
  Proof proof;
  proof.path = path;
  Leaves rest = all;
  for (size_t depth = 0; rest.size() > 1; ++depth) {
    auto [own, sibling] = halves(rest, depth);
    if (goesRight(key, depth)) std::swap(own, sibling);
    proof.siblings.push_back(subtreeHash(sibling, depth + 1));
    rest = own;
  }
  if (const auto found = listing.find(path); found != listing.end())
    proof.content = found->second.digest;
  else if (!rest.empty())
    proof.other = rest.front();
  return proof;
}

bool holds(const Proof& proof, const Digest& root) {
  const Digest key = audit::sha256(proof.path);
  if (proof.siblings.size() > kKeyBits) return false;
  // A file's own leaf must not serve as the proof of its absence.
  if (proof.other && proof.other->key == key) return false;
  Digest hash{};
  if (proof.content)
    hash = leafHash(leafOf(proof.path, {Kind::kFile, *proof.content}));
  else if (proof.other)
    hash = leafHash(*proof.other);
  for (size_t depth = proof.siblings.size(); depth-- > 0;) {
    const Digest& sibling = proof.siblings[depth];
    hash = goesRight(key, depth) ? nodeHash(sibling, hash) : nodeHash(hash, sibling);
  }
  return hash == root;
}

}  // namespace cairn::tools::proof
