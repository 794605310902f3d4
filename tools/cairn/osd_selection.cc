#include "tools/cairn/osd_selection.h"

#include <CLI/CLI.hpp>

#include "common/base/text.h"

namespace cairn::tools {

void addOsdSelection(CLI::App& command, OsdSelection& to) {
  auto* ids = command.add_option("ID", to.ids, "Numbers of the OSDs, from `cairn osd ls`");
  auto* host = command.add_option("--host", to.host, "All OSDs on this host")->type_name("NAME");
  auto* rack = command.add_option("--rack", to.rack, "All OSDs in this rack")->type_name("NAME");
  ids->excludes(host, rack);
  host->excludes(rack);
}

Result<std::vector<uint32_t>> selectedOsds(const OsdSelection& o, const ClusterMap& map) {
  for (uint32_t id : o.ids)
    if (map.osd(OsdId(id)) == nullptr)
      return fail(Errc::kNotFound,
                  "there is no osd." + std::to_string(id) + "; list the OSDs with: cairn osd ls");
  if (!o.ids.empty()) return o.ids;
  const bool byHost = !o.host.empty();
  const std::string& wanted = byHost ? o.host : o.rack;
  std::vector<uint32_t> ids;
  std::set<std::string> others;
  for (const auto& [id, osd] : map.osds) {
    const std::string& place = byHost ? osd.host : osd.rack;
    if (place == wanted) ids.push_back(id.value);
    if (!place.empty()) others.insert(place);
  }
  if (!ids.empty()) return ids;
  std::string text = std::string("no OSD is ") + (byHost ? "on the host " : "in the rack ") +
                     quotedName(wanted) + "; the OSDs name " + (others.empty() ? "none" : "these:");
  for (const std::string& place : others) text += " " + quotedName(place);
  return fail(Errc::kNotFound, text);
}

}  // namespace cairn::tools
