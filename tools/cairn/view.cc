// `cairn view`: directories that show data as files.
#include "tools/cairn/view.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <iostream>
#include <nlohmann/json.hpp>

#include "client/views/views.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/cairn/path_walk.h"

namespace cairn::tools {

namespace {

constexpr const char* kMark = client::kViewMark.data();

struct ViewOptions {
  Target target;
  std::string kind, directory;
  bool deleteData = false, json = false;
};

bool isView(const std::string& directory) {
  return ::getxattr(directory.c_str(), kMark, nullptr, 0) > 0;
}

std::vector<std::string> collectionsOf(const std::string& directory) {
  std::vector<std::string> found;
  std::error_code error, gone;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error))
    if (!at->is_symlink(gone) && at->is_directory(gone) && isView(at->path()))
      found.push_back(at->path());
  return found;
}

// Removes the view if it is empty, and then returns true. rmdir(2) checks rights and protections
// first, so a view that only holds data can be removed after that data.
Result<bool> removeIfEmpty(const std::string& directory) {
  if (::rmdir(directory.c_str()) == 0) return true;
  if (errno == ENOTEMPTY) return false;
  return fail(errnoError(errno, quotedName(directory)));
}

// A damaged view cannot tell whether it is empty, but can be deleted. So only these errors count.
bool isRefusal(const Error& error) {
  constexpr Errc kRefusals[] = {Errc::kPermission,   Errc::kAccess,  Errc::kReadOnly,
                                Errc::kNotDirectory, Errc::kInvalid, Errc::kBusy};
  return std::ranges::count(kRefusals, error.code) != 0;
}

