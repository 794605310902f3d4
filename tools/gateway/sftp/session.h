// The SFTP requests of one channel. They run one at a time, in the order of their arrival. One
// reactor thread. Each reference must outlive the session or the call that gets it.
#pragma once

#include "tools/gateway/request_record.h"
#include "tools/gateway/sftp/packet.h"
#include "tools/gateway/share/tree.h"

namespace cairn::sftp {

using share::refuse, share::Resource, share::shown;

class Channel;
class Connection;

inline constexpr size_t kMostHandles = 1024;
// The condition of a Fault whose name is taken. SFTP 3 has no status for that, so the reply's text
// begins with these words. Breezy recognizes them, and fails on any other explanation.
inline constexpr char kNameExists[] = "syserr: File exists";

// An open file or directory.
struct Handle {
  Resource resource;      // as it was at the open
  share::File file = {};  // null for a directory
  bool readable = false, writable = false;
  share::Tree::Page page = {};
  // The first failure of a write. Later writes fail with the same error. Otherwise they would leave
  // a gap that a resumed upload does not fill. The close returns the error too, for clients that
  // ignore replies to writes.
  Outcome<void> written = {};
  Outcome<void> read = {};  // the last failure of a read, for the access log
  gateway::RequestRecord record = {};
};

struct Session {
  Env& env;
  Connection& connection;
  Channel& channel;
  share::Tree tree;
  std::map<std::string, Handle, std::less<>> handles = {};
  uint64_t handlesMade = 0;
  std::string lastNotice = {};

  // Answers requests until the input ends, and closes all handles. False after a malformed packet.
  Task<bool> run();
  Reply add(Handle handle, const char* operation);
  // Syncs the file if it is writable, and reports the transfer. `asked`: the client has sent CLOSE.
  Task<Outcome<void>> close(std::string name, bool asked);
  [[nodiscard]] Outcome<void> mayChange() const;  // fails for a read-only user
};

// A request whose paths and handles have been looked up.
struct Call : Request {
  Session& session;
  share::Tree& tree;
  Buffer packet;
  std::vector<Resource> found = {};  // for each path; its parent directory exists
  std::vector<Handle*> open = {};    // for each handle
};

using Answer = Task<Outcome<Reply>>;

// file_ops.cc
Answer openFile(Call& call);
Answer readFile(Call& call);
Answer writeFile(Call& call);
Answer syncFile(Call& call);
Answer copyData(Call& call);
Answer closeHandle(Call& call);
Answer describeLimits(Call& call);
// name_ops.cc
Answer realPath(Call& call);
Answer openDirectory(Call& call);
Answer readDirectory(Call& call);
Answer makeDirectory(Call& call);
Answer removeFile(Call& call);
Answer removeDirectory(Call& call);
Answer renameToNewName(Call& call);
Answer renameAndReplace(Call& call);
// attribute_ops.cc. Each takes a path or a handle.
Answer getAttributes(Call& call);
Answer setAttributes(Call& call);
Answer describeSpace(Call& call);

}  // namespace cairn::sftp
