#include "tools/cairn/report/archive.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <iostream>

#include "common/base/owned_fd.h"
#include "common/base/text.h"
#include "tools/cairn/path_walk.h"
#include "tools/cairn/report/secrets.h"
#include "tools/cairn/report/sources.h"
#include "tools/cairn/report/tar.h"
#include "tools/cairn/spawn.h"

namespace cairn::tools::bugreport {

namespace {

constexpr const char* kTop = "cairn-report";
constexpr const char* kIndex = "INDEX.txt";

struct Collected {
  std::vector<TarFile> files;
  std::string index, failures;

  void add(const Part& part, const Outcome& outcome) {
    const bool failed = !outcome.problem.empty();
    if (!failed || !outcome.text.empty()) files.push_back({part.name, outcome.text});
    note(part, outcome);
  }

  void note(const Part& part, const Outcome& outcome) {
    index += part.name + ": " + part.source + "\n";
    if (outcome.problem.empty()) return;
    index += "  FAILED: " + printable(outcome.problem) + "\n";
    failures += "  " + part.name + "\n";
  }

  [[nodiscard]] std::string count(std::string_view directory) const {
    return std::to_string(std::ranges::count_if(
        files, [&](const auto& file) { return file.path.starts_with(directory); }));
  }
};

Collected collect(const Options& o) {
  const Duration limit = std::chrono::seconds(o.timeoutSec);
  const std::vector<Part> searches = survey(o.target);
  const std::vector<Outcome> found = runParts(searches, limit);
  Collected collected;
  std::vector<Part> parts = fixedParts(o.target);
  for (size_t i = 0; i < searches.size(); ++i) {
    std::ranges::move(surveyedParts(found[i].text), std::back_inserter(parts));
    if (!found[i].problem.empty()) collected.note(searches[i], found[i]);
  }
  for (Part& part : parts) part.name = fittingTar(part.name);
  std::ranges::sort(parts, {}, &Part::name);
  const std::vector<Outcome> outcomes = runParts(parts, limit);
  for (size_t i = 0; i < parts.size(); ++i) collected.add(parts[i], outcomes[i]);
  return collected;
}

// A report is most needed when the mount hangs, so it is never written there.
Result<std::string> destination(const std::string& given, std::string time) {
  std::erase(time, ':');
  const std::string name = std::string(kTop) + "-" + time + ".tar.gz";
  std::string path = given.empty() ? name : given;
  if (enterMount(path)) {
    if (!given.empty())
      return fail(
          Errc::kInvalid,
          quotedName(given) + " is on a Cairn mount, which may hang; name a file on a local disk");
    path = "/tmp/" + name;
  }
  if (struct stat st{}; ::lstat(path.c_str(), &st) == 0)
    return fail(Errc::kExists, quotedName(path) + " exists already; choose another name");
  std::error_code ec;
  path = std::filesystem::absolute(path, ec);
  if (ec) return fail(errnoError(ec.value(), "the working directory"));
  const std::string directory = std::filesystem::path(path).parent_path();
  if (::access(directory.c_str(), W_OK) != 0) return fail(errnoError(errno, quotedName(directory)));
  return path;
}

// Uses the path only to create the file. Its directory may belong to another user, who could put a
// link in the place of any name there.
Result<void> writeCompressed(const std::string& tar, const std::filesystem::path& path) {
  const OwnedFd input(::memfd_create("tar", MFD_CLOEXEC));
  if (input.fd < 0 || ::pwrite(input.fd, tar.data(), tar.size(), 0) != std::ssize(tar))
    return fail(errnoError(errno, "cannot hold the report in memory"));
  const std::string name = path.filename(), shown = quotedName(path.string());
  const OwnedFd directory(::open(path.parent_path().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (directory.fd < 0) return fail(errnoError(errno, shown));
  const OwnedFd file(
      ::openat(directory.fd, name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.fd < 0) return fail(errnoError(errno, shown));
  if (runAndWait({"gzip"}, input.fd, file.fd) == 0) return {};
  ::unlinkat(directory.fd, name.c_str(), 0);
  return fail(Errc::kIo, shown + ": gzip failed; check the free space, and that gzip is installed");
}

}  // namespace

Result<void> writeArchive(const Options& options) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const std::string time = timeText(now / 1ns);
  const auto path = destination(options.file, time);
  TRY(path);
  Collected collected = collect(options);
  collected.files.push_back(
      {kIndex, "Made by `cairn report` at " + time + "\n\n" + collected.index});
  for (TarFile& file : collected.files) file.text = withoutSecrets(file.text);
  TRY(writeCompressed(tarOf(kTop, collected.files, now / 1s), *path));
  std::cout
      << quotedName(*path)
      << "\nIt holds the version, the kernel and the Cairn mounts of this machine, and files with\n"
      << "  the cluster's state: " << collected.count("cluster/") << "\n"
      << "  metrics of daemons:  " << collected.count("metrics/") << "\n"
      << "  settings:            " << collected.count("settings/") << "\n"
      << "  the ends of logs:    " << collected.count("logs/") << "\n";
  if (!collected.failures.empty())
    std::cout << "These parts failed; its " << kIndex << " says why:\n" << collected.failures;
  std::cout << "It holds no keys. Logs and state can name files, users and hosts; read them before "
               "you publish it.\n";
  return {};
}

}  // namespace cairn::tools::bugreport
