// A *worker* simulates one application on one mount. It is a coroutine that runs random operations
// in its own directory, one at a time, and compares every result with a model of that directory.
// Many workers run at once, on all mounts.
//
// A worker outlives its mount. When the mount is killed, run() ends, and the operation in flight
// may or may not have taken effect. On a new mount, verify() then checks that the directory is in
// the state from before that operation, or in the state from after it. In both cases, all
// acknowledged changes must be present.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "common/reactor/clock.h"
#include "common/reactor/task.h"
#include "test/sim/file_model.h"

namespace cairn::sim::test {

// State shared by all workers of a cluster.
struct Shared {
  std::string failure;  // the first failure; it stops all workers
  int lockHolders = 0;  // workers that hold the test's lock: mkdir takes it, rmdir releases it
  uint64_t operations = 0;

  void fail(std::string what) {
    if (failure.empty()) failure = std::move(what);
  }
};

class Worker {
 public:
  Worker(Shared& shared, int number, uint64_t seed);

  // Creates the worker's directory. Call once, before the first run().
  Task<void> prepare(Env& env, client::Filesystem& fs);
  // Runs `steps` operations on `fs`. Some operations check a file through `other`, which is another
  // mount of the same cluster, or `fs` itself. Leaves no file open.
  Task<void> run(Env& env, client::Filesystem& fs, client::Filesystem& other, uint64_t steps);
  // Compares the directory and its files with the model. After a crash, the model may allow several
  // different contents for a file. The model then adopts the content that is found. The worker
  // writes that content again and syncs it, so that later reads cannot return any other content.
  Task<void> verify(Env& env, client::Filesystem& fs);

  [[nodiscard]] InodeId directory() const { return directory_; }
  [[nodiscard]] bool done() const { return done_; }
  [[nodiscard]] bool interrupted() const { return interrupted_; }

 private:
  enum class Kind : uint8_t { kFile, kDirectory, kSymlink };
  using Xattrs = std::map<std::string, std::string>;
  struct Object {
    Object(Kind k, uint64_t base) : kind(k), content(base) {}
    const Kind kind;
    InodeId ino;  // 0: unknown, because its creation was interrupted
    FileModel content;
    std::string target;
    Xattrs xattrs;
    std::optional<Xattrs> xattrsOr;  // after an interrupted change: the other possible `xattrs`
    std::shared_ptr<client::Handle> handle;
    bool direct = false;
  };
  using ObjectPtr = std::shared_ptr<Object>;
  using Names = std::map<std::string, ObjectPtr>;

  // ---- Operations: each returns false if the run must end ----
  Task<bool> step();
  Task<bool> ensureOpen(ObjectPtr o);
  Task<bool> close(ObjectPtr o);
  Task<bool> makeFile();
  Task<bool> makeOther();
  Task<bool> writeSome();
  Task<bool> append();
  Task<bool> readSome();
  Task<bool> truncate();
  Task<bool> allocate();
  Task<bool> copySome();
  Task<bool> fsync();
  Task<bool> rename();
  Task<bool> remove();
  Task<bool> link();
  Task<bool> changeXattr();
  Task<bool> list();
  Task<bool> stat();
  Task<bool> lookAsOther();
  Task<bool> lockStep();
  Task<bool> closeAll();
  Task<void> pauseFor(Duration d);

  Task<bool> readAll(client::Filesystem& fs, std::shared_ptr<client::Handle> h, uint64_t from,
                     uint64_t to, std::string& out);
  Task<bool> listNames(client::Filesystem& fs, std::map<std::string, InodeId>& out);
  Task<bool> verifyObject(const std::string& name, ObjectPtr o);
  Task<bool> settle(ObjectPtr o);
  Task<bool> setSize(ObjectPtr o, uint64_t size);
  bool matches(const std::map<std::string, InodeId>& found, const Names& names) const;

  // ---- Checking results ----
  // True if `got` is `wanted` (kOk for success). An interruption or a mismatch ends the run.
  bool expect(const char* what, Errc got, Errc wanted, const std::string& detail);
  template <class T>
  bool expect(const char* what, const Result<T>& r, Errc wanted = Errc::kOk) {
    return expect(what, r ? Errc::kOk : r.error().code, wanted, r ? "" : r.error().text());
  }
  bool wrong(const std::string& what);
  // Logs the start of an operation, for replays.
  void begin(const char* what, const Object& o, uint64_t at, uint64_t n);
  // Until commitNames(), the directory may match either names_ or `after`.
  void intend(Names after) { namesOr_ = std::move(after); }
  void commitNames() {
    names_ = std::move(*namesOr_);
    namesOr_.reset();
  }
  void cancelNames() { namesOr_.reset(); }

  std::string anyName();
  ObjectPtr anyFile();  // a random file that has a name, or is removed but still open
  Task<bool> setSizeOf(ObjectPtr o, uint64_t size);
  [[nodiscard]] uint32_t links(const Object& o) const;
  [[nodiscard]] std::string bytes(uint64_t n);
  Buffer buffer(const std::string& data);

  Shared& shared_;
  const int number_;
  SeededRandom random_;
  InodeId directory_;
  Names names_;
  std::optional<Names> namesOr_;
  std::vector<ObjectPtr> removed_;  // open, without a name

  // State of the current run.
  Env* env_ = nullptr;
  client::Filesystem* fs_ = nullptr;
  client::Filesystem* other_ = nullptr;
  bool done_ = false, interrupted_ = false;
};

}  // namespace cairn::sim::test
