// Decodes a peer's message. Cap'n Proto's accessors throw on a malformed message. decode() turns
// the exception into kBadMessage, the error for all invalid replies.
#pragma once

#include <string>

#include "common/wire/message.h"

namespace cairn::client {

// Calls `read(message)` and returns its value. `read` must return a Result.
template <class F>
auto decode(const InMessage& message, F read) -> decltype(read(message)) {
  try {
    return read(message);
  } catch (const kj::Exception& e) {
    return fail(Errc::kBadMessage, std::string("malformed reply: ") + e.getDescription().cStr());
  }
}

inline std::string text(capnp::Data::Reader data) {
  return {reinterpret_cast<const char*>(data.begin()), data.size()};
}

inline capnp::Data::Reader bytes(const std::string& s) {
  return {reinterpret_cast<const kj::byte*>(s.data()), s.size()};
}

}  // namespace cairn::client
