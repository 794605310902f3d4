#include "mds/group/enrollment.h"

#include <filesystem>

#include "common/kv/database_files.h"
#include "common/logging/log.h"
#include "mds/group/follower.h"

namespace cairn::mds {
namespace {

// Returns the record. If there is none, stores `initial`, or returns nullopt if that is empty.
Task<Result<std::optional<GroupRecord>>> awaitRecord(Env& env, Arbiter& arbiter, Event& stop,
                                                     std::string initial = {}) {
  const auto ask = [&] { return initial.empty() ? arbiter.read() : arbiter.swap("", initial); };
  auto stored = co_await ask();
  for (bool told = false; !stored && stored.error().retryable(); stored = co_await ask()) {
    if (!std::exchange(told, true))
      env.log.warning("waiting for the group's record", {{"reason", stored.error().message}});
    if (co_await stop.waitFor(200ms)) co_return fail(Errc::kCanceled, stored.error().message);
  }
  CO_TRY(stored);
  if (stored->empty()) co_return std::nullopt;
  auto record = GroupRecord::decode(*stored);
  if (record) co_return *record;
  co_return fail(Errc::kInvalid,
                 arbiter.place() + ": " + record.error().message + "; check mds.group");
}

// Makes the database hold all commands of the single log durably, and returns the last index.
Task<Result<LogIndex>> settleDatabase(Env& env, const DataDirectory& directory) {
  auto opened = StateMachine::open(env, directory.path() + "/meta", 64 * kMiB, directory.fresh());
  CO_TRY(opened);
  StateMachine& state = **opened;
  if (!directory.fresh()) {
    SingleLogOptions options;
    options.path = directory.path() + "/log";
    options.identity = directory.cluster();
    options.applied = state.applied();
    auto log = co_await CommandLog::openSingle(env, options, [&](auto first, auto commands) {
      return applyCommands(env, state, first, commands);
    });
    CO_TRY(log);
    co_await (*log)->close();
    CO_TRY(state.upgrade());
  }
  CO_TRY(co_await state.sync());
  co_return state.applied();
}

Result<void> prepareToJoin(Env& env, DataDirectory& directory, const GroupRecord& record) {
  TRY(directory.prepare(record.cluster));
  const MemberFile file{env.random.next(), record};
  TRY(file.save(env.kv.files(), directory.path()));
  env.log.info("joining the group", {{"cluster", record.cluster.text()}});
  return directory.commitMember();
}

Result<MemberFile> checkMemberFiles(Env& env, const std::string& directory) {
  auto file = MemberFile::load(env.kv.files(), directory);
  if (file && file->generation != 0)
    TRY(completeDatabaseFiles(directory + "/" + MemberFile::databaseName(file->generation),
                              env.diskKeys));
  return file;
}

Task<Result<void>> checkMembersStopped(Env& env, GroupRecord record) {
  for (const GroupMember& member : record.members) {
    const auto view =
        co_await askMember(env, member.addr, record.cluster, [](auto r) { r.setView(0); });
    if (view || view.error().code == Errc::kPermission)
      co_return fail(Errc::kBusy, member.label() +
                                      " is running. To replace one member, start it with an empty "
                                      "directory. To end the whole group, stop all members first");
  }
  co_return Result<void>{};
}

// The last batch may be acknowledged although this member has not heard so. But if the recovery
// fails, the group may go on without that batch. So it is applied to a copy in `scratch`.
Task<Result<std::string>> dumpWholeLog(Env& env, const MemberOptions& options, MemberFile file,
                                       std::string scratch) {
  const std::string& path = options.mds.directory;
  if (file.generation == 0)
    co_return fail(Errc::kNotFound, path + ": this member never got the metadata; use another one");
  std::error_code ec;
  std::filesystem::copy(path + "/" + MemberFile::databaseName(file.generation), scratch, ec);
  if (ec) co_return fail(errnoError(ec.value(), "cannot copy the database to " + scratch));
  auto opened = StateMachine::open(env, scratch, options.mds.cacheBytes, false);
  CO_TRY(opened);
  StateMachine& state = **opened;
  if (!file.newLog) {
    auto log = co_await MemberLog::open(env, path + MemberFile::kLogName, file.logIdentity(),
                                        state.applied());
    CO_TRY(log);
    co_await (*log)->close();
    const LogIndex first(state.applied().value + 1);
    CO_TRY(applyCommands(env, state, first, (*log)->commands(first.value, (*log)->last())));
  }
  Backups dumps(env, state, options.mds.server.dumps());
  auto made = co_await dumps.make();
  CO_TRY(made);
  co_return options.mds.server.backup.directory + "/" + made->name;
}

}  // namespace

Task<Result<void>> enroll(Env& env, const MemberOptions& options, Arbiter& arbiter,
                          DataDirectory& directory, Result<void> mayCreate, Event& stop) {
  if (directory.isMember()) {
    CO_TRY(checkMemberFiles(env, directory.path()));
    co_return Result<void>{};
  }
  auto found = co_await awaitRecord(env, arbiter, stop);
  CO_TRY(found);
  const bool fresh = directory.fresh();
  if (const std::optional<GroupRecord>& record = *found) {
    if (fresh) co_return prepareToJoin(env, directory, *record);
    co_return fail(
        Errc::kWrongCluster,
        directory.path() + ": holds the metadata of a single server, but " + arbiter.place() +
            (record->cluster == directory.cluster()
                 ? " describes a group of this cluster already"
                 : " belongs to another cluster, perhaps of an empty server that started first") +
            ". Keep this directory. To found a group with it, stop the other servers and set "
            "mds.group to another name; then start this server first, and the others with empty "
            "directories");
  }
  if (fresh) {
    CO_TRY(checkNoDumps(env.kv.files(), options.mds.server.backup.directory, directory.path()));
    CO_TRY(mayCreate);
    CO_TRY(directory.prepare());
  } else {
    CO_TRY(directory.completeFiles(env.diskKeys));
  }
  auto applied = co_await settleDatabase(env, directory);
  CO_TRY(applied);
  const auto file =
      MemberFile::ofFounder(env.random, directory.cluster(), options.address, *applied);
  CO_TRY(file.save(env.kv.files(), directory.path()));
  CO_TRY(directory.commitMember());
  env.log.info("founding a group", {{"record", arbiter.place()}});
  found = co_await awaitRecord(env, arbiter, stop, file.record.encode());
  CO_TRY(found);
  // Several new servers may start at once.
  if (fresh && *found && (*found)->group != file.record.group)
    co_return prepareToJoin(env, directory, **found);
  co_return Result<void>{};
}

Task<Result<std::string>> dumpMember(Env& env, const MemberOptions& options, Arbiter* arbiter,
                                     bool loseData) {
  const std::string& path = options.mds.directory;
  auto directory = DataDirectory::open(path);
  CO_TRY(directory);
  if (!directory->isMember())
    co_return fail(Errc::kInvalid, path + ": is not the directory of a member of a group");
  auto file = checkMemberFiles(env, path);
  CO_TRY(file);
  CO_TRY(co_await checkGroupStopped(env, path, arbiter));
  Result<std::string> stored;
  if (arbiter != nullptr) stored = co_await arbiter->read();
  CO_TRY(stored);
  const auto record = GroupRecord::decode(*stored);
  const bool known = record && record->serial >= file->record.serial;
  if (!loseData && !(known && record->isInSync(file->token))) {
    std::string names;
    for (const GroupMember& member : (known ? *record : file->record).members)
      if (member.inSync) names += (names.empty() ? "" : ", ") + member.label();
    co_return fail(
        Errc::kInvalid,
        path +
            (known ? ": this member is not in sync, so it lacks the latest changes"
                   : ": without the group's record it is unknown whether this member "
                     "has the latest changes") +
            ". Last known to be in sync: " + names +
            ". To go on with this member's metadata, see cairn-mds-group(7) and add --lose-data");
  }
  auto scratch = directory->prepareRestore();
  CO_TRY(scratch);
  auto dump = co_await dumpWholeLog(env, options, *file, *scratch);
  std::error_code ec;
  std::filesystem::remove_all(*scratch, ec);
  co_return dump;
}

Task<Result<bool>> checkGroupStopped(Env& env, std::string directory, Arbiter* arbiter) {
  const auto file = MemberFile::load(env.kv.files(), directory);
  if (file) CO_TRY(co_await checkMembersStopped(env, file->record));
  if (arbiter == nullptr) co_return file.has_value();
  auto stored = co_await arbiter->read();
  if (!stored)
    co_return fail(stored.error().code,
                   stored.error().message + "; repair that, or unset mds.group to go on alone");
  if (const auto record = GroupRecord::decode(*stored))
    CO_TRY(co_await checkMembersStopped(env, *record));
  co_return true;
}

Task<Result<void>> dissolveGroup(Env& env, Arbiter& arbiter, Uuid cluster) {
  auto stored = co_await arbiter.read();
  CO_TRY(stored);
  if (const auto record = GroupRecord::decode(*stored)) {
    if (record->cluster != cluster)
      co_return fail(Errc::kWrongCluster, arbiter.place() + " belongs to cluster " +
                                              record->cluster.text() + "; check mds.group");
    CO_TRY(co_await checkMembersStopped(env, *record));
  }
  auto left = co_await arbiter.swap(*stored, "");
  CO_TRY(left);
  if (left->empty()) co_return Result<void>{};
  co_return fail(Errc::kBusy, arbiter.place() + " has just changed; stop all members first");
}

}  // namespace cairn::mds
