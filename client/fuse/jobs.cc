#include "client/fuse/jobs.h"

#include <fcntl.h>

#include <algorithm>
#include <vector>

#include "common/base/owned_fd.h"

namespace cairn::client {
namespace {

// Returns the text before the first `end`. Removes that text and `end` from `text`.
std::string_view takeUntil(std::string_view& text, char end) {
  const std::string_view part = text.substr(0, text.find(end));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

// Each of these four functions returns "" if the path of a control group is not of its kind.

std::string slurmJob(std::string_view path) {
  const size_t at = path.find("/job_", path.find("slurm"));
  if (at == path.npos) return {};
  path.remove_prefix(at + 5);
  return "slurm:" + std::string(takeUntil(path, '/'));
}

std::string podJob(std::string_view path) {
  const size_t top = path.find("kubepods");
  const size_t at = std::min(path.find("/pod", top), path.find("-pod", top));
  if (at == path.npos) return {};
  path.remove_prefix(at + 4);
  std::string uid(path.substr(0, path.find_first_of("./")));
  std::ranges::replace(uid, '_', '-');  // in the name of a slice, a dash would begin a new level
  return "pod:" + uid;
}

std::string containerJob(std::string_view path) {
  constexpr size_t kIdDigits = 64, kShownDigits = 12;
  for (std::string_view prefix : {"/lxc.payload.", "/lxc/"}) {
    if (!path.starts_with(prefix)) continue;
    path.remove_prefix(prefix.size());
    return "container:" + std::string(takeUntil(path, '/'));
  }
  while (!path.empty()) {
    std::string_view name = takeUntil(path, '/');  // "ID" or "RUNTIME-ID.scope"
    name.remove_prefix(name.rfind('-') + 1);
    const std::string_view id = takeUntil(name, '.');
    if (id.size() == kIdDigits && id.find_first_not_of("0123456789abcdef") == id.npos)
      return "container:" + std::string(id.substr(0, kShownDigits));
  }
  return {};
}

std::string unitJob(std::string_view path) {
  std::string innermost;
  while (!path.empty())
    if (const auto name = takeUntil(path, '/');
        name.ends_with(".service") || name.ends_with(".scope"))
      innermost = "unit:" + std::string(name);
  return innermost;
}

}  // namespace

std::string jobIn(std::string_view cgroups) {
  // Each line is NUMBER:CONTROLLERS:PATH. The last lines are those of cgroup v2 and of systemd.
  std::vector<std::string_view> paths;
  while (!cgroups.empty()) {
    std::string_view line = takeUntil(cgroups, '\n');
    takeUntil(line, ':');
    takeUntil(line, ':');
    paths.insert(paths.begin(), line);
  }
  for (auto kind : {slurmJob, podJob, containerJob, unitJob})
    for (std::string_view path : paths)
      if (std::string job = kind(path); !job.empty()) return job;
  return paths.empty() ? "" : "cgroup:" + std::string(paths.front());
}

std::string jobOfThread(uint32_t thread) {
  const OwnedFd file(
      ::open(("/proc/" + std::to_string(thread) + "/cgroup").c_str(), O_RDONLY | O_CLOEXEC));
  char text[16384];
  const ssize_t bytes = file.fd < 0 ? 0 : ::read(file.fd, text, sizeof text);
  return jobIn({text, static_cast<size_t>(std::max<ssize_t>(bytes, 0))});
}

}  // namespace cairn::client
