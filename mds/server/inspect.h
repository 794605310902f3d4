// cairn-mds --inspect: shows and checks the database of a stopped metadata server.
#pragma once

#include <functional>
#include <string>

#include "common/base/env.h"
#include "common/base/result.h"

namespace cairn::mds {

// Calls `print` with one line for each record, then one for each broken invariant, then a summary.
// Returns the number of problems. Changes no metadata, and does not replay the command log. Blocks.
// Errors: kNotFound if `directory` holds no metadata; any error of DataDirectory::open or Kv.
Result<size_t> inspectMetadata(Env& env, const std::string& directory,
                               const std::function<void(const std::string&)>& print);

}  // namespace cairn::mds
