// The exported directory as one user sees it. The Filesystem trusts its caller, so this class makes
// the kernel's permission checks. It follows no symbolic link and enters no view.
//
// One reactor thread. Each argument that is a reference must outlive the call.
#pragma once

#include "tools/gateway/open_file.h"
#include "tools/gateway/share/path.h"
#include "tools/gateway/share/users.h"

namespace cairn::share {

using client::Attr;
using gateway::File;

// Just before a draft (draft.h) replaces a file, the draft gets a temporary name with this prefix.
inline constexpr const char* kSparePrefix = ".cairn-dav-";
// A lookup is repeated if another client replaces the file before the request has used it. This
// constant limits the attempts.
inline constexpr int kMostLookups = 32;

// The exported directory.
struct Root {
  std::string path;     // in the filesystem
  std::string setting;  // for messages
};
// Looks the directory up, so that a wrong path is reported at startup.
Task<Result<void>> checkRoot(client::Filesystem& fs, TaskScope& closes, const Root& root);

// A path, and what a lookup has found there.
struct Resource {
  std::string path;
  std::optional<Attr> attr = {};    // empty if the path does not exist
  std::optional<Attr> parent = {};  // empty if that directory does not exist or is not exported
  bool versioned = false;           // at or below an S3 bucket with versioning; see Tree::examine()

  [[nodiscard]] std::string name() const { return nameOf(path); }
  [[nodiscard]] bool isDirectory() const { return attr && S_ISDIR(attr->mode); }
  [[nodiscard]] std::string url() const { return urlOf(path, isDirectory()); }
  [[nodiscard]] Resource child(const std::string& name, std::optional<Attr> found = {}) const;
  [[nodiscard]] bool reserved() const;         // the name belongs to one of Cairn's programs
  [[nodiscard]] bool served() const;           // false for reserved names, views and special files
  [[nodiscard]] Outcome<void> exists() const;  // errors: 404
};

// Fails with 403 for a snapshot, a bucket with versions, and an immutable or append-only inode.
Outcome<void> checkChangeable(const Resource& resource);

class Tree {
 public:
  // The references must outlive the tree. `changing` must be true if the request may change
  // anything. Otherwise the checks do not detect S3 buckets with versioning.
  Tree(client::Filesystem& f, TaskScope& closes, const Root& root, User u, bool changing)
      : fs(f), user(std::move(u)), closes_(closes), root_(root), changing_(changing) {}

  // Succeeds also if the path does not exist. Errors: 403 if the user may not search a directory
  // on the way, or if a part of the path is not served.
  Task<Outcome<Resource>> find(std::string path);
  // True if the path still leads to the same inode in the same directory. Call it after a long
  // step: a change names only the directory's inode, wherever that has been moved. Requires:
  // `resource` exists and has a parent.
  Task<Outcome<bool>> isInPlace(const Resource& resource);
  // Sets `versioned` if the resource is an S3 bucket with versioning. Does nothing unless
  // `changing` is true. find() calls this function, but list() does not.
  Task<Outcome<void>> examine(Resource& resource);

  struct Page {
    std::vector<Resource> entries;  // includes those that are not served
    uint64_t cookie = 0;
    bool last = false;
  };
  // Replaces `page` by the next page of the directory.
  Task<Outcome<void>> list(const Resource& directory, Page& page);
  Task<Outcome<File>> open(const Resource& file);  // for reading
  // An absent extended attribute reads as empty. Checks no permission.
  Task<Outcome<std::string>> attribute(InodeId ino, std::string name);

  // These fail with 403 and the reason. `rights` combines R_OK, W_OK and X_OK.
  Task<Outcome<void>> may(uint32_t rights, const Attr& attr, std::string path);
  // Checks that the user may change the content or the properties. If the path does not exist,
  // checks that the user may create it, and fails with 409 if the parent directory is missing too.
  Task<Outcome<void>> mayWrite(const Resource& resource);
  Task<Outcome<void>> mayRemove(const Resource& resource);

  // Checks the permissions, and renames. Without `overwrite`, the MDS refuses an existing name, so
  // only one of two renames succeeds. Requires: `from` exists, and the paths differ.
  Task<Outcome<void>> move(const Resource& from, const Resource& to, bool overwrite);

  [[nodiscard]] bool owns(const Attr& attr) const {
    return user.caller.uid == 0 || user.caller.uid == attr.uid;
  }
  [[nodiscard]] client::Maker maker() const {
    return {user.caller.uid, user.caller.gid, 022, user.caller};
  }
  File own(client::Filesystem::Opened opened) {
    return gateway::own(fs, closes_, std::move(opened));
  }

  client::Filesystem& fs;
  const User user;

 private:
  Task<Outcome<Resource>> top();
  Task<Outcome<void>> descend(Resource& at, std::string name);

  TaskScope& closes_;
  const Root& root_;
  const bool changing_;
};

}  // namespace cairn::share
