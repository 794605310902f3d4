// The encodings of the fields in records: see mds/FORMAT.md. Fixed integers are little-endian in
// values; keys use big-endian so that they sort (keys.h). Pure functions, no ownership.
#pragma once

#include "common/base/codec.h"

namespace cairn::mds {

using codec::Decoder;
using codec::Encoder;

}  // namespace cairn::mds
