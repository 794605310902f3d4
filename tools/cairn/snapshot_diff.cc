#include "tools/cairn/snapshot_diff.h"

#include <sys/stat.h>

#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/output.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools {
namespace {

// Returns no id if the name does not exist.
Task<Result<InodeId>> inodeNamed(MdsConnection& mds, InodeId dir, const std::string& name) {
  if (name.empty() || name == "." || name == ".." || name.contains('/')) co_return InodeId();
  auto found = co_await lookUp(mds, dir, name);
  if (!found && found.error().code == Errc::kNotFound) co_return InodeId();
  CO_TRY(found);
  co_return InodeId(found->body<schema::MdsReply>().getEntry().getAttr().getIno());
}

// Returns DIR/.snap/NAME for each name, followed by DIR if there is only one name.
Task<Result<std::vector<InodeId>>> statesToCompare(MdsConnection& mds, const DiffRequest& request) {
  const std::string path = quotedName(request.path);
  if (inSnapshot(request.dir))
    co_return fail(Errc::kInvalid,
                   path + " lies in a snapshot or a view; name a directory above it");
  auto dir = co_await lookUp(mds, request.dir, ".");
  CO_TRY(dir);
  if (!request.file.empty() && dir->body<schema::MdsReply>().getEntry().getAttr().getView())
    co_return fail(Errc::kInvalid, path + " lies in a view; name the view's directory");
  std::vector<InodeId> states;
  for (const std::string& name : request.names) {
    auto state = co_await inodeNamed(mds, inView(kListView, request.dir), name);
    CO_TRY(state);
    if (!*state)
      co_return fail(Errc::kNotFound,
                     path + " is in no snapshot " + quotedName(name) + "; see: cairn snapshot ls");
    states.push_back(*state);
  }
  if (states.size() == 1) states.push_back(request.dir);
  bool exists = request.file.empty();
  for (size_t i = 0; i < states.size(); ++i) {
    auto file = co_await inodeNamed(mds, states[i], request.file);
    CO_TRY(file);
    if (*file)
      exists = true;
    else if (viewOf(states[i]) == kListView)
      co_return fail(Errc::kInvalid, "the snapshot " + quotedName(request.names[i]) +
                                         " holds only single files, and not " + path +
                                         "; name one of those files");
  }
  if (!exists)
    co_return fail(Errc::kNotFound, path + " exists in neither of the two states; check the path");
  co_return states;
}

nlohmann::json changeJson(const TreeChange& change) {
  constexpr const char* kWords[] = {"removed", "added", "renamed", "modified"};
  nlohmann::json j;
  j["change"] = kWords[std::to_underlying(change.kind)];
  j["type"] = S_ISREG(change.mode)   ? "file"
              : S_ISDIR(change.mode) ? "directory"
              : S_ISLNK(change.mode) ? "symlink"
                                     : "other";
  setName(j, "path", change.path);
  if (!change.from.empty()) setName(j, "from", change.from);
  if (!change.fields.empty()) j["fields"] = change.fields;
  return j;
}

void printChange(const TreeChange& change) {
  const char* slash = S_ISDIR(change.mode) ? "/" : "";
  std::cout << "-+RM"[std::to_underlying(change.kind)] << ' ';
  if (!change.from.empty()) std::cout << shownName(change.from + slash) << " -> ";
  std::cout << shownName(change.path + slash) << '\n';
}

}  // namespace

Task<Result<void>> printSnapshotDiff(MdsConnection& mds, DiffRequest request) {
  auto states = co_await statesToCompare(mds, request);
  CO_TRY(states);
  auto changes = co_await compareTrees(mds, states->front(), states->back(), request.file);
  if (!changes && changes.error().code == Errc::kNotSupported)
    changes.error().message = "the metadata server cannot compare snapshots: update cairn-mds";
  if (!changes && changes.error().code == Errc::kStale)
    changes.error().message =
        quotedName(request.path) +
        " or its snapshot was removed during the comparison; see: cairn snapshot ls";
  CO_TRY(changes);
  if (request.json) {
    nlohmann::json all = nlohmann::json::array();
    for (const TreeChange& change : *changes) all.push_back(changeJson(change));
    printJson(all);
  } else {
    for (const TreeChange& change : *changes) printChange(change);
  }
  co_return {};
}

}  // namespace cairn::tools
