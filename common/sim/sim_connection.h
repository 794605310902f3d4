// The state of a simulated connection: two sides and the two pipes between them. The two SimStreams
// and the scheduled events share this state. Use it on the SimWorld's thread.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/net/network.h"

namespace cairn::sim {

class SimFabric;
class SimNode;
class SimOp;
class SimWorld;

struct Segment {
  enum class Kind : uint8_t { kData, kEnd, kReset };
  Kind kind = Kind::kData;
  std::vector<uint8_t> bytes;
};

// One direction of a connection.
struct Pipe {
  // The sender's part: segments that were sent but are not delivered yet.
  std::deque<Segment> inFlight;
  size_t inFlightBytes = 0;
  TimePoint lastDelivery;
  uint64_t generation = 0;  // changing it cancels the deliveries that are already scheduled
  bool stalled = false;     // true while nothing gets through and the segments wait
  // The receiver's part: bytes that have arrived but are not read yet.
  std::deque<std::vector<uint8_t>> unread;
  size_t frontUsed = 0;
  size_t unreadBytes = 0;
  bool end = false;
  SimOp* reader = nullptr;  // the read that waits for bytes, if any
  SimOp* writer = nullptr;  // the write that waits for room, if any

  [[nodiscard]] size_t heldBytes() const { return inFlightBytes + unreadBytes; }
  void dropInFlight();
  void dropUnread();
};

struct Side {
  SimNode* node = nullptr;
  std::string name;             // this side's HOST:PORT, as the other side sees it
  bool closed = false;          // set once this side calls shutdown() or its process dies
  std::optional<Error> broken;  // set after a reset or a timeout
};

// side[i] writes into pipe[i] and reads from pipe[1 - i].
struct Connection : std::enable_shared_from_this<Connection> {
  Connection(SimWorld& w, SimFabric& f) : world(w), fabric(f) {}
  SimWorld& world;
  SimFabric& fabric;
  Side side[2];
  Pipe pipe[2];

  [[nodiscard]] const std::string& hostOf(int i) const;
  void send(int from, Segment segment);
  // Makes the reads and writes of side `i` fail with `error`. The other side is not notified.
  void breakSide(int i, Error error);
  // Drops the undelivered segments of side `from`, and sends a reset to the other side.
  void sendReset(int from);
  // Shuts down side `i`. The other side still receives the data that side `i` has written, followed
  // by the end of the stream.
  void close(int i);
  // True if traffic from side `from` can reach the other side.
  [[nodiscard]] bool passable(int from) const;
  void unstall(int from);

 private:
  void scheduleDelivery(int from, size_t bytes);
  void deliver(int from);
  void stall(int from);
};

class SimStream final : public Stream {
 public:
  SimStream(std::shared_ptr<Connection> c, int side) : c_(std::move(c)), me_(side) {}
  ~SimStream() override { shutdown(); }
  Task<Result<size_t>> read(std::span<const iovec> parts) override;
  Task<Result<void>> write(std::span<const iovec> parts) override;
  void shutdown() override;
  void abandon() override;
  [[nodiscard]] bool peerGone() const override;
  [[nodiscard]] std::string peer() const override { return c_->side[1 - me_].name; }
  [[nodiscard]] std::string local() const override { return c_->side[me_].name; }

 private:
  [[nodiscard]] Result<void> usable() const;
  [[nodiscard]] SimNode& node() const { return *c_->side[me_].node; }
  std::shared_ptr<Connection> c_;
  const int me_;
};

}  // namespace cairn::sim
