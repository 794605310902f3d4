// Expected failures are returned as values. A `Result<T>` holds a T or an `Error`. An Error has a
// code on which the caller can act, and a message for people. A broken invariant is not returned:
// it stops the process (see assert.h).
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <utility>

namespace cairn {

// The numbers are sent in `RpcHeader.status`, so an existing code must never be renumbered. New
// codes may be added. The client (client/core/errno_map.cc) maps each code from kNotFound to
// kTooManyFiles to one errno. The other codes control Cairn's own error handling.
enum class Errc : uint16_t {
  kOk = 0,
  // Namespace errors.
  kNotFound = 1,       // ENOENT
  kExists = 2,         // EEXIST
  kNotDirectory = 3,   // ENOTDIR
  kIsDirectory = 4,    // EISDIR
  kNotEmpty = 5,       // ENOTEMPTY
  kInvalid = 6,        // EINVAL: the request makes no sense
  kPermission = 7,     // EPERM
  kAccess = 8,         // EACCES
  kNameTooLong = 9,    // ENAMETOOLONG
  kTooManyLinks = 10,  // EMLINK
  kNoSpace = 11,       // ENOSPC
  kQuota = 12,         // EDQUOT
  kReadOnly = 13,      // EROFS
  kNoAttribute = 14,   // ENODATA: no such xattr, or no data/hole after the offset (ENXIO at lseek)
  kNoBuffer = 15,      // ERANGE: the caller's buffer is too small
  kNotSupported = 16,  // EOPNOTSUPP
  kCrossDevice = 17,   // EXDEV
  kBusy = 18,          // EBUSY
  kStale = 19,         // ESTALE: the inode is gone
  kTooBig = 20,        // EFBIG
  kDeadlock = 21,      // EDEADLK
  kLoop = 22,          // EINVAL: a directory renamed below itself; in tools, too many symlinks
  kWouldBlock = 23,    // EAGAIN: another owner holds the lock
  kInterrupted = 24,   // EINTR: the caller gave up waiting
  kNoLocks = 25,       // ENOLCK: too many locks
  kTooManyFiles = 26,  // ENFILE: too many files are open
  // Data and devices.
  kIo = 40,       // EIO from a device
  kCorrupt = 41,  // stored bytes do not match their checksum, and are not returned
  // Communication errors. All of these are retryable.
  kUnavailable = 60,   // no connection, still starting, no lease, or a replica is down
  kTimeout = 61,       // the deadline passed; the request may or may not have been executed
  kStaleEpoch = 62,    // the request's map epoch is too old: fetch the map, try again
  kNotLeader = 63,     // the receiver is not the leader: ask another member
  kBusyTryLater = 64,  // a limit was reached (queue, bytes in flight)
  // Not to be retried.
  kCanceled = 80,        // the local side is shutting down
  kBadMessage = 81,      // a peer violated the protocol
  kWrongCluster = 82,    // the peer or the data directory belongs to another cluster
  kVersion = 83,         // the peer or the data directory uses an unknown format
  kSessionExpired = 84,  // the session was fenced; its unflushed data is lost
  kLeaseLost = 85,       // the session does not hold the required lease (LEASES.md)
};

std::string_view errcName(Errc code);

// One failure. `message` names the object, the cause and, if there is one, the remedy.
struct Error {
  Errc code = Errc::kInvalid;
  std::string message;

  Error() = default;
  // If these functions were inline, each TRY (below) would get a copy of them, on a path that
  // rarely runs.
  explicit Error(Errc c, std::string m = {});
  Error(const Error&);
  Error(Error&&) noexcept;
  Error& operator=(const Error&);
  Error& operator=(Error&&) noexcept;
  ~Error();

  // Returns "message (code)". If the message is empty, returns only the code's name.
  [[nodiscard]] std::string text() const;
  // True if a disk, a pool or a quota is full.
  [[nodiscard]] bool outOfSpace() const { return code == Errc::kNoSpace || code == Errc::kQuota; }
  // True if a retry may succeed.
  [[nodiscard]] bool retryable() const {
    return static_cast<uint16_t>(code) >= 60 && static_cast<uint16_t>(code) < 80;
  }
};

template <class T = void>
using Result = std::expected<T, Error>;

std::unexpected<Error> fail(Errc code, std::string message);
std::unexpected<Error> fail(Errc code, const char* message = "");
std::unexpected<Error> fail(const Error& error);
std::unexpected<Error> fail(Error&& error) noexcept;

// Returns the Error for a failed system call. The code is derived from the errno value `err`. The
// message is `what`, followed by strerror(err).
Error errnoError(int err, std::string_view what);

}  // namespace cairn

// Early returns:
//   TRY(expr)     evaluates a Result; on failure returns its Error from the enclosing function.
//   CO_TRY(expr)  the same in a coroutine.
// To use the value, write `auto r = expr; TRY(r);` and then `*r`.
#define TRY(expr)                                              \
  do {                                                         \
    if (auto&& try_result_ = (expr); !try_result_.has_value()) \
      return ::cairn::fail(std::move(try_result_).error());    \
  } while (false)
#define CO_TRY(expr)                                           \
  do {                                                         \
    if (auto&& try_result_ = (expr); !try_result_.has_value()) \
      co_return ::cairn::fail(std::move(try_result_).error()); \
  } while (false)
