#include "common/kv/encrypted_env.h"

#include <memory>
#include <utility>

#include "common/base/units.h"
#include "common/kv/host_env.h"
#include "common/kv/level_iterator.h"

namespace cairn {

using leveldb::Slice;
using leveldb::Status;

namespace {

class DecryptingReader final : public leveldb::SequentialFile {
 public:
  // Requires: the key header of `stored` has been read.
  DecryptingReader(std::unique_ptr<leveldb::SequentialFile> stored, const StreamCipher& cipher)
      : stored_(std::move(stored)), cipher_(cipher) {}
  Status Read(size_t n, Slice* result, char* scratch) override {
    if (Status s = stored_->Read(n, result, scratch); !s.ok()) return s;
    cipher_.apply(offset_, view(*result), scratch);
    offset_ += result->size();
    *result = Slice(scratch, result->size());
    return Status::OK();
  }
  Status Skip(uint64_t n) override {
    offset_ += n;
    return stored_->Skip(n);
  }

 private:
  const std::unique_ptr<leveldb::SequentialFile> stored_;
  const StreamCipher cipher_;
  uint64_t offset_ = 0;
};

class DecryptingTable final : public leveldb::RandomAccessFile {
 public:
  DecryptingTable(std::unique_ptr<leveldb::RandomAccessFile> stored, const StreamCipher& cipher)
      : stored_(std::move(stored)), cipher_(cipher) {}
  Status Read(uint64_t offset, size_t n, Slice* result, char* scratch) const override {
    if (Status s = stored_->Read(KeyHeader::kBytes + offset, n, result, scratch); !s.ok()) return s;
    cipher_.apply(offset, view(*result), scratch);
    *result = Slice(scratch, result->size());
    return Status::OK();
  }

 private:
  const std::unique_ptr<leveldb::RandomAccessFile> stored_;
  const StreamCipher cipher_;
};

// Calls one of the methods of `env` that open a file.
template <class F>
Status openOwned(leveldb::Env& env, Status (leveldb::Env::*open)(const std::string&, F**),
                 const std::string& name, std::unique_ptr<F>& file) {
  F* raw = nullptr;
  Status status = (env.*open)(name, &raw);
  if (status.ok()) file.reset(raw);
  return status;
}

Status openAtHead(leveldb::Env& stored, const std::string& name,
                  std::unique_ptr<leveldb::SequentialFile>& file, std::string& head) {
  char scratch[KeyHeader::kBytes];
  Slice got;
  Status s = openOwned(stored, &leveldb::Env::NewSequentialFile, name, file);
  if (s.ok()) s = file->Read(sizeof scratch, &got, scratch);
  head = got.ToString();
  return s;
}

}  // namespace

std::string AppendEncrypter::encrypt(std::string_view data) {
  if (data.empty()) return {};
  std::string out = std::exchange(header_, {});
  const size_t start = out.size();
  out.resize(start + data.size());
  cipher_.apply(std::exchange(size_, size_ + data.size()), data, out.data() + start);
  return out;
}

Status readFileHead(leveldb::Env& stored, const std::string& name, std::string& head) {
  std::unique_ptr<leveldb::SequentialFile> file;
  return openAtHead(stored, name, file, head);
}

class EncryptedEnv::Writer final : public leveldb::WritableFile {
 public:
  // Takes `stored`.
  Writer(EncryptedEnv& env, std::string name, leveldb::WritableFile* stored, bool empty)
      : env_(env), name_(std::move(name)), stored_(stored) {
    if (empty) encrypter_.emplace(env.keys_);
  }
  Status Append(const Slice& data) override {
    if (data.empty()) return failure_;
    if (failure_.ok() && !encrypter_) failure_ = resume();
    if (failure_.ok()) failure_ = stored_->Append(encrypter_->encrypt(view(data)));
    return failure_;
  }
  Status Flush() override { return failure_.ok() ? failure_ = stored_->Flush() : failure_; }
  Status Sync() override { return failure_.ok() ? failure_ = stored_->Sync() : failure_; }
  Status Close() override { return stored_->Close(); }

 private:
  // Prepares the first append to a file that may have contents.
  Status resume() {
    std::string head;
    Status s = readFileHead(*env_.target(), name_, head);
    // The file of another process may once have been longer: before a power loss, or before an old
    // copy was put back. With the same secret, two texts would then share a key stream.
    if (const auto header = KeyHeader::decode(head);
        s.ok() && !head.empty() && (!header || header->writer != env_.keys_.writer())) {
      s = renew();
      if (s.ok()) s = readFileHead(*env_.target(), name_, head);
    }
    std::optional<StreamCipher> cipher;
    uint64_t size = 0;
    if (s.ok()) s = env_.unlock(name_, head, cipher);
    if (s.ok()) s = env_.target()->GetFileSize(name_, &size);
    if (!s.ok()) return s;
    if (size == 0)
      encrypter_.emplace(env_.keys_);
    else if (cipher)
      encrypter_.emplace(*cipher, size - KeyHeader::kBytes);
    return encrypter_ ? s : Status::Corruption(name_, "the key header is damaged");
  }

