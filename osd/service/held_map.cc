#include "osd/service/held_map.h"

#include <algorithm>
#include <cstring>
#include <sstream>
#include <string>

#include "common/schema/kj_fix.h"
// clang-format off
#include <capnp/message.h>
#include <capnp/serialize.h>
// clang-format on

namespace cairn::osd {
namespace {

constexpr std::string_view kHeldMap = "map", kRuns = "runs";
constexpr size_t kMaxRuns = 256;

std::string encoded(const ClusterMap& map) {
  capnp::MallocMessageBuilder message;
  map.write(message.initRoot<schema::ClusterMap>());
  const auto words = capnp::messageToFlatArray(message);
  const auto bytes = words.asBytes();
  return {reinterpret_cast<const char*>(bytes.begin()), bytes.size()};
}

}  // namespace

Result<ClusterMap> HeldMap::read() {
  auto note = store_.note(kHeldMap);
  TRY(note);
  if (note->empty()) return ClusterMap();
  std::vector<uint64_t> words(note->size() / sizeof(uint64_t));
  std::memcpy(words.data(), note->data(), words.size() * sizeof(uint64_t));
  capnp::ReaderOptions limits;
  limits.traversalLimitInWords = UINT64_MAX;
  try {
    capnp::FlatArrayMessageReader reader(
        {reinterpret_cast<const capnp::word*>(words.data()), words.size()}, limits);
    return ClusterMap::read(reader.getRoot<schema::ClusterMap>());
  } catch (const kj::Exception&) {
    return fail(Errc::kCorrupt, "the cluster map that the store keeps cannot be read");
  }
}

MapEpoch HeldMap::epoch() {
  if (!epoch_) {
    const auto map = read();
    epoch_ = map ? map->epoch : MapEpoch();
  }
  return *epoch_;
}

Task<Result<void>> HeldMap::keep(const ClusterMap& map) {
  if (map.epoch <= epoch()) co_return Result<void>{};
  const MapEpoch kept = map.epoch;
  CO_TRY(co_await store_.keepNote(std::string(kHeldMap), encoded(map)));
  epoch_ = kept;
  if (const auto rebuilt = store_.note(RebuiltStore::kNote); rebuilt && !rebuilt->empty())
    CO_TRY(co_await store_.keepNote(std::string(RebuiltStore::kNote), ""));
  co_return Result<void>{};
}

// A run may end between its registration and its first map, so the map alone does not tell which
// incarnation the MDS has.
Task<Result<std::vector<uint64_t>>> HeldMap::recordRun(uint64_t incarnation) {
  const auto rebuilt = store_.note(RebuiltStore::kNote);
  if (!rebuilt && rebuilt.error().code != Errc::kCorrupt) co_return fail(rebuilt.error());
  if (rebuilt && !rebuilt->empty()) co_return std::vector<uint64_t>(1, incarnation);
  std::vector<uint64_t> runs;
  const auto map = read();
  const auto note = store_.note(kRuns);
  // A passing error must not let this run register unrecorded: the next would look set back.
  if (!map && map.error().code != Errc::kCorrupt) co_return fail(map.error());
  if (!note && note.error().code != Errc::kCorrupt) co_return fail(note.error());
  const OsdEntry* self = map ? map->osd(store_.osdId()) : nullptr;
  if (self == nullptr || !note) co_return runs;
  std::istringstream in(*note);
  for (uint64_t run; in >> run;) runs.push_back(run);
  if (runs.empty() || runs.front() != self->incarnation) runs.assign(1, self->incarnation);
  if (std::ranges::count(runs, incarnation) != 0) co_return runs;
  if (runs.size() >= kMaxRuns) runs.erase(runs.begin() + 1);
  runs.push_back(incarnation);
  std::string text;
  for (uint64_t run : runs) text += std::to_string(run) + "\n";
  CO_TRY(co_await store_.keepNote(std::string(kRuns), std::move(text)));
  co_return runs;
}

Result<void> HeldMap::write(schema::ClusterMap::Builder out) {
  auto map = read();
  TRY(map);
  map->write(out);
  return {};
}

}  // namespace cairn::osd
