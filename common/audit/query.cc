#include "common/audit/query.h"

#include <fnmatch.h>

#include <algorithm>
#include <memory>
#include <unordered_set>

#include "leveldb/filter_policy.h"
#include "leveldb/slice.h"

namespace cairn::audit {
namespace {

enum Term : char { kDirectory = 'd', kName = 'n', kUser = 'u', kHost = 'h', kOp = 'o', kIno = 'i' };

const leveldb::FilterPolicy& bloom() {
  constexpr int kBitsPerTerm = 12;  // 0.3 % false positives
  static const std::unique_ptr<const leveldb::FilterPolicy> policy(
      leveldb::NewBloomFilterPolicy(kBitsPerTerm));
  return *policy;
}

std::string term(Term kind, std::string_view value) {
  return std::string(1, kind).append(value);
}

void addPathTerms(std::unordered_set<std::string>& terms, std::string_view path) {
  while (!path.empty()) {
    const size_t slash = path.rfind('/');
    terms.insert(term(kName, path.substr(slash + 1)));
    if (slash == path.npos) return;
    path = path.substr(0, slash);
    if (!terms.insert(term(kDirectory, path)).second) return;  // and so are those above it
  }
}

// Terms that every matching path has: the names without wildcards, and the fixed directory.
std::vector<std::string> patternTerms(std::string_view pattern) {
  std::vector<std::string> terms;
  const size_t fixed = pattern.rfind('/', pattern.find_first_of("*?[\\"));
  if (fixed != pattern.npos) terms.push_back(term(kDirectory, pattern.substr(0, fixed)));
  for (size_t at = 0; at < pattern.size();) {
    const std::string_view name = pattern.substr(at, pattern.find('/', at) - at);
    if (name.find_first_of("[\\") != name.npos) break;  // the next slash may be in brackets
    if (!name.empty() && name.find_first_of("*?") == name.npos) terms.push_back(term(kName, name));
    at += name.size() + 1;
  }
  return terms;
}

}  // namespace

bool Query::matches(const Record& r) const {
  auto covers = [this](const std::string& p) {
    return !p.empty() && ::fnmatch(path.c_str(), p.c_str(), FNM_LEADING_DIR) == 0;
  };
  return overlaps(r.timeUs, r.timeUs) && (ino == 0 || r.ino == ino) &&
         (uid == kUnknownId || r.uid == uid || r.loginUid == uid) &&
         (host.empty() || r.host == host || r.address == host) &&
         (ops.empty() || std::ranges::find(ops, r.op) != ops.end()) &&
         (path.empty() || covers(r.path) || covers(r.newPath));
}

bool Query::mayMatch(std::string_view filter) const {
  auto has = [filter](const std::string& t) {
    return bloom().KeyMayMatch(t, {filter.data(), filter.size()});
  };
  auto hasOp = [&has](const std::string& op) { return has(term(kOp, op)); };
  return (ino == 0 || has(term(kIno, std::to_string(ino)))) &&
         (uid == kUnknownId || has(term(kUser, std::to_string(uid)))) &&
         (host.empty() || has(term(kHost, host))) &&
         (ops.empty() || std::ranges::any_of(ops, hasOp)) &&
         std::ranges::all_of(patternTerms(path), has);
}

std::string makeFilter(std::span<const Record> records) {
  std::unordered_set<std::string> terms;
  for (const Record& r : records) {
    addPathTerms(terms, r.path);
    addPathTerms(terms, r.newPath);
    terms.insert(term(kIno, std::to_string(r.ino)));
    terms.insert(term(kUser, std::to_string(r.uid)));
    terms.insert(term(kUser, std::to_string(r.loginUid)));
    terms.insert(term(kHost, r.host));
    terms.insert(term(kHost, r.address));
    terms.insert(term(kOp, r.op));
  }
  const std::vector<leveldb::Slice> slices(terms.begin(), terms.end());
  std::string filter;
  bloom().CreateFilter(slices.data(), static_cast<int>(slices.size()), &filter);
  return filter;
}

}  // namespace cairn::audit
