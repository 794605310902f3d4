#include <doctest/doctest.h>

#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/events/queue.h"
#include "tools/gateway/s3/events/rules.h"

using namespace cairn;

TEST_CASE("s3: a wrong target of events is refused with the way out") {
  const std::string good = "[t]\nwebhook = http://hook.example/\n";
  CHECK(s3::parseAccounts(good));
  const std::pair<std::string, const char*> cases[] = {
      {good + "webhook_token = secret", "use https"},
      {good + "webhook_token = a\rb", "without quotes"},
      {good + "webhook_ca = ca.pem", "absolute"},
      {good + "queue_limit = 0", "from 1"},
      {good + "when_full = wait", "refuse or drop"},
      {good + "read_only = true", "two sections"},
      {good + "bucket = b", "unknown setting"},
      {good + good, "rename one"},
      {"[t]\nwebhook = file:///hook", "https://"},
      {"[..]\nwebhook = http://hook.example/", "a name of letters"}};
  for (const auto& one : cases) {
    const auto parsed = s3::parseAccounts(one.first);
    CHECK_MESSAGE((!parsed && parsed.error().message.contains(one.second)), one.first);
  }
}

TEST_CASE("s3: a queued event keeps its stored format") {
  const std::string stored = "1,ObjectCreated:Put,a%2Cb,default,::1,,5d41,5,photos,in/a,%b";
  const auto event = s3::decodeEvent(stored);
  REQUIRE(event);
  CHECK(event->rule == "a,b");
  CHECK(event->key == "in/a,%b");
  CHECK(s3::encodeEvent(*event) == stored);
  CHECK(!s3::decodeEvent("2" + stored.substr(1)));
  CHECK(!s3::decodeEvent(stored.substr(0, 30)));
}

TEST_CASE("s3: a filter of events may be plain or URL-encoded") {
  for (const char* prefix : {"day=1 a/", "day%3D1+a/"}) {
    const s3::EventRule rule{.prefix = prefix, .kinds = s3::kObjectPut};
    CHECK(rule.matches(s3::kObjectPut, "day=1 a/k"));
    CHECK(!rule.matches(s3::kObjectPut, "day=2 a/k"));
  }
}

TEST_CASE("s3: a filter of events does not match a part of a percent escape") {
  const auto matches = [](const char* prefix, const char* suffix) {
    const s3::EventRule rule{.prefix = prefix, .suffix = suffix, .kinds = s3::kObjectPut};
    return rule.matches(s3::kObjectPut, "café");
  };
  CHECK(matches("caf", "é"));
  CHECK(matches("caf", "%C3%A9"));
  CHECK(!matches("", "9"));
  CHECK(!matches("caf%", ""));
}
