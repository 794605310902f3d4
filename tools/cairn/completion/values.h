// The values that an argument of `cairn` can have.
#pragma once

#include "tools/cairn/completion/line.h"

namespace cairn::tools::completion {

struct Candidate {
  std::string text, description = {};
};
struct Offer {
  std::string_view kind = "words";  // see README.md
  std::vector<Candidate> candidates = {};
};

// Requires: `cursor.argument`. May move text from `cursor.typed` to `cursor.head`, and does not
// filter by the rest. Waits up to 2 s for names that only the cluster knows, and then offers none.
Offer valuesAt(Cursor& cursor);

}  // namespace cairn::tools::completion
