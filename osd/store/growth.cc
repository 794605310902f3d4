#include "osd/store/growth.h"

#include "common/config/config.h"
#include "common/logging/log.h"
#include "osd/store/headroom.h"

namespace cairn::osd {

Task<Result<void>> prepareGrowth(Env& env, const StoreOptions& options, StoreFiles& files) {
  Superblock& layout = files.superblock;
  const bool onDevice = layout.walOffset != 0;
  if (!onDevice && !options.sizeIsChosen) co_return {};
  const uint64_t wantedBytes = onDevice ? files.file->size() : options.sizeBytes;
  const auto wanted = planLayout(roundDown(wantedBytes, kBlockSize), layout.walBytes, onDevice);
  const auto keepSize = [&](const std::string& why) {
    env.log.warning("the store keeps its size",
                    {{"size", formatBytes(layout.sizeBytes + (onDevice ? 0 : layout.walBytes))},
                     {"wanted", formatBytes(wantedBytes)},
                     {"reason", why}});
    return Result<void>();
  };
  if (!wanted || wanted->sizeBytes < layout.sizeBytes)
    co_return keepSize("a store cannot shrink, so the lower osd.size is ignored");
  if (wanted->sizeBytes == layout.sizeBytes) co_return {};
  if (!options.grow) co_return keepSize("osd.grow is not set");

  if (!onDevice && !layout.inBucket) {
    // The ballast grows afterwards.
    const uint64_t spareBytes =
        bytesToSpare(*wanted) + ballastBytes(*wanted) - ballastBytes(layout);
    Result<void> extended;
    co_await offloaded(env.reactor, [&] {
      extended = options.reserveAgain(files.path, wanted->sizeBytes, spareBytes);
    });
    if (!extended) co_return keepSize(extended.error().message);
    // A File learns its size when it is opened. LevelDB's lock guards the store meanwhile.
    files.file.reset();
    auto reopened = co_await env.disk.open(files.path, {});
    CO_TRY(reopened);
    files.file = std::move(*reopened);
    CO_TRY(co_await files.file->sync());  // a killed process may have extended the file
  }
  layout.sizeBytes = wanted->sizeBytes;
  layout.dataBlocks = (layout.sizeBytes - layout.dataOffset) / kBlockSize;
  layout.old = true;
  env.log.info("the store grows", {{"size", formatBytes(wantedBytes)}});
  co_return {};
}

}  // namespace cairn::osd
