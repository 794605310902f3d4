// A JSON Schema of draft 7. cairn-documents(7) lists the parts of the draft that are not supported.
// Checking a document takes bounded time and stack space, however complex the schema is. A Schema
// is immutable, so any thread may use it.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/views/documents/json.h"
#include "common/base/result.h"

namespace cairn::client::views::documents {

struct SchemaRule;

class Schema {
 public:
  // Errors: kInvalid; the message names the keyword that is wrong or not supported.
  static Result<Schema> compile(const Json& source);

  // Describes the first violation, as in "at /total: ...". nullopt if the document is valid.
  [[nodiscard]] std::optional<std::string> violation(const Json& document) const;

 private:
  explicit Schema(std::shared_ptr<const SchemaRule> root) : root_(std::move(root)) {}
  std::shared_ptr<const SchemaRule> root_;  // keeps all rules alive
};

}  // namespace cairn::client::views::documents
