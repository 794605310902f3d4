#include "client/fuse/mount_table.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "client/options/subdirectory.h"

namespace cairn::client {

namespace {

// A blank, a tab, a line feed and a backslash are written as \ooo.
std::string unescaped(const std::string& text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 3 < text.size()) {
      out +=
          static_cast<char>((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 + text[i + 3] - '0');
      i += 3;
    } else {
      out += text[i];
    }
  }
  return out;
}

std::string withoutRootSlash(const std::string& path) {
  return path == "/" ? "" : path;
}

void addIfBelow(const std::string& path, const std::string& directory,
                std::vector<std::string>& paths) {
  const std::string top = withoutRootSlash(directory);
  if (path.starts_with(top + "/")) paths.push_back(path.substr(top.size()));
}

void addMounts(const std::vector<MountLine>& table, const MountLine& own, PathsInUse& paths) {
  for (const MountLine& parent : table) {
    if (parent.device != own.device) continue;
    addIfBelow(parent.root, own.root, paths.held);
    for (const MountLine& m : table)
      if (m.parentId == parent.id && m.directory.starts_with(parent.directory))
        addIfBelow(withoutRootSlash(parent.root) +
                       m.directory.substr(withoutRootSlash(parent.directory).size()),
                   own.root, paths.mountPoints);
  }
}

}  // namespace

std::vector<MountLine> mountTable(const std::string& file) {
  std::vector<MountLine> table;
  std::ifstream in(file);
  for (std::string line; std::getline(in, line);) {
    std::istringstream fields(line);
    MountLine m;
    std::string word, ofFilesystem;
    fields >> m.id >> m.parentId >> m.device >> m.root >> m.directory >> m.options;
    while (fields >> word && word != "-") {
    }
    fields >> m.type >> m.source >> ofFilesystem;
    for (std::string* field : {&m.root, &m.directory, &m.source}) *field = unescaped(*field);
    if (m.isCairn()) m.subdirectory = takeSubdirectory(m.source);
    m.options += "," + ofFilesystem;
    table.push_back(std::move(m));
  }
  return table;
}

std::vector<std::string> overlayLayers(const MountLine& mount) {
  std::vector<std::string> layers;
  if (mount.type != "overlay") return layers;
  std::istringstream options(mount.options);
  for (std::string option; std::getline(options, option, ',');) {
    const size_t cut = option.find('=') + 1;
    const std::string name = option.substr(0, cut), value = unescaped(option.substr(cut));
    if (name == "lowerdir+=" || name == "datadir+=") layers.push_back(value);
    if (name != "lowerdir=" && name != "upperdir=" && name != "workdir=") continue;
    layers.emplace_back();
    for (size_t i = 0; i < value.size(); ++i) {
      if (value[i] == ':' && name == "lowerdir=")
        layers.emplace_back();
      else if (value[i] != '\\' || ++i < value.size())  // a backslash quotes the next character
        layers.back() += value[i];
    }
  }
  std::erase(layers, "");  // "::" stands before a layer that holds only data
  return layers;
}

std::string deviceOf(const std::string& directory) {
  std::string device;
  for (const MountLine& m : mountTable())
    if (m.directory == directory) device = m.device;  // the last one is on top
  return device;
}

std::string whereMounted(const std::string& device) {
  for (const MountLine& m : mountTable())
    if (m.isCairn() && m.device == device) return m.directory;
  std::error_code error;
  for (std::filesystem::directory_iterator process("/proc", error), end; !error && process != end;
       process.increment(error))
    for (const MountLine& m : mountTable(process->path() / "mountinfo"))
      if (m.isCairn() && m.device == device)
        return m.directory + " in the mount namespace of process " +
               process->path().filename().string();
  return {};
}

PathsInUse pathsInUse(const std::string& directory) {
  MountLine own;
  for (const MountLine& m : mountTable())
    if (m.directory == directory) own = m;
  PathsInUse paths;
  std::set<std::string> seen;  // namespaces; a process sees only the mounts below its root
  std::error_code error, hidden;
  for (std::filesystem::directory_iterator process("/proc", error), end; !error && process != end;
       process.increment(error)) {
    const auto link = [&](const char* name) {
      return std::filesystem::read_symlink(process->path() / name, hidden).string();
    };
    addIfBelow(link("cwd"), directory, paths.held);
    const std::string mountNamespace = link("ns/mnt");
    if (seen.insert(mountNamespace + link("root")).second || hidden == std::errc::permission_denied)
      addMounts(mountTable(process->path() / "mountinfo"), own, paths);
  }
  return paths;
}

bool isCairnMountedAt(const std::string& directory) {
  return std::ranges::any_of(
      mountTable(), [&](const MountLine& m) { return m.directory == directory && m.isCairn(); });
}

}  // namespace cairn::client
