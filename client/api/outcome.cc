#include "client/api/outcome.h"

#include <cerrno>
#include <exception>
#include <new>
#include <system_error>

namespace cairn::api {

Outcome<int64_t> copyOut(const std::string& value, void* out, size_t size) {
  if (size == 0) return value.size();
  if (out == nullptr) return refuse(EFAULT, "the buffer is NULL");
  if (size < value.size())
    return refuse(ERANGE, "the buffer needs " + std::to_string(value.size()) + " bytes");
  return value.copy(static_cast<char*>(out), size);
}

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
