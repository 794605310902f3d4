#include "tools/gateway/s3/payload.h"

#include <algorithm>

#include "common/base/text.h"
#include "common/reactor/sync.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

std::unexpected<Fault> brokenBody(const Error& error) {
  if (error.code == Errc::kCanceled) return fail(Fault(error));
  return refuse(kIncompleteBody, error.message);
}

std::unexpected<Fault> bodyTooLarge(uint64_t most) {
  return refuse(kEntityTooLarge, "the body has more than " + std::to_string(most) + " bytes");
}

}  // namespace

Task<void> addToAll(Reactor& reactor, std::vector<Digest*> digests, Buffer bytes) {
  constexpr size_t kWorthAThread = 128 * kKiB;
  std::vector<Task<void>> running;
  for (Digest* digest : digests) {
    if (bytes.size() < kWorthAThread)
      digest->add(bytes.bytes());
    else
      running.push_back(offloaded(reactor, [digest, &bytes] { digest->add(bytes.bytes()); }));
  }
  if (!running.empty()) co_await whenAll(reactor, std::move(running));
}

std::optional<HttpField> checksumHeader(const HttpFields& headers) {
  for (const HttpField& field : headers)
    if (Digest::ofHeader(field.name)) return field;
  return std::nullopt;
}

Payload::Payload(Env& env, const Request& request, Sender& sender,
                 gateway::HttpInput::Source source)
    : env_(env), request_(request), sender_(sender), source_(std::move(source)) {}

