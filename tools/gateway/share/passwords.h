// Checks passwords. The *stored* form of a password is either the password itself or its crypt(5)
// hash. One reactor thread; hashes are computed on a pool thread, one at a time.
#pragma once

#include <map>
#include <string>

#include "common/crypto/ciphers.h"
#include "common/reactor/sync.h"
#include "tools/gateway/share/fault.h"

namespace cairn::share {

// Errors: kInvalid if `stored` is too weak. The message never quotes it.
Result<void> checkStoredPassword(std::string_view stored);

struct Login {
  std::string name, password;
};
// Returns nullopt if the password is too short, or contains a zero byte. A file of users never
// accepts such a password.
std::optional<Login> makeLogin(std::string_view name, std::string_view password);
// Takes the name and the password from the value of an Authorization header.
std::optional<Login> decodeLogin(std::string_view authorization);

class Passwords {
 public:
  static constexpr size_t kMostWaiting = 64;

  explicit Passwords(Reactor& reactor);

  // A match is remembered for the name, so only the first check computes the hash. If `decoy` is
  // set, the check takes as long as for a wrong password, and returns false.
  // Errors: 503 if kMostWaiting other checks are already waiting to compute a hash.
  Task<Outcome<bool>> matches(Login login, std::string stored, bool decoy);
  // A number that stays the same for `name`, and that clients cannot predict.
  [[nodiscard]] uint64_t lotOf(std::string_view name) const;

 private:
  Reactor& reactor_;
  const Secret key_;
  std::map<std::string, Secret> matched_;  // by name: the HMAC of the hash and its password
  AsyncMutex hashing_;
  size_t waiting_ = 0;
};

}  // namespace cairn::share
