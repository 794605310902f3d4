#include "tools/cairn/bulk/copier.h"

#include <sys/sysmacros.h>

#include <algorithm>
#include <filesystem>

#include "client/fuse/control.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "common/mirror/ledger_names.h"
#include "tools/cairn/bulk/copy_attributes.h"
#include "tools/cairn/bulk/copy_data.h"
#include "tools/cairn/bulk/exclusion.h"

namespace cairn::tools::bulk {

namespace {

dev_t specialDevice(const Node& node) {
  return makedev(node.status.stx_rdev_major, node.status.stx_rdev_minor);
}

}  // namespace

Copier::Copier(const CopyOptions& options, const CopyEnds& ends, const Pruned& pruned,
               ChangeSink onChange)
    : options_(options), ends_(ends), pruned_(pruned), onChange_(std::move(onChange)) {
  counts.deleted = pruned.deleted;
  counts.errors = pruned.errors;
}

// ---- Paths and reports ----

std::string Copier::below(const TreeEntry& entry) const {
  if (!entry.parent) return {};
  return entry.path().substr(ends_.source.size() + (ends_.source.ends_with('/') ? 0 : 1));
}

std::string Copier::targetPath(const TreeEntry& entry) const {
  return entry.parent ? (std::filesystem::path(ends_.target) / below(entry)).string()
                      : ends_.target;
}

void Copier::count(const TreeEntry& entry, Outcome outcome) {
  const bool copied = outcome == Outcome::kCopied;
  ++(copied ? counts.copied : outcome == Outcome::kUpdated ? counts.updated : counts.unchanged);
  const std::lock_guard lock(mutex_);
  if (options_.dryRun) {
    if (outcome != Outcome::kUnchanged) onChange_(copied ? "copy" : "update", targetPath(entry));
  } else if (entry.parent) {
    Directory& in = *directories_.at(entry.parent.get());
    // In a new directory, a mount with the option nocase refuses a second spelling by itself.
    if (!isOnCairn(*in.copy) || in.outcome != Outcome::kCopied) in.names.insert(entry.name);
  }
}

bool Copier::passed(const TreeEntry& entry, const Result<void>& result) {
  if (result) return true;
  ++counts.errors;
  std::string advice;
  if (result.error().outOfSpace())
    advice = "; make room for " + quotedName(targetPath(entry)) + ", and run the command again";
  // An unfinished copy has no name, so the MDS frees it when the mount's session ends.
  if (result.error().code == Errc::kStale)
    advice = "; a mount has lost its session, or a file was removed; run the command again";
  warn(quotedName(entry.path()) + ": " + result.error().message + advice);
  return false;
}

std::string Copier::progress() const {
  return std::to_string(counts.copied) + " copied (" + formatBytes(counts.copiedBytes) + "), " +
         std::to_string(counts.unchanged) + " unchanged" +
         (options_.verify ? ", " + formatBytes(counts.verifiedBytes) + " verified" : "");
}

// ---- All kinds of entries ----

bool Copier::begin(TreeEntry& top) {
  top.type = IFTODT(ends_.top->type());
  return top.type == DT_DIR || passed(top, noteFilesystem(*ends_.parent));
}

bool Copier::listed(TreeEntry& entry) {
  const bool excluded =
      replacesLedgers(entry) || (!options_.excluded.empty() &&
                                 isExcluded(options_.excluded, below(entry), entry.type == DT_DIR));
  if (excluded) ++counts.excluded;
  return !excluded;
}

bool Copier::replacesLedgers(const TreeEntry& entry) {
  if (entry.name != kLedgers) return false;
  const std::optional<Node>& copy = directoryOf(*entry.parent).copy;
  return copy && isLedgers(*copy, entry.name);
}

Copier::Directory& Copier::directoryOf(const TreeEntry& entry) {
  const std::lock_guard lock(mutex_);
  return *directories_.at(&entry);
}

Result<Place> Copier::findPlace(const TreeEntry& entry, std::optional<Node>& old) {
  const Directory* in = entry.parent ? &directoryOf(*entry.parent) : nullptr;
  const Node* directory = in == nullptr ? ends_.parent.get() : in->copy ? &*in->copy : nullptr;
  Place place{directory != nullptr ? directory->fd() : -1, entry.parent ? entry.name : ends_.name};
  if (place.name == ".snap" && isOnCairn(directory != nullptr ? *directory
                                         : target_            ? *target_
                                                              : *ends_.parent))
    return fail(Errc::kInvalid,
                "Cairn keeps the name .snap for snapshots; rename it, or use --exclude .snap");
  if (in != nullptr && in->outcome == Outcome::kCopied) return place;
  if (options_.dryRun && pruned_.replaced.contains(below(entry))) return place;
  if (entry.type == DT_DIR)
    old.emplace(openMounting(place.directory, place.name));
  else
    old.emplace(place.directory, place.name);
  const int error = old->error;
  if (error != 0) old.reset();
  if (error != 0 && error != ENOENT) return fail(errnoError(error, "cannot look for the copy"));
  place.taken = old.has_value();
  if (old && entry.parent && old->type() == S_IFDIR && isSameInode(*old, *ends_.top))
    return fail(Errc::kInvalid, "its copy would be the source itself; use --exclude");
  if (old && entry.type == DT_LNK && leadsInto(entry.at(), entry.name, *old))
    return fail(Errc::kInvalid, "is a link to " + quotedName(targetPath(entry)) +
                                    ", and would replace it; use --exclude");
  if (!old || (old->type() == S_IFDIR) == (entry.type == DT_DIR)) return place;
  return fail(Errc::kExists, quotedName(targetPath(entry)) + " is in the way, and is " +
                                 (entry.type == DT_DIR ? "no" : "a") + " directory; remove it");
}

// The data is copied even if the attributes cannot be read: some FUSE filesystems always fail here.
Result<void> Copier::readXattrsOf(const TreeEntry& entry, Node& source) {
  source.readXattrs();
  if (source.xattrError == EACCES) return fail(errnoError(EACCES, "cannot open"));
  if (source.xattrError != 0)
    passed(entry, fail(errnoError(source.xattrError, "cannot read the extended attributes")));
  for (const auto& [name, value] : source.xattrs) {
    if (!isForeignXattr(name)) continue;
    const std::lock_guard lock(mutex_);
    if (foreignXattrs_.insert(name).second)
      warn("warning: the attribute " + quotedName(name) +
           " is not copied, because it belongs to the source's kind of filesystem");
  }
  return {};
}

Result<void> Copier::noteFilesystem(const Node& directory) {
  const std::lock_guard lock(mutex_);
  if (options_.dryRun || filesystems_.contains(directory.device())) return {};
  auto opened = std::make_unique<Node>(directory.reopen());
  if (opened->error != 0)
    return fail(errnoError(opened->error, "cannot open the target's directory"));
  filesystems_.emplace(directory.device(), std::move(opened));
  return {};
}

// Also if nothing was copied, because an earlier run may have been killed before this step.
void Copier::sync() {
  for (const auto& [device, directory] : filesystems_) {
    const int fd = directory->fd();
    if ((isOnCairn(*directory) ? ::ioctl(fd, client::kSyncMount) : ::syncfs(fd)) == 0) continue;
    const int error = errno;
    ++counts.errors;
    warn(
        errnoError(error, quotedName(ends_.target) + ": not everything that was written is durable")
            .message +
        "; run the command again with --verify");
  }
}

// ---- Directories ----

bool Copier::enter(TreeEntry& entry) {
  auto directory = std::make_unique<Directory>(entry.open(O_PATH | O_DIRECTORY, true));
  if (!passed(entry, openDirectory(entry, *directory))) return false;
  count(entry, directory->outcome);
  const std::lock_guard lock(mutex_);
  directories_.emplace(&entry, std::move(directory));
  return true;
}

Result<void> Copier::openDirectory(const TreeEntry& entry, Directory& directory) {
  Node& source = directory.source;
  std::optional<Node>& copy = directory.copy;
  if (source.error != 0) return fail(errnoError(source.error, "cannot open"));
  // A mount can put the target into the source where findEnds() does not see it.
  if (target_ && isSameInode(source, *target_))
    return fail(Errc::kInvalid, "is the target itself; use --exclude");
  if (target_ && isMountedFrom(source, *target_))
    return fail(Errc::kInvalid, "is a mount of a part of the target; unmount it, or use --exclude");
  const auto view = isView(source);
  TRY(view);
  if (*view)
    return fail(Errc::kNotSupported,
                "is a view; use --exclude, and copy it with cairn snapshot send");
  TRY(readXattrsOf(entry, source));
  auto place = findPlace(entry, copy);
  TRY(place);
  if (copy) {
    if (isSameInode(*copy, source) || isMountedFrom(*copy, *ends_.top))
      return fail(Errc::kInvalid, quotedName(targetPath(entry)) +
                                      " is a part of the source; unmount it, or use --exclude");
    TRY(checkTakesCopies(*copy, targetPath(entry)));
    copy->readXattrs();
    directory.outcome = hasAttributesOf(*copy, source) ? Outcome::kUnchanged : Outcome::kUpdated;
    for (const std::string& text : bucketWarnings(*copy, source))
      warn("warning: " + quotedName(targetPath(entry)) + " " + text);
  } else if (!options_.dryRun) {
    TRY(makeAt(*place, [&](const char* name) { return ::mkdirat(place->directory, name, 0700); }));
    copy.emplace(place->directory, place->name);
    if (copy->type() != S_IFDIR)
      return fail(errnoError(copy->error != 0 ? copy->error : ENOTDIR, "cannot open the copy"));
  }
  if (!copy) return {};
  // leave() sets the final mode, and reports a refusal.
  if (const mode_t mode = modeWhileFilled(*copy, source);
      !options_.dryRun && mode != (copy->status.stx_mode & 07777u))
    ::chmod(copy->path().c_str(), mode);
  if (!entry.parent) target_.emplace(::dup(copy->fd()));
  return noteFilesystem(*copy);
}

void Copier::leave(TreeEntry& entry, int listingError) {
  std::unique_lock lock(mutex_);
  const auto directory = std::move(directories_.extract(&entry).mapped());
  lock.unlock();
  if (listingError != 0) passed(entry, fail(errnoError(listingError, "cannot list")));
  passed(entry, checkUnchanged(directory->source));
  if (options_.dryRun) return;
  Node& copy = *directory->copy;
  passed(entry, checkHasNames(copy, std::move(directory->names)));
  copy.readXattrs();
  if (const int error = copy.readStatus())
    passed(entry, fail(errnoError(error, "cannot read the copy's attributes")));
  else if (!hasAttributesOf(copy, directory->source))
    passed(entry, setAttributes(copy, directory->source));
}

// ---- Other entries ----

void Copier::visit(TreeEntry& file) {
  if (const auto outcome = copyWithinRoom(file))
    count(file, *outcome);
  else
    passed(file, fail(outcome.error()));
}

// A replacement holds the old file's room and its own for a while. So a copy can fail only because
// of the copies beside it, and is then made again without them.
Result<Copier::Outcome> Copier::copyWithinRoom(const TreeEntry& entry) {
  const auto lacksRoom = [](const Result<Outcome>& r) { return !r && r.error().outOfSpace(); };
  std::shared_lock beside(room_);
  auto outcome = copyName(entry);
  beside.unlock();
  if (!lacksRoom(outcome) || targetIsFull_) return outcome;
  const std::lock_guard alone(room_);
  if (targetIsFull_) return outcome;
  outcome = copyName(entry);
  targetIsFull_ = lacksRoom(outcome);
  return outcome;
}

Result<Copier::Outcome> Copier::copyName(const TreeEntry& entry) {
  Node source(entry.at(), entry.name);
  if (source.error != 0 || source.type() == S_IFDIR)
    return fail(errnoError(source.error != 0 ? source.error : EISDIR, "cannot open"));
  std::optional<Node> found;
  auto place = findPlace(entry, found);
  TRY(place);
  Node* const old = found ? &*found : nullptr;
  if (source.status.stx_nlink < 2 || !entry.parent) return copyInode(entry, source, *place, old);

  std::unique_lock lock(mutex_);
  LinkGroup& group =
      links_[{source.id(), source.status.stx_mtime.tv_sec, source.status.stx_mtime.tv_nsec}];
  lock.unlock();
  const std::lock_guard turn(group.mutex);
  if (!group.path.empty()) return linkToFirst(group, *place, old);
  const auto outcome = copyInode(entry, source, *place, old);
  if (!outcome) return outcome;
  group.path = ends_.name + "/" + below(entry);
  if (!options_.dryRun || *outcome != Outcome::kCopied)
    group.copy = Node(place->directory, place->name).id();
  return outcome;
}

// The first copy is opened again, because a tree can have more linked files than a process may keep
// open.
Result<Copier::Outcome> Copier::linkToFirst(const LinkGroup& group, const Place& place,
                                            const Node* old) {
  if (old != nullptr && old->id() == group.copy) return Outcome::kUnchanged;
  if (options_.dryRun) return Outcome::kCopied;
  const auto first = openBelow(*ends_.parent, group.path);
  if (first->error != 0 || first->id() != group.copy)
    return fail(errnoError(first->error != 0 ? first->error : ESTALE,
                           "cannot link to " + quotedName(group.path)));
  // Any file that replaces another must be durable first.
  if (place.taken && first->type() == S_IFREG)
    if (const OwnedFd file(first->reopen()); file.fd >= 0 && ::fsync(file.fd) != 0)
      return callFailed("cannot write the copy");
  TRY(linkAt(place, *first));
  return Outcome::kCopied;
}

Result<Copier::Outcome> Copier::copyInode(const TreeEntry& entry, Node& source, const Place& place,
                                          Node* old) {
  TRY(readXattrsOf(entry, source));
  const auto same = old != nullptr ? hasContentOf(entry, *old, source) : false;
  if (!same) return fail(same.error());
  if (*same && claim(*old, source)) {
    old->readXattrs();
    if (hasAttributesOf(*old, source)) return Outcome::kUnchanged;
    // Another user may have put that file there. So it gets no privileges, it is not taken from
    // that user, and it is not changed if it may have names outside the target.
    const uid_t owner = old->status.stx_uid;
    if (!grantsPrivileges(source) && old->status.stx_nlink == 1 &&
        (owner == source.status.stx_uid || owner == ::geteuid())) {
      if (!options_.dryRun) passed(entry, setAttributes(*old, source));
      return Outcome::kUpdated;
    }
    if (isBestCopy(entry, *old, source, place)) return Outcome::kUnchanged;
  }
  const bool regular = source.type() == S_IFREG;
  if (!options_.dryRun)
    TRY(regular ? copyFile(entry, source, place) : copySpecial(entry, source, place));
  else if (regular)
    counts.copiedBytes += std::min(source.status.stx_size, source.status.stx_blocks * 512);
  return Outcome::kCopied;
}

bool Copier::claim(const Node& old, const Node& source) {
  if (isSameInode(old, source)) return false;
  if (old.status.stx_nlink < 2) return true;
  const std::lock_guard lock(mutex_);
  return claimed_.try_emplace(old.id(), source.id()).first->second == source.id();
}

// With a user key or root_squash, root's files belong to another user, and cannot be given away.
// An empty file shows which attributes a new copy would get.
bool Copier::isBestCopy(const TreeEntry& entry, const Node& old, const Node& source,
                        const Place& place) {
  if (options_.dryRun || ::geteuid() != 0 || old.device() == obeysRoot_) return false;
  NewFile file(place, source.status.stx_mode);
  Node& trial = file.node;
  if (trial.error != 0) return false;
  if (trial.status.stx_uid == 0) {
    obeysRoot_ = old.device();
    return false;
  }
  trial.readXattrs();
  const auto attributes = setAttributes(trial, source);
  trial.readXattrs();
  if (attributes || trial.readStatus() != 0 || !hasAttributesOf(old, trial)) return false;
  passed(entry, attributes);
  return true;
}

Result<bool> Copier::hasContentOf(const TreeEntry& entry, const Node& old, const Node& source) {
  if (old.type() != source.type()) return false;
  if (old.type() == S_IFLNK) return old.linkText() == source.linkText();
  if (old.type() != S_IFREG) return specialDevice(old) == specialDevice(source);
  if (old.status.stx_size != source.status.stx_size ||
      !sameTime(old.status.stx_mtime, source.status.stx_mtime))
    return false;
  if (!options_.verify) return true;
  const Node in(source.reopen());
  if (in.error != 0) return fail(errnoError(in.error, "cannot open"));
  auto same = sameData(in, old, counts.verifiedBytes);
  TRY(checkUnchanged(in));
  if (same ? *same : same.error().code != Errc::kCorrupt) return same;
  ++counts.mismatches;
  warn("warning: " + quotedName(targetPath(entry)) +
       (same ? " has the size and mtime of its source, but other contents"
             : ": " + same.error().message));
  return false;
}

Result<void> Copier::copyFile(const TreeEntry& entry, const Node& found, const Place& place) {
  TRY(checkReplaceable(place));  // before any data is copied
  Node source(found.reopen());
  if (source.error != 0) return fail(errnoError(source.error, "cannot open"));
  source.xattrs = found.xattrs;
  source.xattrError = found.xattrError;
  NewFile file(place, source.status.stx_mode);
  Node& copy = file.node;
  if (copy.error != 0) return fail(errnoError(copy.error, "cannot create the copy"));
  copy.readXattrs();  // the directory's default ACL may have given it one
  ByteTally bytes(counts.copiedBytes);
  if (auto copied = copyData(source, copy, bytes); !copied) {
    // The MDS hears of a close only later, but a truncation frees the quota at once.
    if (copied.error().outOfSpace()) (void)::ftruncate(copy.fd(), 0);
    return copied;
  }
  const auto attributes = setAttributes(copy, source);
  // A file must not avoid its group's quota by staying in another group.
  if (!attributes && attributes.error().code == Errc::kQuota) return attributes;
  // On Cairn the link would wait for the data too, but under the kernel's lock of the directory.
  if (::fsync(copy.fd()) != 0) return callFailed("cannot write the copy");
  const auto same = options_.verify ? sameData(source, copy, counts.verifiedBytes) : true;
  TRY(checkUnchanged(source));
  if (!same) return fail(same.error());
  if (!*same)
    return fail(Errc::kCorrupt,
                "the new copy differs from it, and was dropped; check both filesystems");
  TRY(file.publish());
  bytes.keep();
  passed(entry, attributes);
  return {};
}

Result<void> Copier::copySpecial(const TreeEntry& entry, const Node& source, const Place& place) {
  const bool link = source.type() == S_IFLNK;
  const std::string text = link ? source.linkText() : "";
  if (link && text.empty()) return callFailed("cannot read");
  TRY(makeAt(place, [&](const char* name) {
    return link ? ::symlinkat(text.c_str(), place.directory, name)
                : ::mknodat(place.directory, name, source.type() | 0600, specialDevice(source));
  }));
  Node copy(place.directory, place.name);
  if (copy.error != 0) return fail(errnoError(copy.error, "cannot open the copy"));
  copy.readXattrs();
  if (copy.type() != source.type() || copy.status.stx_nlink != 1 ||
      specialDevice(copy) != specialDevice(source))
    return fail(Errc::kBusy, "another process has replaced the copy; run the command again");
  passed(entry, setAttributes(copy, source));
  return {};
}

}  // namespace cairn::tools::bulk
