// Results that carry an errno. The library makes the checks that the kernel would make for a mount.
// Some errors of those checks (EBADF, ELOOP) have no Errc. TRY and CO_TRY accept both a Result and
// an Outcome.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <utility>

#include "client/core/errno_map.h"
#include "common/base/result.h"
#include "common/reactor/task.h"

namespace cairn::api {

struct Failure {
  Failure(int errnoValue, std::string why) : number(errnoValue), cause(std::move(why)) {}
  Failure(const Error& error) : number(client::errnoOf(error.code)), cause(error.message) {}

  int number;
  std::string cause;  // empty if strerror(3) says enough
};

template <class T = void>
using Outcome = std::expected<T, Failure>;

// The work of one C function. Its value is the function's return value.
using Call = Task<Outcome<int64_t>>;

inline std::unexpected<Failure> refuse(int number, std::string cause = {}) {
  return std::unexpected(Failure(number, std::move(cause)));
}

// Returns `value` to the caller as getxattr(2) does.
Outcome<int64_t> copyOut(const std::string& value, void* out, size_t size);

// Requires: called in a catch block.
Failure caughtFailure();

}  // namespace cairn::api

namespace cairn {
inline std::unexpected<api::Failure> fail(api::Failure failure) {
  return std::unexpected(std::move(failure));
}
}  // namespace cairn
