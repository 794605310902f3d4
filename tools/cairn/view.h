// Recognizes views on a mount. The call blocks.
#pragma once

#include <string>

namespace cairn::tools {

// True if `directory` is a view, but its mount shows the files in which the view is stored. A mount
// with -o noviews does that, and so does a mount of a release without views.
bool isRawView(const std::string& directory);

}  // namespace cairn::tools
