// Presents a file of the cluster as a disk attached to one host. A Volume has its own session and a
// lock on the file, and translates block requests into file operations. One reactor thread.
//
// Durability: when write() completes, the data is on every in-sync copy. So flush() has nothing to
// write, and no acknowledged write is lost if cairn-nbd is killed.
//
// Order: while an NBD request changes data, the caller must hold a lock on its byte range.
// order() provides these locks. The caller must take them in the order in which it received the
// requests. So if an NBD client resends a request that is still running, the resent request waits
// until the original has ended.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/filesystem.h"

namespace cairn::nbd {

struct VolumeOptions {
  client::Options filesystem;
  std::string file;  // path in the cluster: "/.volumes/vm1"
  std::string host;
  std::string uri;  // for clients on other machines, or empty; `cairn volume ls` shows it
  bool readOnly = false;
  bool shared = false;    // if true, several hosts may attach the volume at once (live migration)
  std::string machine;    // id of this machine; no blanks
  bool takeOver = false;  // attach even if another machine was the last writer
  // The file as this process last knew it, if the process has attached the volume before.
  std::optional<client::Attr> before;
};

struct Extent {
  uint32_t length = 0;
  bool hole = false;  // reads as zeros and takes no space
};

// The regular file at a path in the cluster. Does not follow symbolic links: a volume's path must
// keep referring to the same file.
Task<Result<client::Attr>> findFile(client::Filesystem& fs, std::string path);

class Volume {
 public:
  // Opens the file and locks it. Errors:
  //   - kBusy: the volume is attached elsewhere; the message names the owner.
  //   - kStale: another machine was the last to attach the volume for writing, and `takeOver` is
  //     not set. Or, compared with `options.before`, the file has a different inode number or an
  //     older data version. Or the export is read-only and not shared, and the data has changed.
  static Task<Result<std::unique_ptr<Volume>>> attach(Env& env, VolumeOptions options);
  ~Volume();  // requires: detach() was called
  Volume(const Volume&) = delete;
  Volume& operator=(const Volume&) = delete;
  // Requires: no operation runs, and all readers are closed.
  Task<Result<void>> detach();
  // Fails every running operation, leaving its outcome unknown. Afterwards lost() is true.
  Task<void> abandon();
  // Removes the rate limits, so that the running operations end soon.
  void liftLimits();

  // True once the session has ended. The file lock is then lost, so another host may have attached
  // the volume. From then on, the caller must not reply to any request.
  [[nodiscard]] bool lost() const { return lost_; }
  [[nodiscard]] Result<void> health() const { return fs_->health(); }
  // Called when lost() becomes true; must not wait. May be empty.
  std::function<void()> onLost;

  // The file as it was while this object held its lock, for VolumeOptions::before.
  // Requires: detach() has not been called.
  [[nodiscard]] client::Attr lastKnown() const {
    return atLoss_ ? *atLoss_ : client::lastKnownAttr(*handle_);
  }
  // The file's current size.
  Task<Result<uint64_t>> size();
  // Opens a *reader*: a file handle for reads. Each connection has its own reader, so that
  // read-ahead can detect the sequential reads of each connection.
  Task<Result<std::shared_ptr<client::Handle>>> openReader();
  Task<void> closeReader(std::shared_ptr<client::Handle> reader);

  Task<Result<std::vector<Buffer>>> read(std::shared_ptr<client::Handle> reader, uint64_t offset,
                                         uint32_t length);
  Task<Result<void>> write(uint64_t offset, Buffer data);
  Task<Result<void>> flush();
  // Frees the blocks that lie entirely in the range; they then read as zeros. In a full pool,
  // blocks that need room to be freed keep their data.
  Task<Result<void>> trim(uint64_t offset, uint32_t length);
  // `keepSpace`: reserve the space for later writes to the range.
  Task<Result<void>> zero(uint64_t offset, uint32_t length, bool keepSpace);
  // Returns consecutive extents, of which the first starts at `offset`. There is at least one, but
  // they need not cover the whole range. If `one` is true, returns only the first extent.
  Task<Result<std::vector<Extent>>> extents(std::shared_ptr<client::Handle> reader, uint64_t offset,
                                            uint32_t length, bool one);

  [[nodiscard]] RangeLock& order() { return order_; }

 private:
  Volume(Env& env, VolumeOptions options);
  Task<Result<void>> open();
  [[nodiscard]] std::string discontinuity(const client::Attr& now) const;
  Task<Result<void>> claim(std::string discontinuity);
  void lose();

  Env& env_;
  const VolumeOptions options_;
  std::unique_ptr<client::Filesystem> fs_;
  InodeId ino_;
  std::shared_ptr<client::Handle> handle_;  // holds the file lock; writes use this handle
  bool lost_ = false;
  std::optional<client::Attr> atLoss_;
  RangeLock order_;
};

}  // namespace cairn::nbd
