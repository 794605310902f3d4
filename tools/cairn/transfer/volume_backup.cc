#include "tools/cairn/transfer/volume_backup.h"

#include <fcntl.h>
#include <unistd.h>

#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/output.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/transfer/image_series.h"
#include "tools/cairn/transfer/volume_changes.h"
#include "tools/cairn/volume.h"

namespace cairn::tools::transfer {

namespace {

// A slow backup disk must not stop the reactor, or the session would expire.
template <class Work>
auto onBackupDisk(Site& site, Work work) -> Task<decltype(work())> {
  decltype(work()) result;
  co_await offloaded(site.env.reactor, [&] { result = work(); });
  co_return result;
}

// Widens the changed ranges to whole units of the image.
struct ImageFiller {
  Site& site;
  const OpenFile source;
  ImageWriter& image;
  uint64_t done = 0;  // the image is complete below this offset

  Task<Result<void>> put(ChangedRange range) {
    const uint64_t end = range.offset + range.length;
    const uint64_t from = roundUp(range.offset, kImageUnit), to = roundDown(end, kImageUnit);
    if (range.offset < from) CO_TRY(co_await copyUnit(from - kImageUnit));
    if (from < to) {
      auto written = co_await onBackupDisk(site, [&] {
        if (range.data.empty()) return image.zero(from, to - from);
        return image.write(from, range.data.substr(from - range.offset, to - from));
      });
      CO_TRY(written);
      done = to;
    }
    if (to < end) CO_TRY(co_await copyUnit(to));
    co_return {};
  }

  Task<Result<void>> copyUnit(uint64_t offset) {
    if (offset < done) co_return {};
    done = offset + kImageUnit;
    auto data = co_await readBytes(site, source, offset, kImageUnit);
    CO_TRY(data);
    data->resize(kImageUnit);
    co_return co_await onBackupDisk(site, [&] { return image.write(offset, *data); });
  }
};

struct BackupRun {
  Site& site;
  const VolumeBackup& request;
  ImageSeries series{request.directory, request.volume};
  InodeId volumes = {};
  std::optional<VolumeState> base = {};  // the state in the newest image, if a snapshot has it

  Task<Result<void>> run() {
    CO_TRY(co_await checkSource());
    CO_TRY(co_await onBackupDisk(site, [&] { return series.open(); }));
    if (!series.newest().empty()) CO_TRY(co_await findBase());
    const std::string older = base ? base->snapshot : "";
    if (request.full) base.reset();
    const std::string tag = series.nextTag(site.env.reactor.clock().wallNow());
    const std::string newer = request.snapshot.value_or(ownPrefix() + tag);
    if (!request.snapshot) {
      co_await dropOwnSnapshotsExcept(older);  // those of killed backups
      CO_TRY(co_await takeOwnSnapshot(newer));
    }
    const std::string path = series.imagePath(tag, !base);
    auto written = co_await writeImage(newer, path);
    if (written) std::cout << shownName(path) << std::endl;
    // If only the sync of its name has failed, the image is whole. The next backup then needs
    // `newer`, or `older` if a power cut removes that name.
    const auto imageExists = [&] { return ::access(path.c_str(), F_OK) == 0; };
    bool keepsBoth = false;
    if (!written) keepsBoth = co_await onBackupDisk(site, imageExists);
    if (!keepsBoth && (written || !request.snapshot))
      co_await dropOwnSnapshotsExcept(written ? newer : older);
    if (!written) co_return fail(errorAt(request.volume, written.error()));
    co_return {};
  }

  Task<Result<void>> checkSource() {
    CO_TRY(volume::checkName(request.volume));
    if (request.snapshot)
      CO_TRY(co_await findVolumeState(site, request.volume, *request.snapshot));
    else
      CO_TRY(checkSnapshotRight(site, request.volume));
    auto found = co_await site.fs.lookup(site.fs.root(), std::string(volume::kDirectory));
    if (found) volumes = found->ino;
    if (found && !request.snapshot) found = co_await site.fs.lookup(volumes, request.volume);
    if (failedWith(found, Errc::kNotFound))
      co_return fail(Errc::kNotFound, request.volume + ": there is no such volume; " +
                                          "cairn volume ls lists the volumes");
    CO_TRY(found);
    co_return {};
  }

