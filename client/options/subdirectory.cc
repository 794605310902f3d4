#include "client/options/subdirectory.h"

#include "common/base/text.h"

namespace cairn::client {

std::string takeSubdirectory(std::string& source) {
  const size_t colon = source.find(":/");
  if (colon == std::string::npos) return {};
  std::string path = source.substr(colon + 1);
  source.resize(colon);
  return path;
}

Task<Result<InodeId>> findTop(Filesystem& fs, std::filesystem::path path) {
  InodeId top = fs.root();
  for (const auto& name : path.lexically_normal().relative_path()) {
    if (name.empty()) continue;
    auto found = co_await fs.lookup(top, name);
    if (!found && found.error().code != Errc::kNotFound) co_return fail(found.error());
    if (!found || !S_ISDIR(found->mode))
      co_return fail(Errc::kNotFound, quotedName(path.string()) + ": " + quotedName(name.string()) +
                                          (found ? " is not a directory" : " does not exist") +
                                          "; give the path of a directory, starting from " +
                                          (fs.root() == kRootInode ? "the root of the filesystem"
                                                                   : "the directory of this key"));
    top = found->ino;
  }
  co_return top;
}

}  // namespace cairn::client
