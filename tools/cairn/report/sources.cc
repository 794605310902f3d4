#include "tools/cairn/report/sources.h"

#include <fcntl.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <set>
#include <sstream>

#include "common/base/owned_fd.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/embedded_metrics.h"
#include "tools/cairn/spawn.h"
#include "tools/cairn/volume.h"
#include "tools/cairn/volume_map.h"

namespace cairn::tools::bugreport {

namespace {

constexpr const char* kMachineSettings = "/etc/cairn";
constexpr const char* kSearch = "the search for other parts";
constexpr off_t kLogBytes = 512 * kKiB;
constexpr size_t kLogsPerDirectory = 40;

using Words = std::vector<std::string>;

// ---- Printing one part ----

Part programPart(std::string name, Words argv) {
  std::string line;
  for (const std::string& word : argv) line += (line.empty() ? "" : " ") + quotedName(word);
  // Unlike its path, this name of the program stays valid after an upgrade.
  if (argv[0] == "cairn") argv[0] = "/proc/self/exe";
  return {std::move(name), line, std::bind_front(become, argv)};
}

Result<std::string> readToEnd(int fd, const std::string& name) {
  std::string text;
  char buffer[65536];
  for (ssize_t n = 0; (n = ::read(fd, buffer, sizeof buffer)) != 0;) {
    if (n < 0) return fail(errnoError(errno, quotedName(name)));
    text.append(buffer, static_cast<size_t>(n));
  }
  return text;
}

// Follows no link, which could lead to a key. Begins with a whole line, because withoutSecrets()
// would miss the end of a secret.
Result<void> printLogEnd(const std::string& path) {
  const OwnedFd file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (file.fd < 0) return fail(errnoError(errno, quotedName(path)));
  const off_t from = std::max<off_t>(::lseek(file.fd, 0, SEEK_END) - kLogBytes, 0);
  ::lseek(file.fd, from, SEEK_SET);
  auto text = readToEnd(file.fd, path);
  TRY(text);
  if (from != 0) text->erase(0, std::min(text->find('\n'), text->size()) + 1);
  std::cout << *text;
  return {};
}

std::vector<Setting> allSettings() {
  std::vector<Setting> all;
  for (auto table : {mdsSettings(), osdSettings(), clientSettings(), nbdSettings(),
                     gatewaySettings(), tierdSettings()})
    all.insert(all.end(), table.begin(), table.end());
  return all;
}

std::string valueText(const Config& config, const Setting& setting) {
  switch (setting.unit) {
    case Unit::kCount:
      return std::to_string(config.integer(setting.name));
    case Unit::kBytes:
      return std::to_string(config.bytes(setting.name));
    case Unit::kDuration:
      return '"' + formatDuration(config.duration(setting.name)) + '"';
    case Unit::kBool:
      return config.boolean(setting.name) ? "true" : "false";
    default:
      return '"' + config.text(setting.name) + '"';
  }
}

// Does not copy the file: its comments can hold anything, and it may not be a file of settings.
Result<void> printSettings(const std::string& path) {
  const auto table = allSettings();
  const auto given = Config::load(table, path), defaults = Config::load(table, std::nullopt);
  if (!given) return fail(given.error().code, printable(given.error().message));
  TRY(defaults);
  for (const Setting& setting : table)
    if (const std::string value = valueText(*given, setting);
        value != valueText(*defaults, setting))
      std::cout << setting.name << " = " << value << "\n";
  return {};
}

Result<void> printMetrics(const std::string& address) {
  const auto at = parseEndpoint(address);
  TRY(at);
  addrinfo hints{}, *found = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  if (int err = ::getaddrinfo(at->host.c_str(), std::to_string(at->port).c_str(), &hints, &found))
    return fail(Errc::kUnavailable, address + ": " + ::gai_strerror(err));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);
  // Linux connects a wildcard address to this machine.
  const OwnedFd server(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const std::string request =
      "GET /metrics HTTP/1.1\r\nHost: " + address + "\r\nConnection: close\r\n\r\n";
  if (server.fd < 0 || ::connect(server.fd, found->ai_addr, found->ai_addrlen) != 0 ||
      ::send(server.fd, request.data(), request.size(), MSG_NOSIGNAL) < 0)
    return fail(errnoError(errno, address));
  ::shutdown(server.fd, SHUT_WR);  // the daemon lets its peer close first
  const auto reply = readToEnd(server.fd, address);
  TRY(reply);
  const size_t body = reply->find("\r\n\r\n");
  if (!reply->starts_with("HTTP/1.1 200 ") || body == reply->npos)
    return fail(Errc::kBadMessage, address + ": answered: " +
                                       reply->substr(0, std::min<size_t>(reply->find('\r'), 80)));
  std::cout << reply->substr(body + 4);
  return {};
}

Result<void> printMounts() {
  for (const client::MountLine& m : client::mountTable())
    if (m.isCairn())
      std::cout << m.source << (m.subdirectory.empty() ? "" : ":" + quotedName(m.subdirectory))
                << " on " << quotedName(m.directory) << " (" << m.options << ")\n";
  for (const volume::Mapping& m : volume::mappings())
    std::cout << "volume " << quotedName(m.volume) << " of "
              << (m.mount.empty() ? "a detached mount" : quotedName(m.mount)) << " as " << m.device
              << "\n";
  return {};
}

// ---- The survey ----

// One line "KIND NAME SOURCE" of the survey. The kind is also the part's directory.
void announce(std::string_view kind, const std::string& name, const std::string& source) {
  std::cout << kind << ' ' << percentEncoded(name, "/@") << ' ' << percentEncoded(source)
            << std::endl;
}

// The files that are not empty, the newest first.
std::vector<std::filesystem::path> filesIn(const std::string& directory,
                                           std::string_view extension) {
  std::vector<std::pair<int64_t, std::filesystem::path>> dated;
  std::error_code ec;
  for (const auto& entry : std::filesystem::directory_iterator(directory, ec))
    if (struct stat st{}; entry.path().extension() == extension &&
                          ::stat(entry.path().c_str(), &st) == 0 && S_ISREG(st.st_mode) &&
                          st.st_size != 0)
      dated.emplace_back(-st.st_mtime, entry.path());
  std::ranges::sort(dated);
  std::vector<std::filesystem::path> files;
  for (auto& [age, path] : dated) files.push_back(std::move(path));
  return files;
}

void findLogs(const std::string& label, const std::string& directory) {
  auto files = filesIn(directory, ".log");
  files.resize(std::min(files.size(), kLogsPerDirectory));
  for (const auto& file : files) announce("logs", label + "/" + file.filename().string(), file);
}

void findSettings(const std::string& label, const std::string& directory) {
  for (const auto& file : filesIn(directory, ".conf"))
    announce("settings", label + "/" + file.filename().string(), file);
}

// Every kind of daemon has a default address. As for the units, the name of a file such as
// osd-0.conf says which kind reads it.
void findMachineMetrics() {
  const auto table = allSettings();
  for (const auto& file : filesIn(kMachineSettings, ".conf")) {
    const std::string daemon = file.stem();
    const std::string setting = daemon.substr(0, daemon.find('-')) + ".metrics_listen";
    if (std::ranges::count(table, setting, &Setting::name) == 0) continue;
    if (const auto config = Config::load(table, file.string()); config && config->isSet(setting))
      announce("metrics", daemon, config->text(setting));
  }
}

Result<void> findEmbedded(const std::string& directory) {
  findSettings("cluster", directory);
  findSettings("cluster/nbd", directory + "/nbd");
  findLogs("cluster", directory + "/log");
  const auto cluster = Embedded::load(directory);
  TRY(cluster);
  Words daemons = cluster->mdsNames();
  for (const EmbeddedOsd& osd : cluster->osds)
    daemons.push_back("osd" + std::to_string(osd.number));
  if (DaemonProcess(*cluster, "tierd").running()) daemons.emplace_back("tierd");
  for (const std::string& name : daemons) {
    const auto address = metricsListen(*cluster, name);
    TRY(address);
    if (!address->empty()) announce("metrics", name, *address);
  }
  return {};
}

void findMounts(const Target& target) {
  const auto mds = target.endpoints();
  if (!mds) return;
  std::set<std::string> seen;  // a bind mount has the same device
  for (const client::MountLine& m : client::mountTable())
    if (volume::isMountOf(m, *mds) && seen.insert(m.device).second)
      announce("mounts", std::to_string(seen.size()), m.directory);
}

Result<void> findDaemons(const Target& target) {
  if (const std::string directory = target.embedded(); !directory.empty())
    return findEmbedded(directory);
  findMachineMetrics();
  return {};
}

Part searchPart(const std::string& what, std::function<void()> find) {
  return {"survey/" + what, kSearch, [find] {
            find();
            return Result<void>{};
          }};
}

}  // namespace

std::vector<Part> fixedParts(const Target& target) {
  std::vector<Part> parts = {
      programPart("machine/version.txt", {"cairn", "--version"}),
      programPart("machine/kernel.txt", {"uname", "-a"}),
      programPart("machine/system.txt",
                  {"cat", "/etc/os-release", "/proc/loadavg", "/proc/meminfo"}),
      {"machine/mounts.txt", "the kernel's tables of mounts and loop devices", printMounts},
      programPart("logs/kernel.txt",
                  {"dmesg", "--level=emerg,alert,crit,err,warn", "--time-format=iso"})};
  if (::access("/run/systemd/system", F_OK) == 0)
    for (const auto& [name, units] : {std::pair("logs/journal.txt", "--unit=cairn*"),
                                      std::pair("logs/journal-mounts.txt", "--unit=*.mount")})
      parts.push_back(programPart(
          name, {"journalctl", units, "--lines=5000", "--output=short-iso-precise", "--no-pager"}));
  for (Words argv : {Words{"status"},
                     {"df"},
                     Words{"history", "--since", "30d"},
                     Words{"osd", "ls"},
                     Words{"osd", "disks"},
                     Words{"pool", "ls"},
                     Words{"client", "ls"},
                     Words{"mds", "ls"},
                     Words{"config", "show"},
                     Words{"scrub", "status"}}) {
    const std::string name = "cluster/" + (argv.back() == "disks" ? argv.back() : argv[0]) +
                             (argv[0] == "history" ? ".jsonl" : ".json");
    argv.insert(argv.begin(), "cairn");
    argv.emplace_back("--json");
    for (const auto& [option, value] :
         {std::pair{"--data", target.data}, {"--cluster", target.cluster}, {"--key", target.key}})
      if (!value.empty()) argv.insert(argv.end(), {option, value});
    parts.push_back(programPart(name, argv));
  }
  return parts;
}

std::vector<Part> survey(const Target& target) {
  const std::string exports = volume::machineBase();
  std::vector<Part> parts = {
      searchPart("machine-settings", [] { findSettings("machine", kMachineSettings); }),
      searchPart("machine-logs", [] { findLogs("machine", "/var/log/cairn"); }),
      searchPart("export-settings", [=] { findSettings("exports", exports + "/nbd"); }),
      searchPart("export-logs", [=] { findLogs("exports", exports + "/log"); }),
      searchPart("mounts", [=] { findMounts(target); }),
      {"survey/daemons", kSearch, std::bind_front(findDaemons, target)}};
  if (const char* home = std::getenv("HOME"))
    parts.push_back(searchPart(
        "user-logs", [=] { findLogs("user", std::string(home) + "/.local/state/cairn"); }));
  return parts;
}

std::vector<Part> surveyedParts(const std::string& surveyText) {
  std::vector<Part> parts;
  std::istringstream lines(surveyText);
  for (std::string kind, name, encoded; lines >> kind >> name >> encoded;) {
    const std::string path = kind + "/" + name, source = percentDecoded(encoded).value_or("");
    if (kind == "logs")
      parts.push_back(
          {path, "the end of " + quotedName(source), std::bind_front(printLogEnd, source)});
    if (kind == "settings")
      parts.push_back({path, "what " + quotedName(source) + " changes",
                       std::bind_front(printSettings, source)});
    if (kind == "metrics")
      parts.push_back(
          {path + ".prom", "http://" + source + "/metrics", std::bind_front(printMetrics, source)});
    if (kind == "mounts")  // also shows whether the mount answers
      parts.push_back(programPart(path + ".json", {"cairn", "limit", source, "--json"}));
  }
  return parts;
}

}  // namespace cairn::tools::bugreport
