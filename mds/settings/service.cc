#include "mds/settings/service.h"

#include <algorithm>

#include "common/cluster/device_class.h"
#include "common/logging/log.h"

namespace cairn::mds {
namespace {

constexpr size_t kDaemonsPerConfigPage = 256;

struct DaemonSettings {
  std::string name;
  bool up = false;
  const UsedSettings* used = nullptr;  // null: not heard yet

  void write(schema::ConfigReport::Daemon::Builder out) const {
    out.setName(name);
    if (!up) return out.setState("down");
    if (used == nullptr) return out.setState("not heard");
    out.setState(used->empty() ? "too old" : "up");
    writeUsedSettings(*used, out.initSettings());
  }
};

void writeSettingValues(const SettingValues& values, schema::MapReply::Builder reply) {
  auto list = reply.initSettings(static_cast<uint32_t>(values.size()));
  for (uint32_t i = 0; const auto& [name, value] : values) {
    list[i].setName(name);
    list[i++].setValue(value);
  }
}

}  // namespace

Result<void> checkConfigSet(schema::ConfigChange::Reader change) {
  const std::string name = change.getName();
  TRY(checkLiveValue(name, change.getValue()));
  const SettingScope scope = SettingScope::read(change);
  const int scopes = (scope.osd ? 1 : 0) + !scope.host.empty() + !scope.deviceClass.empty();
  if (scopes > 1) return fail(Errc::kInvalid, "give only one of --osd, --host and --class");
  if (name.starts_with("client.") && scopes != 0 && scope.host.empty())
    return fail(Errc::kInvalid, name + ": applies to mounts; choose them with --host");
  if (scopes != 0 && name.starts_with("mds."))
    return fail(Errc::kInvalid,
                name + ": applies to all metadata servers; omit --osd, --host and --class");
  if (!scope.deviceClass.empty() && !classNamed(scope.deviceClass))
    return fail(Errc::kInvalid, scope.deviceClass + ": no such class; use ssd, hdd or cloud");
  return {};
}

void SettingsService::reload() {
  if (auto stored = state_.settings())
    stored_ = std::move(*stored);
  else
    env_.log.error("the stored settings cannot be read", {{"reason", stored.error().text()}});
  if (own_ == nullptr) return;
  own_->adopt(valuesForMds(stored_));
  use_(own_->current());
}

Task<void> SettingsService::removeLapsed() {
  std::erase_if(heard_, [this](const auto& h) { return state_.map().osd(h.first) == nullptr; });
  const StoredSettings all = stored_;  // each command reloads stored_
  for (const StoredSetting& setting : all) {
    if (!setting.lapsed(state_.map(), env_.reactor.wallNow())) continue;
    Draft draft;
    auto change = draft.mutation().initConfigUnset();
    setting.write(change);
    change.setLapsed(true);
    (void)co_await proposer_.propose(std::move(draft));  // after a failure the next call repeats it
  }
}

void SettingsService::heartbeat(schema::Heartbeat::Reader beat, schema::MapReply::Builder reply) {
  const OsdEntry* osd = state_.map().osd(OsdId(beat.getOsd()));
  if (osd == nullptr) return;
  heard_[osd->id] = readUsedSettings(beat.getSettings());
  if (beat.hasSettings()) writeSettingValues(valuesForOsd(stored_, *osd), reply);
}

void SettingsService::tellClient(SessionId session, schema::MapReply::Builder reply) const {
  if (const SessionInfo* client = stored_.empty() ? nullptr : state_.session(session))
    writeSettingValues(valuesForMount(stored_, client->host), reply);
}

void SettingsService::writeStored(schema::ConfigReport::Builder reply) const {
  auto list = reply.initStored(static_cast<uint32_t>(stored_.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    stored_[i].write(list[i]);
    if (stored_[i].endsNs == 0) continue;
    const Duration left(stored_[i].endsNs - env_.reactor.wallNow());
    list[i].setForSec(static_cast<uint32_t>(std::clamp<int64_t>(left / 1s, 1, UINT32_MAX)));
  }
}

OutMessage SettingsService::report(OsdId from, uint32_t self, const GroupStatus& group) const {
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initConfig();
  const UsedSettings own = own_ != nullptr ? own_->used() : UsedSettings();
  std::vector<DaemonSettings> daemons;
  if (!from) {
    writeStored(reply);
    daemons.push_back({"mds." + std::to_string(self), true, &own});
    for (const MemberStatus& m : group.followers)
      daemons.push_back(
          {"mds." + std::to_string(m.id), !m.down, m.settings.empty() ? nullptr : &m.settings});
  }
  const auto& osds = state_.map().osds;
  auto osd = osds.lower_bound(from);
  for (; osd != osds.end() && daemons.size() < kDaemonsPerConfigPage; ++osd) {
    const auto heard = heard_.find(osd->first);
    daemons.push_back({"osd." + std::to_string(osd->first.value), osd->second.up,
                       heard == heard_.end() ? nullptr : &heard->second});
  }
  if (osd != osds.end()) reply.setNext(osd->first.value);
  auto list = reply.initDaemons(static_cast<uint32_t>(daemons.size()));
  for (uint32_t i = 0; i < list.size(); ++i) daemons[i].write(list[i]);
  return out;
}

}  // namespace cairn::mds
