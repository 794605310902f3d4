#include "tools/cairn/osd_share.h"

#include <CLI/CLI.hpp>

#include "tools/cairn/cluster_view.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/osd_selection.h"
#include "tools/cairn/plan.h"

namespace cairn::tools {
namespace {

struct ShareChange {
  Target target;
  OsdSelection osds;
  std::optional<bool> in;  // without it, the weight changes
  std::string weightText;
  uint32_t weight = 0;
  bool dryRun = false;

  void write(uint32_t id, schema::OsdSet::Builder set) const {
    set.setId(id);
    set.setSetIn(in.has_value());
    set.setIn(in.value_or(false));
    set.setSetWeight(!in);
    set.setWeight(weight);
  }
};

// A weight of 1 corresponds to an OSD of 1 TiB.
Result<uint32_t> parseWeight(const std::string& text) {
  if (text == "auto") return 0;
  char* end = nullptr;
  const double value = std::strtod(text.c_str(), &end);
  constexpr double kOne = 65536;
  if (end == text.c_str() || *end != '\0' || !(value * kOne >= 1) || value > kOne - 1)
    return fail(Errc::kInvalid,
                "a weight is a number from 0.00002 to 65535, 1 for 1 TiB, or "
                "'auto' for the size of the OSD: not '" +
                    text + "'");
  return static_cast<uint32_t>(value * kOne);
}

// Says whether the data of an OSD that is out can move. The MDS judges that (mds/server/status.cc).
void printOut(const ClusterView& v, const std::string& osd) {
  bool moves = true;
  for (const std::string& problem : v.problems) {
    if (!problem.starts_with(osd + " is out, but")) continue;
    step(problem);
    moves = false;
  }
  if (moves)
    printMoves(v, osd + " is out",
               ": its data moves to other OSDs, and it serves until the move is done; watch "
               "with: cairn status --watch");
}

void printShareChange(const ShareChange& o, const ClusterView& v, uint32_t id) {
  const std::string osd = "osd." + std::to_string(id);
  if (!o.in)
    printMoves(v,
               osd + (o.weight == 0 ? " is weighted by its size" : " has weight " + o.weightText),
               "; data moves accordingly");
  else if (*o.in)
    printMoves(v, osd + " is in",
               ": its share of the data moves to it; watch with: cairn status --watch");
  else
    printOut(v, osd);
}

Result<void> planShares(const ShareChange& o, const ClusterMap& map, schema::Plan::Builder plan) {
  const auto ids = selectedOsds(o.osds, map);
  TRY(ids);
  auto osds = plan.initOsds(static_cast<uint32_t>(ids->size()));
  for (uint32_t i = 0; i < osds.size(); ++i) o.write((*ids)[i], osds[i]);
  return {};
}

// True if restored metadata waits for the maps of the OSDs (mds/server/map_search.h).
bool searchesMap(const ClusterView& v) {
  return !v.problems.empty() && v.problems.front().starts_with("the metadata was restored");
}

// During that search, `out` only ends the wait for an OSD, which the restored map may lack.
Task<Result<void>> applyShares(MdsConnection& mds, const ShareChange& o,
                               std::vector<uint32_t>& done) {
  const auto view = co_await fetchView(mds);
  CO_TRY(view);
  const bool skips = o.in == false && searchesMap(*view);
  Result<std::vector<uint32_t>> ids = o.osds.ids;
  if (!skips || ids->empty()) ids = selectedOsds(o.osds, view->map);
  CO_TRY(ids);
  for (uint32_t id : *ids) {
    const auto reply = co_await mds.ask(
        [&](schema::MdsRequest::Builder b) { o.write(id, b.initMutate().initOsdSet()); });
    CO_TRY(reply);
    if (skips)
      step("the restored metadata no longer waits for osd." + std::to_string(id) +
           "; repeat this command when files can be read, so that its data is replaced");
    else
      done.push_back(id);
  }
  co_return Result<void>{};
}

int changeShares(const ShareChange& o) {
  if (o.osds.empty()) throw CLI::RequiredError("ID, --host or --rack");
  if (o.dryRun) return showPlan(o.target, std::bind_front(planShares, std::cref(o)));
  std::vector<uint32_t> done;
  const int code =
      runWithMds(o.target, [&](MdsConnection& mds) { return applyShares(mds, o, done); });
  if (done.empty()) return code;
  const ClusterView view = viewAfterChange(o.target);
  for (uint32_t id : done) printShareChange(o, view, id);
  warnIfMovesDoNotFit(o.target);
  return code;
}

int reweight(ShareChange o) {
  const auto weight = parseWeight(o.weightText);
  if (!weight) {
    printError(weight.error());
    return 2;
  }
  o.weight = *weight;
  return changeShares(o);
}

}  // namespace

void addOsdShareCommands(CLI::App& osd, int& exitCode) {
  const auto add = [&](const char* name, std::optional<bool> in, const char* help) {
    auto* c = osd.add_subcommand(name, help);
    auto o = std::make_shared<ShareChange>();
    o->in = in;
    addTargetOptions(*c, o->target);
    addDryRunFlag(*c, o->dryRun);
    if (in) {
      addOsdSelection(*c, o->osds);
    } else {
      c->add_option("ID", o->osds.ids.emplace_back(), "Number of the OSD, from `cairn osd ls`")
          ->required();
      c->add_option("WEIGHT", o->weightText, "1 for 1 TiB, or auto: by its size")->required();
    }
    c->callback([o, &exitCode] { exitCode = o->in ? changeShares(*o) : reweight(*o); });
  };
  add("out", false, "Move the data of OSDs to other OSDs; they serve until the move is done");
  add("in", true, "Give OSDs their share of the data (again)");
  add("reweight", std::nullopt, "Set an OSD's share of the data");
}

}  // namespace cairn::tools
