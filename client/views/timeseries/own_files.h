// The two files of a time series view that are stored as ordinary files, not computed from the
// samples: settings.json and rejected.jsonl.
// One reactor thread; call close() before the object is destroyed.
#pragma once

#include "client/views/timeseries/refused_log.h"
#include "client/views/timeseries/settings.h"
#include "client/views/timeseries/store.h"

namespace cairn::client::views::timeseries {

inline constexpr const char* kSettingsName = "settings.json";

class OwnFiles {
 public:
  // `directory` is the top directory of the view.
  OwnFiles(Store& store, InodeId directory);

  // Creates each of the two files if it is missing.
  Task<Result<void>> create();
  // Reads settings.json. If the file is missing, empty or invalid, the last valid settings stay in
  // force, even after a restart. If the file is invalid, the reason is appended to rejected.jsonl.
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
  std::optional<std::string> text_;  // the content of settings.json at the last reload
  bool textIsGood_ = false;
};

}  // namespace cairn::client::views::timeseries
