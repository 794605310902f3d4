#include "client/views/timeseries/compaction_plan.h"

#include <doctest/doctest.h>

namespace cairn::client::views::timeseries {

namespace {

constexpr Day kToday = 20'000;
constexpr Window kFirstWindow = kToday * kWindowsPerDay;

void addRun(Catalog& catalog, Day day, uint64_t bytes, uint64_t level = 0) {
  catalog.days[day].windows[day * kWindowsPerDay].push_back(
      {{{static_cast<TableId>(day), bytes, 0}}, level, catalog.firstLog++, 100, {}});
}

}  // namespace

TEST_CASE("plan: eight runs of a level are merged, and all runs when the window closes") {
  Circumstances now{.settings = {}, .nowMs = kToday * kDayMs};
  Catalog catalog;
  addRun(catalog, kToday, 8 * kMiB, 1);
  for (int i = 0; i < 8; ++i) {
    CHECK_FALSE(nextJob(catalog, now));
    addRun(catalog, kToday, kMiB);
  }
  CHECK(nextJob(catalog, now) == Job{Job::kMergeWindow, kToday, kFirstWindow, 1});
  now.nowMs += kWindowMs;
  ++catalog.firstLog;
  CHECK(nextJob(catalog, now) == Job{Job::kMergeWindow, kToday, kFirstWindow, 0});
}

TEST_CASE("plan: a day is dropped when all of it has expired, after its roll-up") {
  Circumstances now{.settings = {.retentionMs = kDayMs}, .nowMs = kToday * kDayMs - 1};
  Catalog catalog;
  addRun(catalog, kToday - 2, kMiB);
  CHECK_FALSE(nextRetentionJob(catalog, now));
  ++now.nowMs;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kCloseDays, kToday - 2});
  now.firstUnsettledDay = kToday - 1;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kRollUp, kToday - 2});
  catalog.days[kToday - 2].rolledUp = true;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kDropSamples, kToday - 2});
  now.settings.rollupRetentionMs = kHourMs;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kDropDay, kToday - 2});
  now.settings.retentionMs = kUnlimited;
  CHECK_FALSE(nextRetentionJob(catalog, now));
}

TEST_CASE("plan: the size limit takes old samples, then roll-ups, and never the current day") {
  const Circumstances now{
      .settings = {.maxBytes = kMiB}, .nowMs = kToday * kDayMs, .firstUnsettledDay = kToday};
  Catalog catalog;
  addRun(catalog, kToday, 2 * kMiB);
  CHECK_FALSE(nextRetentionJob(catalog, now));
  catalog.days[kToday - 9].rolledUp = true;
  catalog.firstRawDay = kToday - 8;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kDropDay, kToday - 9});
  addRun(catalog, kToday - 1, kKiB);
  catalog.days[kToday - 1].rolledUp = true;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kDropSamples, kToday - 1});
  catalog.days[kToday].windows[kFirstWindow].front().deleted.add(1);
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kMergeWindow, kToday, kFirstWindow});
  CHECK(expendableBlocks(catalog, now).blocks.empty());
}

TEST_CASE("plan: a clock that is behind does not give up roll-ups instead of samples") {
  Circumstances now{.settings = {.maxBytes = kMiB},
                    .nowMs = (kToday - 5) * kDayMs,
                    .skewMs = 5 * kDayMs,
                    .firstUnsettledDay = kToday};
  Catalog catalog;
  catalog.days[kToday - 9].rolledUp = true;
  catalog.firstRawDay = kToday - 5;
  addRun(catalog, kToday - 5, 2 * kMiB);
  CHECK_FALSE(nextRetentionJob(catalog, now));
  now.skewMs = kHourMs;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kDropDay, kToday - 9});
}

TEST_CASE("plan: the index shrinks before the size limit takes a day, if that can suffice") {
  Circumstances now{
      .settings = {.maxBytes = kMiB}, .nowMs = kToday * kDayMs, .indexMayShrink = true};
  Catalog catalog;
  catalog.indexBytes = {2 * kMiB};
  addRun(catalog, kToday - 1, kKiB);
  catalog.days[kToday - 1].rolledUp = true;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kShrinkIndex});
  CHECK(expendableBlocks(catalog, now).blocks.empty());
  now.noRoomForIndex = true;
  CHECK_FALSE(nextRetentionJob(catalog, now));
  now.indexMayShrink = false;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kCloseDays, kToday - 1});
  CHECK(
      expendableBlocks(catalog, now).blocks.empty());  // the next pass may shrink the index instead
  now.indexMayShrink = true;
  addRun(catalog, kToday, kMiB);
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kCloseDays, kToday - 1});
}

