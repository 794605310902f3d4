// Code shared by the subcommands of `cairn audit`, and by `cairn watch`. See cairn-audit(7).
#pragma once

#include <optional>

#include "common/audit/record.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

void addAuditCommand(CLI::App& app, int& exitCode);

// The command-line arguments, unparsed.
struct AuditArguments {
  Target target;
  std::string path, user, host, since, until, to, directory, diskKey, restoredAt;
  std::vector<std::string> ops, seals;
  uint64_t inode = 0, from = 0, limit = 0;
  bool json = false, follow = false;
};

// The next three functions return the exit code.
int searchAudit(AuditArguments arguments, bool exporting);
int verifyAudit(const AuditArguments& arguments);
int withAuditServer(const Target& target,
                    const std::function<Task<Result<void>>(Env&, MdsConnection&)>& action);

Task<Result<InMessage>> askAudit(MdsConnection& mds,
                                 std::function<void(schema::AuditRequest::Builder)> fill);

// The first record that a search finds. Its number is 0 if there is none.
Task<Result<audit::Record>> findAuditRecord(
    MdsConnection& mds, std::function<void(schema::AuditRequest::Search::Builder)> conditions);

// The servers of the path's mount, as a value for Target::cluster.
std::string clusterOf(const MountedPath& path);

inline std::string_view auditBytes(capnp::Data::Reader data) {
  return {data.asChars().begin(), data.size()};
}

}  // namespace cairn::tools
