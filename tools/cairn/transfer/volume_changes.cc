#include "tools/cairn/transfer/volume_changes.h"

#include <sys/stat.h>

#include "common/base/interval_set.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/transfer/file_changes.h"
#include "tools/cairn/volume.h"

namespace cairn::tools::transfer {

namespace {

// Holds back each hole until the writes below it have passed.
struct RangeSorter {
  const RangeSink& sink;
  const uint64_t size;
  IntervalSet holes = {};

  Task<Result<void>> put(Step step) {
    if (step.kind == Step::kPunch) {
      holes.add(step.offset, std::min(size, step.offset + step.length));
      co_return {};
    }
    CO_TRY(co_await passHolesBelow(step.offset));
    co_return co_await sink({step.offset, step.data.size(), step.data});
  }

  Task<Result<void>> passHolesBelow(uint64_t offset) {
    while (!holes.empty() && holes.intervals().begin()->first < offset) {
      const auto [from, to] = *holes.intervals().begin();
      holes.remove(from, to);
      CO_TRY(co_await sink({from, to - from}));
    }
    co_return {};
  }
};

Task<Result<void>> checkStillThere(Site& site, const VolumeState& state) {
  auto now = co_await findVolumeState(site, state.volume, state.snapshot);
  if (!failedWith(now, Errc::kNotFound)) CO_TRY(now);
  if (now && now->id == state.id) co_return {};
  co_return fail(Errc::kStale, quotedName(state.volume + "@" + state.snapshot) +
                                   ": the snapshot was removed meanwhile; run this again");
}

}  // namespace

Task<Result<VolumeState>> findVolumeState(Site& site, std::string volume, std::string snapshot) {
  CO_TRY(volume::checkName(volume));
  const Error missing(Errc::kNotFound,
                      quotedName(volume + "@" + snapshot) +
                          ": no snapshot of this name has this volume; see: cairn snapshot ls");
  const auto attrIn = [](const InMessage& reply) {
    return reply.body<schema::MdsReply>().getEntry().getAttr();
  };
  auto found = co_await lookUp(site.mds, site.fs.root(), std::string(volume::kDirectory));
  if (found)
    found =
        co_await lookUp(site.mds, inView(kListView, InodeId(attrIn(*found).getIno())), snapshot);
  if (found) found = co_await lookUp(site.mds, InodeId(attrIn(*found).getIno()), volume);
  if (failedWith(found, Errc::kNotFound) || failedWith(found, Errc::kInvalid))
    co_return fail(missing);
  CO_TRY(found);
  const DiffEntry file({}, volume, attrIn(*found));
  if (!S_ISREG(file.mode) || !inSnapshot(file.ino)) co_return fail(missing);
  // The inode number includes the snapshot's view, and the generation is random. A restore of
  // the metadata can bring back a removed snapshot with other data, so the timeline counts too.
  const std::string id = std::to_string(file.ino.value) + "." +
                         std::to_string(attrIn(*found).getGeneration()) + "." +
                         std::to_string(file.dataVersion) + "." + std::to_string(file.ctimeNs) +
                         "." + std::to_string(site.fs.timeline());
  co_return VolumeState{volume, snapshot, file, id};
}

Task<Result<void>> emitVolumeChanges(Site& site, const std::optional<VolumeState>& before,
                                     const VolumeState& after, RangeSink sink) {
  CO_TRY(co_await useSnapshot(site, after.file.ino));
  if (before) CO_TRY(co_await useSnapshot(site, before->file.ino));
  EntryPair pair{std::nullopt, after.file};
  if (before) pair.before = before->file;
  RangeSorter sorter{sink, after.file.size};
  const StepSink steps = std::bind_front(&RangeSorter::put, &sorter);
  auto done = co_await emitFileChanges(site, pair, 0, Reach::kAnyCluster, steps);
  if (done) done = co_await sorter.passHolesBelow(after.file.size);
  if (before) CO_TRY(co_await checkStillThere(site, *before));
  CO_TRY(co_await checkStillThere(site, after));
  co_return done;
}

}  // namespace cairn::tools::transfer
