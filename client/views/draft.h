// A *draft* is an open file whose writes stay in memory until a close or an fsync commits them
// together.
//
// close(2) can be called several times for one open file. For `command > file`, a shell closes a
// duplicate descriptor before the command writes, and each child process closes its copy. So the
// content may be incomplete at a close, and these rules apply:
//   - A close commits only if there was a write since the last attempt to commit.
//   - If the subclass finds the content incomplete, it may postpone the commit to a later close.
//   - After the last close, released() commits any content that is still unsaved. released() cannot
//     return an error.
//
// One reactor thread.
#pragma once

#include "client/views/engine.h"

namespace cairn::client::views {

// Errors: kNoSpace if `totalBytes` exceeds the limit for all drafts of a mount.
Result<void> checkDraftBytes(uint64_t totalBytes);

class Draft : public OpenItem {
 public:
  ~Draft() override;

  Task<Result<std::string>> read(uint64_t offset, uint32_t length) final;
  Task<Result<void>> write(Buffer data) final { return change(std::nullopt, std::move(data)); }
  Task<Result<void>> writeAt(uint64_t offset, Buffer data) final;
  Task<Result<void>> resize(uint64_t size) final;
  Task<Result<void>> flush() final { return save(false); }
  Task<Result<void>> sync() final { return save(true); }
  Task<void> released() override;
  Task<void> renamed(std::string path) final;
  [[nodiscard]] std::optional<uint64_t> ownSize() const final;
  [[nodiscard]] bool unsaved() const final { return unsaved_; }

 protected:
  enum class Kind : uint8_t {
    kFile,    // each commit takes the whole file
    kStream,  // each commit takes the bytes that were written since the previous commit
  };
  // `bytes`: the file's content when it is opened. If `request` truncates or creates the file,
  // unsaved() is true even before the first write.
  Draft(Reactor& reactor, const OpenRequest& request, Kind kind, uint64_t limitBytes,
        std::string bytes = {});

  // Stores `bytes` in the view and returns true. `final` is true for an fsync and after the last
  // close. If `final` is false and the content is incomplete, the subclass may postpone the commit
  // by returning false.
  virtual Task<Result<bool>> commit(std::string_view bytes, bool final) = 0;
  // Called when a commit fails, or the draft outgrows a size limit. The subclass must record the
  // error in a file that users can read, because shells ignore the errors of close(2).
  virtual Task<void> refused(Error why) = 0;
  // Directs later commits to `path`. Returns false if the draft cannot be stored there.
  virtual bool moveTo(const std::string& path) { return false; }

  // The number of writes and truncations.
  [[nodiscard]] uint64_t changes() const { return changes_; }
  // Describes the changes since the last successful commit, or since the open if no commit has
  // succeeded. If all these changes were appends, returns the offset of the first appended byte in
  // commit()'s `bytes`. Otherwise returns null. Always 0 for a stream.
  [[nodiscard]] std::optional<uint64_t> appendedFrom() const { return appendedFrom_; }
  // Call only from a commit() that is about to fail. All later writes and truncations then fail
  // with that commit's error.
  void refuseLaterChanges() { broken_ = true; }

 private:
  Task<Result<void>> change(std::optional<uint64_t> offset, Buffer data);
  Task<Result<void>> setSize(uint64_t size);
  Task<Result<void>> save(bool final);
  void dropBytes();

  const Kind kind_;
  const uint64_t limitBytes_;
  const bool synchronous_;
  const std::shared_ptr<uint64_t> mountBytes_;
  AsyncMutex busy_;
  std::string bytes_;
  std::optional<uint64_t> appendedFrom_;
  uint64_t changes_ = 0, changesTried_ = 0;
  bool unsaved_;
  bool homeless_ = false;  // true if moveTo() has failed
  bool broken_ = false;    // true if an error has discarded written bytes; no commit follows
  Result<void> outcome_;   // the result of the last commit or write
};

}  // namespace cairn::client::views
