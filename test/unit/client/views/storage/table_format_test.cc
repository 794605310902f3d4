#include "client/views/storage/table_format.h"

#include <doctest/doctest.h>

namespace cairn::client::views::storage {

TEST_CASE("table: a page is compressed, searched, and refused after damage") {
  PageBuilder builder;
  for (int i = 100; i < 300; i += 2) builder.add("key" + std::to_string(i), std::string(i, 'v'));
  std::string stored;
  const PagePointer pointer = storePage(builder.take(), 0, stored);
  CHECK(pointer.storedBytes < pointer.plainBytes / 10);
  const Page page = Page::parse(loadPage(pointer, stored).value()).value();
  CHECK(page.key(page.lowerBound("key151")) == "key152");
  CHECK(page.value(page.lowerBound("key152")).size() == 152);
  CHECK(page.lowerBound("\xff") == page.size());
  stored.back() ^= 1;
  CHECK_FALSE(loadPage(pointer, stored));
}

TEST_CASE("table: the filter passes all of its keys and few others") {
  std::vector<uint64_t> hashes;
  for (int i = 0; i < 2000; ++i) hashes.push_back(filterHash(std::to_string(i)));
  const std::string filter = makeFilter(std::span(hashes).first(1000));
  const auto passes = [&](uint64_t hash) { return passesFilter(filter, hash); };
  CHECK(std::ranges::all_of(std::span(hashes).first(1000), passes));
  CHECK(std::ranges::count_if(std::span(hashes).last(1000), passes) < 25);
}

}  // namespace cairn::client::views::storage
