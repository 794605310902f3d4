// One message between processes: a Cap'n Proto header (RpcHeader with a typed body) and a raw
// payload that follows it on the wire. See PROTOCOL.md for the bytes.
#pragma once

#include "common/schema/kj_fix.h"
// clang-format off
#include <capnp/message.h>
#include <capnp/serialize.h>
// clang-format on

#include <memory>
#include <optional>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/schema/rpc.capnp.h"

namespace cairn {

// An outgoing message. Build the body with, for example, `body<schema::OsdRequest>()`. Append the
// payload with addPayload(); its parts may have any size and alignment.
class OutMessage {
 public:
  OutMessage();
  OutMessage(OutMessage&&) noexcept;
  OutMessage& operator=(OutMessage&&) noexcept;
  ~OutMessage();

  // Returns a builder for the body. The first call creates the body. All calls must use the same T.
  template <class T>
  typename T::Builder body() {
    if (!hasBody_) {
      hasBody_ = true;
      return header_.getBody().initAs<T>();
    }
    return header_.getBody().getAs<T>();
  }
  void addPayload(Buffer part);
  [[nodiscard]] size_t payloadBytes() const { return payloadBytes_; }
  [[nodiscard]] schema::RpcHeader::Builder header() { return header_; }
  [[nodiscard]] const std::vector<Buffer>& payload() const { return payload_; }

  // Returns the header's bytes as a single Cap'n Proto segment. They are valid until this message
  // is changed or destroyed.
  [[nodiscard]] Bytes flatHeader();

 private:
  std::unique_ptr<capnp::MallocMessageBuilder> builder_;
  schema::RpcHeader::Builder header_;
  std::vector<Buffer> payload_;
  size_t payloadBytes_ = 0;
  bool hasBody_ = false;
};

// A received message. It owns the header's memory, so Cap'n Proto readers stay valid while the
// message lives. The contents are untrusted, and the readers' accessors may throw kj::Exception. If
// such an exception reaches RpcServer or RpcClient, the connection is closed.
class InMessage {
 public:
  InMessage() = default;
  InMessage(InMessage&&) noexcept;
  InMessage& operator=(InMessage&&) noexcept;
  ~InMessage();

  // `header` is one Cap'n Proto segment, 8-byte aligned. Errors: kBadMessage if `header` is not a
  // readable RpcHeader.
  static Result<InMessage> parse(Buffer header, Buffer payload);

  [[nodiscard]] schema::RpcHeader::Reader header() const { return header_; }
  template <class T>
  typename T::Reader body() const {
    return header_.getBody().getAs<T>();
  }
  [[nodiscard]] const Buffer& payload() const { return payload_; }  // page-aligned start

 private:
  struct Parsed {
    Buffer bytes;
    kj::ArrayPtr<const capnp::word> segment;  // the reader's segment table: one entry
    std::optional<capnp::SegmentArrayMessageReader> reader;
  };
  std::unique_ptr<Parsed> parsed_;  // needs a stable address: the reader points into it
  schema::RpcHeader::Reader header_;
  Buffer payload_;
};

}  // namespace cairn
