// A file of records, sorted by key. The file is one LevelDB table, compressed and with a checksum
// for each block. The file is created atomically. Any thread may use a reader or a writer, but only
// one thread at a time. All calls block.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/kv/kv.h"

namespace cairn {

class RecordFileWriter {
 public:
  // `files` must outlive the writer. finish() makes the file appear at `path`, replacing any old
  // file.
  static Result<std::unique_ptr<RecordFileWriter>> create(leveldb::Env& files, std::string path);
  virtual ~RecordFileWriter() = default;  // removes the partial file if finish() was not called

  // Requires: `key` is greater than the previous key.
  virtual Result<void> add(std::string_view key, std::string_view value) = 0;
  // The number of bytes written so far.
  [[nodiscard]] virtual uint64_t bytes() const = 0;
  // Completes the file and returns its size in bytes. The contents are durable when this returns.
  virtual Result<uint64_t> finish() = 0;
};

class RecordFile {
 public:
  // Errors: kNotFound; kCorrupt if the file is damaged, truncated or not a record file.
  static Result<std::unique_ptr<RecordFile>> open(leveldb::Env& files, const std::string& path);
  virtual ~RecordFile() = default;
  // The iterator verifies each block's checksum, and reports a mismatch through
  // KvIterator::status(). The iterator must not outlive the RecordFile.
  virtual std::unique_ptr<KvIterator> iterate() = 0;
};

}  // namespace cairn
