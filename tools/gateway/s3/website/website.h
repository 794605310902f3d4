// The website configuration of a bucket, and the redirects that follow from it.
// cairn-s3-website(7) describes both. Pure; any thread.
#pragma once

#include <vector>

#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

// True for NAME and NAME:PORT, where NAME is a host name or an IPv4 address.
bool isHostAndPort(std::string_view text);
// Encodes only the bytes that no URL may contain.
std::string urlEscaped(std::string_view url);

// The URL that a visitor has asked for.
struct PageUrl {
  std::string protocol;  // "http" or "https"
  std::string host;      // must pass isHostAndPort()
  std::string key;       // the decoded path, without its first slash
  std::string query;     // as it was sent
};

struct Website {
  struct Rule {
    // The condition.
    std::string prefix = {};
    int error = 0;  // an HTTP status; 0: the rule applies before the key is looked up
    // The redirect. An absent part stays as it is in the request.
    std::string protocol = {}, host = {};
    std::optional<std::string> newKey = {}, newPrefix = {};
    std::optional<int> status = {};

    // The value of the header Location. No key or query can make it lead to another host.
    // Requires: `url.key` begins with `prefix`.
    [[nodiscard]] std::string location(const PageUrl& url) const;
  };

  // Parses the body of PutBucketWebsite. Errors: kMalformedXml, kInvalidArgument.
  static Outcome<Website> parse(std::string_view xml);
  // The reply to GetBucketWebsite, which is also the stored form.
  [[nodiscard]] std::string document() const;
  // Returns the first rule whose condition matches, or null.
  [[nodiscard]] const Rule* ruleFor(std::string_view key, int error) const;

  std::optional<Rule> redirectAll;  // if set, the other fields are empty
  std::string index;                // a file name
  std::string errorKey;             // may be empty
  std::vector<Rule> rules;
};

}  // namespace cairn::s3
