#include "common/audit/files.h"

#include "common/kv/level_iterator.h"
#include "leveldb/env.h"

namespace cairn::audit {
namespace {

// LevelDB's text has the path already.
Result<void> checked(const leveldb::Status& status) {
  if (status.ok()) return {};
  const std::string text = status.ToString();
  return fail(status.IsNotFound() ? Errc::kNotFound : codeOf(status),
              text.substr(text.find(": ") + 2));
}

}  // namespace

Result<std::string> readPart(leveldb::Env& files, const std::string& path, uint64_t offset,
                             uint64_t length) {
  leveldb::SequentialFile* raw = nullptr;
  TRY(checked(files.NewSequentialFile(path, &raw)));
  const std::unique_ptr<leveldb::SequentialFile> file(raw);
  TRY(checked(file->Skip(offset)));
  std::string scratch(length, '\0');
  leveldb::Slice got;
  TRY(checked(file->Read(length, &got, scratch.data())));
  return got.ToString();
}

Result<uint64_t> sizeOfFile(leveldb::Env& files, const std::string& path) {
  uint64_t bytes = 0;
  TRY(checked(files.GetFileSize(path, &bytes)));
  return bytes;
}

Result<void> appendDurably(leveldb::Env& files, const std::string& path, std::string_view bytes) {
  leveldb::WritableFile* raw = nullptr;
  TRY(checked(files.NewAppendableFile(path, &raw)));
  const std::unique_ptr<leveldb::WritableFile> file(raw);
  TRY(checked(file->Append(slice(bytes))));
  TRY(checked(file->Sync()));
  return checked(file->Close());
}

Result<void> replaceFile(leveldb::Env& files, const std::string& path, std::string_view bytes) {
  const std::string fresh = path + ".new";
  if (files.FileExists(fresh)) TRY(checked(files.RemoveFile(fresh)));
  if (auto written = appendDurably(files, fresh, bytes); !written) {
    static_cast<void>(files.RemoveFile(fresh));  // a full disk gets its space back
    return written;
  }
  TRY(checked(files.RenameFile(fresh, path)));
  return syncDirectory(files, path.substr(0, path.rfind('/')));
}

// leveldb::Env syncs a directory only together with a file of this name.
Result<void> syncDirectory(leveldb::Env& files, const std::string& directory) {
  return appendDurably(files, directory + "/MANIFEST-0", "");
}

}  // namespace cairn::audit
