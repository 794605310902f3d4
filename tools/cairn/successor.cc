#include "tools/cairn/successor.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/command.h"
#include "tools/cairn/keeper.h"

namespace cairn::tools {

namespace {

constexpr const char* kStateVariable = "CAIRN_HANDOVER_FD";
constexpr int kTrialSilenceMs = 30'000;
// The order of the descriptors in a deposit. The last one is optional.
enum Deposited : uint8_t { kProgramFd, kStateFd, kFuseFd, kNotesFd, kRequestsFd, kExitNoteFd };

// Returns a file in memory, which survives execve(2) if `flags` lacks MFD_CLOEXEC.
Result<int> fileOfState(capnp::MessageBuilder& state, unsigned flags) {
  const int fd = ::memfd_create("cairn-handover", flags);
  if (fd < 0) return fail(errnoError(errno, "a file for the mount's state"));
  try {
    capnp::writeMessageToFd(fd, state);
  } catch (const kj::Exception& e) {
    ::close(fd);
    return fail(Errc::kIo, std::string("the mount's state: ") + e.getDescription().cStr());
  }
  ::lseek(fd, 0, SEEK_SET);
  return fd;
}

// Returns the output of the process, and kills the process if it falls silent without ending.
std::string outputOfTrial(pid_t pid, int pipe) {
  std::string output;
  for (pollfd readable{pipe, POLLIN, 0}; ::poll(&readable, 1, kTrialSilenceMs) == 1;) {
    char piece[1024];
    const ssize_t got = ::read(pipe, piece, sizeof piece);
    if (got <= 0) return output;
    output.append(piece, static_cast<size_t>(got));
    if (output.size() > kMiB) break;
  }
  ::kill(pid, SIGKILL);
  return output;
}

// Blocks. The trial may use the mount, so do not call this on the reactor's thread.
Result<void> runTrial(const std::string& path, int program, int state) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return fail(errnoError(errno, "pipe"));
  const OwnedFd output(ends[0]);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, state, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO);
  const char* argv[] = {"cairn", Predecessor::kTrial, nullptr};
  pid_t pid = 0;
  const int err = ::posix_spawn(&pid, ("/proc/self/fd/" + std::to_string(program)).c_str(),
                                &actions, nullptr, const_cast<char**>(argv), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  if (err != 0) return fail(errnoError(err, quotedName(path) + " cannot be started"));
  std::string said = outputOfTrial(pid, output.fd);
  int status = 0;
  ::waitpid(pid, &status, 0);
  if (status == 0 && said.ends_with(Predecessor::kPassed)) return {};
  constexpr std::string_view kErrorPrefix = "cairn: ";
  if (WIFEXITED(status) && WEXITSTATUS(status) == 1 && said.starts_with(kErrorPrefix))
    return fail(Errc::kInvalid,
                said.substr(kErrorPrefix.size(), said.find('\n') - kErrorPrefix.size()));
  return fail(Errc::kNotSupported,
              quotedName(path) +
                  " cannot take a mount over: it is an older release, or does not work; install a "
                  "newer one, or unmount and mount again");
}

// Another user could have replaced a directory on the way to the program.
Result<void> checkOwner(const std::string& path, int program) {
  struct stat next{}, running{};
  if (::fstat(program, &next) != 0 || ::stat("/proc/self/exe", &running) != 0)
    return fail(errnoError(errno, quotedName(path)));
  if (next.st_uid == 0 || next.st_uid == ::geteuid() || next.st_uid == running.st_uid) return {};
  return fail(Errc::kPermission, quotedName(path) + " belongs to another user than the program " +
                                     "that runs; check the file, then change its owner");
}

void writeWords(const std::vector<std::string>& words, capnp::List<capnp::Data>::Builder out) {
  for (uint32_t i = 0; const std::string& word : words) out.set(i++, nameData(word));
}

std::vector<std::string> readWords(capnp::List<capnp::Data>::Reader in) {
  std::vector<std::string> words;
  for (auto word : in) words.push_back(nameText(word));
  return words;
}

}  // namespace