  static std::string noteOf(const VolumeState& state) { return state.id + " " + state.snapshot; }

  Task<Result<void>> findBase() {
    const auto note = co_await onBackupDisk(site, [&] { return series.checkChain(); });
    if (note && !note->empty()) {
      auto old = co_await findVolumeState(site, request.volume, note->substr(note->find(' ') + 1));
      if (!failedWith(old, Errc::kNotFound)) CO_TRY(old);
      if (old && noteOf(*old) == *note) base = *old;
    }
    if (!base && !request.full)
      std::cerr << "note: "
                << (note ? "the snapshot of " + quotedName(series.newest()) +
                               " is gone, or older than a restore of the metadata"
                         : note.error().message)
                << "; this backup is a full one\n";
    co_return {};
  }

  Task<Result<void>> writeImage(std::string snapshot, std::string path) {
    auto state = co_await findVolumeState(site, request.volume, snapshot);
    CO_TRY(state);
    ImageWriter image(path, state->file.size, {base ? series.newest() : "", noteOf(*state)});
    CO_TRY(co_await onBackupDisk(site, [&] { return image.open(); }));
    auto file = co_await site.fs.open(state->file.ino, O_RDONLY, false, client::ownCaller());
    CO_TRY(file);
    ImageFiller filler{site, file->handle, image};
    auto filled =
        co_await emitVolumeChanges(site, base, *state, std::bind_front(&ImageFiller::put, &filler));
    co_await site.fs.release(file->handle);
    CO_TRY(filled);
    co_return co_await onBackupDisk(site, [&] { return image.finish(); });
  }

  [[nodiscard]] std::string ownPrefix() const { return "backup-" + series.id() + "-"; }

  void describe(auto args, const std::string& snapshot) const {
    args.setDir(volumes.value);
    args.setFile(nameData(request.volume));
    args.setName(nameData(snapshot));
  }

  Task<Result<void>> takeOwnSnapshot(std::string name) {
    auto taken = co_await site.mds.ask(
        [&](auto b) { describe(b.initMutate().initSnapshotCreate(), name); }, kRecallPatience);
    if (failedWith(taken, Errc::kNoSpace))
      co_return fail(Errc::kNoSpace, quotedName(request.volume) + ": " + taken.error().message +
                                         ". Or back up an existing snapshot, as " +
                                         quotedName(request.volume + "@SNAPSHOT"));
    if (!taken) co_return fail(errorAt(request.volume, taken.error()));
    co_return {};
  }

  // A failure is only a warning, because the next backup tries again.
  Task<void> dropOwnSnapshotsExcept(std::string kept) {
    if (!checkSnapshotRight(site, request.volume)) co_return;
    const auto warn = [](const Error& error) {
      std::cerr << "note: an old snapshot stays until the next backup: " << error.message << "\n";
    };
    auto all = co_await fetchSnapshots(site.mds, volumes);
    if (!all) co_return warn(errorAt(request.volume, all.error()));
    for (auto s : all->entries) {
      const std::string name = nameText(s.getName());
      if (s.getRemoved() || nameText(s.getFile()) != request.volume || name == kept ||
          !name.starts_with(ownPrefix()))
        continue;
      auto dropped = co_await site.mds.ask(
          [&](auto b) { describe(b.initMutate().initSnapshotRemove(), name); }, kRecallPatience);
      if (!dropped) warn(errorAt(name, dropped.error()));
    }
  }
};

}  // namespace

Task<Result<void>> backUpVolume(Site& site, VolumeBackup request) {
  BackupRun backup{site, request};
  co_return co_await backup.run();
}

}  // namespace cairn::tools::transfer
