// An engine implements one kind of view. From the view's data it computes *derived* files and
// directories, which have no real inodes. When a program changes a derived file, the engine commits
// the change to the view's data. A path is relative to the view's directory ("" is that directory),
// with names joined by '/'. The layer above (views.h) adds inode numbers, owners and modes, and
// answers system calls.
//
// A path is *managed* if only the engine may create, open, rename and remove the file at that path
// (Engine::manages()). An example is the path of a key in a key-value view.
//
// One reactor thread. An engine lives as long as the mount keeps the engine's view in memory. Each
// change is durable when the call that makes it completes.
#pragma once

#include <fcntl.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/views/open_item.h"

namespace cairn::client::views {

struct Listed {
  std::string name;
  bool directory = false;
};

struct OpenRequest {
  std::string path;
  std::optional<Item> item;  // the lookup's result; null: the file is to be created
  int flags = 0;
  uint32_t mode = 0;                     // used if the file is created
  Maker maker;                           // the process that opens
  std::shared_ptr<uint64_t> draftBytes;  // the total size of the mount's drafts (draft.h)
  [[nodiscard]] bool writes() const { return !item || (flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY; }
};

struct OpenedItem {
  Item item;
  std::shared_ptr<OpenItem> open;
};

// A rename whose source or target (or both) is a managed path (Engine::manages()).
struct RenameRequest {
  // The source's parent directory, if `from` names an ordinary file or directory. 0 if `from` is a
  // managed path.
  InodeId fromDirectory;
  std::string from, to;
  bool noReplace = false;
  Caller caller;
};

class Engine {
 public:
  virtual ~Engine() = default;
  // Called once, on the mount that has made the view.
  virtual Task<Result<void>> created() { co_return {}; }
  // Ends background work and releases open files. Call close() before the engine is destroyed. It
  // may be called more than once.
  virtual Task<void> close() = 0;

  // kNotFound: the engine shows nothing at this path.
  virtual Task<Result<Item>> find(std::string path) = 0;
  virtual Task<Result<std::vector<Listed>>> list(std::string path) = 0;
  // Requires: find() has found a file at `path`, and the path is not managed.
  virtual Task<Result<std::shared_ptr<OpenItem>>> open(std::string path) = 0;
  // Serves unlink(2) and rmdir(2) for a derived file or directory.
  virtual Task<Result<void>> remove(std::string path, bool directory) = 0;

  // True if the view's hidden directory `.cairn` holds data that removing the view would delete.
  virtual Task<Result<bool>> holdsData() = 0;
  // The names of the engine's own files in the view's directory, such as the settings file. These
  // files are deleted when the view is removed.
  [[nodiscard]] virtual std::vector<std::string> ownFiles() const = 0;
  // True if listings leave out this name, although it exists in the view's directory.
  [[nodiscard]] virtual bool hides(std::string_view name) const { return false; }
  [[nodiscard]] virtual bool mayMakeDirectory(std::string_view name) const = 0;
  // True if a subdirectory with this name is a nested view of the same kind.
  [[nodiscard]] virtual bool nests(std::string_view name) const { return false; }

  // ---- Managed paths: only the engine creates, opens, renames and removes their files ----

  // A managed file that has a real inode (Item::file) is called a *stored file*.

  [[nodiscard]] virtual bool manages(std::string_view path) const { return false; }
  // Errors: kStale if `request.item` is a stored file whose inode is gone.
  virtual Task<Result<OpenedItem>> openManaged(OpenRequest request) {
    co_return fail(Errc::kPermission);
  }
  virtual Task<Result<void>> rename(RenameRequest request) { co_return fail(Errc::kCrossDevice); }
  // Stores nothing. Fails if a new file at `path` could not have this content.
  virtual Task<Result<void>> checkContent(std::string path, std::string bytes) { co_return {}; }
  // Serves unlink(2) for a stored file.
  virtual Task<Result<void>> removeStored(std::string path, Caller caller) {
    co_return fail(Errc::kPermission);
  }
  // Runs `action` while no mount can replace a stored file. `action` must not call the engine.
  virtual Task<Result<void>> betweenCommits(std::function<Task<Result<void>>()> action) {
    co_return co_await action();
  }

  // ---- Extended attributes of derived files ----
  // listxattr does not list these attributes, so a program that copies the file leaves them out.

  virtual Task<Result<std::string>> attribute(std::string path, Item item, std::string name) {
    co_return fail(Errc::kNoAttribute);
  }
  // A null `value` removes the attribute.
  virtual Task<Result<void>> setAttribute(std::string path, std::string name,
                                          std::optional<std::string> value) {
    co_return fail(value ? Errc::kNotSupported : Errc::kNoAttribute);
  }
};

}  // namespace cairn::client::views
