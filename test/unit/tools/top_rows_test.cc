#include "tools/cairn/top_rows.h"

#include <capnp/message.h>
#include <doctest/doctest.h>

namespace cairn::tools::top_rows_test {

void report(TopRows& rows, uint64_t session, uint32_t periodMs, const LoadTable& table) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<schema::LoadPage::Report>();
  out.setSession(session);
  out.setHost(std::to_string(session));
  out.setPeriodMs(periodMs);
  out.setAttributed(!table.rows().empty());
  table.write(out.initTable());
  rows.add(out);
}

TEST_CASE("top: heavy rows outlast a swarm, and the sum stays exact") {
  LoadTable table;
  table.add({.id = 1}, {.requests = 1, .writtenBytes = 4096});
  for (uint64_t pid = 10; pid < 10'010; ++pid) {
    table.add({.id = pid}, {.requests = 5});
    if (pid >= 9010) table.add({.id = 2}, {.requests = 1});
  }
  CHECK(table.rows().size() <= LoadTable::kMostRows);
  table.trim(2);
  CHECK(table.rows().at({.id = 1}).writtenBytes == 4096);
  CHECK(table.rows().at({.id = 2}).requests > 990);
  CHECK(table.rows().at({.id = 2}).requests + table.others.requests == 51'000);
}

TEST_CASE("top: the rates of clients add up, each over its own time") {
  LoadTable mount, gateway;
  mount.add({.id = 7}, {.requests = 100});
  gateway.others.requests = 3;
  TopRows reports;
  report(reports, 1, 1000, mount);
  report(reports, 1, 1000, mount);
  report(reports, 2, 2000, mount);
  report(reports, 3, 1000, gateway);
  CHECK(reports.ranked(schema::LoadBy::FILE, "requests", 9, 2s, 1s)[0].rates.requests == 150);
  // These clients ran for only a part of a long interval.
  CHECK(reports.ranked(schema::LoadBy::FILE, "requests", 9, 16s, 1s)[0].rates.requests == 18.75);
  // Equal pids on two hosts are two processes.
  const auto rows = reports.ranked(schema::LoadBy::PROCESS, "requests", 1, 2s, 1s);
  REQUIRE(rows.size() == 3);
  CHECK(rows[0].rates.requests == 100);
  CHECK(rows[1].kind == TopRow::Kind::kUnattributed);
  CHECK(rows[2].rates.requests == 50);
}

}  // namespace cairn::tools::top_rows_test
