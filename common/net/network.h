// Byte streams between processes: TCP (UringNetwork) or in-memory pipes (sim::SimNetwork). Make all
// calls on the reactor's thread. A stream allows one read and one write in flight at a time.
#pragma once

#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/reactor/task.h"

namespace cairn {

struct Endpoint {
  std::string host;  // IPv4/IPv6 literal or a name
  uint16_t port = 0;
  [[nodiscard]] std::string text() const;  // HOST:PORT, IPv6 in brackets
  bool operator==(const Endpoint&) const = default;
};
// Parses "HOST:PORT" or "[V6]:PORT". An error says why the text is wrong, and shows the right form.
Result<Endpoint> parseEndpoint(std::string_view text);
// Parses a comma-separated list of at least one endpoint.
Result<std::vector<Endpoint>> parseEndpoints(std::string_view text);
// The inverse of parseEndpoints().
std::string endpointsText(const std::vector<Endpoint>& endpoints);

class Stream {
 public:
  virtual ~Stream() = default;  // no operation may be in flight
  // Fills the parts in order with the bytes that have arrived, and returns the byte count (at least
  // 1). Returns 0 if the peer has ended the stream. Errors: kUnavailable if the connection broke;
  // kCanceled after shutdown().
  virtual Task<Result<size_t>> read(std::span<const iovec> parts) = 0;
  // Sends all parts completely. The caller must keep their memory valid until the write completes.
  virtual Task<Result<void>> write(std::span<const iovec> parts) = 0;
  // Ends both directions; pending and later operations fail soon. May be called at any time, any
  // number of times.
  virtual void shutdown() = 0;
  // Like shutdown(), but the destructor then drops the written bytes that have not arrived yet.
  // Otherwise they can arrive minutes later, when a cut link heals.
  virtual void abandon() { shutdown(); }
  // True if the peer is known to have closed its end. There may still be unread data from the peer.
  [[nodiscard]] virtual bool peerGone() const { return false; }
  // The peer's numeric address, as HOST:PORT.
  [[nodiscard]] virtual std::string peer() const = 0;
  // This end's numeric address, as HOST:PORT.
  [[nodiscard]] virtual std::string local() const = 0;
};

class Listener {
 public:
  virtual ~Listener() = default;
  // kCanceled after close().
  virtual Task<Result<std::unique_ptr<Stream>>> accept() = 0;
  virtual void close() = 0;
  [[nodiscard]] virtual uint16_t port() const = 0;
};

class Network {
 public:
  virtual ~Network() = default;
  virtual Task<Result<std::unique_ptr<Stream>>> connect(Endpoint to, Duration timeout) = 0;
  // If `at.port` is 0, picks a free port. Errors: kBusy if the port is in use; the message names
  // the port.
  virtual Result<std::unique_ptr<Listener>> listen(Endpoint at) = 0;
};

}  // namespace cairn
