// Opens, reads, writes and closes files.
#include <fcntl.h>

#include "tools/gateway/sftp/channel.h"
#include "tools/gateway/sftp/session.h"

namespace cairn::sftp {

namespace {

enum OpenFlag : uint8_t {
  kRead = 1,
  kWrite = 2,
  kAppend = 4,
  kCreate = 8,
  kTruncate = 16,
  kExclusive = 32
};

Task<Outcome<void>> openOnce(Call& call, Handle& handle) {
  share::Tree& tree = call.tree;
  const Resource& target = handle.resource;
  const auto asked = [&](OpenFlag flag) { return (call.numbers[0] & flag) != 0; };
  handle.writable = asked(kWrite) || asked(kAppend);
  handle.readable = asked(kRead) || !handle.writable;
  if (!asked(kCreate)) CO_TRY(target.exists());
  if (target.isDirectory()) co_return refuse(409, shown(target.path) + " is a directory");
  if (target.attr && asked(kCreate) && asked(kExclusive))
    co_return refuse(409, shown(target.path), kNameExists);
  if (handle.writable || !target.attr) {
    CO_TRY(call.session.mayChange());
    CO_TRY(co_await tree.mayWrite(target));
  }
  if (handle.readable && target.attr) CO_TRY(co_await tree.may(R_OK, *target.attr, target.path));

  int flags = !handle.writable ? O_RDONLY : handle.readable ? O_RDWR : O_WRONLY;
  if (asked(kAppend)) flags |= O_APPEND;
  if (asked(kTruncate) && handle.writable && target.attr) flags |= O_TRUNC;
  const uint32_t mode = S_IFREG | call.attributes.mode.value_or(0666);
  auto opened = target.attr ? co_await tree.fs.open(target.attr->ino, flags, /*clearSuid=*/true,
                                                    tree.user.caller)
                            : co_await tree.fs.create(target.parent->ino, target.name(), mode,
                                                      tree.maker(), flags | O_EXCL);
  CO_TRY(opened);
  handle.resource.attr = opened->attr;
  handle.file = tree.own(std::move(*opened));
  co_return Outcome<void>{};
}

Outcome<void> checkReadable(const Handle& handle) {
  if (!handle.readable) return refuse(403, "the handle is not open for reading a file");
  return {};
}

Outcome<void> checkWritable(const Handle& handle) {
  if (!handle.writable) return refuse(403, "the handle is not open for writing");
  return handle.written;
}

// Notes the error in a field of a handle, and returns it.
std::unexpected<Fault> remember(Outcome<void>& field, const Error& error) {
  field = fail(error);
  return fail(field.error());
}

Answer syncHandle(Call& call, Handle& handle) {
  if (!handle.written) co_return fail(handle.written.error());
  if (handle.file)
    if (const auto synced = co_await call.tree.fs.fsync(handle.file->handle); !synced)
      co_return remember(handle.written, synced.error());
  co_return Reply();
}

}  // namespace

Answer openFile(Call& call) {
  Handle handle{call.found[0]};
  for (int attempt = 1;; ++attempt) {
    auto opened = co_await openOnce(call, handle);
    if (opened) break;
    const Errc code = opened.error().code;
    const bool raced = code == Errc::kExists || gateway::vanished(Error(code));
    if (!raced || attempt == share::kMostLookups) co_return fail(opened.error());
    auto again = co_await call.tree.find(call.paths[0]);
    CO_TRY(again);
    handle.resource = *again;
  }
  const char* operation = handle.writable ? "write" : "read";
  co_return call.session.add(std::move(handle), operation);
}

Answer readFile(Call& call) {
  Handle& handle = *call.open[0];
  CO_TRY(checkReadable(handle));
  // Some clients take a short read for the end of the file, so allow all that fits into a packet.
  const auto length =
      static_cast<uint32_t>(std::min<uint64_t>(call.numbers[1], kMostPacketBytes - 16));
  const auto parts = co_await call.tree.fs.read(handle.file->handle, call.numbers[0], length);
  if (!parts) co_return remember(handle.read, parts.error());
  Reply reply(Reply::kData);
  const size_t got = reply.data(*parts);
  handle.record.sentBytes += got;
  if (got == 0 && length != 0) co_return Reply(Status::kEnd, "End of file");
  co_return reply;
}

Answer writeFile(Call& call) {
  Handle& handle = *call.open[0];
  CO_TRY(checkWritable(handle));
  if (call.data.empty()) co_return Reply();
  const auto at = reinterpret_cast<const uint8_t*>(call.data.data()) - call.packet.data();
  // The client of a cut connection may resume with appends. A late write would shift them.
  auto write = call.tree.fs.write(handle.file->handle, call.numbers[0],
                                  call.packet.slice(at, call.data.size()),
                                  {.clearSuid = true, .dropCapability = true});
  const auto written = co_await std::move(write).unless(call.session.channel.isCut());
  if (!written) co_return remember(handle.written, written.error());
  handle.record.receivedBytes += call.data.size();
  co_return Reply();
}

Answer syncFile(Call& call) {
  return syncHandle(call, *call.open[0]);
}

// The length 0 stands for the rest of the source. The copy is durable before the reply, because the
// cp of OpenSSH ignores an error of the close.
Answer copyData(Call& call) {
  Handle &from = *call.open[0], &to = *call.open[1];
  CO_TRY(checkReadable(from));
  CO_TRY(checkWritable(to));
  if (from.file->attr.ino == to.file->attr.ino)
    co_return refuse(409, "a file cannot be copied into itself");
  const uint64_t source = call.numbers[0], asked = call.numbers[1], target = call.numbers[2];
  const uint64_t length = asked != 0 ? asked : kMaxFileSize;
  uint64_t done = 0;
  while (done < length) {
    if (call.session.channel.isCut()) co_return refuse(400, "the connection has ended");
    const auto copied = co_await call.tree.fs.copyRange(
        from.file->handle, source + done, to.file->handle, target + done,
        std::min<uint64_t>(length - done, kGiB), /*clearSuid=*/true);
    if (!copied) co_return remember(to.written, copied.error());
    if (*copied == 0) break;
    done += *copied;
  }
  CO_TRY(co_await syncHandle(call, to));
  co_return done < asked ? Reply(Status::kEnd, "End of file") : Reply();
}

Answer closeHandle(Call& call) {
  CO_TRY(co_await call.session.close(std::string(call.handles[0]), true));
  co_return Reply();
}

Answer describeLimits(Call& call) {
  co_return Reply(Reply::kExtended)
      .u64(kMostPacketBytes)
      .u64(kMostDataBytes)
      .u64(kMostDataBytes)
      .u64(kMostHandles);
}

}  // namespace cairn::sftp
