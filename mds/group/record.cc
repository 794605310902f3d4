#include "mds/group/record.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "common/net/network.h"

namespace cairn::mds {
namespace {
constexpr int kRecordFormat = 1;
}  // namespace

std::string GroupMember::label() const {
  return "mds." + std::to_string(id) + " at " + addr;
}

const GroupMember* GroupRecord::withToken(uint64_t token) const {
  auto it = std::ranges::find(members, token, &GroupMember::token);
  return it == members.end() ? nullptr : &*it;
}

GroupMember* GroupRecord::withToken(uint64_t token) {
  return const_cast<GroupMember*>(std::as_const(*this).withToken(token));
}

const GroupMember* GroupRecord::withId(uint32_t id) const {
  auto it = std::ranges::find(members, id, &GroupMember::id);
  return it == members.end() ? nullptr : &*it;
}

bool GroupRecord::isInSync(uint64_t token) const {
  const GroupMember* member = withToken(token);
  return member != nullptr && member->inSync;
}

size_t GroupRecord::inSyncCount() const {
  return static_cast<size_t>(std::ranges::count_if(members, &GroupMember::inSync));
}

void GroupRecord::takeOut(uint32_t id) {
  const size_t fewest = members.size() >= 3 ? 2 : 1;
  for (GroupMember& member : members)
    if (member.id == id && id != leader && inSyncCount() > fewest) member.inSync = false;
}

std::string GroupRecord::encode() const {
  nlohmann::json j = {{"format", kRecordFormat},
                      {"cluster", {cluster.hi, cluster.lo}},
                      {"group", group},
                      {"serial", serial},
                      {"epoch", epoch},
                      {"leader", leader},
                      {"next_id", nextId},
                      {"timeout_ms", timing.timeout / 1ms},
                      {"osd_lease_ms", timing.osdLease / 1ms},
                      {"client_lease_ms", timing.clientLease / 1ms}};
  for (const GroupMember& m : members)
    j["members"].push_back(
        {{"id", m.id}, {"token", m.token}, {"addr", m.addr}, {"in_sync", m.inSync}});
  return j.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

Result<GroupRecord> GroupRecord::decode(std::string_view text) try {
  const auto j = nlohmann::json::parse(text);
  if (j.at("format") != kRecordFormat)
    return fail(Errc::kVersion, "the group's record has a newer format; update cairn-mds");
  const auto duration = [&](const char* key) { return j.at(key).get<uint32_t>() * 1ms; };
  GroupRecord r;
  r.cluster = {j.at("cluster").at(0), j.at("cluster").at(1)};
  r.group = j.at("group");
  r.serial = j.at("serial");
  r.epoch = j.at("epoch");
  r.leader = j.at("leader");
  r.nextId = j.at("next_id");
  r.timing = {duration("timeout_ms"), duration("osd_lease_ms"), duration("client_lease_ms")};
  for (const auto& m : j.at("members"))
    r.members.push_back({m.at("id"), m.at("token"), m.at("addr"), m.at("in_sync")});
  const bool addressed = std::ranges::all_of(
      r.members, [](const GroupMember& m) { return parseEndpoint(m.addr).has_value(); });
  if (!addressed || r.withId(r.leader) == nullptr || r.timing.timeout == Duration::zero())
    return fail(Errc::kCorrupt, "the group's record is inconsistent");
  return r;
} catch (const nlohmann::json::exception&) {
  return fail(Errc::kCorrupt, "this is not the record of a group of metadata servers");
}

}  // namespace cairn::mds