Result<void> checkOutsideMount(const std::string& path, const std::string& directory) {
  struct stat st{};
  for (std::filesystem::path at = path; ::stat(at.c_str(), &st) != 0; at = at.parent_path())
    if (!at.has_relative_path()) return {};
  const std::string device =
      std::to_string(major(st.st_dev)) + ":" + std::to_string(minor(st.st_dev));
  if (device != client::deviceOf(directory)) return {};
  return fail(Errc::kInvalid, quotedName(path) + " lies below the mount point; move it elsewhere");
}

// ---- The old program ----

void Successor::describe(Env& env, schema::Handover::Builder out) const {
  out.setVersion(schema::Handover::NEWEST);
  auto p = out.initProgram();
  p.setPath(nameData(recipe_.program));
  p.setSource(nameData(recipe_.source));
  p.setDirectory(nameData(recipe_.directory));
  writeWords(recipe_.options, p.initOptions(static_cast<uint32_t>(recipe_.options.size())));
  p.setTolerant(recipe_.tolerant);
  p.setConfigFile(nameData(recipe_.configFile));
  writeWords(recipe_.settings, p.initSettings(static_cast<uint32_t>(recipe_.settings.size())));
  p.setKeyFile(nameData(env.keys->file()));
  p.setKeyNamedByServer(env.keys->namedByServer());
  p.setKeyMet(env.keys->hasMet());
  p.setKeyRequired(env.keys->required());
  p.setKeyId(env.keys->own().id.value);
}

Task<Result<void>> Successor::check(Env& env) {
  capnp::MallocMessageBuilder message;
  describe(env, message.initRoot<schema::Handover>());
  const auto fd = fileOfState(message, MFD_CLOEXEC);
  CO_TRY(fd);
  const OwnedFd state(*fd);
  Result<void> outcome;
  co_await offloaded(env.reactor, [&] { outcome = openAndTry(state.fd); });
  if (!outcome) program_.reset();
  co_return outcome;
}

Result<void> Successor::openAndTry(int state) {
  const std::string& path = recipe_.program;
  TRY(checkOutsideMount(path, recipe_.directory));
  // With a descriptor, start() executes the same file even if a package replaces it meanwhile.
  const int program = ::open(path.c_str(), O_PATH | O_CLOEXEC);
  if (program < 0) return fail(errnoError(errno, "the mount's program " + quotedName(path)));
  program_.emplace(program);
  TRY(checkOwner(path, program));
  return runTrial(path, program, state);
}

Result<void> Successor::keep(Env& env, capnp::MessageBuilder& state, int fuseFd, int exitNoteFd) {
  env.keys->refresh(env.log);  // the file may have changed since the trial
  if (!env.keys->whyOutdated().empty()) return fail(Errc::kInvalid, env.keys->whyOutdated());
  auto root = state.getRoot<schema::Handover>();
  describe(env, root);
  const int fuse = ::dup(fuseFd), note = exitNoteFd < 0 ? -1 : ::dup(exitNoteFd);
  Result<int> fd = fail(errnoError(errno, "a descriptor for the new program"));
  root.getEdge().setFuseFd(fuse);
  root.getProgram().setExitNoteFd(note);
  if (fuse >= 0 && (note >= 0 || exitNoteFd < 0)) fd = fileOfState(state, 0);
  if (!fd) {
    const OwnedFd closed[] = {OwnedFd(fuse), OwnedFd(note)};
    return fail(fd.error());
  }
  stateFd_ = *fd;
  withdrawFromKeeper();  // the new program makes its own deposit
  return {};
}

Result<void> Successor::deposit(Env& env, capnp::MessageBuilder& state, int exitNoteFd) const {
  auto root = state.getRoot<schema::Handover>();
  describe(env, root);
  const OwnedFd program(::open("/proc/self/exe", O_PATH | O_CLOEXEC));
  if (program.fd < 0) return fail(errnoError(errno, "/proc/self/exe"));
  const auto fd = fileOfState(state, MFD_CLOEXEC);
  TRY(fd);
  const OwnedFd file(*fd);
  std::vector<int> all = {program.fd, file.fd, root.getEdge().getFuseFd(),
                          root.getRestart().getNotesFd(), root.getRestart().getRequestsFd()};
  if (exitNoteFd >= 0) all.push_back(exitNoteFd);
  return depositWithKeeper(all);
}

