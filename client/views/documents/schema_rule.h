// One compiled subschema of a JSON Schema (draft 7). Most fields are named after their keyword. A
// field is null or empty if its keyword is absent. A Count holds a pair of keywords, such as
// minLength and maxLength.
#pragma once

#include <re2/re2.h>

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/views/documents/decimal.h"

namespace cairn::client::views::documents {

// Indexed by Json::Type.
inline constexpr std::array<std::string_view, 6> kTypeNames = {"null",   "boolean", "number",
                                                               "string", "array",   "object"};

struct SchemaRule {
  using Ptr = const SchemaRule*;
  using Names = std::set<std::string, std::less<>>;
  struct Count {
    uint64_t min = 0, max = UINT64_MAX;
  };

  bool refusesAll = false;  // true for the schema `false`
  Ptr ref = nullptr;
  Names type;
  // The values that `enum` and `const` allow, as canonical JSON texts (json_text.h). Each of the
  // two keywords adds one set. A value must be in every set to be valid.
  std::vector<Names> choices;

  std::optional<Decimal> minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf;

  Count length;
  std::unique_ptr<RE2> pattern;

  Count itemCount;
  std::optional<std::vector<Ptr>> tuple;  // `items` as an array
  Ptr items = nullptr, additionalItems = nullptr, contains = nullptr;
  bool uniqueItems = false;

  Count propertyCount;
  Names required;
  std::map<std::string, Ptr, std::less<>> properties, dependencies;
  std::vector<std::pair<std::unique_ptr<RE2>, Ptr>> patternProperties;
  Ptr additionalProperties = nullptr, propertyNames = nullptr;

  std::vector<Ptr> allOf, anyOf, oneOf;
  Ptr notRule = nullptr, ifRule = nullptr, thenRule = nullptr, elseRule = nullptr;
};

}  // namespace cairn::client::views::documents
