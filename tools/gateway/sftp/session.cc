#include "tools/gateway/sftp/session.h"

#include <algorithm>

#include "common/metrics/metrics.h"
#include "tools/gateway/sftp/connection.h"

namespace cairn::sftp {

namespace {

constexpr uint8_t kInit = 1, kExtension = 200;
constexpr uint32_t kSftpVersion = 3;

enum Trait : uint8_t {
  kChanges = 1,
  kOpens = 2,
  kOfTransfer = 4,  // the access log has one line for the handle, and none for this request
};

struct Operation {
  uint8_t type;
  const char* name;       // in metrics and the access log
  std::string_view form;  // see PacketReader::parse()
  Answer (*run)(Call&);
  int traits = 0;
  std::string_view extension = {}, version = "1";  // from the file PROTOCOL of OpenSSH
};

constexpr Operation kOperations[] = {
    {3, "open", "p4a", openFile, kOpens},
    {4, "close", "h", closeHandle, kOfTransfer},
    {5, "read", "h84", readFile, kOfTransfer},
    {6, "write", "h8d", writeFile, kOfTransfer},
    {7, "stat", "p", getAttributes},
    {8, "stat", "h", getAttributes, kOfTransfer},
    {9, "setstat", "pa", setAttributes, kChanges},
    {10, "setstat", "ha", setAttributes, kChanges},
    {11, "opendir", "p", openDirectory, kOpens},
    {12, "readdir", "h", readDirectory, kOfTransfer},
    {13, "remove", "p", removeFile, kChanges},
    {14, "mkdir", "pa", makeDirectory, kChanges},
    {15, "rmdir", "p", removeDirectory, kChanges},
    {16, "realpath", "p", realPath},
    {17, "stat", "p", getAttributes},
    {18, "rename", "pp", renameToNewName, kChanges},
    {kExtension, "rename", "pp", renameAndReplace, kChanges, "posix-rename@openssh.com"},
    {kExtension, "statvfs", "p", describeSpace, 0, "statvfs@openssh.com", "2"},
    {kExtension, "statvfs", "h", describeSpace, 0, "fstatvfs@openssh.com", "2"},
    {kExtension, "fsync", "h", syncFile, kOfTransfer, "fsync@openssh.com"},
    {kExtension, "limits", "", describeLimits, 0, "limits@openssh.com"},
    {kExtension, "copy", "h88h8", copyData, kChanges, "copy-data"}};

Reply versionReply() {
  Reply reply(Reply::kVersion);
  for (const Operation& operation : kOperations)
    if (operation.type == kExtension) reply.string(operation.extension).string(operation.version);
  return reply;
}

Answer perform(const Operation& operation, PacketReader& in, Call& call) {
  Session& session = call.session;
  CO_TRY(in.parse(operation.form, call));
  if ((operation.traits & kChanges) != 0) CO_TRY(session.mayChange());
  if ((operation.traits & kOpens) != 0 && session.handles.size() >= kMostHandles)
    co_return refuse(409, "too many files and directories are open; close some");
  for (const std::string& path : call.paths) {
    auto found = co_await call.tree.find(path);
    CO_TRY(found);
    if (!found->attr && !found->parent)
      co_return refuse(404, "there is no such directory: " + shown(share::parentOf(path)));
    call.found.push_back(std::move(*found));
  }
  for (const std::string_view name : call.handles) {
    const auto handle = session.handles.find(name);
    if (handle == session.handles.end()) co_return refuse(409, "the handle is not open");
    call.open.push_back(&handle->second);
    call.paths.push_back(handle->second.resource.path);
  }
  co_return co_await operation.run(call);
}

Fault forClient(const Fault& fault) {
  if (fault.condition == kNameExists || fault.code == Errc::kExists)
    return {fault.status, std::string(kNameExists) + ": " + fault.message, kNameExists};
  // The text of a failure in the cluster can name its machines and their files.
  const bool internal =
      fault.status >= 500 && fault.code != Errc::kOk && fault.code != Errc::kQuota;
  return internal ? Fault(Error(fault.code)) : fault;
}

size_t memoryBytesOf(const Handle& handle) {
  return sizeof handle + handle.resource.path.size();
}

// `fault` is null after a success.
void account(const Operation& operation, const Call& call, TimePoint began, const Fault* fault) {
  Session& session = call.session;
  const auto path = [&](size_t i) {
    return i >= call.paths.size() ? "" : call.paths[i].empty() ? "/" : call.paths[i].c_str();
  };
  if ((operation.traits & (fault != nullptr ? kOfTransfer : kOfTransfer | kOpens)) == 0)
    session.connection.report(
        {.began = began, .complete = true, .operation = operation.name, .destination = path(1)},
        path(0), fault);
  if (fault == nullptr || fault->status < 500) return;
  const std::string notice = shown(path(0)) + ": " + forClient(*fault).message;
  if (std::exchange(session.lastNotice, notice) == notice) return;  // queued writes all fail alike
  if (session.connection.hidesMessages()) session.channel.tell(notice);
  if (fault->code != Errc::kQuota)
    session.env.log.warning(
        "an SFTP request failed",
        {{"user", call.tree.user.name}, {"path", shown(path(0))}, {"reason", fault->message}});
}

Task<std::string> answer(Session& session, Buffer packet) {
  PacketReader in(packet.bytes());
  const uint64_t type = in.number(1);
  const uint32_t id = in.u32();
  if (type == kInit) co_return versionReply().finish(kSftpVersion);
  const std::string_view extension = type == kExtension ? in.string() : "";
  const Operation* operation = std::ranges::find_if(
      kOperations, [&](const Operation& o) { return o.type == type && o.extension == extension; });
  if (operation == std::end(kOperations))
    co_return Reply(Status::kUnsupported, "the gateway supports neither links nor unknown requests")
        .finish(id);
  Env& env = session.env;
  const TimePoint began = env.reactor.now();
  OpTimer timer(env.metrics.op(std::string("sftp_") + operation->name), env.reactor.clock());
  Call call{{}, session, session.tree, packet};
  auto reply = co_await perform(*operation, in, call);
  if (reply || (reply.error().status != 500 && reply.error().status != 503)) timer.ok();
  account(*operation, call, began, reply ? nullptr : &reply.error());
  co_return (reply ? std::move(*reply) : Reply(forClient(reply.error()))).finish(id);
}

}  // namespace

Task<bool> Session::run() {
  bool clean = true;
  for (uint8_t head[4]; co_await channel.read(head);) {
    const uint32_t length = PacketReader(head).u32();
    clean = length >= 5 && length <= kMostPacketBytes;
    if (!clean) {
      channel.tell("an SFTP packet must have 5 bytes to 256 KiB; give the client a smaller buffer");
      break;
    }
    const Buffer packet = env.buffers.get(length);
    channel.busy = true;
    channel.sessionBytes += length;
    if (!co_await channel.read(packet.bytes())) break;
    std::string reply = co_await answer(*this, packet);
    co_await channel.write(std::move(reply));
    channel.sessionBytes -= length;
    channel.busy = !handles.empty();
  }
  while (!handles.empty()) (void)co_await close(handles.begin()->first, false);
  channel.busy = false;
  co_return clean;
}

Reply Session::add(Handle handle, const char* operation) {
  const std::string name = std::to_string(++handlesMade);
  handle.record = {.began = env.reactor.now(), .operation = operation};
  channel.sessionBytes += memoryBytesOf(handle);
  handles.emplace(name, std::move(handle));
  return Reply(Reply::kHandle).string(name);
}

Task<Outcome<void>> Session::close(std::string name, bool asked) {
  const auto node = handles.extract(name);
  Handle& handle = node.mapped();
  channel.sessionBytes -= memoryBytesOf(handle);
  if (handle.writable) {
    const auto synced = co_await tree.fs.fsync(handle.file->handle);
    if (handle.written && !synced) handle.written = fail(synced.error());
  }
  const Outcome<void>& outcome = handle.written ? handle.read : handle.written;
  handle.record.complete = asked;
  connection.report(handle.record, handle.resource.path.empty() ? "/" : handle.resource.path,
                    outcome ? nullptr : &outcome.error());
  co_return handle.written;
}

Outcome<void> Session::mayChange() const {
  if (!tree.user.readOnly) return {};
  return refuse(403, tree.user.name + " may only read; the file gateway.sftp_users decides that");
}

}  // namespace cairn::sftp
