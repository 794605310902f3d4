// The settings that administrators give to one directory: its quotas, its rules for the trash,
// expiry and tiering, its audit watch, and whether it is read-only. One thread.
//
// Snapshots do not record settings. But a directory's last settings outlive it as long as a
// snapshot sees the directory, so that a rollback can give them to the new directory. They are
// stored like a version (versions.h), whose value holds copies of the settings' records.
#pragma once

#include "common/schema/mds.capnp.h"
#include "mds/state/kept_versions.h"

namespace cairn::mds {

inline constexpr size_t kSettingsPerPage = 2048;

// Call when `dir` loses its name, before a setting is dropped. `last` is the newest snapshot that
// sees the directory.
Result<void> keepLastSettings(State& state, KeptVersions& versions, InodeId dir, uint64_t last);

// Answers MdsRequest.settingsOf.
Result<void> listSettings(State& state, schema::SettingsOf::Reader request,
                          schema::MdsReply::Builder reply);

// Fails if the list of copies is damaged. Does not decode the copies.
Result<void> checkLastSettings(std::string_view key, std::string_view value);

}  // namespace cairn::mds