Outcome<void> Payload::begin(uint64_t mostBytes) {
  most_ = std::min(mostBytes, sender_.sizes.most);
  const std::string& hash = sender_.payloadHash;
  if (hash == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" ||
      hash == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER")
    chunkHash_.emplace(Digest::Kind::kSha256);
  if (chunkHash_ && !sender_.signatures)
    return refuse(kInvalidRequest, "signed chunks need a signed request");
  if (chunkHash_ || hash == "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
    chunks_.emplace(source_);
  else if (hash.size() == 64 && fromHex(hash))
    sha256_.emplace(Digest::Kind::kSha256);
  else if (hash != "UNSIGNED-PAYLOAD")
    return refuse(kInvalidArgument, "x-amz-content-sha256 must be a SHA-256, or UNSIGNED-PAYLOAD");
  if (!chunks_ && !request_.header("x-amz-decoded-content-length").empty())
    return refuse(kInvalidRequest, "aws-chunked needs a STREAMING value in x-amz-content-sha256");

  length_ = gateway::wholeNumber(
      request_.header(chunks_ ? "x-amz-decoded-content-length" : "content-length"));
  if (request_.header("content-length").empty() && request_.header("transfer-encoding").empty())
    length_ = 0;
  if (length_ > most_) return bodyTooLarge(most_);
  if (const auto md5 = request_.header("content-md5");
      !md5.empty() && fromBase64(md5).value_or("").size() != 16)
    return refuse(kInvalidDigest, "Content-MD5 must be an MD5 in base64");

  // The checksum header of a POST that completes an upload describes the object, not the body.
  if (request_.method != "POST" || !request_.has("uploadId"))
    checksumField_ = checksumHeader(request_.headers);
  const auto checksums = std::ranges::count_if(request_.headers, [](const HttpField& f) {
    return f.name == "x-amz-trailer" || Digest::ofHeader(f.name);
  });
  if (checksums > 1) return refuse(kInvalidRequest, "give only one x-amz-checksum");
  if (const auto trailer = request_.header("x-amz-trailer"); !trailer.empty())
    checksumField_ = {gateway::lowerCase(trailer), ""};
  if (!checksumField_) return {};
  const auto kind = Digest::ofHeader(checksumField_->name);
  if (!kind) return refuse(kNotImplemented, checksumField_->name + " is not supported");
  checksum_.emplace(*kind);
  return {};
}

Outcome<void> Payload::verifyChunk() {
  constexpr std::string_view kPrefix = "chunk-signature=";
  if (!chunkHash_) return {};
  if (chunk_.extension.starts_with(kPrefix) &&
      sender_.signatures->ofChunk(chunkHash_->finish(), chunk_.extension.substr(kPrefix.size())))
    return {};
  return refuse(kBadSignature, "the signature of a chunk is wrong");
}

// Clients differ in the blank lines that they put between the trailers.
Task<Outcome<void>> Payload::readTrailers() {
  constexpr int kMostLines = 16;
  std::string covered, signature;
  for (int lines = 0;; ++lines) {
    auto atEnd = co_await chunks_->atEnd();
    if (!atEnd) co_return brokenBody(atEnd.error());
    if (*atEnd) break;
    if (lines == kMostLines) co_return refuse(kInvalidRequest, "there are too many trailers");
    auto line = co_await chunks_->line();
    if (!line) co_return brokenBody(line.error());
    if (line->empty()) continue;
    auto field = gateway::parseHttpField(*line);
    if (!field) co_return brokenBody(field.error());
    if (field->name == "x-amz-trailer-signature")
      signature = field->value;
    else
      covered += field->name + ":" + field->value + "\n";
    if (field->name == gateway::lowerCase(request_.header("x-amz-trailer")))
      checksumField_ = *field;
  }
  if (chunkHash_ && !covered.empty() && !sender_.signatures->ofTrailers(covered, signature))
    co_return refuse(kBadSignature, "the signature of the trailers is wrong");
  co_return Outcome<void>{};
}

Task<Outcome<size_t>> Payload::someOfChunks(MutBytes into) {
  if (chunk_.size == 0) {
    auto started = co_await chunks_->chunkStart();
    if (!started) co_return brokenBody(started.error());
    chunk_ = std::move(*started);
    if (chunk_.size == 0) {
      CO_TRY(verifyChunk());
      CO_TRY(co_await readTrailers());
      co_return 0;
    }
  }
  auto got = co_await chunks_->some(into.first(std::min<uint64_t>(into.size(), chunk_.size)));
  if (!got) co_return brokenBody(got.error());
  if (chunkHash_) chunkHash_->add(into.first(*got));
  chunk_.size -= *got;
  if (chunk_.size == 0) {
    if (auto ended = co_await chunks_->chunkEnd(); !ended) co_return brokenBody(ended.error());
    CO_TRY(verifyChunk());
  }
  co_return *got;
}

Task<Outcome<size_t>> Payload::some(MutBytes into) {
  if (chunks_) co_return co_await someOfChunks(into);
  auto got = co_await source_(into);
  if (!got) co_return brokenBody(got.error());
  co_return *got;
}

Outcome<void> Payload::verify() {
  if (length_ && received_ != *length_)
    return refuse(kIncompleteBody, "the body is shorter than announced");
  if (received_ < sender_.sizes.least)
    return refuse(kEntityTooSmall,
                  "the body has fewer than " + std::to_string(sender_.sizes.least) + " bytes");
  md5Value_ = md5_.finish();
  if (sha256_ && fromHex(sender_.payloadHash) != sha256_->finish())
    return refuse(kBadSha256, "the body does not match x-amz-content-sha256");
  if (const auto md5 = request_.header("content-md5"); !md5.empty() && fromBase64(md5) != md5Value_)
    return refuse(kBadDigest, "the body does not match Content-MD5");
  if (checksum_ && fromBase64(checksumField_->value) != checksum_->finish())
    return refuse(kBadDigest, "the body does not match " + checksumField_->name);
  return {};
}

Task<Outcome<Buffer>> Payload::next() {
  if (ended_) co_return Buffer();
  // One byte more than is expected, so that the last piece also finds the end of the body.
  Buffer piece = env_.buffers.get(std::min(kMiB, length_.value_or(most_) - received_ + 1));
  size_t filled = 0;
  while (filled < piece.size() && !ended_) {
    auto got = co_await some(piece.bytes().subspan(filled));
    CO_TRY(got);
    filled += *got;
    ended_ = *got == 0;
  }
  received_ += filled;
  if (received_ > most_) co_return bodyTooLarge(most_);
  if (length_ && received_ > *length_)
    co_return refuse(kIncompleteBody, "the body is longer than announced");
  piece = piece.slice(0, filled);
  std::vector<Digest*> digests{&md5_};
  if (sha256_) digests.push_back(&*sha256_);
  if (checksum_) digests.push_back(&*checksum_);
  co_await addToAll(env_.reactor, std::move(digests), piece);
  if (ended_) CO_TRY(verify());
  co_return piece;
}

}  // namespace cairn::s3
