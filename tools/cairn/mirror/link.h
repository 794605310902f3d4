// Carries messages between the two sides of a mirror, over a pair of pipes (FORMAT.md). Both sides
// send heartbeats. So a side that is busy for a long time does not cause a timeout.
#pragma once

#include "common/reactor/uring_reactor.h"

namespace cairn::tools::mirror {

class Link {
 public:
  enum Kind : uint8_t {
    kHeartbeat = 1,
    kOffer,
    kAgreement,
    kIdle,
    kStream,
    kData,
    kDone,
    kFailure
  };
  struct Message {
    Kind kind;
    std::string body;
  };

  // Takes ownership of both descriptors. The link breaks if no byte arrives for `timeout`.
  Link(UringReactor& reactor, int in, int out, Duration timeout);
  // Call this before the link is destroyed.
  Task<void> close();

  // Errors, here and below: kUnavailable if the link is cut; kTimeout if it hangs; kCanceled if the
  // other side has sent kFailure; kBadMessage.
  Task<Result<void>> send(Kind kind, std::string_view body = {});
  Task<Result<Message>> receive();
  // Returns the body of the next message, which must have this kind.
  Task<Result<std::string>> expect(Kind kind);

  // The last body that a heartbeat has carried. Older releases ignore such a body.
  [[nodiscard]] const std::string& hint() const { return hint_; }

  // Breaks the link. Current and later calls fail with `reason`.
  void abort(Error reason);
  // The reason why the link is broken, if it is.
  [[nodiscard]] const std::optional<Error>& fault() const { return fault_; }

 private:
  struct Watchdog : Timer {
    explicit Watchdog(Link& owner) : Timer(owner.reactor_), link(owner) {}
    void fire() override;
    Link& link;
  };

  Task<Result<std::string>> read(size_t length);
  Task<Result<void>> readMessages();
  Task<void> listen();
  Task<void> beat();

  UringReactor& reactor_;
  const int in_, out_;
  const Duration timeout_;
  bool greeted_ = false;
  std::string hint_;
  std::optional<Error> fault_;
  Event broken_{reactor_};
  AsyncMutex writing_{reactor_};
  Queue<Message> inbox_{reactor_};
  Semaphore inboxRoom_{reactor_, 4};
  TaskScope tasks_{reactor_};
};

// The error for a message that breaks the protocol.
std::unexpected<Error> unexpectedMessage();

}  // namespace cairn::tools::mirror
