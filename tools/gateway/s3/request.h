// Decodes the target and the headers of an S3 request. Pure; any thread.
#pragma once

#include <optional>
#include <string>

#include "tools/gateway/http_content.h"
#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

using gateway::ByteRange;
using gateway::HttpField;
using gateway::HttpFields;
using gateway::listsEtag;

// A decoded "/BUCKET/KEY?QUERY". The key, or both bucket and key, may be empty.
struct Target {
  std::string path, bucket, key;
  HttpFields query;
};
Outcome<Target> parseTarget(std::string_view path, std::string_view query);

struct Request : Target {
  std::string method;
  HttpFields headers;            // the names are in lower case
  bool fromForm = false;         // the key and the headers come from an HTML form (access/form.h)
  std::string encodedPath = {};  // "/BUCKET/KEY" as it was sent, even if the host names the bucket

  // If the request's host is BUCKET.`domain`, its path holds only the key. `domain` is in lower
  // case, and may be empty.
  static Outcome<Request> parse(const gateway::HttpHead& head, const std::string& domain);
  // These two return an empty text for an absent name.
  [[nodiscard]] std::string_view header(std::string_view name) const;
  [[nodiscard]] std::string_view parameter(std::string_view name) const;
  [[nodiscard]] bool has(std::string_view parameter) const;
  // The value of a parameter such as max-keys. Returns `most` if the parameter is absent, or larger
  // than `most`.
  [[nodiscard]] Outcome<uint64_t> limit(std::string_view parameter, uint64_t most) const;
  // The value of the parameter partNumber. Errors: kInvalidArgument.
  [[nodiscard]] Outcome<uint64_t> partNumber() const;
};

// Applies a Range header to an object of `size` bytes. Returns no range if the header is not a
// single range of bytes; the caller must then send the whole object. Errors: kInvalidRange.
Outcome<std::optional<ByteRange>> parseRange(std::string_view header, uint64_t size);

}  // namespace cairn::s3
