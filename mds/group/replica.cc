#include "mds/group/replica.h"

#include "common/audit/files.h"
#include "common/logging/log.h"
#include "mds/state/codec.h"

namespace cairn::mds {

Replica::Replica(Env& env, const MemberOptions& options)
    : env_(env),
      options_(options),
      updating_(env.reactor),
      failed_(env.reactor),
      closed_(env.reactor),
      checkpointing_(env.reactor),
      dumping_(env.reactor),
      measuring_(env.reactor) {}

std::string Replica::databasePath(uint64_t generation) const {
  return options_.mds.directory + "/" + MemberFile::databaseName(generation);
}

std::unexpected<Error> Replica::fatal(Error error) {
  if (!failed_.isSet()) failure_ = error;
  failed_.set();
  return fail(std::move(error));
}

Task<Result<void>> Replica::open() {
  auto file = MemberFile::load(env_.kv.files(), options_.mds.directory);
  CO_TRY(file);
  file_ = std::move(*file);
  // A process that was killed may have left a rename that is not durable.
  CO_TRY(audit::syncDirectory(env_.kv.files(), options_.mds.directory));
  measuring_.spawn(measureSpace());
  if (file_.generation != 0) CO_TRY(co_await openData());
  co_return Result<void>{};
}

Task<Result<void>> Replica::openData() {
  const MdsOptions& o = options_.mds;
  const std::string database = databasePath(file_.generation);
  auto state = StateMachine::open(env_, database, o.cacheBytes, false);
  // Not after other errors: if this database is missing, the other one may be the only one.
  if (!state && state.error().code == Errc::kNoSpace && dropSpare())
    state = StateMachine::open(env_, database, o.cacheBytes, false);
  CO_TRY(state);
  state_ = std::move(*state);
  const std::string path = o.directory + MemberFile::kLogName;
  const Uuid identity = file_.logIdentity();
  if (const auto base = file_.newLog) {
    CO_TRY(
        co_await MemberLog::make(env_, path, roundDown(o.logBytes, kBlockSize), identity, *base));
    CO_TRY(co_await update([](MemberFile& file) { file.newLog.reset(); }));
  }
  CO_TRY(dropSpare());
  auto log = co_await MemberLog::open(env_, path, identity, state_->applied());
  CO_TRY(log);
  log_ = std::move(*log);
  checkpointer_.emplace(env_, *state_, *log_);
  checkpointing_.spawn(takeCheckpoints());
  co_return apply(log_->committed());
}

Task<void> Replica::takeCheckpoints() {
  if (auto ended = co_await checkpointer_->run(); !ended) fatal(ended.error());
}

Task<void> Replica::closeData() {
  setDumping(false);
  co_await dumping_.join();
  dumps_.reset();
  if (log_) {
    checkpointer_->stop();
    co_await checkpointing_.join();
    co_await log_->close();
  }
  checkpointer_.reset();
  log_.reset();
  state_.reset();
}

Task<void> Replica::measureSpace() {
  do freeBytes_ = (co_await env_.disk.freeBytes(options_.mds.directory)).value_or(0);
  while (!co_await closed_.waitFor(options_.timing().heartbeat()));
}

Task<void> Replica::close() {
  closed_.set();
  co_await measuring_.join();
  // Spares the next start the replay; the log has it all anyway.
  if (log_) static_cast<void>(co_await checkpointer_->checkpoint());
  co_await closeData();
}

Task<Result<void>> Replica::update(std::function<void(MemberFile&)> change) {
  auto turn = co_await updating_.lock();
  MemberFile next = file_;
  change(next);
  Result<void> saved;
  co_await offloaded(env_.reactor,
                     [&] { saved = next.save(env_.kv.files(), options_.mds.directory); });
  if (!saved) co_return fatal(saved.error());
  file_ = std::move(next);
  co_return saved;
}

Task<Result<void>> Replica::remember(GroupRecord record) {
  if (record.serial <= file_.record.serial) co_return Result<void>{};
  CO_TRY(co_await update([&](MemberFile& file) {
    if (record.serial > file.record.serial) file.record = record;
  }));
  if (onRecord) onRecord();
  co_return Result<void>{};
}

LogPosition Replica::applied() const {
  const uint64_t index = state_->applied().value;
  return {index, log_->at(index).epoch};
}

WallNs Replica::lastCommandTime() const {
  const std::string& command = log_->at(applied().index).command;
  return command.empty() ? 0 : FlatReader(asBytes(command)).root<schema::Command>().getTimeNs();
}

Task<Result<void>> Replica::write(uint64_t first, std::vector<LogEntry> entries,
                                  uint64_t committed) {
  CAIRN_ASSERT(first > state_->applied().value, "an applied command is never replaced");
  auto written = co_await log_->write(first, std::move(entries), committed);
  if (!written) fatal(written.error());
  co_return written;
}

Result<void> Replica::apply(uint64_t index, const CommandLog::OnCommitted& through) {
  constexpr size_t kAtOnce = 4096;
  while (state_->applied().value < index) {
    const LogIndex first(state_->applied().value + 1);
    const auto commands = log_->commands(first.value, std::min(index, first.value + kAtOnce));
    auto done = through ? through(first, commands) : applyCommands(env_, *state_, first, commands);
    if (!done) return fatal(done.error());
  }
  checkpointer_->noteAppended();
  return {};
}

Result<void> Replica::dropSpare() {
  copy_.reset();
  return env_.kv.destroy(databasePath(file_.generation + 1));
}

Task<Result<void>> Replica::storePart(uint64_t part, bool last, Buffer records) {
  if (part == 0) {
    CO_TRY(dropSpare());
    const std::string path = databasePath(file_.generation + 1);
    auto made = env_.kv.open(env_.reactor, path, {.errorIfExists = true});
    CO_TRY(made);
    copy_ = std::move(*made);
    nextPart_ = 0;
  }
  if (!copy_ || part != nextPart_) co_return fail(Errc::kUnavailable, "the copy was interrupted");
  const auto free = co_await env_.disk.freeBytes(options_.mds.directory);
  if (free && *free < options_.mds.server.reserve) co_return fail(Errc::kNoSpace);
  KvBatch batch;
  for (Decoder in(asText(records.bytes())); !in.done();) {
    const std::string_view key = in.bytes(), value = in.bytes();
    if (in.failed()) co_return fail(Errc::kBadMessage, "a part of the copy is unreadable");
    batch.put(key, value);
  }
  Result<void> done;
  co_await offloaded(env_.reactor, [&] { done = copy_->write(batch, last); });
  ++nextPart_;
  co_return done;
}

Task<Result<void>> Replica::receive(LogPosition of, uint64_t part, bool last, Buffer records) {
  if (part == 0) env_.log.info("receiving a copy of the metadata", {{"up_to", of.index}});
  Result<void> done = co_await storePart(part, last, std::move(records));
  if (!done) static_cast<void>(dropSpare());  // the next copy tries again
  if (!done && done.error().code == Errc::kNoSpace)
    done.error().message = options_.mds.directory +
                           ": has no room for a copy of the metadata and mds.reserve; free space "
                           "there, or see cairn-mds-group(7)";
  if (!done || !last) co_return done;

  copy_.reset();
  co_await closeData();
  CO_TRY(co_await update([&](MemberFile& file) {
    ++file.generation;
    file.newLog = of;
  }));
  if (done = co_await openData(); !done) fatal(done.error());
  co_return done;
}

// Never waits for a dump to end: its disk may hang.
void Replica::setDumping(bool on) {
  if (!on && std::exchange(dumpsOn_, false)) dumps_->stop();
  if (!on || dumpsOn_ || dumping_.size() != 0 || !state_->map().cluster) return;
  dumpsOn_ = true;
  dumping_.spawn(dumps_.emplace(env_, *state_, options_.mds.server.dumps()).run());
}

std::string Replica::dumpProblem() const {
  if (!dumps_) return "";
  return dumps_->damage().empty() ? dumps_->problem() : dumps_->damage();
}

}  // namespace cairn::mds
