// `cairn rm`. Linux locks a directory for each removal of a name. So only removals in different
// directories overlap, and one thread takes all files of a directory.
#include <filesystem>

#include "common/base/text.h"
#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/bulk/mount_visitor.h"

namespace cairn::tools::bulk {

namespace {

class Remover : public MountVisitor {
 public:
  explicit Remover(const RemovalOptions& options)
      : options_(options), sparesProtected_(!options.force && ::isatty(STDIN_FILENO) == 1) {}

  bool begin(TreeEntry& top) override {
    const std::string shown = quotedName(top.name);
    // With a final slash, the kernel would follow a symbolic link.
    const bool slash = top.name.ends_with('/');
    while (top.name.size() > 1 && top.name.ends_with('/')) top.name.pop_back();
    Status status{};
    if (const int error = statusOf(top, status)) {
      if (!options_.force || (error != ENOENT && error != ENOTDIR)) report(top, error);
      return false;
    }
    if (!accept(top, status)) return false;
    const std::string last = top.name.substr(top.name.rfind('/') + 1);
    if (last == "." || last == "..")
      report(shown + " ends in . or ..; give the directory's own name");
    else if (isMountPoint(status))
      report(shown + " is the root of a mount; name the entries in it instead");
    else if (slash && top.type != DT_DIR)
      report(shown + " is not a directory; omit the final slash to remove the name itself");
    else if (top.type == DT_DIR && !options_.recursive)
      report(shown + " is a directory; use -r to remove it and everything in it");
    else
      return true;
    return false;
  }

  void visit(TreeEntry& file) override {
    if (spared(file)) return;
    if (const int error = removeName(file, 0)) failed(file, error);
  }

  bool enter(TreeEntry& directory) override { return !spared(directory); }

  void leave(TreeEntry& directory, int listingError) override {
    if (directory.note == kNotEmpty) return keepParent(directory);
    if (listingError == EXDEV) {
      report(quotedName(directory.path()) + " is a mount point; unmount it first");
      return keepParent(directory);
    }
    // An empty directory can be removed even if it may not be read. After other errors do not try:
    // in `.snap`, the call would remove a whole snapshot.
    if (listingError != 0 && listingError != EACCES && listingError != ENOENT)
      return failed(directory, listingError);
    if (const int error = removeName(directory, AT_REMOVEDIR))
      failed(directory, listingError != 0 ? listingError : error);
  }

  [[nodiscard]] std::string progress() const override {
    return "removed " + std::to_string(removed_) + " names";
  }

 private:
  // The note of a directory in which an entry has stayed. That entry has been reported.
  static constexpr size_t kNotEmpty = 1;

  static void keepParent(const TreeEntry& entry) {
    if (entry.parent) entry.parent->note = kNotEmpty;
  }

  void failed(const TreeEntry& entry, int error) {
    report(entry, error);
    keepParent(entry);
  }

  // Returns 0 or an errno. It is no error if another process was first.
  int removeName(const TreeEntry& entry, int flags) {
    if (::unlinkat(entry.at(), entry.name.c_str(), flags) != 0) return errno == ENOENT ? 0 : errno;
    ++removed_;
    return 0;
  }

  // True in the cases in which rm(1) would ask the user.
  bool spared(const TreeEntry& entry) {
    if (!sparesProtected_ || entry.type == DT_LNK ||
        ::faccessat(entry.at(), entry.name.c_str(), W_OK, AT_EACCESS) == 0 || errno != EACCES)
      return false;
    report(quotedName(entry.path()) + " is write-protected; use -f to remove it");
    keepParent(entry);
    return true;
  }

  const RemovalOptions& options_;
  const bool sparesProtected_;
  std::atomic<uint64_t> removed_ = 0;
};

}  // namespace

int removeTrees(const RemovalOptions& options) {
  Remover remover(options);
  // Symbolic links go last, because other paths may lead through them.
  std::vector<std::string> links, others;
  for (const std::string& path : options.paths) {
    std::error_code unknown;
    (std::filesystem::is_symlink(path, unknown) ? links : others).push_back(path);
  }
  for (const auto& tops : {others, links})
    walkTrees(tops, remover, {.filesTogether = true, .keepsParentsOpen = true});
  return remover.exitCode();
}

}  // namespace cairn::tools::bulk
