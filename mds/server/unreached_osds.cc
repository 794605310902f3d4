#include "mds/server/unreached_osds.h"

#include "mds/history/events.h"

namespace cairn::mds {

namespace {

// A new connection waits for the requests of the old one, and those may wait for a bucket.
std::string adviceOnReaching(const OsdEntry& osd) {
  return std::string(osd.deviceClass == schema::DeviceClass::CLOUD ? "if its bucket works, " : "") +
         "open its port in the firewall, or make sure that its host name resolves on the client";
}

}  // namespace

void UnreachedOsds::heard(SessionId session, capnp::List<schema::UnreachedOsd>::Reader osds,
                          TimePoint now) {
  constexpr size_t kMaxOsds = 256, kMaxReason = 256;
  if (osds.size() == 0) {
    bySession_.erase(session);
    return;
  }
  auto& said = bySession_.try_emplace(session, now).first->second.reasons;
  said.clear();
  for (auto osd : osds) {
    if (said.size() == kMaxOsds) break;
    said[OsdId{osd.getOsd()}] = std::string(osd.getReason().cStr()).substr(0, kMaxReason);
  }
}

bool UnreachedOsds::beganWithin(SessionId session, Duration time, TimePoint now) const {
  const auto at = bySession_.find(session);
  return at != bySession_.end() && now - at->second.since < time;
}

std::vector<HistoryEvent> UnreachedOsds::problems(const ClusterMap& map,
                                                  const std::vector<SessionInfo>& sessions) const {
  struct Said {
    size_t mounts = 0;
    std::string first, reason;
  };
  std::map<OsdId, Said> osds;
  for (const SessionInfo& s : sessions) {
    auto at = bySession_.find(s.id);
    if (at == bySession_.end()) continue;
    for (const auto& [id, reason] : at->second.reasons) {
      const OsdEntry* osd = map.osd(id);
      if (osd == nullptr || !osd->up) continue;
      Said& said = osds[id];
      if (said.mounts++ == 0) said = {1, s.mount + " on " + s.host, reason};
    }
  }
  std::vector<HistoryEvent> out;
  for (const auto& [id, said] : osds)
    out.push_back(osdEvent(
        "osd-unreached", *map.osd(id),
        "osd." + std::to_string(id.value) + " at " + map.osd(id)->addr +
            " is up, but not reached by " + said.first +
            (said.mounts > 1 ? " and " + std::to_string(said.mounts - 1) + " other mounts" : "") +
            ", where operations wait (" + said.reason + "): " + adviceOnReaching(*map.osd(id))));
  return out;
}

}  // namespace cairn::mds