  Status renew() {
    // leveldb::Env syncs a directory only together with a file of this name.
    const std::string marker = name_.substr(0, name_.rfind('/') + 1) + "MANIFEST-0";
    std::unique_ptr<leveldb::WritableFile> directory;
    Status s = openOwned(*env_.target(), &leveldb::Env::NewAppendableFile, marker, directory);
    if (s.ok()) s = env_.rewrite(name_, env_);
    if (s.ok()) s = directory->Sync();
    if (s.ok()) s = openOwned(*env_.target(), &leveldb::Env::NewAppendableFile, name_, stored_);
    return s;
  }

  EncryptedEnv& env_;
  const std::string name_;
  std::unique_ptr<leveldb::WritableFile> stored_;
  std::optional<AppendEncrypter> encrypter_;
  Status failure_;  // after a failed write the position in the file is unknown
};

EncryptedEnv::EncryptedEnv(leveldb::Env* base, const DiskKeys& keys)
    : EnvWrapper(base != nullptr ? base : &hostEnv()), keys_(keys) {}

Status EncryptedEnv::unlock(const std::string& name, std::string_view head,
                            std::optional<StreamCipher>& cipher) const {
  const auto header = KeyHeader::decode(head);
  if (!header) return Status::OK();
  const auto secret = DiskKeys::unwrap(&keys_, *header, name);
  if (!secret) return Status::InvalidArgument(secret.error().message);
  cipher.emplace(*secret);
  return Status::OK();
}

Status EncryptedEnv::NewSequentialFile(const std::string& name, leveldb::SequentialFile** file) {
  *file = nullptr;
  std::unique_ptr<leveldb::SequentialFile> stored;
  std::string head;
  std::optional<StreamCipher> cipher;
  Status s = openAtHead(*target(), name, stored, head);
  if (s.ok()) s = unlock(name, head, cipher);
  if (!s.ok()) return s;
  if (!cipher) return target()->NewSequentialFile(name, file);
  *file = new DecryptingReader(std::move(stored), *cipher);
  return s;
}

Status EncryptedEnv::NewRandomAccessFile(const std::string& name,
                                         leveldb::RandomAccessFile** file) {
  *file = nullptr;
  std::unique_ptr<leveldb::RandomAccessFile> stored;
  std::string head;
  std::optional<StreamCipher> cipher;
  Status s = readFileHead(*target(), name, head);
  if (s.ok()) s = unlock(name, head, cipher);
  if (s.ok()) s = openOwned(*target(), &leveldb::Env::NewRandomAccessFile, name, stored);
  if (s.ok()) *file = cipher ? new DecryptingTable(std::move(stored), *cipher) : stored.release();
  return s;
}

Status EncryptedEnv::NewWritableFile(const std::string& name, leveldb::WritableFile** file) {
  Status s = target()->NewWritableFile(name, file);
  // This file becomes CURRENT, which holds only the name of the MANIFEST.
  if (s.ok() && !name.ends_with(".dbtmp")) *file = new Writer(*this, name, *file, true);
  return s;
}

Status EncryptedEnv::NewAppendableFile(const std::string& name, leveldb::WritableFile** file) {
  Status s = target()->NewAppendableFile(name, file);
  if (s.ok()) *file = new Writer(*this, name, *file, false);
  return s;
}

Status EncryptedEnv::GetFileSize(const std::string& name, uint64_t* size) {
  std::string head;
  Status s = target()->GetFileSize(name, size);
  if (!s.ok() || *size < KeyHeader::kBytes) return s;
  // One unreadable file must not fail the listing of all. It is probably encrypted.
  if (!readFileHead(*target(), name, head).ok() || KeyHeader::decode(head))
    *size -= KeyHeader::kBytes;
  return s;
}

Status EncryptedEnv::rewrite(const std::string& name, leveldb::Env& reader) {
  const std::string copy = name + "." + std::to_string(keys_.writer()) + std::string(kUnfinished);
  std::unique_ptr<leveldb::SequentialFile> from;
  std::unique_ptr<leveldb::WritableFile> to;
  Status s = openOwned(reader, &leveldb::Env::NewSequentialFile, name, from);
  if (s.ok()) s = openOwned(*this, &leveldb::Env::NewWritableFile, copy, to);
  std::string scratch(256 * kKiB, '\0');
  while (s.ok()) {
    Slice got;
    s = from->Read(scratch.size(), &got, scratch.data());
    if (!s.ok() || got.empty()) break;
    s = to->Append(got);
  }
  if (s.ok()) s = to->Sync();
  if (s.ok()) s = to->Close();
  if (s.ok()) s = RenameFile(copy, name);
  if (!s.ok()) static_cast<void>(RemoveFile(copy));
  return s;
}

}  // namespace cairn
