#include "tools/gateway/s3/credentials.h"

#include <algorithm>

#include "common/crypto/secret_file.h"
#include "common/logging/log.h"
#include "common/reactor/reactor.h"
#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

bool Account::mayUse(std::string_view bucket) const {
  return !anonymous() && !policyOnly &&
         (buckets.empty() || std::ranges::count(buckets, bucket) != 0);
}

// With '/' or '*' in this name, a user could reach the directories of other users.
std::string Account::policyUser() const {
  return percentEncoded(user.empty() ? name : user, "@:+=,|");
}

std::string Account::auditName() const {
  constexpr size_t kLongest = 64, kHashDigits = 16;  // the MDS refuses a longer name
  if (anonymous()) return "s3-anonymous";
  const std::string whole =
      "s3:" + name + (user.empty() ? "" : '/' + percentEncoded(user, "@:+=,|/"));
  if (whole.size() <= kLongest) return whole;
  return whole.substr(0, kLongest - kHashDigits - 1) + '#' +
         toHex(Digest::of(Digest::Kind::kSha256, whole)).substr(0, kHashDigits);
}

Result<Credentials> Credentials::load(Env& env, std::string path) {
  TRY(ensureSecretFile(path, "gateway.s3_keys",
                       "[default]\naws_access_key_id = CAIRN" + randomHex(16) +
                           "\naws_secret_access_key = " + randomHex(48) + "\n"));
  Credentials credentials(env, std::move(path));
  TRY(credentials.read());
  return credentials;
}

Result<void> Credentials::read() {
  readAt_ = env_.reactor.now();
  auto text = readSecretFile(path_);
  TRY(text);
  auto parsed = parseAccounts(*text);
  if (!parsed) return fail(Errc::kInvalid, path_ + ": " + parsed.error().message);
  accounts_ = std::move(*parsed);
  return {};
}

const Accounts& Credentials::accounts() {
  if (env_.reactor.now() - readAt_ < 1s) return accounts_;
  auto reading = read();
  if (!reading && (lastReading_ || lastReading_.error().message != reading.error().message))
    env_.log.error("the previous S3 keys stay in use", {{"reason", reading.error().message}});
  lastReading_ = std::move(reading);
  return accounts_;
}

Result<void> Credentials::health() {
  accounts();
  return lastReading_;
}

}  // namespace cairn::s3
