// The cluster that a transfer reads or changes, and its snapshots. One reactor thread, as for all
// of this folder. A reference that is passed to a coroutine must outlive that coroutine.
#pragma once

#include "client/core/filesystem.h"
#include "tools/cairn/command.h"
#include "tools/cairn/transfer/stream.h"

namespace cairn::tools::transfer {

struct Site {
  Env& env;
  client::Filesystem& fs;  // without views
  MdsConnection& mds;
  bool expired = false;  // the session of `fs` was lost, and its locks with it
};

using OpenFile = std::shared_ptr<client::Handle>;
// Takes steps in the order of the calls. Several calls may be under way.
using StepSink = std::function<Task<Result<void>>(Step)>;
using StepSource = std::function<Task<Result<void>>(StepSink)>;

struct Directory {
  std::string path;  // for messages
  InodeId ino;
};

struct Snapshot {
  std::string name;
  InodeId top;  // DIR/.snap/NAME
  uint64_t number = 0;
  int64_t timeNs = 0;
  bool inherited = false;  // it was taken of a directory above DIR
};

// Errors: kNotFound, with advice.
Task<Result<Snapshot>> findSnapshot(Site& site, Directory dir, std::string name);
Task<Result<Snapshot>> takeSnapshot(Site& site, Directory dir, std::string name);
Task<Result<void>> dropSnapshot(Site& site, InodeId dir, std::string name);

client::Maker ownMaker();
// Creates the file if necessary, and locks it until it is released. Errors: kBusy, about `path`.
Task<Result<client::Filesystem::Opened>> lockFile(Site& site, InodeId dir, std::string name,
                                                  std::string path);
// Returns fewer bytes only at the end of the file.
Task<Result<std::string>> readBytes(Site& site, OpenFile file, uint64_t offset, uint64_t length);
Task<Result<void>> writeBytes(Site& site, OpenFile file, uint64_t offset, std::string_view bytes);
// Removes a file or an empty directory.
Task<Result<void>> removeEntry(Site& site, InodeId dir, std::string name);
// The attribute of the filesystem's root that lists a view.
std::string viewRecord(InodeId view);

// Adds the path to an error of the filesystem, and advice if there is any.
Error errorAt(const std::string& path, const Error& error);

template <class T>
bool failedWith(const Result<T>& result, Errc code) {
  return !result && result.error().code == code;
}

}  // namespace cairn::tools::transfer
