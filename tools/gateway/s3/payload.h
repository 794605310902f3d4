// Reads the body of an S3 request, and verifies it against every hash, checksum and signature that
// the request gives. Removes the aws-chunked framing. One reactor thread.
#pragma once

#include <optional>
#include <string>

#include "common/base/env.h"
#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/signature.h"

namespace cairn::s3 {

// Adds `bytes` to each digest. Large amounts are hashed on the reactor's pool of threads.
Task<void> addToAll(Reactor& reactor, std::vector<Digest*> digests, Buffer bytes);

// The first header that carries a checksum, such as x-amz-checksum-crc32.
std::optional<HttpField> checksumHeader(const HttpFields& headers);

class Payload {
 public:
  // `source` delivers the HTTP body. `env`, `request` and `sender` must outlive the payload.
  Payload(Env& env, const Request& request, Sender& sender, gateway::HttpInput::Source source);
  Payload(const Payload&) = delete;
  Payload& operator=(const Payload&) = delete;

  // Checks the headers that describe the body. Call this first. If the body has more than
  // `mostBytes`, either this call or next() fails with kEntityTooLarge.
  Outcome<void> begin(uint64_t mostBytes);
  // Returns the next piece of the body, or an empty buffer after the last piece. Do not act on the
  // pieces until next() has returned the empty buffer. Before that, they may be unverified.
  Task<Outcome<Buffer>> next();

  // The announced length of the body. next() never returns more bytes than that.
  [[nodiscard]] std::optional<uint64_t> length() const { return length_; }
  // These two require that next() has returned the empty buffer.
  [[nodiscard]] const std::string& md5() const { return md5Value_; }
  [[nodiscard]] const std::optional<HttpField>& checksum() const { return checksumField_; }

 private:
  Task<Outcome<size_t>> some(MutBytes into);
  Task<Outcome<size_t>> someOfChunks(MutBytes into);
  Outcome<void> verifyChunk();
  Task<Outcome<void>> readTrailers();
  Outcome<void> verify();

  Env& env_;
  const Request& request_;
  Sender& sender_;
  const gateway::HttpInput::Source source_;
  std::optional<uint64_t> length_;  // as announced, without the framing
  uint64_t received_ = 0, most_ = 0;
  bool ended_ = false;
  Digest md5_{Digest::Kind::kMd5};
  std::optional<Digest> sha256_, checksum_;
  std::string md5Value_;
  std::optional<HttpField> checksumField_;

  // Only for aws-chunked.
  std::optional<gateway::HttpInput> chunks_;
  gateway::HttpInput::Chunk chunk_;  // `size` counts the unread bytes
  std::optional<Digest> chunkHash_;  // set if the chunks are signed
};

}  // namespace cairn::s3
