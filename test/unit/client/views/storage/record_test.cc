#include "client/views/storage/record.h"

#include <doctest/doctest.h>

namespace cairn::client::views::storage {
namespace {

std::string threeRecords() {
  std::string log;
  for (const char* body : {"a", "b", "c"}) putRecord(log, {.kind = 1, .body = body});
  return log;
}

Scanned scanBodies(std::string_view log, std::string& bodies) {
  return scanRecords(
      log, [&](size_t, const Record& record) { return !bodies.append(record.body).empty(); });
}

TEST_CASE("records: a padded log can be cut anywhere between two reads") {
  const std::string log = std::string(70, kRecordFiller) + threeRecords() + std::string(100, '\0');
  for (size_t cut = 0; cut <= log.size(); ++cut) {
    std::string bodies;
    const Scanned first = scanBodies(log.substr(0, cut), bodies);
    CHECK(first.damaged + scanBodies(log.substr(first.bytes), bodies).damaged == 0);
    CHECK(bodies == "abc");
  }
}

TEST_CASE("records: a flipped bit costs one record, and is counted") {
  for (size_t bit = 0; bit < threeRecords().size() * 8; ++bit) {
    std::string log = threeRecords(), bodies;
    log[bit / 8] ^= static_cast<char>(1 << bit % 8);
    CHECK(scanBodies(log, bodies).damaged == 1);
    CHECK(bodies == std::string("abc").erase(bit / 8 / (kRecordHeadBytes + 1), 1));
  }
}

}  // namespace
}  // namespace cairn::client::views::storage
