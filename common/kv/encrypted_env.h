// A LevelDB environment that encrypts the files that it writes (common/crypto/FORMAT.md). Sizes and
// offsets refer to the unencrypted contents. Thread-safe.
//
// Each file is encrypted with its own *secret*. A *key header* at the file's start holds that
// secret, protected by the disk key. A file without an intact key header is read without
// decryption. So files that were written before encryption was turned on stay readable. If a key
// header is damaged, the caller gets encrypted bytes, which fail the caller's own checksums.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/crypto/disk_keys.h"
#include "leveldb/env.h"

namespace cairn {

// Encrypts the data that is appended to one file.
class AppendEncrypter {
 public:
  // For an empty file. encrypt() returns the key header together with the first data. So a file
  // without data has no header, and stays empty.
  explicit AppendEncrypter(const DiskKeys& keys) : AppendEncrypter(keys, keys.newSecret()) {}
  // For a file that has a key header and `size` plain bytes.
  AppendEncrypter(const StreamCipher& cipher, uint64_t size) : cipher_(cipher), size_(size) {}

  std::string encrypt(std::string_view data);

 private:
  AppendEncrypter(const DiskKeys& keys, const Secret& secret)
      : cipher_(secret), header_(keys.wrap(secret).encode()) {}

  StreamCipher cipher_;
  std::string header_;  // until it is written
  uint64_t size_ = 0;
};

class EncryptedEnv final : public leveldb::EnvWrapper {
 public:
  static constexpr std::string_view kUnfinished = ".rekey";  // suffix of the copy in rewrite()

  // `base` and `keys` must outlive this object. If `base` is null, the host's file system is used.
  EncryptedEnv(leveldb::Env* base, const DiskKeys& keys);

  [[nodiscard]] const DiskKeys& keys() const { return keys_; }
  // Atomically replaces a file by a copy with a new secret. The file is read through `reader`.
  // The replacement is durable after the next sync of the directory.
  leveldb::Status rewrite(const std::string& name, leveldb::Env& reader);

  leveldb::Status NewSequentialFile(const std::string& name,
                                    leveldb::SequentialFile** file) override;
  leveldb::Status NewRandomAccessFile(const std::string& name,
                                      leveldb::RandomAccessFile** file) override;
  leveldb::Status NewWritableFile(const std::string& name, leveldb::WritableFile** file) override;
  // If another process wrote the file, the first append calls rewrite() on the file. The reason is
  // that the file may once have been longer, for example before a power loss. An append with the
  // old secret would then encrypt different data with the same key stream.
  leveldb::Status NewAppendableFile(const std::string& name, leveldb::WritableFile** file) override;
  leveldb::Status GetFileSize(const std::string& name, uint64_t* size) override;

 private:
  class Writer;
  // Leaves `cipher` empty if `head` is not an intact key header.
  leveldb::Status unlock(const std::string& name, std::string_view head,
                         std::optional<StreamCipher>& cipher) const;

  const DiskKeys& keys_;
};

// Reads the start of the file into `head`: as many bytes as a key header has, or the whole file if
// it is shorter.
leveldb::Status readFileHead(leveldb::Env& stored, const std::string& name, std::string& head);

}  // namespace cairn
