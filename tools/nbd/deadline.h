// Closes a stream whose peer takes too long to negotiate. One reactor thread.
#pragma once

#include "common/net/network.h"
#include "common/reactor/reactor.h"

namespace cairn::nbd {

// A client has this long to start TLS, and then as long again to choose the export.
inline constexpr Duration kNegotiateWithin = 10s;

class Deadline final : public Timer {
 public:
  // The stream must outlive this object.
  Deadline(Reactor& reactor, Stream& stream) : Timer(reactor), stream_(stream) {
    arm(reactor.now() + kNegotiateWithin);
  }
  [[nodiscard]] bool passed() const { return passed_; }

 private:
  void fire() override {
    passed_ = true;
    stream_.shutdown();
  }
  Stream& stream_;
  bool passed_ = false;
};

}  // namespace cairn::nbd
