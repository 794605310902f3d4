// Tells `umount` how the process of a mount has ended. Linux does not make umount(2) wait for that
// process, which stores buffered data afterwards.
//
// The *exit note* is the file /run/cairn-mounts/MAJ:MIN, named after the mount's device. Only
// root's mounts have one. The process locks byte 0 while it serves the kernel, and byte 1 until it
// has written its outcome: an empty line for success, or a line with the error. Linux reuses a
// device number at once, and a new mount with that number replaces the file. So `umount` must open
// the file before unmounting.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn::tools {

class ExitNote {
 public:
  ExitNote() = default;  // no note: the calls for the mount's process do nothing
  ~ExitNote();
  ExitNote(const ExitNote&) = delete;
  ExitNote& operator=(const ExitNote&) = delete;

  // ---- for the mount's process, in this order ----
  Result<void> create(const std::string& device);
  // In place of create(), after a reload: takes over the descriptor() of the old program.
  void inherit(int fd);
  [[nodiscard]] int descriptor() const { return fd_; }
  void unmounted();
  void finish(const Result<void>& outcome);

  // ---- for umount ----
  // False if no running process keeps a note for the device.
  bool open(const std::string& device);
  [[nodiscard]] bool serving() const;
  [[nodiscard]] bool finished() const;
  // Requires: finished(). Fails if the process has failed or was killed.
  [[nodiscard]] Result<void> outcome() const;

 private:
  int fd_ = -1;
};

}  // namespace cairn::tools
