// The *arbiter* stores one value, the record of a group of metadata servers (record.h). The value
// changes only by compare-and-swap. The empty string stands for "no record". read() and swap() are
// linearizable. One reactor thread.
#pragma once

#include <memory>
#include <string>

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/reactor/task.h"

namespace cairn::mds {

class Arbiter {
 public:
  virtual ~Arbiter() = default;
  virtual Task<Result<std::string>> read() = 0;
  // Durably stores `wanted` if the value is `expected`. Returns the value after the operation. A
  // swap that has failed with an error may still take effect, at any later time.
  virtual Task<Result<std::string>> swap(std::string expected, std::string wanted) = 0;
  // For messages: where the record is stored.
  [[nodiscard]] virtual std::string place() const = 0;
};

// For members on one machine: a file that is replaced under flock(2). `path` is absolute.
std::unique_ptr<Arbiter> makeFileArbiter(Env& env, std::string path);

struct EtcdOptions {
  std::string urls;  // separated by commas
  std::string key;
  std::string caFile, certFile, keyFile;  // for https; each may be empty
};
// Errors: kInvalid if a URL is malformed.
Result<std::unique_ptr<Arbiter>> makeEtcdArbiter(Env& env, EtcdOptions options);

}  // namespace cairn::mds
