#include "tools/gateway/ldap/directory.h"

#include "common/base/text.h"
#include "common/crypto/secret_file.h"
#include "common/logging/log.h"
#include "tools/gateway/http_input.h"

namespace cairn::ldap {

namespace {

constexpr size_t kLongestName = 60;
constexpr size_t kLongestPassword = 1024;  // a server hangs up on a very long request
// A client that sends an old password on many connections should not lock its account.
constexpr Duration kRefusalTime = 5s;
// Waiting clients occupy connections that local users need too; an HTTP port has 512. More may
// share a question, because the tasks of a Hadoop job start together.
constexpr size_t kMostWaiting = 256, kMostSharing = 1024, kMostWaitingInOutage = 16;
constexpr const char* kRefusalEvent = "an LDAP user is refused";

// A name can become part of a path, where ".." and ".snap" have a meaning.
bool isSafeName(const std::string& name) {
  return !name.empty() && name.size() <= kLongestName && !name.starts_with('.') &&
         name == percentEncoded(name, "@");
}

}  // namespace

Directory::Directory(Env& env, Options options)
    : env_(env),
      options_(std::move(options)),
      servers_(env, options_),
      secret_(hmac({}, randomHex(2 * kSecretBytes))) {}

Task<void> Directory::fill(Answer& answer, Fetch fetch) {
  answer.result = co_await servers_.ask(
      [&](Connection& connection) { return fetch(connection, answer.person); });
  answer.until = env_.reactor.now();
  if (answer.result) {
    answer.until += options_.cacheTime;
  } else if (answer.result.error().code == Errc::kAccess) {
    answer.until += std::min(options_.cacheTime, kRefusalTime);
    env_.log.info(kRefusalEvent, {{"reason", answer.result.error().message}});
  }
  answer.known.set();
}

Task<Result<Found>> Directory::cached(Key key, Fetch fetch) {
  const TimePoint now = env_.reactor.now();
  const auto expired = [now](const auto& entry) { return entry.second->until <= now; };
  if (now >= nextSweep_) {
    std::erase_if(answers_, expired);
    nextSweep_ = now + kRefusalTime;
  }
  const auto old = answers_.find(key);
  const bool fresh = old == answers_.end() || expired(*old);
  const auto answer = fresh ? std::make_shared<Answer>(env_.reactor) : old->second;
  if (!answer->known.isSet()) {
    const size_t most = fresh ? kMostWaiting : kMostSharing;
    if (waiting_ >= (servers_.down() ? kMostWaitingInOutage : most))
      co_return fail(Errc::kUnavailable, "too many requests wait for LDAP; try again later");
    answers_[key] = answer;
    ++waiting_;
    if (fresh)
      co_await fill(*answer, std::move(fetch));
    else
      co_await answer->known.wait();
    --waiting_;
  }
  CO_TRY(answer->result);
  co_return Found(answer, &answer->person);
}

Task<Result<Found>> Directory::find(std::string name) {
  name = gateway::lowerCase(name);
  if (!isSafeName(name)) co_return fail(Errc::kAccess, "the name is invalid");
  const WallNs now = env_.reactor.wallNow();
  co_return co_await cached({name, {}}, [&](Connection& connection, Person& into) -> Result<void> {
    auto person = searchPerson(connection, options_, name, now);
    TRY(person);
    into = std::move(*person);
    return {};
  });
}

Task<Result<void>> Directory::checkPassword(Found person, std::string password) {
  // Without a password, a bind is anonymous and may succeed: RFC 4513, section 5.1.2.
  if (password.empty() || password.contains('\0') || password.size() > kLongestPassword)
    co_return fail(Errc::kAccess, "the password is invalid");
  const Key key{person->name, hmac(secret_, password + '\0' + person->dn + '\0' + person->stamp)};
  const auto bind = [&](Connection& connection, Person&) {
    auto bound = connection.bind(person->dn, password);
    if (!bound) bound.error().message.insert(0, "the password of " + person->dn + ": ");
    return bound;
  };
  CO_TRY(co_await cached(key, bind));
  co_return {};
}

bool Directory::knows(std::string_view name) const {
  const auto found = answers_.find({gateway::lowerCase(name), {}});
  return found != answers_.end() && found->second->known.isSet() && found->second->result;
}

void Directory::logRefusal(const Found& person, const std::string& reason) {
  if (std::exchange(lastRefusal_, {person, reason}) == std::pair(person, reason)) return;
  std::string groups;
  for (const std::string& group : person->groups) groups += (groups.empty() ? "" : ",") + group;
  env_.log.info(kRefusalEvent, {{"reason", person->dn + ": " + reason}, {"groups", groups}});
}

}  // namespace cairn::ldap
