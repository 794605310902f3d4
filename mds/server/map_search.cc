#include "mds/server/map_search.h"

#include <utility>

#include "common/logging/log.h"

namespace cairn::mds {

Task<Result<OsdId>> MapSearch::idFor(OsdId known, Uuid store) {
  if (known) {
    asked_.erase(known);  // a new run
    co_return known;
  }
  for (const auto& [id, osd] : newest().osds)
    if (osd.uuid == store) co_return id;
  // If no map is missing, finish here: there may never be a heartbeat to end the search.
  if (missing().empty()) CO_TRY(co_await finish());
  co_return fail(Errc::kUnavailable, "the metadata was restored, and waits for the maps of " +
                                         std::to_string(missing().size()) + " other OSDs");
}

Task<Result<void>> MapSearch::heartbeat(schema::Heartbeat::Reader beat,
                                        schema::MapReply::Builder reply) {
  const OsdId id{beat.getOsd()};
  heard_.insert(id);
  if (beat.hasHeld()) {
    ClusterMap held = ClusterMap::read(beat.getHeld());
    const auto restored = state_.restoredGroupsEpoch();
    CO_TRY(restored);
    if (held.cluster == state_.map().cluster) {
      keys_.merge(held.keys);
      if (newest_ ? held.epoch > newest_->epoch : held.epoch >= *restored)
        newest_ = std::move(held);
    }
  }
  if (beat.hasHeld() || beat.getHeldEpoch() == 0) told_.insert(id);
  // Our lists are stale, so the OSD gets no lease and keeps its own map.
  reply.setEpoch(beat.getMapEpoch());
  reply.setLeaseMs(0);
  // Also ask an OSD that has no map: it counts as started once it has answered.
  if (beat.hasHeld()) asked_.insert(id);
  reply.setWantHeld(!asked_.contains(id));
  if (missing().empty()) CO_TRY(co_await finish());
  co_return Result<void>{};
}

std::set<OsdId> MapSearch::missing() const {
  std::set<OsdId> out = heard_;
  for (const auto& [id, osd] : newest().osds)
    if (osd.up) out.insert(id);
  for (const auto& [id, pool] : newest().pools)
    for (const PlacementGroup& group : pool.pgs) {
      out.insert(group.osds.begin(), group.osds.end());
      out.insert(group.complete.begin(), group.complete.end());
    }
  for (OsdId id : told_) out.erase(id);
  return out;
}

std::string MapSearch::problem() const {
  if (!lasts()) return {};
  const std::set<OsdId> awaited = missing();
  if (awaited.empty())
    return "the metadata was restored: files can be read after the next heartbeat of an OSD";
  std::string names;
  for (OsdId id : awaited) names += (names.empty() ? "osd." : ", osd.") + std::to_string(id.value);
  const bool several = awaited.size() > 1;
  return "the metadata was restored: files cannot be read until " + names +
         (several ? " have" : " has") + " reported which copies are the newest. Start " +
         (several ? "them, or, for each that" : "it, or, if it") +
         " is gone for good: cairn osd out ID";
}

Task<Result<void>> MapSearch::finish() {
  if (std::exchange(finishing_, true)) co_return Result<void>{};
  co_await beforeEnd_();
  OutMessage message;
  auto map = message.body<schema::ClusterMap>();
  ClusterMap found = newest();
  found.keys.merge(keys_);
  found.write(map);
  Draft draft(map.asReader().totalSize().wordCount + 16);
  draft.mutation().setMapFound(map.asReader());
  auto done = co_await proposer_.propose(std::move(draft));
  finishing_ = false;
  CO_TRY(done);
  env_.log.info("the newest cluster map was found", {{"epoch", newest().epoch.value}});
  asked_.clear();
  heard_.clear();
  told_.clear();
  newest_.reset();
  keys_ = {};
  co_return Result<void>{};
}

}  // namespace cairn::mds
