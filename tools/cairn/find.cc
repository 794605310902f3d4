#include "tools/cairn/find.h"

#include <CLI/CLI.hpp>

#include "common/config/config.h"
#include "tools/cairn/find/search.h"
#include "tools/cairn/parsed_option.h"
#include "tools/cairn/quota_owners.h"

namespace cairn::tools::finder {
namespace {

template <class T>
CLI::Option* addRepeated(CLI::App& c, const char* name, const char* type, std::vector<T>& to,
                         const char* help) {
  const auto refuseEmpty = [](const std::string& text) {
    return text.empty() ? "the value is empty" : "";
  };
  return c.add_option(name, to, help)->type_name(type)->allow_extra_args(false)->check(refuseEmpty);
}

void addChunkConditions(CLI::App& c, ChunkConditions& o) {
  addRepeated(c, "--osd", "ID", o.on.ids, "With data on this OSD")->delimiter(',');
  addRepeated(c, "--host", "NAME", o.on.hosts, "With data on this host")->delimiter(',');
  addRepeated(c, "--pool", "NAME", o.pools, "With data in this pool")->delimiter(',');
  c.add_flag("--degraded", o.degraded, "With data that has too few copies or shards");
  c.add_flag("--unavailable", o.unavailable, "With data that cannot be read");
  addRepeated(c, "--without-osd", "ID", o.without.ids,
              "Unavailable (or --degraded) if this OSD failed too")
      ->delimiter(',');
  addRepeated(c, "--without-host", "NAME", o.without.hosts, "Likewise for all OSDs of this host")
      ->delimiter(',');
  addRepeated(c, "--without-rack", "NAME", o.without.racks, "Likewise for all OSDs of this rack")
      ->delimiter(',');
}

void addInodeConditions(CLI::App& c, FindOptions& o) {
  addRepeated(c, "--name", "PATTERN", o.names, "With a name that matches this shell pattern");
  c.add_option("--type", o.type, "Of this type, as in find(1)")
      ->check(CLI::IsMember({"f", "d", "l", "p", "s", "b", "c"}));
  addParsed(c, "--min-size", "SIZE", o.minBytes, parseBytes, "Of at least this size");
  addParsed(c, "--max-size", "SIZE", o.maxBytes, parseBytes, "Of at most this size");
  addParsed(c, "--min-age", "TIME", o.minAgeSec, parseSeconds, "Not modified within this time");
  addParsed(c, "--max-age", "TIME", o.maxAgeSec, parseSeconds, "Modified within this time");
  const auto idOf = [](QuotaOwner::Kind kind) {
    return [kind](const std::string& text) -> Result<uint32_t> {
      auto owner = quota::parseOwner(kind, text);
      TRY(owner);
      return owner->id;
    };
  };
  addParsed(c, "--user", "USER", o.uid, idOf(QuotaOwner::Kind::kUser), "Owned by this user");
  addParsed(c, "--group", "GROUP", o.gid, idOf(QuotaOwner::Kind::kGroup), "Owned by this group");
}

}  // namespace

void addCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("find", "List files by the place and the health of their data");
  auto o = std::make_shared<FindOptions>();
  auto target = std::make_shared<Target>();
  c->add_option("PATH", o->paths, "Directories or files on a mount")->required();
  addChunkConditions(*c, o->chunks);
  addInodeConditions(*c, *o);
  auto* json = c->add_flag("--json", o->json, "Print one JSON object a line");
  auto* summary = c->add_flag("--summary", o->summary, "Print only the count and the total size");
  c->add_flag("--print0", o->print0, "End each path with a NUL byte")->excludes(json, summary);
  c->add_option("--key", target->key, "A client key, or the cluster's key")->type_name("FILE");
  c->callback([o, target, &exitCode] {
    if (!o->chunks.without.empty() && !o->chunks.degraded) o->chunks.unavailable = true;
    exitCode =
        runInWorld([&](Env& env, UringReactor&) { return findFiles(env, *o); }, target->keyFile());
  });
}

}  // namespace cairn::tools::finder
