// SimVolume is an in-memory file system that tracks which data is durable; each host has one.
// SimKvEnv is LevelDB's interface to that file system; each process has one.
//
// The model is a journaling file system in its usual mode (ext4, XFS):
//   - Appended bytes are durable after a sync of the file. On power loss the unsynced bytes are
//     lost from a random point on. Sometimes the file keeps its size, and the lost bytes read as
//     zeros.
//   - Name changes (creations, renames and removals) become durable in order. A power loss undoes
//     the unsynced name changes from a random point on. Syncing a file makes the last change of its
//     name durable, together with all earlier name changes of any file. Syncing LevelDB's MANIFEST
//     file makes all name changes durable, because LevelDB's real Env syncs the directory with it.
//   - A killed process loses nothing that it wrote. (LevelDB's real Env buffers 64 KiB in the
//     process, and a kill loses that buffer. The model can ignore this: LevelDB flushes every log
//     record at once, and syncs other files before it relies on them.)
//
// To keep the simulation deterministic, LevelDB's background work runs only in runBackground(), on
// the caller's thread. A LevelDB call that waits for background work would therefore hang. SimKv
// (sim_kv.cc) prevents this by calling runBackground() before any such call.
//
// Limits: one volume is one directory tree with one journal; there are no hard links; LevelDB's own
// info log is not kept; time does not pass inside a call.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/sim/faults.h"
#include "leveldb/env.h"

namespace cairn::sim {

class SimKvEnv;
class SimNode;
class SimWorld;

struct KvInode {
  std::string bytes;
  size_t syncedBytes = 0;
  // NameOp::number of the last change of this file's name.
  uint64_t lastNameOp = 0;
};

class SimVolume {
 public:
  explicit SimVolume(SimWorld& world) : world_(world) {}

  KvFaults faults;

  // ---- For the harness ----
  [[nodiscard]] std::vector<std::string> list() const;
  // Null if there is no such file. A test can change its bytes to simulate damage.
  [[nodiscard]] std::shared_ptr<KvInode> find(const std::string& path) const;
  [[nodiscard]] bool anyBelow(const std::string& directory) const;
  // The total size of all files that have a name.
  [[nodiscard]] uint64_t usedBytes() const;
  void losePower();

 private:
  friend class SimKvEnv;
  friend class SimKvFile;
  struct NameOp {
    uint64_t number;
    std::string path;
    std::shared_ptr<KvInode> inode;  // null: removed
    std::string renamedFrom;         // for a rename: the old name, removed in the same step
  };
  using Names = std::map<std::string, std::shared_ptr<KvInode>>;
  static void apply(Names& names, const NameOp& op);
  void setName(const std::string& path, std::shared_ptr<KvInode> inode,
               std::string renamedFrom = {});
  void commitNames(uint64_t upTo);
  void sync(KvInode& inode, bool wholeDirectory);

  SimWorld& world_;
  Names names_;
  Names durableNames_;
  std::deque<NameOp> journal_;  // applied to names_, not yet to durableNames_
  uint64_t nextNameOp_ = 1;
  std::set<std::string> directories_;
  std::map<std::string, const SimKvEnv*> locks_;
};

class SimKvEnv final : public leveldb::Env {
 public:
  SimKvEnv(SimNode& node, SimVolume& volume) : node_(node), volume_(volume) {}
  ~SimKvEnv() override;

  // Called when the process dies. Makes every later change to the files fail, and releases the
  // process's file locks.
  void freeze();
  [[nodiscard]] bool frozen() const { return frozen_; }
  // Calls `f` once, just before the `n`-th change to the files takes effect; 1 is the next change.
  void beforeMutation(uint64_t n, std::function<void()> f);
  [[nodiscard]] uint64_t mutations() const { return mutations_; }

  [[nodiscard]] bool hasBackground() const { return !background_.empty(); }
  // Schedules a call of runBackground() on the node's reactor, at a random time within `delay`.
  void planBackground(Duration delay);
  // Runs LevelDB's scheduled work, including any that is scheduled meanwhile.
  void runBackground();

  leveldb::Status NewSequentialFile(const std::string& path,
                                    leveldb::SequentialFile** file) override;
  leveldb::Status NewRandomAccessFile(const std::string& path,
                                      leveldb::RandomAccessFile** file) override;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override;
  leveldb::Status NewAppendableFile(const std::string& path, leveldb::WritableFile** file) override;
  bool FileExists(const std::string& path) override;
  leveldb::Status GetChildren(const std::string& dir, std::vector<std::string>* names) override;
  leveldb::Status RemoveFile(const std::string& path) override;
  leveldb::Status CreateDir(const std::string& dir) override;
  leveldb::Status RemoveDir(const std::string& dir) override;
  leveldb::Status GetFileSize(const std::string& path, uint64_t* bytes) override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status LockFile(const std::string& path, leveldb::FileLock** lock) override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) override;
  void Schedule(void (*function)(void*), void* arg) override;
  void StartThread(void (*function)(void*), void* arg) override;
  leveldb::Status GetTestDirectory(std::string* path) override;
  leveldb::Status NewLogger(const std::string& path, leveldb::Logger** logger) override;
  uint64_t NowMicros() override;
  void SleepForMicroseconds(int) override {}

 private:
  friend class SimKvFile;
  // Called before every change to the files. Returns an error if the change must not happen.
  leveldb::Status mutate(const std::string& path);

  SimNode& node_;
  SimVolume& volume_;
  bool frozen_ = false;
  uint64_t mutations_ = 0;
  uint64_t hookAt_ = 0;
  std::function<void()> hook_;
  std::deque<std::pair<void (*)(void*), void*>> background_;
  bool planned_ = false;
};

}  // namespace cairn::sim
