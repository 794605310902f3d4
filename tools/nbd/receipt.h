// Finds out whether the peer of a TCP connection still has its socket open. A closed socket goes on
// sending its queued data, and answers keepalive probes. But it answers new data with a reset
// (RFC 1122, 4.2.2.13). So the acknowledgment of new data is a *receipt*: it proves that the socket
// was open when that data was sent. One reactor thread.
#pragma once

#include <cstdint>

#include "common/base/result.h"
#include "common/reactor/reactor.h"

namespace cairn::nbd {

bool isTcp(int socket);

// Waits until the peer acknowledges a byte that is written after this task has started. The caller
// must see to it that such a byte is written. Errors: kUnavailable if the connection ends, or if
// the peer acknowledges nothing for 10 s although data is outstanding.
Task<Result<void>> awaitReceipt(Reactor& reactor, int socket);

}  // namespace cairn::nbd
