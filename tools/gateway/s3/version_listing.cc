#include "tools/gateway/s3/version_listing.h"

#include <algorithm>

#include "tools/gateway/s3/objects.h"

namespace cairn::s3 {

namespace {

using VersionRows = std::vector<VersionPage::Row>;
constexpr size_t kVersionsAtOnce = 32;

// If the marker's versions are all gone, the key is listed from its start, so that none is missed.
size_t resumeIndex(const std::vector<Version>& versions, std::string_view marker) {
  const auto ids = split(marker, '.');
  const auto indexOf = [&versions](const std::string& id) -> size_t {
    return std::ranges::find(versions, id, &Version::id) - versions.begin();
  };
  if (ids.size() > 1 && (ids[1].empty() || indexOf(ids[1]) < versions.size()))
    return indexOf(ids[1]);
  return indexOf(ids[0]) < versions.size() ? indexOf(ids[0]) + 1 : 0;
}

Task<Outcome<VersionRows>> rowsOf(Bucket& bucket, Versioning versioning, Listing::Item item,
                                  std::string marker, size_t most) {
  VersionRows rows;
  if (item.commonPrefix) {
    rows.push_back({item.key});
    co_return rows;
  }
  auto versions = co_await versionsOf(bucket, std::move(versioning), item.key);
  CO_TRY(versions);
  for (size_t i = resumeIndex(*versions, marker); i < versions->size() && rows.size() < most; ++i)
    rows.push_back({item.key, (*versions)[i], i == 0});
  co_return rows;
}

Task<Outcome<void>> describeRow(Store& store, VersionPage::Row& row) {
  if (!row.version || row.version->marker) co_return Outcome<void>{};
  auto object = co_await store.object(row.version->ino, false);
  CO_TRY(object);
  row.object = std::move(*object);
  co_return Outcome<void>{};
}

}  // namespace

Task<Outcome<VersionPage>> listVersions(Bucket& bucket, Versioning versioning, Listing::Query query,
                                        std::string marker, size_t most) {
  Store& store = bucket.store();
  VersionPage page;
  VersionRows& rows = page.rows;
  if (most == 0) co_return page;
  const size_t wanted = most + 1;  // one more row shows whether there is a next page
  if (!marker.empty()) {
    if (query.after.empty())
      co_return refuse(kInvalidArgument, "version-id-marker needs key-marker");
    CO_TRY(checkVersionId(marker.substr(0, marker.find('.'))));
  }
  if (!marker.empty() && query.after.starts_with(query.prefix) &&
      (query.delimiter.empty() ||
       !query.after.substr(query.prefix.size()).contains(query.delimiter))) {
    auto rest = co_await rowsOf(bucket, versioning, {query.after}, marker, wanted);
    CO_TRY(rest);
    rows = std::move(*rest);
  }
  query.histories = true;
  auto listing = co_await Listing::start(store, bucket, std::move(query));
  CO_TRY(listing);
  while (rows.size() < wanted && listing->truncated()) {
    const size_t missing = wanted - rows.size();
    auto items = co_await listing->next(store, std::min(missing, kVersionsAtOnce));
    CO_TRY(items);
    std::vector<Task<Outcome<VersionRows>>> running;
    for (Listing::Item& item : *items)
      running.push_back(rowsOf(bucket, versioning, std::move(item), "", missing));
    auto results = co_await whenAll(store.env.reactor, std::move(running));
    for (auto& more : results) {
      CO_TRY(more);
      std::ranges::move(*more, std::back_inserter(rows));
    }
  }
  if (rows.size() > most) {
    const auto &last = rows[most - 1], &next = rows[most];
    page.nextMarker = (last.version ? last.version->id : kNullVersion) + "." +
                      (next.key == last.key ? next.version->id : "");
    rows.resize(most);
  }
  for (size_t i = 0; i < rows.size();) {
    std::vector<Task<Outcome<void>>> running;
    while (i < rows.size() && running.size() < kVersionsAtOnce)
      running.push_back(describeRow(store, rows[i++]));
    auto results = co_await whenAll(store.env.reactor, std::move(running));
    for (auto& done : results) CO_TRY(done);
  }
  co_return page;
}

}  // namespace cairn::s3
