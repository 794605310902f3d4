#include "tools/cairn/completion/values.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>
#include <ranges>

#include "client/options/option_table.h"
#include "common/base/reserved_names.h"
#include "common/config/config.h"
#include "tools/cairn/spawn.h"

namespace cairn::tools::completion {

namespace {

using Candidates = std::vector<Candidate>;

// An argument whose values are in the output of `cairn LISTER ls --json`.
struct Listed {
  std::string_view lister;
  const char* field;
  const char* description;     // another field; "": none
  std::string_view arguments;  // "COMMAND ARGUMENT", or an option of any command; separated by ","
};
constexpr Listed kLists[] = {
    {"pool", "name", "redundancy",
     "--pool,pool show NAME,pool set NAME,pool rm NAME,pool migrate OLD,pool migrate NEW"},
    {"volume", "name", "pool",
     "volume clone SOURCE,volume diff SOURCE,volume backup SOURCE,volume resize NAME,"
     "volume rm NAME,volume export NAME,volume unexport NAME,volume iscsi NAME,volume map NAME,"
     "volume unmap NAME"},
    {"osd", "id", "host",
     "--osd,--without-osd,osd out ID,osd in ID,osd reweight ID,osd rm ID,osd grow ID,"
     "osd rebuild ID,osd maintenance begin ID,osd maintenance end ID"},
    {"osd", "host", "", "--host,--without-host"},
    {"osd", "rack", "", "--rack,--without-rack"},
    {"mds", "id", "addr", "mds rm ID"},
    {"client", "id", "host", "--client,client evict ID"},
    {"key", "name", "role", "key set NAME,key revoke NAME,key export NAME"},
};
constexpr std::string_view kSnapshotNames =
    "snapshot rm NAME,snapshot lock NAME,snapshot unlock NAME,snapshot diff NAME,"
    "snapshot rollback NAME";
constexpr std::string_view kSnapshotPaths =  // DIR@NAME
    "snapshot send SNAPSHOT,snapshot clone SNAPSHOT,proof create TREE";
constexpr std::string_view kVolumeSources =  // VOLUME@SNAPSHOT
    "volume clone SOURCE,volume diff SOURCE,volume backup SOURCE";

Candidates split(std::string_view list, char separator) {
  Candidates parts;
  for (const auto part : std::views::split(list, separator))
    parts.push_back({{part.begin(), part.end()}});
  return parts;
}

bool among(const std::string& name, std::string_view list) {
  return std::ranges::count(split(list, ','), name, &Candidate::text) != 0;
}

bool isAt(const Cursor& cursor, std::string_view arguments) {
  const std::string name = cursor.argument->get_name();
  return among(name, arguments) || among(cursor.path + " " + name, arguments);
}

std::string textOf(const nlohmann::json& row, const char* field) {
  const auto value = row.find(field);
  if (value == row.end() || value->is_null()) return {};
  return value->is_string() ? value->get<std::string>() : value->dump();
}

// Asks the cluster that the command itself would use.
Candidates ask(const Cursor& cursor, const Listed& what, const std::string& path = {}) {
  std::vector<std::string> argv{"/proc/self/exe", std::string(what.lister), "ls", "--json"};
  for (const auto& [name, value] : cursor.given)
    if (among(name, "--data,--cluster,--key")) argv.insert(argv.end(), {name, atHome(value)});
  if (!path.empty()) argv.insert(argv.end(), {"--", atHome(path)});
  const auto rows = nlohmann::json::parse(outputWithin(2s, argv), nullptr, false);
  Candidates found;
  if (!rows.is_array()) return found;
  for (const auto& row : rows) {
    std::string text = textOf(row, what.field);
    // The text of a name that is not UTF-8 is inexact.
    if (row.contains(std::string(what.field) + "_base64")) continue;
    if (what.lister == "key" && textOf(row, "role") == "cluster") continue;  // has no name
    found.push_back({std::move(text), textOf(row, what.description)});
  }
  return found;
}

Candidates snapshotsOf(const Cursor& cursor, const std::string& path) {
  return path.empty() ? Candidates{} : ask(cursor, {"snapshot", "name", "time", {}}, path);
}

// Needs no mount, as the commands for volumes need none.
Candidates snapshotsOfVolume(const Cursor& cursor, const std::string& volume) {
  const std::string directory = std::string("/") + kVolumesName;
  Candidates found = ask(cursor, {"snapshot", "name", "dir", {}});
  std::erase_if(found, [&](const Candidate& snapshot) {
    const std::string& of = snapshot.description;
    return of != "/" && of != directory && of != directory + "/" + volume;
  });
  return found;
}

// Completes OWNER@SNAPSHOT. The default name of a snapshot begins with a further @.
Candidates afterAt(Cursor& cursor, Candidates (*snapshots)(const Cursor&, const std::string&)) {
  std::string owner = cursor.advance("@");
  if (!owner.ends_with('@')) return snapshots(cursor, owner);
  owner.pop_back();
  Candidates rests;
  for (const auto& [name, description] : snapshots(cursor, owner))
    if (name.starts_with('@')) rests.push_back({name.substr(1), description});
  return rests;
}

Candidates liveSettings() {
  Candidates found;
  for (const auto table : {mdsSettings(), osdSettings(), clientSettings()})
    for (const Setting& s : table)
      if (!s.needsRestart) found.push_back({std::string(s.name), std::string(s.description)});
  return found;
}

Candidates mountOptions() {
  using enum client::MountOption::Effect;
  Candidates found;
  for (const auto& row : client::option_table::kRows) {
    if (row.effect == kNone || row.effect == kEcho) continue;
    client::forEachName(row, [&](auto name, bool) { found.push_back({std::string(name)}); });
  }
  for (const Setting& s : clientSettings())
    found.push_back({std::string(s.name.substr(s.name.find('.') + 1)) + "="});
  return found;
}

// By the words that --help shows for the value, such as "DIR" or "CLASS:{ssd,hdd}".
Offer byType(Cursor& cursor) {
  const CLI::Option& argument = *cursor.argument;
  std::string type = argument.get_type_name();
  if (const size_t open = type.find(":{"); open != std::string::npos) {
    if (type.contains(",...")) cursor.advance(",");
    return {.candidates = split(type.substr(open + 2, type.find('}') - open - 2), ',')};
  }
  type = argument.get_positional() ? argument.get_name() : type.substr(0, type.find(':'));
  // A snapshot can be that of a single file.
  if (among(type, "DIR,NEWDIR,MOUNT"))
    return {cursor.path.starts_with("snapshot") ? "files" : "dirs"};
  if (among(type, "FILE,PATH,SOURCE,TARGET,MANIFEST,SNAPSHOT,TREE")) return {"files"};
  return {};
}

}  // namespace

Offer valuesAt(Cursor& cursor) {
  if (isAt(cursor, "volume export NAME,volume unexport NAME,volume unmap NAME") &&
      cursor.typed.contains('/'))
    return {"files"};
  if (isAt(cursor, kVolumeSources) && cursor.typed.contains('@'))
    return {.candidates = afterAt(cursor, snapshotsOfVolume)};
  if (isAt(cursor, "volume diff --since")) {
    const std::string& source = cursor.given["SOURCE"];
    return {.candidates = snapshotsOfVolume(cursor, source.substr(0, source.find('@')))};
  }
  for (const Listed& list : kLists) {
    if (!isAt(cursor, list.arguments)) continue;
    if (cursor.argument->get_delimiter() == ',') cursor.advance(",");
    return {.candidates = ask(cursor, list)};
  }
  if (isAt(cursor, kSnapshotNames)) return {.candidates = snapshotsOf(cursor, cursor.given["DIR"])};
  if (isAt(cursor, kSnapshotPaths) && cursor.typed.contains('@')) {
    const size_t at = cursor.typed.rfind('@');
    if (cursor.typed.find('/', at) == std::string::npos)
      return {.candidates = afterAt(cursor, snapshotsOf)};
  }
  if (isAt(cursor, "snapshot send --since")) {
    const std::string& sent = cursor.given["SNAPSHOT"];
    return {.candidates = snapshotsOf(cursor, sent.substr(0, sent.rfind('@')))};
  }
  if (isAt(cursor, "config set KEY,config unset KEY,config show KEY"))
    return {.candidates = liveSettings()};
  if (isAt(cursor, "view create KIND"))
    return {.candidates = split("documents,kv,timeseries", ',')};
  if (isAt(cursor, "mount -o")) {
    cursor.advance(",");
    if (!cursor.typed.contains('=')) return {.candidates = mountOptions()};
    return {};
  }
  return byType(cursor);
}

}  // namespace cairn::tools::completion
