// One TCP connection of the NVMe/TCP transport: its messages (PDUs), their checksums (digests), and
// the transfer of a command's data. It does not interpret commands. One reactor thread. The
// constructor's references must outlive the link.
#pragma once

#include <map>
#include <memory>

#include "common/base/env.h"
#include "common/net/stream_reader.h"
#include "tools/nbd/nvme/protocol.h"
#include "tools/nbd/outbox.h"

namespace cairn::nbd::nvme {

struct Capsule {
  Command command;
  Buffer data;           // empty unless the data came with the command
  bool damaged = false;  // `data` does not match its digest
};

class Link {
 public:
  Link(Env& env, Stream& stream);

  // Errors of greet() and next(): kBadMessage if the host breaks the protocol; others if the
  // connection has ended. The link is of no further use then.
  Task<Result<void>> greet();
  // Waits for the next command, and meanwhile receives the data for fetch().
  Task<Result<Capsule>> next();
  // Asks the host for the data of a command, and stores it in the capsule. Some call of next() must
  // be running. `scope` takes the task that sends the request. The data is incomplete if the link
  // is closed.
  Task<void> fetch(Capsule& capsule, TaskScope& scope);
  // Waits until the link has memory for a command, and returns the command's charge. The caller
  // must pass the charge to either reply() or drop().
  Task<uint64_t> charge(const Command& command);
  Task<void> reply(uint16_t commandId, Answer answer, uint64_t charge);
  void drop(uint64_t charge) { out_.room().release(charge); }

  // Replies name the queue, and how far it has been read.
  void setQueue(uint16_t id, uint16_t entries);
  void close();
  [[nodiscard]] bool closed() const { return closed_.isSet(); }
  // Returns true as soon as the link is closed.
  Task<bool> closedWithin(Duration duration) { return closed_.waitFor(duration); }

 private:
  struct Header;
  struct Transfer;
  Task<Result<bool>> receiveData(const Header& header, MutBytes into);
  Task<Result<void>> receivePiece(const Header& header, Bytes fields);
  [[nodiscard]] std::string pdu(Header header, const std::string& fields, size_t dataBytes) const;
  Task<void> send(Outbox::Message message);

  Env& env_;
  Stream& stream_;
  StreamReader in_;
  Outbox out_;
  Event closed_;
  bool headerDigests_ = false, dataDigests_ = false;
  uint32_t alignmentBytes_ = 4;  // of the data in the PDUs that the host receives
  uint16_t queue_ = 0, entries_ = 1;
  uint64_t commands_ = 0;                                    // received so far
  std::map<uint16_t, std::shared_ptr<Transfer>> transfers_;  // by tag
  uint16_t nextTag_ = 0;
};

}  // namespace cairn::nbd::nvme