OwnCommandLine::OwnCommandLine() {
  std::ifstream commandLine("/proc/self/cmdline");
  for (std::string word; std::getline(commandLine, word, '\0');) words_.push_back(word);
  if (words_.empty()) words_.emplace_back("cairn");
  for (std::string& word : words_) argv_.push_back(word.data());
  argv_.push_back(nullptr);
}

Error Successor::start() {
  ::setenv(kStateVariable, std::to_string(stateFd_).c_str(), 1);
  ::fexecve(program_->fd, OwnCommandLine().argv(), environ);
  Error failure = errnoError(errno, quotedName(recipe_.program) + " cannot be started");
  ::unsetenv(kStateVariable);
  program_.reset();
  return failure;
}

// ---- The new program ----

std::unique_ptr<Predecessor> Predecessor::inherited(const char* programName) {
  std::unique_ptr<Predecessor> found;
  if (const char* value = std::getenv(kStateVariable)) {
    found = std::make_unique<Predecessor>(std::atoi(value));
    ::unsetenv(kStateVariable);
  } else if (const std::vector<int> fds = inheritedDeposit(); fds.size() > kRequestsFd) {
    ::close(fds[kProgramFd]);
    ::lseek(fds[kStateFd], 0, SEEK_SET);  // an earlier restart may have read it
    found = std::make_unique<Predecessor>(fds[kStateFd]);
    auto root = found->message_.getRoot<schema::Handover>();
    root.getEdge().setFuseFd(fds[kFuseFd]);
    root.getRestart().setNotesFd(fds[kNotesFd]);
    root.getRestart().setRequestsFd(fds[kRequestsFd]);
    if (fds.size() > kExitNoteFd) root.getProgram().setExitNoteFd(fds[kExitNoteFd]);
  }
  // fexecve(3) may have named the process after a descriptor.
  if (found) ::prctl(PR_SET_NAME, programName);
  return found;
}

Predecessor::Predecessor(int fd, const std::string& failure) {
  const OwnedFd file(fd);
  try {
    capnp::readMessageCopyFromFd(fd, message_, {.traversalLimitInWords = UINT32_MAX});
  } catch (const kj::Exception&) {  // recipe() finds no version
  }
  if (!failure.empty()) message_.getRoot<schema::Handover>().setFailure(nameData(failure));
}

Result<MountRecipe> Predecessor::recipe() {
  const auto p = state().getProgram();
  if (state().getVersion() == 0)
    return fail(Errc::kInvalid, "no state of a mount was passed; use: cairn reload");
  if (state().getVersion() > schema::Handover::NEWEST)
    return fail(Errc::kVersion, quotedName(nameText(p.getPath())) +
                                    " is older than the running mount; to go back to it, unmount "
                                    "and mount again");
  return MountRecipe{.program = nameText(p.getPath()),
                     .source = nameText(p.getSource()),
                     .directory = nameText(p.getDirectory()),
                     .options = readWords(p.getOptions()),
                     .tolerant = p.getTolerant(),
                     .configFile = nameText(p.getConfigFile()),
                     .settings = readWords(p.getSettings())};
}

std::string Predecessor::configuredKey() {
  const auto p = state().getProgram();
  return p.getKeyNamedByServer() ? "" : nameText(p.getKeyFile());
}

Result<void> Predecessor::restoreKey(Env& env) {
  const auto p = state().getProgram();
  if (p.getKeyNamedByServer()) TRY(env.keys->adopt(nameText(p.getKeyFile())));
  if (env.keys->own().id.value != p.getKeyId())
    return fail(Errc::kInvalid, quotedName(env.keys->file()) +
                                    " holds another key than the mount's; put the old one back, "
                                    "or unmount and mount again");
  if (p.getKeyMet()) env.keys->met(p.getKeyRequired());
  return {};
}

}  // namespace cairn::tools
