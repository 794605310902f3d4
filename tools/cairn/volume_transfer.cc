// `cairn volume diff` and `cairn volume backup`.
#include <CLI/CLI.hpp>
#include <iomanip>
#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/transfer/volume_backup.h"
#include "tools/cairn/transfer/volume_changes.h"
#include "tools/cairn/volume.h"

namespace cairn::tools::volume {

namespace {

using transfer::Site;

struct TransferCommand {
  Target target;
  std::string source, directory;
  std::optional<std::string> since;
  bool json = false, full = false;

  [[nodiscard]] std::string name() const { return source.substr(0, source.find('@')); }
  [[nodiscard]] std::optional<std::string> snapshot() const {
    if (!source.contains('@')) return std::nullopt;
    return source.substr(source.find('@') + 1);
  }
};

struct RangeList {
  struct Range {
    uint64_t from, to;
    bool hole;
  };
  uint64_t size = 0;
  std::vector<Range> ranges;

  Task<Result<void>> add(transfer::ChangedRange r) {
    if (ranges.empty() || ranges.back().to != r.offset || ranges.back().hole != r.data.empty())
      ranges.push_back({r.offset, r.offset, r.data.empty()});
    ranges.back().to += r.length;
    co_return {};
  }

  void printText() const {
    const auto row = [](auto offset, auto length, const char* type) {
      std::cout << std::setw(15) << offset << " " << std::setw(15) << length << "  " << type
                << "\n";
    };
    row("OFFSET", "LENGTH", "TYPE");
    for (const Range& r : ranges) row(r.from, r.to - r.from, r.hole ? "zero" : "data");
  }

  // Builds no document in memory, because there can be millions of ranges.
  void printAsJson() const {
    std::cout << R"({"size": )" << size << R"(, "ranges": [)";
    for (const char* separator = "\n  "; const Range& r : ranges)
      std::cout << std::exchange(separator, ",\n  ") << R"({"offset": )" << r.from
                << R"(, "length": )" << r.to - r.from << R"(, "type": ")"
                << (r.hole ? "zero" : "data") << "\"}";
    std::cout << "\n]}\n";
  }
};

Task<Result<void>> listRanges(const TransferCommand& o, RangeList& list, Site& site) {
  auto after = co_await transfer::findVolumeState(site, o.name(), *o.snapshot());
  CO_TRY(after);
  std::optional<transfer::VolumeState> before;
  if (o.since) {
    auto found = co_await transfer::findVolumeState(site, o.name(), *o.since);
    CO_TRY(found);
    before = *found;
  }
  list.size = after->file.size;
  co_return co_await transfer::emitVolumeChanges(site, before, *after,
                                                 std::bind_front(&RangeList::add, &list));
}

int runWithSite(const Target& target, const std::function<Task<Result<void>>(Site&)>& work) {
  const auto mds = target.endpoints();
  if (!mds) return exitCodeOf(fail(mds.error()));
  return runInWorld(
      [&](Env& env, UringReactor&) { return transfer::withSite(env, *mds, "cairn volume", work); },
      target.keyFile());
}

int runVolumeDiff(const TransferCommand& o) {
  if (!o.snapshot()) {
    printError(
        Error(Errc::kInvalid, quotedName(o.source) + " names no snapshot; write NAME@SNAPSHOT"));
    return 2;
  }
  RangeList list;
  if (runWithSite(o.target, [&](Site& site) { return listRanges(o, list, site); }) != 0) return 1;
  o.json ? list.printAsJson() : list.printText();
  return 0;
}

}  // namespace

void addTransferCommands(CLI::App& volume, int& exitCode) {
  auto o = std::make_shared<TransferCommand>();
  auto* diff = volume.add_subcommand("diff", "List the ranges that differ between two snapshots");
  addTargetOptions(*diff, o->target);
  diff->add_option("SOURCE", o->source, "VOLUME@SNAPSHOT")->required();
  diff->add_option_function<std::string>(
          "--since", [o](const std::string& name) { o->since = name; },
          "The other snapshot (default: an empty volume)")
      ->type_name("SNAPSHOT");
  diff->add_flag("--json", o->json, "Print JSON");
  diff->callback([o, &exitCode] { exitCode = runVolumeDiff(*o); });

  auto* backup = volume.add_subcommand(
      "backup", "Write a volume, or its changes since the last backup, to a qcow2 image");
  addTargetOptions(*backup, o->target);
  backup->add_option("SOURCE", o->source, "A volume, or VOLUME@SNAPSHOT")->required();
  backup->add_option("DIR", o->directory, "The directory of the images")->required();
  backup->add_flag("--full", o->full, "Write an image that needs no earlier one");
  backup->callback([o, &exitCode] {
    exitCode = runWithSite(o->target, [&](Site& site) {
      return transfer::backUpVolume(site, {o->name(), o->directory, o->snapshot(), o->full});
    });
  });
}

}  // namespace cairn::tools::volume
