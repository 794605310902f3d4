#include "test/sim/path_steps.h"

#include <fcntl.h>

#include <array>
#include <set>

#include "mds/log/command_log.h"

namespace cairn::sim::test {
namespace {

struct PathEnd {
  InodeId dir;
  std::string name;
  std::optional<client::Attr> attr = {};
};

Task<Result<PathEnd>> walkPath(client::Filesystem& fs, InodeId dir, std::string path) {
  while (true) {
    const size_t slash = path.find('/');
    const auto found = co_await fs.lookup(dir, path.substr(0, slash));
    if (slash == path.npos && !found && found.error().code == Errc::kNotFound)
      co_return PathEnd{dir, path};
    CO_TRY(found);
    if (slash == path.npos) co_return PathEnd{dir, path, *found};
    if (!S_ISDIR(found->mode)) co_return fail(Errc::kNotDirectory);
    dir = found->ino;
    path.erase(0, slash + 1);
  }
}

Task<Result<void>> writeAtEnd(Env& env, client::Filesystem& fs, PathEnd at, std::string text) {
  if (at.attr && !S_ISREG(at.attr->mode)) co_return fail(Errc::kIsDirectory);
  const auto opened =
      at.attr ? co_await fs.open(at.attr->ino, O_WRONLY | O_APPEND)
              : co_await fs.create(at.dir, at.name, 0666, {.umask = 022}, O_WRONLY | O_EXCL);
  CO_TRY(opened);
  Result<void> done;
  if (!text.empty())
    done = co_await fs.write(opened->handle, 0, env.buffers.copyOf(mds::asBytes(text)));
  if (done) done = co_await fs.flush(opened->handle);
  co_await fs.release(opened->handle);
  co_return done;
}

Task<Result<std::string>> contentsOfInode(client::Filesystem& fs, client::Attr attr) {
  if (S_ISLNK(attr.mode)) co_return co_await fs.readlink(attr.ino);
  const auto opened = co_await fs.open(attr.ino, O_RDONLY);
  CO_TRY(opened);
  const auto parts = co_await fs.read(opened->handle, 0, kBlockSize, {});
  co_await fs.release(opened->handle);
  CO_TRY(parts);
  std::string text;
  for (const Buffer& part : *parts) text += mds::asText(part.bytes());
  co_return text;
}

Result<void> withoutValue(const auto& result) {
  TRY(result);
  return {};
}

}  // namespace

PathStep randomStep(Random& random) {
  using enum PathStep::Kind;
  constexpr std::array kKinds{kMkdir,  kMkdir,  kWrite,  kWrite,  kSymlink, kLink,
                              kRename, kRename, kUnlink, kUnlink, kUnlink,  kRmdir,
                              kRmdir,  kChmod,  kChown,  kTouch,  kList};
  const auto kind = kKinds[random.below(kKinds.size())];
  const bool directory =
      kind == kMkdir || kind == kRmdir || (kind >= kRename && random.below(4) == 0);
  const auto path = [&] {
    std::string text;
    for (uint64_t depth = random.below(5) / 2; depth > 0; --depth)
      text += {"ab"[random.below(2)], '/'};
    // A few directories get the name of a file, and the other way round.
    return text + (directory != (random.below(200) == 0) ? "ab" : "cd")[random.below(2)];
  };
  const bool empty = kind == PathStep::kWrite && random.below(3) == 0;
  return {kind, path(), empty ? "" : path(), static_cast<uint32_t>(random.below(03000))};
}

Task<Result<client::Attr>> statPath(client::Filesystem& fs, InodeId top, std::string path) {
  const auto at = co_await walkPath(fs, top, std::move(path));
  CO_TRY(at);
  if (!at->attr) co_return fail(Errc::kNotFound);
  co_return *at->attr;
}

Task<Result<void>> takeStep(Env& env, client::Filesystem& fs, InodeId top, PathStep step) {
  using enum PathStep::Kind;
  if (step.kind == kSync) co_return co_await fs.syncNames();
  const auto at = co_await walkPath(fs, top, step.path);
  CO_TRY(at);
  if (step.kind == kWrite) co_return co_await writeAtEnd(env, fs, *at, step.other);
  if (step.kind <= kSymlink && at->attr) co_return fail(Errc::kExists);
  if (step.kind == kMkdir)
    co_return withoutValue(
        co_await fs.mkdir(at->dir, at->name, step.number, {.gid = 7, .umask = 027}));
  if (step.kind == kSymlink)
    co_return withoutValue(co_await fs.symlink(at->dir, at->name, step.other, {}));
  if (!at->attr) co_return fail(Errc::kNotFound);
  if (step.kind == kUnlink) co_return co_await fs.unlink(at->dir, at->name);
  if (step.kind == kRmdir) co_return co_await fs.rmdir(at->dir, at->name);
  if (step.kind == kList) co_return withoutValue(co_await fs.readdir(at->dir, 0, 100, true));
  if (step.kind == kLink || step.kind == kRename) {
    const auto to = co_await walkPath(fs, top, step.other);
    CO_TRY(to);
    if (step.kind == kRename) co_return co_await fs.rename(at->dir, at->name, to->dir, to->name, 0);
    co_return withoutValue(co_await fs.link(at->attr->ino, to->dir, to->name));
  }
  client::AttrChange change;
  if (step.kind == kChmod) change.mode = step.number;
  if (step.kind == kChown) change.uid = change.gid = step.number;
  if (step.kind == kTouch) change.mtime = {.now = step.number % 2 == 0, .ns = step.number};
  co_return withoutValue(co_await fs.setattr(at->attr->ino, change));
}

Task<Result<std::string>> describeTree(client::Filesystem& fs, InodeId top, TreeFacts facts,
                                       std::string path) {
  std::set<std::string> names{"a", "b", "c", "d"};
  if (facts == TreeFacts::kContents) {
    const auto page = co_await fs.readdir(top, 0, 1000, false);
    CO_TRY(page);
    names.clear();
    for (const client::DirEntry& entry : page->entries)
      if (!entry.name.starts_with('.')) names.insert(entry.name);
  }
  std::string text;
  const auto add = [&text](auto... numbers) { ((text += ' ' + std::to_string(numbers)), ...); };
  for (const std::string& name : names) {
    const auto a = co_await fs.lookup(top, name);
    if (!a && a.error().code == Errc::kNotFound && facts == TreeFacts::kStat) continue;
    CO_TRY(a);
    text += '\n' + path + name;
    add(a->mode, a->nlink, a->uid, a->gid, a->size);
    if (facts == TreeFacts::kStat)
      add(a->ino.value, a->generation, a->blocks512, a->mtimeNs, a->ctimeNs, a->btimeNs);
    if (!S_ISDIR(a->mode) && facts == TreeFacts::kStat) continue;
    const auto inside = S_ISDIR(a->mode)
                            ? co_await describeTree(fs, a->ino, facts, path + name + '/')
                            : co_await contentsOfInode(fs, *a);
    CO_TRY(inside);
    text += ' ' + *inside;
  }
  co_return text;
}

}  // namespace cairn::sim::test
