#include "tools/gateway/s3/listing.h"

#include <dirent.h>

#include <algorithm>

#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/version.h"

namespace cairn::s3 {

namespace {
constexpr size_t kDescribedAtOnce = 128;
constexpr size_t kShortFormKeepsBytes = 1024;
constexpr size_t kMostPaused = 256, kMostPausedNames = 2'000'000;
constexpr Duration kLongestPause = 1min;
}  // namespace

Task<Outcome<Listing>> Listing::start(Store& store, Bucket& bucket, Query query) {
  Listing listing;
  listing.passed_ = query.after;
  listing.query_ = std::move(query);
  const std::string& prefix = listing.query_.prefix;
  const std::string path = prefix.substr(0, prefix.rfind('/') + 1);
  auto directory = co_await bucket.directoryOf(path);
  CO_TRY(directory);
  CO_TRY(co_await listing.enter(store, directory->value_or(Attr{}), path));
  if (*directory && !path.empty() && path == prefix && path > listing.passed_) {
    // The directory itself may be an object.
    const size_t start = path.substr(0, path.size() - 1).rfind('/') + 1;
    listing.ahead_ = Candidate{(*directory)->parent, path.substr(start), path};
  } else {
    CO_TRY(co_await listing.advance(store));
  }
  co_return listing;
}

std::string Listing::shortForm(const std::string& key) {
  if (key.size() <= kShortFormKeepsBytes) return key;
  return key.substr(0, kShortFormKeepsBytes) + '\0' + Digest::of(Digest::Kind::kSha256, key);
}

Task<Outcome<std::string>> Listing::wholeKey(Store& store, Bucket& bucket, Query query) {
  const std::string wanted = query.after;
  if (wanted.find('\0') != kShortFormKeepsBytes) co_return wanted;
  const std::string beginning = wanted.substr(0, kShortFormKeepsBytes);
  auto listing = co_await start(store, bucket, std::move(query));
  CO_TRY(listing);
  while (listing->ahead_ && listing->ahead_->key.starts_with(beginning)) {
    if (shortForm(listing->ahead_->key) == wanted) co_return listing->ahead_->key;
    CO_TRY(co_await listing->advance(store));
  }
  co_return wanted;
}

Task<Outcome<SortedNames::Names>> Listing::namesIn(Store& store, Attr directory,
                                                   std::string path) const {
  const std::string prefix = query_.prefix.substr(std::min(path.size(), query_.prefix.size()));
  // The size of a directory counts its entries.
  const bool cached = !query_.histories && directory.size >= SortedNames::kLeastNames;
  if (cached)
    if (auto names = store.sortedNames().find(directory, prefix)) co_return names;
  Outcome<std::vector<Store::Entry>> entries;
  if (directory.ino) entries = co_await store.entries(directory.ino, prefix);
  CO_TRY(entries);
  // The version tree comes second, so a key that is deleted meanwhile is not missed.
  Outcome<InodeId> mirror;
  if (query_.histories) mirror = co_await findMirror(store, query_.bucket, path);
  CO_TRY(mirror);
  if (*mirror) {
    auto more = co_await mirrorEntries(store, *mirror, prefix);
    CO_TRY(more);
    std::ranges::move(*more, std::back_inserter(*entries));
  }
  auto names = std::make_shared<std::vector<std::string>>();
  names->reserve(entries->size());
  for (Store::Entry& entry : *entries) {
    if ((entry.type != DT_DIR && entry.type != DT_REG) || entry.name == kWorkDirectory) continue;
    if (entry.type == DT_DIR) entry.name += '/';
    names->push_back(std::move(entry.name));
  }
  std::ranges::sort(*names);
  names->erase(std::ranges::unique(*names).begin(), names->end());
  if (cached) store.sortedNames().keep(directory, prefix, names);
  co_return names;
}

Task<Outcome<void>> Listing::enter(Store& store, Attr directory, std::string path) {
  auto names = co_await namesIn(store, directory, path);
  CO_TRY(names);
  const auto first = std::ranges::partition_point(**names, [&](const std::string& name) {
    const std::string key = path + name;
    return key <= passed_ && !(name.ends_with('/') && passed_.starts_with(key));
  });
  levels_.push_back(
      {directory.ino, std::move(path), *names, static_cast<size_t>(first - (*names)->begin())});
  co_return Outcome<void>{};
}

// Sets `ahead_` to the next candidate, or to nothing at the end.
Task<Outcome<void>> Listing::advance(Store& store) {
  ahead_.reset();
  while (!ahead_ && !levels_.empty()) {
    Level& level = levels_.back();
    if (level.next == level.names->size()) {
      levels_.pop_back();
      continue;
    }
    const std::string& name = (*level.names)[level.next++];
    Candidate next{level.directory, name, level.path + name};
    const size_t cut = query_.delimiter.empty()
                           ? std::string::npos
                           : next.key.find(query_.delimiter, query_.prefix.size());
    next.commonPrefix = cut != std::string::npos;
    if (next.commonPrefix) {
      const size_t end = cut + query_.delimiter.size();
      if (end != next.key.size()) next.name.clear();
      next.key.resize(end);
    } else if (next.name.ends_with('/')) {
      auto below =
          co_await store.findDirectory(next.directory, next.name.substr(0, next.name.size() - 1));
      CO_TRY(below);
      if (!*below) noteMissing(next);
      if (!*below && !query_.histories) continue;
      CO_TRY(co_await enter(store, below->value_or(Attr{}), next.key));
    }
    if (next.key <= passed_) continue;
    passed_ = next.key;
    ahead_ = std::move(next);
  }
  co_return Outcome<void>{};
}

Task<Outcome<void>> Listing::describe(Store& store, Candidate candidate, Item& item) {
  std::string name = candidate.name;
  if (!candidate.commonPrefix && (!query_.histories || name.ends_with('/'))) {
    auto exists =
        co_await store.load(candidate.directory, std::move(name), false, item.object.emplace());
    CO_TRY(exists);
    // Most directories are not objects. advance() notes those that are missing.
    if (!*exists && !candidate.name.ends_with('/')) noteMissing(candidate);
    if (!*exists) co_return Outcome<void>{};
  } else if (name.ends_with('/')) {
    name.pop_back();
    auto directory = co_await store.findDirectory(candidate.directory, name);
    CO_TRY(directory);
    if (!*directory) noteMissing(candidate);
    Outcome<InodeId> mirror;
    if (!*directory && query_.histories)
      mirror = co_await findMirror(store, query_.bucket, candidate.key);
    CO_TRY(mirror);
    if (!*directory && !*mirror) co_return Outcome<void>{};
  }
  item.key = std::move(candidate.key);
  item.commonPrefix = candidate.commonPrefix;
  co_return Outcome<void>{};
}

Task<Outcome<std::vector<Listing::Item>>> Listing::next(Store& store, size_t count) {
  std::vector<Item> items;
  items.reserve(count);  // the tasks refer to their items
  while (ahead_ && items.size() < count) {
    std::vector<Task<Outcome<void>>> batch;
    while (ahead_ && items.size() < count && batch.size() < kDescribedAtOnce) {
      batch.push_back(describe(store, std::move(*ahead_), items.emplace_back()));
      CO_TRY(co_await advance(store));
    }
    auto results = co_await whenAll(store.env.reactor, std::move(batch));
    for (auto& done : results) CO_TRY(done);
    std::erase_if(items, [](const Item& item) { return item.key.empty(); });
  }
  if (!items.empty()) query_.after = items.back().key;
  co_return items;
}

void Listing::noteMissing(const Candidate& candidate) {
  if (query_.histories) return;  // such a listing expects missing entries
  lacking_[candidate.key.substr(0, candidate.key.size() - candidate.name.size())] =
      candidate.directory;
}

Task<Outcome<bool>> Listing::sawReplacedDirectory(Bucket& bucket) {
  for (const auto& [path, listed] : std::exchange(lacking_, {})) {
    auto present = co_await bucket.directoryOf(path);
    CO_TRY(present);
    if (*present && (*present)->ino != listed) co_return true;
  }
  co_return false;
}

size_t Listing::namesInMemory() const {
  size_t names = 0;
  for (const Level& level : levels_) names += level.names->capacity();
  return names;
}

void PausedListings::keep(std::string id, Listing listing, TimePoint now) {
  size_t names = listing.namesInMemory();
  for (const Paused& p : paused_) names += p.listing.namesInMemory();
  while (!paused_.empty() && (names > kMostPausedNames || paused_.size() >= kMostPaused ||
                              now - paused_.front().since > kLongestPause)) {
    names -= paused_.front().listing.namesInMemory();
    paused_.pop_front();
  }
  paused_.push_back({std::move(id), std::move(listing), now});
}

std::optional<Listing> PausedListings::take(std::string_view id, const Listing::Query& query,
                                            TimePoint now) {
  const auto found = std::ranges::find(paused_, id, &Paused::id);
  if (found == paused_.end()) return std::nullopt;
  Paused paused = std::move(*found);
  paused_.erase(found);
  Listing::Query rest = paused.listing.rest();
  rest.after = Listing::shortForm(rest.after);
  if (rest != query || now - paused.since > kLongestPause) return std::nullopt;
  return std::move(paused.listing);
}

}  // namespace cairn::s3
