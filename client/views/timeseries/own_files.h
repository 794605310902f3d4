// The two files of a time series view that are stored as ordinary files, not computed from the
// samples: settings.json and rejected.jsonl.
// One reactor thread; call close() before the object is destroyed.
#pragma once

#include "client/views/timeseries/refused_log.h"
#include "client/views/timeseries/settings.h"
#include "client/views/timeseries/store.h"

namespace cairn::client::views::timeseries {

inline constexpr const char* kSettingsName = "settings.json";

struct SettingsFile {
  // Empty if the file is missing, or if an editor replaces or truncates it at this moment.
  std::string text = {};
  bool isRegular = true, isPublic = false;

  bool operator==(const SettingsFile&) const = default;
};

class OwnFiles {
 public:
  // `directory` is the top directory of the view.
  OwnFiles(Store& store, InodeId directory);

  // Creates each of the two files if it is missing.
  Task<Result<void>> create();
  // Reads settings.json. If the file is missing, empty or invalid, the last valid settings stay in
  // force, even after a restart, but without the limits that drop data: the file may have raised
  // those while no process read it. If the file is invalid, the reason is appended to
  // rejected.jsonl.
  Task<Result<void>> reloadSettings();
  [[nodiscard]] const Settings& settings() const { return settings_; }
  // Appends to rejected.jsonl. If that fails, writes a warning to Env::log.
  Task<void> report(Refusals refusals);
  Task<void> close() { return files_.close(); }

 private:
  Store& store_;
  storage::Files files_;
  AsyncMutex reloading_;
  Settings settings_;
  std::optional<SettingsFile> file_;  // settings.json at the last reload
  bool fileIsGood_ = false;
  bool unsaved_ = false;  // true if `settings_` is newer than the copy in .cairn
};

}  // namespace cairn::client::views::timeseries
