// The one table from Errc to errno(3), for the FUSE edge and the C library.
#pragma once

#include "common/base/result.h"

namespace cairn::client {
int errnoOf(Errc code);
}
