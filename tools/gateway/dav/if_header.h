// The header If (RFC 4918, section 10.4). It states conditions, and submits lock tokens. Pure; any
// thread.
#pragma once

#include <vector>

#include "tools/gateway/dav/names.h"

namespace cairn::dav {

// The header is true if all tests of at least one list are true.
struct IfHeader {
  struct Test {
    bool negated = false, isEtag = false;
    std::string value;  // a lock token, or an ETag with its quotes
  };
  struct List {
    std::string url;  // empty: the target of the request
    std::vector<Test> tests = {};
  };
  std::vector<List> lists;

  // Errors: 400.
  static Outcome<IfHeader> parse(std::string_view text);
  [[nodiscard]] bool submits(std::string_view token) const;
};

}  // namespace cairn::dav
