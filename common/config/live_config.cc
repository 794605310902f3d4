#include "common/config/live_config.h"

#include <algorithm>

#include "common/config/daily_hours.h"
#include "common/logging/log.h"

namespace cairn {
namespace {

// Adds the rules that a setting's unit and bounds cannot express.
Result<void> checkLiveRules(const Setting& setting, const std::string& text) {
  Config parsed;
  TRY(parsed.replace(setting, text));
  const std::string_view name = setting.name;
  if (name == "osd.scrub_hours") TRY(DailyHours::parse(text));
  const bool byteRate = name.ends_with("_limit") && setting.unit == Unit::kBytes;
  if (byteRate && parsed.bytes(name) != 0 && parsed.bytes(name) < 64 * kKiB)
    return fail(Errc::kInvalid, "give at least 64KiB, or 0 for no limit");
  return {};
}

}  // namespace

UsedSettings readUsedSettings(schema::UsedSettings::Reader in) {
  UsedSettings settings;
  for (auto s : in.getAll())
    settings.push_back({s.getName(), s.getValue(), s.getSource(), s.getProblem()});
  return settings;
}

void writeUsedSettings(const UsedSettings& settings, schema::UsedSettings::Builder out) {
  auto list = out.initAll(static_cast<uint32_t>(settings.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    list[i].setName(settings[i].name);
    list[i].setValue(settings[i].value);
    list[i].setSource(settings[i].source);
    if (!settings[i].problem.empty()) list[i].setProblem(settings[i].problem);
  }
}

Result<const Setting*> liveSettingNamed(std::string_view name) {
  auto setting = settingNamed(name);
  if (!setting || !(*setting)->needsRestart) return setting;
  return fail(Errc::kInvalid,
              std::string(name) +
                  ": is read only from a program's own file or flags; change it there and restart "
                  "the program. `cairn config show` lists the live settings");
}

Result<void> checkLiveValue(std::string_view name, const std::string& text) {
  const auto setting = liveSettingNamed(name);
  TRY(setting);
  const auto valid = checkLiveRules(**setting, text);
  if (valid) return {};
  return fail(Errc::kInvalid, std::string(name) + " = \"" + text + "\": " + valid.error().message);
}

LiveConfig::LiveConfig(std::span<const Setting> table, const Config& own, Log& log)
    : table_(table), own_(own), log_(log), current_(own) {}

Result<void> LiveConfig::overlay(Config& config, const std::string& name,
                                 const std::string& text) const {
  const auto setting = std::ranges::find(table_, name, &Setting::name);
  if (setting == table_.end() || setting->needsRestart)
    return fail(Errc::kNotSupported, "its release has no such live setting; upgrade it");
  TRY(checkLiveRules(*setting, text));
  return config.replace(*setting, text);
}

bool LiveConfig::adopt(const SettingValues& stored) {
  if (stored == stored_) return false;
  stored_ = stored;
  problems_.clear();
  Config next = own_;
  for (const auto& [name, text] : stored)
    if (auto taken = overlay(next, name, text); !taken) {
      problems_[name] = taken.error().message;
      log_.warning("this daemon ignores a stored setting",
                   {{"name", name}, {"value", text}, {"reason", taken.error().message}});
    }
  for (const Setting& s : table_) {
    const std::string& text = next.text(s.name);
    if (text == current_.text(s.name)) continue;
    log_.info("setting changed",
              {{"name", s.name}, {"value", text}, {"source", next.source(s.name)}});
    if (LogLevel level{}; s.name.ends_with(".log_level") && parseLogLevel(text, level))
      log_.setLevel(level);
  }
  current_ = std::move(next);
  return true;
}

UsedSettings LiveConfig::used() const {
  UsedSettings all;
  for (const Setting& s : table_)
    if (!s.needsRestart)
      all.push_back(
          {std::string(s.name), current_.text(s.name), std::string(current_.source(s.name))});
  for (const auto& [name, problem] : problems_) {
    const auto known = std::ranges::find(all, name, &UsedSetting::name);
    (known != all.end() ? *known : all.emplace_back(UsedSetting{name})).problem = problem;
  }
  return all;
}

}  // namespace cairn
