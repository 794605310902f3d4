// Replaces the program of a running mount, for `cairn reload` (client/fuse/README.md). The process
// stays the same, so service managers and pid files notice nothing.
//
// The new program is always the file at the path from which the mount was started. The request for
// a reload cannot name another program. Otherwise root in a container, which can send that request
// too, could make the mount run any program.
#pragma once

#include <capnp/serialize.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/base/owned_fd.h"
#include "common/base/result.h"
#include "common/reactor/task.h"
#include "common/schema/handover.capnp.h"

namespace cairn::tools {

// The arguments of a mount that its successor needs too.
struct MountRecipe {
  std::string program, source, directory;
  std::vector<std::string> options;
  bool tolerant = false;   // mount -s: ignore unknown options
  std::string configFile;  // "" = the default file, if it exists
  std::vector<std::string> settings;
};

// Fails if `path` lies in the mount at `directory`, or would be created there. A successor cannot
// use such a file, because the access would wait for the mount, which the successor does not serve
// yet.
Result<void> checkOutsideMount(const std::string& path, const std::string& directory);

// The command line of this process, for execve(2). It is passed on only so that ps(1) shows the
// same command; a successor does not parse it.
class OwnCommandLine {
 public:
  OwnCommandLine();
  [[nodiscard]] char* const* argv() const { return argv_.data(); }

 private:
  std::vector<std::string> words_;
  std::vector<char*> argv_;
};

// The old program's side.
class Successor {
 public:
  // Requires: all paths in `recipe` are absolute.
  explicit Successor(MountRecipe recipe) : recipe_(std::move(recipe)) {}

  // Runs the *trial*: a child process with the new program reads the options, the settings and the
  // key, and changes nothing.
  Task<Result<void>> check(Env& env);
  // Stores the state for start(), and duplicates the two descriptors. `exitNoteFd` may be -1.
  Result<void> keep(Env& env, capnp::MessageBuilder& state, int fuseFd, int exitNoteFd);
  // Gives the keeper (keeper.h) all that it needs to restart the running program.
  Result<void> deposit(Env& env, capnp::MessageBuilder& state, int exitNoteFd) const;
  [[nodiscard]] bool kept() const { return stateFd_ >= 0; }
  [[nodiscard]] int stateFd() const { return stateFd_; }
  // Executes the program that check() has tried. Returns only if that fails. This program must then
  // take its own mount over again, with stateFd().
  Error start();

 private:
  void describe(Env& env, schema::Handover::Builder out) const;
  Result<void> openAndTry(int state);  // blocks

  const MountRecipe recipe_;
  std::optional<OwnedFd> program_;
  int stateFd_ = -1;
};

// The new program's side: the state that the old program has left.
class Predecessor {
 public:
  // In a trial, the program's only argument is kTrial, and the state is on standard input. The
  // trial has passed if the program prints kPassed last. To refuse, the program prints the reason
  // and exits with code 1.
  static constexpr const char* kTrial = "--reload-trial";
  static constexpr const char* kPassed = "can take over\n";
  // Returns null unless Successor::start() or a keeper has started this program.
  static std::unique_ptr<Predecessor> inherited(const char* programName);

  // Reads the state, and closes `fd`. `failure` is the result of Successor::start(), if any.
  explicit Predecessor(int fd, const std::string& failure = {});
  // Errors: kVersion if the state is too new for this program.
  [[nodiscard]] Result<MountRecipe> recipe();
  schema::Handover::Reader state() { return message_.getRoot<schema::Handover>(); }
  // The key file for runInWorld(). Afterwards, call restoreKey().
  [[nodiscard]] std::string configuredKey();
  Result<void> restoreKey(Env& env);

 private:
  capnp::MallocMessageBuilder message_;
};

}  // namespace cairn::tools
