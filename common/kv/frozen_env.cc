#include "common/kv/frozen_env.h"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include "common/kv/host_env.h"
#include "leveldb/slice.h"

namespace cairn {

using leveldb::Slice;
using leveldb::Status;

struct FrozenEnv::Bytes {
  std::mutex mutex;
  std::string text;

  // Copies up to `n` bytes at `offset` into `scratch`.
  Slice copy(uint64_t offset, size_t n, char* scratch) {
    std::lock_guard lock(mutex);
    if (offset >= text.size()) return {scratch, 0};
    n = std::min(n, text.size() - static_cast<size_t>(offset));
    std::memcpy(scratch, text.data() + offset, n);
    return {scratch, n};
  }
};

class FrozenEnv::Reader final : public leveldb::SequentialFile, public leveldb::RandomAccessFile {
 public:
  explicit Reader(std::shared_ptr<Bytes> bytes) : bytes_(std::move(bytes)) {}
  Status Read(size_t n, Slice* result, char* scratch) override {
    *result = bytes_->copy(at_, n, scratch);
    at_ += result->size();
    return Status::OK();
  }
  Status Skip(uint64_t n) override {
    at_ += n;
    return Status::OK();
  }
  Status Read(uint64_t offset, size_t n, Slice* result, char* scratch) const override {
    *result = bytes_->copy(offset, n, scratch);
    return Status::OK();
  }

 private:
  std::shared_ptr<Bytes> bytes_;
  uint64_t at_ = 0;
};

class FrozenEnv::Writer final : public leveldb::WritableFile {
 public:
  explicit Writer(std::shared_ptr<Bytes> bytes) : bytes_(std::move(bytes)) {}
  Status Append(const Slice& data) override {
    std::lock_guard lock(bytes_->mutex);
    bytes_->text.append(data.data(), data.size());
    return Status::OK();
  }
  Status Close() override { return Status::OK(); }
  Status Flush() override { return Status::OK(); }
  Status Sync() override { return Status::OK(); }

 private:
  std::shared_ptr<Bytes> bytes_;
};

FrozenEnv::FrozenEnv(leveldb::Env* base) : EnvWrapper(base != nullptr ? base : &hostEnv()) {}

FrozenEnv::~FrozenEnv() = default;

void FrozenEnv::freeze() {
  std::lock_guard lock(mutex_);
  frozen_ = true;
}

std::shared_ptr<FrozenEnv::Bytes> FrozenEnv::find(const std::string& name) {
  std::lock_guard lock(mutex_);
  auto at = files_.find(name);
  return at == files_.end() ? nullptr : at->second;
}

bool FrozenEnv::isHidden(const std::string& name) {
  std::lock_guard lock(mutex_);
  return removed_.contains(name);
}

Status FrozenEnv::NewSequentialFile(const std::string& name, leveldb::SequentialFile** file) {
  *file = nullptr;
  if (auto bytes = find(name)) {
    *file = new Reader(std::move(bytes));
    return Status::OK();
  }
  if (isHidden(name)) return Status::NotFound(name, "removed");
  return target()->NewSequentialFile(name, file);
}

Status FrozenEnv::NewRandomAccessFile(const std::string& name, leveldb::RandomAccessFile** file) {
  *file = nullptr;
  if (auto bytes = find(name)) {
    *file = new Reader(std::move(bytes));
    return Status::OK();
  }
  if (isHidden(name)) return Status::NotFound(name, "removed");
  return target()->NewRandomAccessFile(name, file);
}

Status FrozenEnv::NewWritableFile(const std::string& name, leveldb::WritableFile** file) {
  *file = nullptr;
  std::lock_guard lock(mutex_);
  if (frozen_) return Status::IOError(name, "the database is open for reading only");
  auto& bytes = files_[name];
  bytes = std::make_shared<Bytes>();
  *file = new Writer(bytes);
  return Status::OK();
}

// LevelDB appends only to files that it has created: by default it does not reuse logs.
Status FrozenEnv::NewAppendableFile(const std::string& name, leveldb::WritableFile** file) {
  *file = nullptr;
  auto bytes = find(name);
  if (!bytes) return Status::IOError(name, "the database is open for reading only");
  *file = new Writer(std::move(bytes));
  return Status::OK();
}

bool FrozenEnv::FileExists(const std::string& name) {
  return find(name) != nullptr || (!isHidden(name) && target()->FileExists(name));
}

Status FrozenEnv::GetChildren(const std::string& directory, std::vector<std::string>* names) {
  if (Status s = target()->GetChildren(directory, names); !s.ok()) return s;
  const std::string prefix = directory + "/";
  std::lock_guard lock(mutex_);
  std::erase_if(*names, [&](const std::string& name) {
    return removed_.contains(prefix + name) || files_.contains(prefix + name);
  });
  for (const auto& [name, bytes] : files_)
    if (name.starts_with(prefix)) names->push_back(name.substr(prefix.size()));
  return Status::OK();
}

Status FrozenEnv::RemoveFile(const std::string& name) {
  std::lock_guard lock(mutex_);
  files_.erase(name);
  removed_.insert(name);
  return Status::OK();
}

Status FrozenEnv::CreateDir(const std::string& name) {
  return target()->FileExists(name) ? Status::OK() : Status::NotFound(name, "no such directory");
}

Status FrozenEnv::RemoveDir(const std::string& name) {
  return Status::IOError(name, "the database is open for reading only");
}

Status FrozenEnv::GetFileSize(const std::string& name, uint64_t* size) {
  if (auto bytes = find(name)) {
    std::lock_guard lock(bytes->mutex);
    *size = bytes->text.size();
    return Status::OK();
  }
  if (isHidden(name)) return Status::NotFound(name, "removed");
  return target()->GetFileSize(name, size);
}

// LevelDB renames only files that it has just written, and its LOG, which it does not read.
Status FrozenEnv::RenameFile(const std::string& from, const std::string& to) {
  std::lock_guard lock(mutex_);
  auto at = files_.find(from);
  if (at == files_.end()) return Status::IOError(from, "the database is open for reading only");
  files_[to] = std::move(at->second);
  files_.erase(at);
  return Status::OK();
}

Status FrozenEnv::LockFile(const std::string& /*name*/, leveldb::FileLock** lock) {
  *lock = new leveldb::FileLock;
  return Status::OK();
}

Status FrozenEnv::UnlockFile(leveldb::FileLock* lock) {
  delete lock;
  return Status::OK();
}

Status FrozenEnv::NewLogger(const std::string& name, leveldb::Logger** logger) {
  *logger = nullptr;
  return Status::IOError(name, "the database is open for reading only");
}

}  // namespace cairn
