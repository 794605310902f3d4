// An open file of a view. OpenItem's default methods suit a file that applies each write at once.
// For a file that commits its writes together, see draft.h. One reactor thread.
#pragma once

#include <optional>
#include <string>

#include "client/core/filesystem.h"

namespace cairn::client::views {

// A file or directory in a view. The view's *engine* (engine.h) supplies it.
struct Item {
  bool directory = false;
  bool takesInput = false;  // true if the item can be written
  uint64_t size = 0;        // must be exact, because tools ask for the size before they read
  int64_t mtimeNs = 0;
  // If `version` is not 0, this item's attributes and bytes never change. When the data at the
  // item's path changes, the engine returns a new item with another `version`. The new item gets
  // another inode number.
  uint64_t version = 0;
  // Set if the item is a *stored* file: a real inode in the view's directory, such as a document.
  // Such a file is shown under its own name and inode.
  std::optional<Attr> file = {};
  // True for a directory that has no real inode, and that exists as long as its view does.
  bool permanent = false;
};

class OpenItem {
 public:
  virtual ~OpenItem() = default;
  // Returns fewer bytes than `length` only at the end of the file.
  virtual Task<Result<std::string>> read(uint64_t offset, uint32_t length) = 0;
  // Appends.
  virtual Task<Result<void>> write(Buffer data) = 0;
  virtual Task<Result<void>> writeAt(uint64_t offset, Buffer data) {
    return write(std::move(data));
  }
  virtual Task<Result<void>> resize(uint64_t size) { co_return {}; }

  // Returns an error that write() has not reported, so that close(2) can report it. Each error is
  // returned once.
  virtual Result<void> closeError() { return {}; }
  // Called for each close(2) of a descriptor of this open file.
  virtual Task<Result<void>> flush() { co_return closeError(); }
  // Called for fsync(2). All writes are durable when sync() completes.
  virtual Task<Result<void>> sync() { co_return {}; }
  // Called after the last close.
  virtual Task<void> released() { co_return; }

  // The size that this open file sees, if that differs from the item's size.
  [[nodiscard]] virtual std::optional<uint64_t> ownSize() const { return std::nullopt; }
  // True if this open file holds uncommitted changes. In that case released() may still change the
  // view.
  [[nodiscard]] virtual bool unsaved() const { return false; }
  // The item as of this open file's latest commit, if known.
  [[nodiscard]] virtual std::optional<Item> saved() const { return std::nullopt; }
  // Called when this mount has renamed the file. `path` lies in the same view.
  virtual Task<void> renamed(std::string path) { co_return; }
  // Called when the mode, owner or times of the stored file have changed.
  virtual Task<Result<void>> attributesChanged(AttrChange change) { co_return {}; }
  // Called when an extended attribute of the stored file has changed. `value` is null if the
  // attribute was removed.
  virtual Task<Result<void>> xattrChanged(std::string name, std::optional<std::string> value,
                                          Caller caller) {
    co_return {};
  }
};

class ReadOnlyItem : public OpenItem {
 public:
  Task<Result<void>> write(Buffer) final { co_return fail(Errc::kPermission); }
};

class FixedText final : public ReadOnlyItem {
 public:
  explicit FixedText(std::string text) : text_(std::move(text)) {}
  Task<Result<std::string>> read(uint64_t offset, uint32_t length) override {
    co_return text_.substr(std::min<uint64_t>(offset, text_.size()), length);
  }
  [[nodiscard]] std::optional<uint64_t> ownSize() const override { return text_.size(); }

 private:
  const std::string text_;
};

}  // namespace cairn::client::views
