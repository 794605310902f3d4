// Encodes and decodes the fields of MDS records (mds/FORMAT.md). Fixed-width integers are
// little-endian in values, and big-endian in keys so that the keys sort (keys.h). Pure.
#pragma once

#include "common/base/codec.h"

namespace cairn::mds {

using codec::Decoder;
using codec::Encoder;

}  // namespace cairn::mds