// Removing an attribute that does not exist needs the same rights as the deletion. Its only trace
// is a failure in the audit trail.
Result<void> checkMayDelete(const std::string& directory) {
  if (::removexattr(directory.c_str(), "user.cairn-probe") != 0)
    if (const Error error = errnoError(errno, quotedName(directory)); isRefusal(error))
      return fail(error);
  for (const std::string& path : collectionsOf(directory)) {
    if (struct statx st{}; ::statx(AT_FDCWD, path.c_str(), 0, 0, &st) == 0 &&
                           (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0)
      return fail(Errc::kBusy, quotedName(path) + ": another view is mounted here; unmount it");
    TRY(checkMayDelete(path));
  }
  return {};
}

// Each collection is a view of its own, so the kernel checks the right to delete each.
Result<void> deleteData(const std::string& directory) {
  for (const std::string& path : collectionsOf(directory)) {
    TRY(deleteData(path));
    TRY(removeIfEmpty(path));
  }
  // A view that is too damaged for a listing can still be deleted.
  const auto mark = [&directory](std::string_view value) {
    return ::setxattr(directory.c_str(), kMark, value.data(), value.size(), 0) == 0;
  };
  // A mount of an earlier release takes kDeleteView for a kind, and deletes on an empty value.
  if (!mark(client::kDeleteView) && (errno != EOPNOTSUPP || !mark("")))
    return fail(errnoError(errno, quotedName(directory)));
  return {};
}

Result<void> create(const ViewOptions& o) {
  const std::string& dir = o.directory;
  const bool made = ::mkdir(dir.c_str(), 0777) == 0;
  if (!made && errno != EEXIST) return fail(errnoError(errno, quotedName(dir)));
  auto done = [&]() -> Result<void> {
    TRY(mountedPath(dir));
    if (isView(dir)) return fail(Errc::kExists, dir + ": it is a view already");
    if (::setxattr(dir.c_str(), kMark, o.kind.data(), o.kind.size(), 0) != 0) {
      const int err = errno;
      if (err == ENOTEMPTY)
        return fail(Errc::kNotEmpty, dir +
                                         ": only an empty directory can become a view; name a "
                                         "new one");
      if (err == EPERM)
        return fail(Errc::kPermission,
                    dir +
                        ": not permitted; choose a directory that is not protected, write-once, "
                        "or sticky and owned by another user, on a mount without a user key");
      if (err == EOPNOTSUPP)
        return fail(Errc::kNotSupported,
                    dir + ": this mount has no views of the kind " + o.kind +
                        "; the current release has timeseries, documents and kv");
      return fail(errnoError(err, quotedName(dir)));
    }
    if (!isRawView(dir)) return {};
    ::removexattr(dir.c_str(), kMark);
    return fail(Errc::kNotSupported, dir +
                                         ": the mount or the metadata server is of a release "
                                         "without views, or mounted with -o noviews; update it "
                                         "and mount again");
  }();
  if (!done && made) ::rmdir(dir.c_str());
  return done;
}

Result<void> remove(const ViewOptions& o) {
  const std::string& dir = o.directory;
  struct stat st{};
  if (::stat(dir.c_str(), &st) != 0) return fail(errnoError(errno, quotedName(dir)));
  // rmdir(2) of a snapshot's top would remove the snapshot, with its data.
  if (isView(dir) && inSnapshot(InodeId(st.st_ino)))
    return fail(Errc::kReadOnly,
                quotedName(dir) + ": is in a snapshot; cairn snapshot rm removes a snapshot");
  if (::getxattr(dir.c_str(), kMark, nullptr, 0) < 0 && errno == EACCES)
    return fail(Errc::kAccess, quotedName(dir) +
                                   ": permission denied; run this as its owner, on a mount "
                                   "without a user key");
  if (!isView(dir))
    return fail(Errc::kInvalid, dir + ": not a view; `cairn view ls` lists the views");
  // Such a mount would store kDeleteView as the view's kind.
  if (isRawView(dir))
    return fail(Errc::kNotSupported, dir +
                                         ": this mount does not show views; remove the view on a "
                                         "mount of the current release without -o noviews");
  auto removed = removeIfEmpty(dir);
  if (!removed && (!o.deleteData || isRefusal(removed.error()))) return fail(removed.error());
  if (removed.value_or(false)) return {};
  if (!o.deleteData)
    return fail(Errc::kNotEmpty, dir + ": the view holds data; --delete removes it too");
  TRY(checkMayDelete(dir));
  TRY(deleteData(dir));
  removed = removeIfEmpty(dir);
  TRY(removed);
  if (*removed) return {};
  return fail(
      Errc::kNotEmpty,
      dir + ": the view and its data are gone; other files or snapshots keep the directory");
}

int report(const Result<void>& done) {
  if (!done) printError(done.error());
  return done ? 0 : 1;
}

// ---- ls ----

struct Found {
  std::string path, kind;
};

// Sends a request about an inode to the MDS, and returns the reply.
template <class Fill>
Task<Result<InMessage>> ask(MdsConnection& mds, Fill fill) {
  return mds.ask([fill](schema::MdsRequest::Builder b) { fill(b); });
}

std::string textOf(capnp::Data::Reader data) {
  return {reinterpret_cast<const char*>(data.begin()), data.size()};
}

// The root directory has an attribute for each view. Skips a view that was just removed.
Task<Result<void>> findViews(MdsConnection& mds, std::vector<Found>& out) {
  auto reply =
      co_await ask(mds, [](schema::MdsRequest::Builder b) { b.setListxattr(kRootInode.value); });
  CO_TRY(reply);
  const std::string names = textOf(reply->template body<schema::MdsReply>().getData());
  for (size_t at = 0; at < names.size();) {
    const std::string name = names.c_str() + at;
    at += name.size() + 1;
    if (!name.starts_with(client::kViewRecord)) continue;
    uint64_t ino = 0;
    std::from_chars(name.data() + client::kViewRecord.size(), name.data() + name.size(), ino);
    auto mark = co_await ask(mds, [=](schema::MdsRequest::Builder b) {
      auto x = b.initGetxattr();
      x.setIno(ino);
      x.setName({reinterpret_cast<const kj::byte*>(kMark), client::kViewMark.size()});
    });
    if (!mark && (mark.error().code == Errc::kStale || mark.error().code == Errc::kNoAttribute))
      continue;
    CO_TRY(mark);
    std::string kind = textOf(mark->template body<schema::MdsReply>().getData());
    auto path = co_await pathOfDirectory(mds, InodeId{ino});
    if (!path && (path.error().code == Errc::kStale || path.error().code == Errc::kNotFound))
      continue;
    CO_TRY(path);
    out.push_back({std::move(*path), kind.substr(0, kind.find(' '))});
  }
  co_return Result<void>{};
}

Task<Result<void>> listViews(Env& env, std::vector<Endpoint> servers, std::vector<Found>& out) {
  MdsConnection mds(env, std::move(servers));
  auto done = co_await findViews(mds, out);
  co_await mds.close();
  co_return done;
}

int list(const ViewOptions& o) {
  auto servers = o.target.endpoints();
  if (!servers) return report(fail(servers.error()));
  std::vector<Found> views;
  const int code = runInWorld(
      [&](Env& env, UringReactor&) { return listViews(env, *servers, views); }, o.target.keyFile());
  if (code != 0) return code;
  std::ranges::sort(views, {}, &Found::path);
  if (o.json) {
    auto all = nlohmann::json::array();
    for (const Found& v : views) {
      nlohmann::json one = {{"kind", v.kind}};
      setName(one, "path", v.path);
      all.push_back(std::move(one));
    }
    printJson(all);
    return 0;
  }
  for (const Found& v : views) std::cout << v.kind << "  " << shownName(v.path) << "\n";
  return 0;
}

}  // namespace

// A mount with views hides the mark from listxattr. Other mounts list it like any attribute.
bool isRawView(const std::string& directory) {
  if (!isView(directory)) return false;
  std::string names(XATTR_LIST_MAX, '\0');
  return ::listxattr(directory.c_str(), names.data(), names.size()) > 0 && names.contains(kMark);
}

void addViewCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<ViewOptions>();
  auto* view = app.add_subcommand("view", "Directories that show data as files");
  view->require_subcommand(1);

  auto* add = view->add_subcommand("create", "Make a directory that is a view");
  add->add_option("KIND", o->kind, "timeseries, documents or kv: see cairn-KIND(7)")->required();
  add->add_option("DIR", o->directory, "A new or empty directory on a mount")->required();
  add->callback([o, &exitCode] { exitCode = report(create(*o)); });

  auto* ls = view->add_subcommand("ls", "List the views of a cluster, by their path in it");
  addTargetOptions(*ls, o->target);
  ls->add_flag("--json", o->json, "Print JSON");
  ls->callback([o, &exitCode] { exitCode = list(*o); });

  auto* rm = view->add_subcommand("rm", "Remove a view with its directory");
  rm->add_option("DIR", o->directory, "Directory of the view, on a mount")->required();
  rm->add_flag("--delete", o->deleteData,
               "Remove the view even if it holds data; the data is lost");
  rm->callback([o, &exitCode] { exitCode = report(remove(*o)); });
}

}  // namespace cairn::tools
