// Creates a reactor for a test. With CAIRN_IO_URING=0, the same test runs on the emulated ring.
#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <utility>

#include "common/reactor/uring_reactor.h"

namespace cairn {

inline std::unique_ptr<UringReactor> makeReactor(UringOptions options = {}) {
  auto r = UringReactor::create(options);
  REQUIRE_MESSAGE(r.has_value(), (r ? std::string() : r.error().message));
  return std::move(*r);
}

}  // namespace cairn
