// The failure of a request, with the HTTP status that WebDAV gives it.
#pragma once

#include "common/base/result.h"

namespace cairn::share {

struct Fault {
  Fault(int s, std::string m, std::string c)
      : status(s), message(std::move(m)), condition(std::move(c)) {}
  // Implicit, so that TRY passes on an error of the filesystem.
  Fault(const Error& error);
  int status;
  std::string message;
  // The protocol's name for the failure; may be empty. For WebDAV, an XML element of RFC 4918,
  // section 16. For WebHDFS, a Java class.
  std::string condition;
  Errc code = Errc::kOk;  // set if the filesystem has reported the failure
};

template <class T = void>
using Outcome = std::expected<T, Fault>;

std::unexpected<Fault> refuse(int status, std::string message, std::string condition = {});

}  // namespace cairn::share

namespace cairn {
std::unexpected<share::Fault> fail(share::Fault fault);  // for TRY
}
