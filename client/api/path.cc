#include "client/api/path.h"

#include <sys/stat.h>

#include <cerrno>
#include <climits>

#include "common/base/ids.h"
#include "common/base/units.h"

namespace cairn::api {
namespace {

constexpr int kMaxSymlinks = 40;  // as in Linux

bool follows(Follow follow, bool slash) {
  return follow == Follow::kAlways || follow == (slash ? Follow::kIfSlash : Follow::kUnlessSlash);
}

// Removes the first component from `path`, with the slashes before it.
std::string takeComponent(std::string& path) {
  path.erase(0, path.find_first_not_of('/'));
  std::string name = path.substr(0, path.find('/'));
  path.erase(0, name.size());
  return name;
}

// Sets place.attr to what place.name means in the innermost directory.
Task<Outcome<>> step(Context& c, Place& place) {
  if (!place.named()) {
    if (place.name == ".." && place.directories.size() > 1) place.directories.pop_back();
    place.attr = place.directories.back();
    co_return {};
  }
  CO_TRY(refuseView(place.directories.back()));
  if (place.name.size() > kMaxNameBytes) co_return refuse(ENAMETOOLONG);
  place.attr.reset();
  auto found = co_await c.fs->lookup(place.parent(), place.name);
  if (!found && found.error().code == Errc::kNotFound) co_return {};
  CO_TRY(found);
  place.attr = *found;
  co_return {};
}

}  // namespace

Task<Outcome<Place>> locate(Context& c, const char* path, Follow follow) {
  if (path == nullptr) co_return refuse(EFAULT, "the path is NULL");
  std::string rest = path;
  if (rest.empty()) co_return refuse(ENOENT, "the path is empty");
  if (rest.size() >= PATH_MAX) co_return refuse(ENAMETOOLONG);
  auto root = co_await c.fs->getattr(c.root);
  CO_TRY(root);
  Place place;
  place.directories.push_back(*root);
  for (int links = 0;;) {
    place.name = takeComponent(rest);
    place.slash = !rest.empty();
    const bool last = rest.find_first_not_of('/') == std::string::npos;
    CO_TRY(co_await step(c, place));
    if (place.attr && S_ISLNK(place.attr->mode) && (!last || follows(follow, place.slash))) {
      if (++links > kMaxSymlinks) co_return refuse(ELOOP);
      auto target = co_await c.fs->readlink(place.attr->ino);
      CO_TRY(target);
      if (target->starts_with('/')) place.directories.resize(1);
      rest.insert(0, *target);
    } else if (last) {
      co_return place;
    } else if (place.named()) {
      CO_TRY(existing(place));
      place.directories.push_back(*place.attr);
    }
  }
}

Outcome<client::Attr> existing(const Place& place) {
  if (!place.attr) return refuse(ENOENT, '"' + place.name + "\" does not exist");
  if (place.slash && !S_ISDIR(place.attr->mode))
    return refuse(ENOTDIR, '"' + place.name + "\" is not a directory");
  return *place.attr;
}

Task<Outcome<client::Attr>> resolve(Context& c, const char* path, Follow follow) {
  auto place = co_await locate(c, path, follow);
  CO_TRY(place);
  co_return existing(*place);
}

Outcome<> refuseView(const client::Attr& attr) {
  if (attr.view) return refuse(EOPNOTSUPP, "the directory is a view; use a mount or cairn-gateway");
  return {};
}

}  // namespace cairn::api
