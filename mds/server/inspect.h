// cairn-mds --inspect: shows and checks the database of a stopped metadata server.
#pragma once

#include <functional>
#include <string>

#include "common/base/env.h"
#include "common/base/result.h"

namespace cairn::mds {

// Calls `print` with one line for each record, then with one line for each broken invariant, and
// last with a summary. Returns the number of problems. Changes no metadata, and does not replay the
// command log. The call blocks the thread.
// Errors: kNotFound if `directory` holds no metadata; any error of DataDirectory::open or Kv.
Result<size_t> inspectMetadata(Env& env, const std::string& directory,
                               const std::function<void(const std::string&)>& print,
                               const std::string& database = "meta");

}  // namespace cairn::mds
