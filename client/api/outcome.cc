#include "client/api/outcome.h"

#include <cerrno>
#include <exception>
#include <new>
#include <system_error>

namespace cairn::api {

Failure caughtFailure() {
  try {
    throw;
  } catch (const std::bad_alloc&) {
    return {ENOMEM, {}};
  } catch (const std::system_error& e) {
    return {e.code().value(), e.what()};
  } catch (const std::exception& e) {
    return {EIO, std::string("internal error: ") + e.what()};
  } catch (...) {
    return {EIO, "internal error"};
  }
}

}  // namespace cairn::api
