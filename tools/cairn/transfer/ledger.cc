#include "tools/cairn/transfer/ledger.h"

#include <fcntl.h>

#include <set>

#include <iostream>

#include "client/views/state_directory.h"
#include "common/base/codec.h"
#include "common/base/text.h"
#include "common/mirror/ledger_names.h"
#include "tools/cairn/snapshot_list.h"

namespace cairn::tools::transfer {

namespace {

constexpr const char* kTaking = "taking";
constexpr const char* kProtecting = "protecting";
constexpr uint64_t kNotedFlagBytes = 9;  // an inode number and its flags

std::string idNote(uint64_t snapshot) {
  return "id." + std::to_string(snapshot);
}

}  // namespace

Task<Result<void>> Ledger::hold(Site& site, Directory dir, Work work, Duration patience,
                                LockPiece piece) {
  auto root = co_await site.fs.getattr(kRootInode);
  CO_TRY(root);
  auto all = co_await client::views::findOrMakeDirectory(site.fs, kRootInode, kLedgers, 0700,
                                                         client::views::ownerOf(*root));
  if (!all) co_return fail(errorAt(kLedgers, all.error()));
  // If all users may write to the root, any of them could have made the directory.
  if ((all->uid != 0 && all->uid != root->uid) || (all->mode & (S_IWGRP | S_IWOTH)) != 0)
    co_return fail(
        Errc::kAccess,
        std::string(kLedgers) +
            " in the root of the filesystem is not private; give it the root's owner and mode 700");
  if (dir.ino == all->ino)
    co_return fail(Errc::kInvalid, quotedName(dir.path) +
                                       " holds the filesystem's own files; name another directory");
  auto file = co_await lockFile(site, all->ino, ledgerName(dir.ino), dir.path, patience, piece);
  CO_TRY(file);
  Ledger ledger(site, dir, file->attr.ino);
  Result<void> done;
  // Without this byte, another command may be in the middle of takeReceived().
  const uint64_t own = ledger.ownByte().start;
  if (piece.start <= own && own <= piece.end) done = co_await ledger.settle();
  if (done) done = co_await work(ledger);
  co_await site.fs.release(file->handle);
  co_return done;
}

Task<Result<Ledger>> Ledger::open(Site& site, Directory dir) {
  auto file = co_await site.fs.lookup(kRootInode, kLedgers);
  if (file) file = co_await site.fs.lookup(file->ino, ledgerName(dir.ino));
  CO_TRY(file);
  co_return Ledger(site, dir, file->ino);
}

Task<Result<Ledger>> Ledger::annex(std::string suffix) {
  auto all = co_await site.fs.lookup(kRootInode, kLedgers);
  CO_TRY(all);
  const std::string name = ledgerName(dir.ino) + suffix;
  auto file = co_await site.fs.lookup(all->ino, name);
  if (failedWith(file, Errc::kNotFound))
    file = co_await site.fs.mknod(all->ino, name, S_IFREG | 0644, 0, ownMaker());
  if (failedWith(file, Errc::kExists)) file = co_await site.fs.lookup(all->ino, name);
  CO_TRY(file);
  co_return Ledger(site, dir, file->ino);
}

Task<Result<std::string>> Ledger::identify(Site& site, Snapshot snapshot) {
  const InodeId dir = liveOf(snapshot.top);
  auto ledger = co_await open(site, {"", dir});
  if (!failedWith(ledger, Errc::kNotFound)) {
    CO_TRY(ledger);
    auto id = co_await ledger->get(idNote(snapshot.number));
    if (!id || !id->empty()) co_return id;
  }
  auto top = co_await site.fs.getattr(snapshot.top);
  CO_TRY(top);
  co_return codec::Encoder()
      .varint(snapshot.number)
      .delta(snapshot.timeNs, 0)
      .varint(dir.value)
      .varint(top->generation)
      .take();
}

Task<Result<std::string>> Ledger::get(std::string note) {
  auto value = co_await site.fs.getxattr(file_, xattrOfNote(note));
  if (failedWith(value, Errc::kNoAttribute)) co_return "";
  co_return value;
}

Task<Result<void>> Ledger::set(std::string note, std::string value) {
  CO_TRY(checkSession(site));
  if (!value.empty())
    co_return co_await site.fs.setxattr(file_, xattrOfNote(note), value, 0, false,
                                        client::ownCaller());
  auto removed = co_await site.fs.removexattr(file_, xattrOfNote(note), client::ownCaller());
  if (failedWith(removed, Errc::kNoAttribute)) co_return {};
  co_return removed;
}

Task<Result<uint64_t>> Ledger::notedBytes(uint64_t snapshot) {
  auto note = co_await get(kProtecting);
  CO_TRY(note);
  codec::Decoder in(*note);
  const uint64_t number = in.varint(), bytes = in.varint();
  co_return in.done() && number == snapshot ? bytes : 0;
}

Task<Result<void>> Ledger::noteFlags(uint64_t snapshot, FlagMap flags) {
  if (flags.empty()) co_return {};
  auto end = co_await notedBytes(snapshot);
  CO_TRY(end);
  if (*end == 0) CO_TRY(co_await set(kProtecting, ""));  // it may describe another list
  codec::Encoder out;
  for (const auto& [ino, protection] : flags) out.fixed64(ino.value).u8(protection.flags);
  const std::string list = out.take();
  auto file = co_await site.fs.open(file_, O_WRONLY, false, client::ownCaller());
  CO_TRY(file);
  Result<void> done;
  for (uint64_t at = 0; done && at < list.size(); at += kMiB)
    done =
        co_await writeBytes(site, file->handle, *end + at, std::string_view(list).substr(at, kMiB));
  if (done) done = co_await site.fs.fsync(file->handle);
  co_await site.fs.release(file->handle);
  CO_TRY(done);
  co_return co_await set(kProtecting,
                         codec::Encoder().varint(snapshot).varint(*end + list.size()).take());
}

Task<Result<FlagMap>> Ledger::notedFlags(uint64_t snapshot) {
  auto bytes = co_await notedBytes(snapshot);
  CO_TRY(bytes);
  FlagMap flags;
  if (*bytes == 0) co_return flags;
  auto file = co_await site.fs.open(file_, O_RDONLY, false, client::ownCaller());
  CO_TRY(file);
  auto list = co_await readBytes(site, file->handle, 0, *bytes);
  co_await site.fs.release(file->handle);
  CO_TRY(list);
  codec::Decoder in(*list);
  for (uint64_t left = list->size() / kNotedFlagBytes; left > 0; --left) {
    const InodeId ino(in.fixed64());
    flags[ino].flags |= in.u8();
  }
  co_return flags;
}

Task<uint64_t> Ledger::pinSnapshot(uint64_t number) {
  auto all = co_await site.fs.lookup(kRootInode, kLedgers);
  if (!all) co_return 0;
  const std::string name = kRestoringPrefix + ledgerName(dir.ino);
  auto previous = co_await site.fs.getxattr(all->ino, name);
  const client::Caller& caller = client::ownCaller();
  Result<void> done;
  if (number != 0)
    done = co_await site.fs.setxattr(all->ino, name, std::to_string(number), 0, false, caller);
  else if (previous)
    done = co_await site.fs.removexattr(all->ino, name, caller);
  if (!done)
    std::cerr << "cairn: warning: a schedule or a mirror may " << (number != 0 ? "remove" : "keep")
              << " the snapshot of this rollback: " << done.error().text() << "\n";
  co_return previous ? std::strtoull(previous->c_str(), nullptr, 10) : 0;
}

Task<Result<void>> Ledger::markFinished() {
  co_await pinSnapshot(0);
  CO_TRY(co_await set(kUnfinished, ""));
  CO_TRY(co_await set(kRollingBackNote, ""));
  CO_TRY(co_await set(kBeforeRollback, ""));
  co_return co_await set(kProtecting, "");
}

Task<Result<Snapshot>> Ledger::takeReceived(Step sent) {
  CO_TRY(co_await set(kTaking, encodeStep(sent)));
  // The data is stored already. A refusal would free nothing, and leave the receive unfinished.
  auto taken = co_await takeSnapshot(site, dir, sent.name, IfFull::kTake);
  // Without an answer, the snapshot may exist. A metadata group reports a lost answer as kIo.
  if (!taken && !taken.error().retryable() && !failedWith(taken, Errc::kIo))
    CO_TRY(co_await set(kTaking, ""));
  if (taken) CO_TRY(co_await settle());
  co_return taken;
}

// Completes takeReceived(), also for a killed command. Drops the ids of removed snapshots.
Task<Result<void>> Ledger::settle() {
  auto taking = co_await get(kTaking);
  CO_TRY(taking);
  if (taking->empty()) co_return {};
  auto sent = decodeStep(*taking);
  CO_TRY(sent);
  auto snapshots = co_await fetchSnapshots(site.mds, dir.ino);
  CO_TRY(snapshots);
  std::set<std::string> used;
  uint64_t taken = 0;
  for (auto s : snapshots->entries) {
    if (s.getRemoved()) continue;
    used.insert(xattrOfNote(idNote(s.getNumber())));
    if (nameText(s.getName()) == sent->name) taken = s.getNumber();
  }
  auto names = co_await site.fs.listxattr(file_);
  CO_TRY(names);
  for (const std::string& name : *names)
    if (name.starts_with(xattrOfNote("id.")) && !used.contains(name))
      CO_TRY(co_await site.fs.removexattr(file_, name, client::ownCaller()));
  if (taken != 0) {
    auto noted = co_await set(idNote(taken), sent->data);
    if (failedWith(noted, Errc::kNoSpace))
      noted.error().message =
          quotedName(dir.path) + " has no room to note another received snapshot; remove old ones";
    CO_TRY(noted);
    CO_TRY(co_await markFinished());
  }
  co_return co_await set(kTaking, "");
}

}  // namespace cairn::tools::transfer
