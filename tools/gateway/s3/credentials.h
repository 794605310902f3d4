// The access keys of S3 clients and their rights. The keys are stored in a local file in the format
// of ~/.aws/credentials, so a client can read its key from the same file. One reactor thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::s3 {

struct Account {
  std::string name;  // the name of the account's section in the file
  std::string secret;
  std::vector<std::string> buckets;  // empty: all
  bool readOnly = false;
  bool bypassGovernance = false;
  [[nodiscard]] bool mayUse(std::string_view bucket) const;
};
using Accounts = std::map<std::string, Account, std::less<>>;  // by the id of the access key

// Errors: kInvalid. The message names the line, and never quotes a value.
Result<Accounts> parseAccounts(std::string_view text);

class Credentials {
 public:
  // Reads the file. If it does not exist, creates it with one new key. `env` must outlive the
  // result. Errors: kAccess if other users can read the file; kInvalid.
  static Result<Credentials> load(Env& env, std::string path);

  // Reads the file again if it was last read more than a second ago. If the file has become
  // invalid, the previous accounts stay in use and health() fails.
  const Accounts& accounts();
  Result<void> health();

 private:
  Credentials(Env& env, std::string path) : env_(env), path_(std::move(path)) {}
  Result<void> read();

  Env& env_;
  std::string path_;
  Accounts accounts_;
  TimePoint readAt_;
  Result<void> lastReading_;
};

}  // namespace cairn::s3
