#include "osd/rebuild.h"

#include <cstdio>
#include <ctime>

#include "common/base/text.h"
#include "common/wire/cluster_key.h"
#include "osd/store/layout.h"

namespace cairn::osd {

namespace {

std::optional<Uuid> parseStoreUuid(std::string text) {
  std::erase(text, '-');
  const std::string bytes = fromHex(text).value_or("");
  Decoder in(bytes);
  const Uuid uuid{in.getBigEndian<uint64_t>(), in.getBigEndian<uint64_t>()};
  return in.finished() ? std::optional(uuid) : std::nullopt;
}

// An OSD that has just died counts as up until its lease expires, so this waits for a while.
Task<Result<Uuid>> storeOfDownOsd(Env& env, const OsdOptions& options, std::string number,
                                  Event& stopping) {
  CO_TRY(env.keys->load());
  const std::string name = "osd." + printable(number);
  for (const TimePoint deadline = env.reactor.now() + options.joinPatience;;) {
    auto map = co_await askMap(env, options.link.mds, options.joinPatience, stopping);
    CO_TRY(map);
    const OsdEntry* osd = nullptr;
    for (const auto& [id, entry] : map->osds)
      if (std::to_string(id.value) == number) osd = &entry;
    if (osd == nullptr || osd->deviceClass != schema::DeviceClass::CLOUD)
      co_return fail(Errc::kInvalid, name + " is not an OSD in a bucket; see: cairn osd ls");
    if (!osd->up) co_return osd->uuid;
    if (env.reactor.now() >= deadline)
      co_return fail(Errc::kBusy, name + " still serves at " + osd->addr + "; stop it first");
    if (co_await stopping.waitFor(500ms)) co_return fail(Errc::kCanceled, "stopped");
  }
}

std::string describeRebuilt(const RebuiltStore& rebuilt, WallNs nowNs) {
  const std::time_t seconds = Duration(rebuilt.pointNs) / 1s;
  char when[32];
  std::tm utc{};
  std::strftime(when, sizeof when, "%FT%TZ", ::gmtime_r(&seconds, &utc));
  const Duration age(std::max<WallNs>(0, nowNs - rebuilt.pointNs));
  const std::string id = std::to_string(rebuilt.osd.value);
  std::string text = "osd." + id + " is rebuilt from its recovery point of " + when + ", which is ";
  if (age >= 1h) text += std::to_string(age / 1h) + " h ";
  if (age >= 1min) text += std::to_string(age % 1h / 1min) + " min ";
  text += std::to_string(age % 1min / 1s) + " s old.\n";
  if (rebuilt.missingObjects != 0)
    text +=
        "Objects missing or truncated in the bucket: " + std::to_string(rebuilt.missingObjects) +
        ". Restore them, or run `cairn scrub start` to repair or name their files.\n";
  return text +
         "Later changes are lost unless other OSDs have them. When the OSD serves, list the "
         "affected files:\n  cairn fsck --rebuilt " +
         id + " --since " + when + "\n";
}

}  // namespace

Task<Result<void>> rebuildOsd(Env& env, OsdOptions options, std::string which, Event& stopping) {
  if (options.store.bucket.objects == nullptr)
    co_return fail(Errc::kInvalid,
                   "osd.bucket is not set, and only an OSD in a bucket can be rebuilt; give the "
                   "OSD's settings with --config");
  if (!options.store.bucket.pointInterval)
    co_return fail(
        Errc::kInvalid,
        "osd.bucket_point_interval is 0, so the last recovery point may be old, and a rebuilt OSD "
        "deletes all newer objects; to accept that, set an interval and keep it");
  Result<Uuid> store;
  if (const auto uuid = parseStoreUuid(which))
    store = *uuid;
  else
    store = co_await storeOfDownOsd(env, options, which, stopping);
  CO_TRY(store);
  auto rebuilt = co_await Store::rebuild(env, options.store, *store);
  CO_TRY(rebuilt);
  std::fputs(describeRebuilt(*rebuilt, env.reactor.wallNow()).c_str(), stdout);
  co_return {};
}

}  // namespace cairn::osd