TEST_CASE("plan: without room for blocks, only those are rewritten that free space") {
  Circumstances now{.settings = {}, .nowMs = kToday * kDayMs, .firstUnsettledDay = kToday - 1};
  Catalog catalog;
  addRun(catalog, kToday - 3, kMiB);
  ++catalog.firstLog;
  CHECK(nextJob(catalog, now) == Job{Job::kRollUp, kToday - 3});
  now.noRoomForBlocks = true;
  CHECK_FALSE(nextJob(catalog, now));
  now.settings.retentionMs = kDayMs;
  CHECK(nextJob(catalog, now) == Job{Job::kRollUp, kToday - 3});
  now.settings = {.maxBytes = kMiB};
  addRun(catalog, kToday, kMiB);
  catalog.days[kToday].windows[kFirstWindow].front().deleted.add(1);
  CHECK(nextJob(catalog, now) == Job{Job::kMergeWindow, kToday, kFirstWindow});
}

TEST_CASE("plan: later deletions do not add to the runs that must be purged") {
  Circumstances now{.settings = {}, .nowMs = kToday * kDayMs};
  Catalog catalog;
  addRun(catalog, kToday - 1, kMiB);
  addRun(catalog, kToday, kMiB);
  Run& run = catalog.days[kToday].windows[kFirstWindow].front();
  run.deleted.add(1);
  CHECK_FALSE(nextRequiredJob(catalog, now));
  now.runsToPurge = runsWithDeletions(catalog);
  catalog.days[kToday - 1].windows.begin()->second.front().deleted.add(1);
  CHECK(nextJob(catalog, now) == Job{Job::kMergeWindow, kToday, kFirstWindow});
  run.blocks.front().table = 1;  // rewritten, and marked again
  CHECK_FALSE(nextRequiredJob(catalog, now));
}

TEST_CASE("plan: above the size limit, later deletions require no job") {
  Circumstances now{.settings = {.maxBytes = kMiB}, .nowMs = kToday * kDayMs};
  Catalog catalog;
  addRun(catalog, kToday - 1, kMiB);
  addRun(catalog, kToday, kMiB);
  CHECK(nextRequiredJob(catalog, now) == Job{Job::kCloseDays, kToday - 1});
  Run& run = catalog.days[kToday].windows[kFirstWindow].front();
  run.deleted.add(1);
  now.runsToPurge = runsWithDeletions(catalog);
  catalog.days[kToday - 1].windows.begin()->second.front().deleted.add(1);
  CHECK(nextJob(catalog, now) == Job{Job::kMergeWindow, kToday, kFirstWindow});
  run.blocks.front().table = 1;  // rewritten, and marked again
  CHECK_FALSE(nextRequiredJob(catalog, now));
  CHECK(nextJob(catalog, now) == Job{Job::kMergeWindow, kToday - 1, kFirstWindow - kWindowsPerDay});
}

TEST_CASE("plan: in a full pool, a day without roll-ups does not hold back later days") {
  Catalog catalog;
  for (const Day age : {4, 3, 1}) {
    addRun(catalog, kToday - age, kMiB);
    catalog.days[kToday - age].rolledUp = age != 4;
  }
  const auto [blocks, forfeit] =
      expendableBlocks(catalog, {{.retentionMs = kDayMs}, kToday * kDayMs});
  CHECK(blocks == std::vector<TableId>{kToday - 3});

  // Without retention, the days up to the removed one must still go.
  Circumstances now{.settings = {}, .nowMs = kToday * kDayMs, .forfeit = forfeit};
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kCloseDays, kToday - 3});
  now.firstUnsettledDay = kToday - 2;
  CHECK(nextRetentionJob(catalog, now) == Job{Job::kRollUp, kToday - 4});
}

TEST_CASE("plan: in a full pool, the size limit takes only what no deletion can save") {
  const Circumstances now{.settings = {.maxBytes = 8 * kMiB}, .nowMs = kToday * kDayMs};
  Catalog catalog;
  for (const Day age : {3, 2, 1}) {
    addRun(catalog, kToday - age, 2 * kMiB);
    catalog.days[kToday - age].rolledUp = true;
  }
  addRun(catalog, kToday, 4 * kMiB);
  CHECK(expendableBlocks(catalog, now).blocks.size() == 2);
  CHECK(expendableBlocks(catalog, now, {kToday - 1}).blocks == std::vector<TableId>{kToday - 3});
  CHECK(expendableBlocks(catalog, now, {kToday}).blocks.empty());
}

}  // namespace cairn::client::views::timeseries
