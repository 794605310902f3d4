// The names from tools/gateway/share that all parts of the WebDAV service use.
#pragma once

#include "tools/gateway/share/path.h"

namespace cairn::dav {

using share::Fault, share::Outcome, share::refuse;
using share::overlap, share::parentOf, share::parsePath, share::shown, share::urlOf, share::within;

}  // namespace cairn::dav
