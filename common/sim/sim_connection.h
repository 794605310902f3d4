// The inside of a simulated connection: two sides and the two pipes between them. Shared by the two
// streams and by the events in flight. All on the world's thread.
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
  // At the sender: sent and not delivered.
  std::deque<Segment> inFlight;
  size_t inFlightBytes = 0;
  TimePoint lastDelivery;
  uint64_t generation = 0;  // deliveries scheduled in another generation are ignored
  bool stalled = false;     // true while nothing gets through and the segments wait
  // At the receiver: arrived and not read.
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
  std::string name;             // its endpoint, as the other side sees it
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
  // Fails the side's own operations without notifying the peer.
  void breakSide(int i, Error error);
  // Replaces everything in flight from this side with a reset.
  void sendReset(int from);
  // Local shutdown: written data still arrives, followed by the end of the stream.
  void close(int i);
  // True if traffic can reach the other side.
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
  [[nodiscard]] std::string peer() const override { return c_->side[1 - me_].name; }
  [[nodiscard]] std::string local() const override { return c_->side[me_].name; }

 private:
  [[nodiscard]] Result<void> usable() const;
  [[nodiscard]] SimNode& node() const { return *c_->side[me_].node; }
  std::shared_ptr<Connection> c_;
  const int me_;
};

}  // namespace cairn::sim
