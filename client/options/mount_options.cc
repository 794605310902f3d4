// Parses mount options. The options are declared in the table in option_table.h.
#include "client/options/mount_options.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>

#include "client/options/option_table.h"
#include "common/config/config.h"

namespace cairn::client {

namespace {

bool isSetting(const std::string& word) {
  if (!word.contains('=')) return false;
  const std::string name = "client." + word.substr(0, word.find('='));
  return std::ranges::any_of(clientSettings(), [&](const Setting& s) { return s.name == name; });
}

const MountOption* rowOf(std::string_view word) {
  const MountOption* found = nullptr;
  for (const MountOption& row : option_table::kRows)
    forEachName(row, [&](std::string_view name, bool takesText) {
      if (takesText ? word.starts_with(name) : word == name) found = &row;
    });
  return found;
}

Result<Duration> retryTime(const std::string& text) {
  uint16_t minutes = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), minutes);
  if (error != std::errc() || end != text.data() + text.size())
    return fail(Errc::kInvalid,
                "mount option retry=" + text + ": give whole minutes up to 65535, such as retry=5");
  return std::chrono::minutes(minutes);
}

Result<LocalUser> localUserNamed(const std::string& option) {
  const std::string text = option.substr(option.find('=') + 1);
  if (const passwd* entry = ::getpwnam(text.c_str()))
    return LocalUser{entry->pw_uid, entry->pw_gid};
  const auto parse = [](std::string_view digits, uint32_t& id) {
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), id);
    return error == std::errc() && end == digits.end() && id != Caller::kUnknown;
  };
  const size_t colon = text.find(':');
  if (LocalUser user; colon != text.npos && parse(text.substr(0, colon), user.uid) &&
                      parse(text.substr(colon + 1), user.gid))
    return user;
  return fail(Errc::kInvalid,
              "mount option " + option +
                  ": this machine has no user of that name; give a name, or UID:GID");
}

Result<void> applyOption(const MountOption& row, const std::string& word, GivenOptions& given) {
  const std::string value = word.substr(word.find('=') + 1);
  switch (row.effect) {
    using enum MountOption::Effect;
    case kNone:
    case kEcho:
      break;
    case kFlags:
      given.flags = (given.flags & ~row.clear) | row.set;
      break;
    case kLabel:  // without SELinux the kernel refuses labels
      if (::access("/sys/fs/selinux/enforce", F_OK) != 0) break;
      [[fallthrough]];
    case kFuse:
      given.fuse.push_back(word);
      break;
    case kConfig:
      given.configFile = value;
      break;
    case kBackground:
    case kForeground:
      given.background = row.effect == kBackground;
      break;
    case kRetry: {
      auto time = retryTime(value);
      TRY(time);
      given.retry = *time;
      break;
    }
    case kRootSquash: {
      constexpr LocalUser kNobody{65534, 65534};
      const auto user = word.contains('=') ? localUserNamed(word) : kNobody;
      TRY(user);
      if (user->uid == 0)
        return fail(Errc::kInvalid, "mount option " + word + ": name a user other than root");
      given.squashesRootTo = *user;
      break;
    }
    case kLocalUser: {
      auto user = localUserNamed(word);
      TRY(user);
      given.localUser = *user;
      break;
    }
    case kSyncClose:
      given.syncClose = true;
      break;
    case kBatch:
      given.batches = true;
      break;
    case kParallel:
      given.parallelWrites = true;
      break;
    case kRelock:
      given.relocks = true;
      break;
    case kRestart:
      // A program outlives the crash, so it must not have been told that lost data was stored.
      given.restarts = given.syncClose = true;
      break;
    case kStrictLocks:
      given.strictLocks = true;
      break;
    case kOpenLocks:
      given.openLocks = true;
      break;
    case kNoRelock:
      given.relocks = false;
      break;
    case kNoMkSnap:
      given.makesSnapshots = false;
      break;
    case kNoCase:
      given.ignoresCase = true;
      break;
    case kNoViews:
      given.views = false;
      break;
  }
  return {};
}

// libfuse splits options at commas, except those that follow a backslash.
std::string escaped(const std::string& value) {
  std::string out;
  for (const char c : value) {
    if (c == ',' || c == '\\') out += '\\';
    out += c;
  }
  return out;
}

}  // namespace

std::vector<std::string> splitOptions(const std::vector<std::string>& lists) {
  std::vector<std::string> words;
  for (const std::string& text : lists) {
    words.emplace_back();
    bool quoted = false;
    for (const char c : text) {
      if (c == '"') quoted = !quoted;
      if (c == ',' && !quoted)
        words.emplace_back();
      else
        words.back() += c;
    }
  }
  std::erase(words, "");
  return words;
}

Result<GivenOptions> parseMountOptions(const std::vector<std::string>& lists, bool tolerant) {
  const std::vector<std::string> words = splitOptions(lists);
  const bool remount = std::ranges::count(words, "remount") != 0;
  GivenOptions given;
  for (const std::string& word : words) {
    const MountOption* row = rowOf(word);
    if (isSetting(word)) {
      given.settings.push_back("client." + word);
    } else if (row != nullptr && (row->effect != MountOption::Effect::kEcho || remount)) {
      TRY(applyOption(*row, word, given));
    } else if (!tolerant) {
      return fail(Errc::kInvalid,
                  "mount option \"" + word + "\" is not known; mount.cairn(8) lists them");
    }
  }
  if (given.batches && (given.syncClose || (given.flags & (MS_SYNCHRONOUS | MS_DIRSYNC)) != 0))
    return fail(Errc::kInvalid,
                "the option batch delays changes, so it cannot be combined with sync, dirsync or "
                "syncclose; remove one of them");
  if (given.strictLocks && given.relocks)
    return fail(Errc::kInvalid,
                "the option relock lets programs go on after a lost lock, and strictlocks stops "
                "them; remove one of them");
  return given;
}

std::string fuseOptions(const GivenOptions& given, const std::string& source, bool byRoot) {
  // The flags that libfuse passes to the kernel. The others are set after mounting.
  constexpr unsigned long kPassed =
      MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_SYNCHRONOUS | MS_DIRSYNC | MS_NOATIME;
  std::string out = "fsname=" + escaped(source) +
                    ",subtype=cairn,default_permissions,max_read=" + std::to_string(kMiB);
  if (byRoot) {
    // Root's mount serves all users, with devices and setuid as on any disk. Later words win.
    out += ",suid,dev";
    if (std::ranges::count(given.fuse, "allow_root") == 0) out += ",allow_other";
  }
  for (const MountOption& row : option_table::kRows)
    if ((row.set & given.flags & kPassed) != 0) out.append(",").append(row.names);
  for (const std::string& word : given.fuse) out += "," + escaped(word);
  return out;
}

}  // namespace cairn::client
