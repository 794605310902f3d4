#include "mds/history/events.h"

#include <algorithm>

#include "common/cluster/key_terms.h"
#include "mds/audit/fields.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {
namespace {

HistoryEvent osdChange(const char* kind, const OsdEntry& osd, const std::string& what) {
  HistoryEvent event = osdEvent(kind, osd, {});
  event.text = event.subject + (osd.host.empty() ? "" : " on " + osd.host) + " " + what;
  return event;
}

void addOsdChanges(const OsdEntry& old, const OsdEntry& osd, std::vector<HistoryEvent>& out) {
  const auto add = [&](const char* kind, const std::string& what) {
    out.push_back(osdChange(kind, osd, what));
  };
  if (osd.incarnation != old.incarnation)
    add("osd-start", "started as process " + std::to_string(osd.pid));
  if (osd.in && !old.in)
    add("osd-in", "is in again");
  else if (!osd.in && (old.in || old.autoOut != osd.autoOut))
    add("osd-out", osd.autoOut
                       ? "was put out, because it was down for longer than mds.osd_out_after"
                       : "was put out by an administrator");
  if (osd.weight != old.weight)
    add("osd-weight", osd.weight > old.weight ? "got a higher weight" : "got a lower weight");
  if (osd.inMaintenance() != old.inMaintenance())
    add("osd-maintenance", osd.inMaintenance() ? "entered maintenance" : "left maintenance");
}

}  // namespace

HistoryEvent osdEvent(std::string kind, const OsdEntry& osd, std::string text) {
  return {std::move(kind), "osd." + std::to_string(osd.id.value), std::move(text), osd.host,
          osd.id};
}

// Without a subject, all clients share one limit of the history.
HistoryEvent clientEvent(std::string kind, const SessionInfo& client, const std::string& what) {
  return {.kind = std::move(kind),
          .text = "client " + std::to_string(client.id.value) + " (" + client.mount + " on " +
                  client.host + ") " + what,
          .host = client.host};
}

std::vector<HistoryEvent> osdChanges(const OsdEntries& before, const OsdEntries& after) {
  std::vector<HistoryEvent> events;
  for (const auto& [id, osd] : before)
    if (!after.contains(id)) events.push_back(osdChange("osd-remove", osd, "was removed"));
  for (const auto& [id, osd] : after) {
    if (const auto old = before.find(id); old != before.end())
      addOsdChanges(old->second, osd, events);
    else
      events.push_back(osdChange("osd-join", osd, "joined the cluster at " + osd.addr));
  }
  return events;
}

std::optional<HistoryEvent> commandEvent(schema::Mutation::Reader m, const ClusterMap& map) {
  using Kind = schema::Mutation::Which;
  const auto asAudited = [m] {
    const CommandFields fields = fieldsOf(m);
    return HistoryEvent{.kind = fields.op, .text = fields.detail};
  };
  switch (m.which()) {
    case Kind::POOL_CREATE:
    case Kind::POOL_SET:
    case Kind::POOL_REMOVE:
      return asAudited();
    case Kind::CONFIG_SET:
    case Kind::CONFIG_UNSET: {
      const auto change = m.isConfigSet() ? m.getConfigSet() : m.getConfigUnset();
      HistoryEvent event = asAudited();
      if (const OsdEntry* osd = map.osd(OsdId(change.getOsd())))
        return osdEvent(event.kind, *osd, event.text);
      event.host = change.getHost();
      return event;
    }
    case Kind::KEY_SET: {
      const ClientKey* key = map.keys.find(KeyId{m.getKeySet().getId()});
      if (key == nullptr) return std::nullopt;
      const KeyTerms terms = KeyTerms::read(m.getKeySet().getTerms());
      if (isExpired(*key) && key->terms == terms)
        return HistoryEvent{.kind = "key-expire", .text = "the key " + key->name + " expired"};
      return HistoryEvent{.kind = "key-set", .text = keyTermsText(key->name, terms)};
    }
    case Kind::REBALANCE_PAUSE:
      return HistoryEvent{.kind = "rebalance",
                          .text = m.getRebalancePause() ? "moves are paused" : "moves continue"};
    case Kind::MAP_FOUND:
      return HistoryEvent{.kind = "mds-restore",
                          .text = "the metadata is an older copy; later events are lost"};
    default:
      return std::nullopt;
  }
}

std::string alertEndText(const HistoryEvent& alert, const ClusterMap& map) {
  if (alert.osd && map.osd(alert.osd) == nullptr) return alert.subject + " no longer exists";
  if (alert.kind == "osd-down") return alert.subject + " is up again";
  if (alert.kind.starts_with("pool-") && !alert.subject.empty()) {
    const std::string pool = "pool " + alert.subject;
    const auto named = [&](const auto& entry) { return entry.second.name == alert.subject; };
    if (std::ranges::none_of(map.pools, named)) return pool + " no longer exists";
    if (alert.kind == "pool-degraded") return pool + " has its full redundancy again";
    if (alert.kind == "pool-unavailable") return pool + " is available";
  }
  // The remedy follows the semicolon.
  return "no longer reported: " + alert.text.substr(0, alert.text.find(';'));
}

}  // namespace cairn::mds
