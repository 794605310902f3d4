// Cap'n Proto messages that consist of one segment, without the usual segment table in front. The
// log stores commands in this form, and the state machine returns replies in it. Any thread.
#pragma once

#include "common/schema/kj_fix.h"
// clang-format off
#include <capnp/message.h>
#include <capnp/serialize.h>
// clang-format on

#include <cstring>
#include <memory>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"

namespace cairn::mds {

// Reads a message of one segment. A FlatReader is not movable, because the Cap'n Proto readers from
// root() point into it. Accessors throw kj::Exception on a damaged message.
class FlatReader {
 public:
  // If `bytes` is aligned to 8 bytes, it is read in place and must outlive the reader. Otherwise it
  // is copied.
  explicit FlatReader(Bytes bytes)
      : segment_(aligned(bytes)),
        reader_(kj::ArrayPtr<const kj::ArrayPtr<const capnp::word>>(&segment_, 1), limits()) {}
  FlatReader(const FlatReader&) = delete;
  FlatReader& operator=(const FlatReader&) = delete;

  template <class T>
  typename T::Reader root() {
    return reader_.getRoot<T>();
  }

 private:
  kj::ArrayPtr<const capnp::word> aligned(Bytes bytes) {
    const size_t words = bytes.size() / sizeof(capnp::word);
    if (reinterpret_cast<uintptr_t>(bytes.data()) % alignof(uint64_t) == 0)
      return {reinterpret_cast<const capnp::word*>(bytes.data()), words};
    copy_.resize(words);
    std::memcpy(copy_.data(), bytes.data(), words * sizeof(capnp::word));
    return {reinterpret_cast<const capnp::word*>(copy_.data()), words};
  }
  // Raises Cap'n Proto's traversal limit, because the messages can be large. This is safe: the
  // limit guards against hostile input, and the MDS builds these messages itself.
  static capnp::ReaderOptions limits() {
    capnp::ReaderOptions o;
    o.traversalLimitInWords = uint64_t{1} << 30;
    return o;
  }

  std::vector<uint64_t> copy_;
  kj::ArrayPtr<const capnp::word> segment_;
  capnp::SegmentArrayMessageReader reader_;
};

// Builds a message of one segment.
class FlatBuilder {
 public:
  // `words`: an upper bound of the message size.
  explicit FlatBuilder(size_t words)
      : builder_(std::make_unique<capnp::MallocMessageBuilder>(
            static_cast<unsigned>(words), capnp::AllocationStrategy::FIXED_SIZE)) {}

  template <class T>
  typename T::Builder root() {
    return builder_->getRoot<T>();
  }
  // kTooBig if the message grew beyond `words`.
  Result<Buffer> finish(BufferPool& buffers) {
    auto segments = builder_->getSegmentsForOutput();
    if (segments.size() != 1) return fail(Errc::kTooBig, "the message outgrew one segment");
    auto bytes = segments[0].asBytes();
    return buffers.copyOf({bytes.begin(), bytes.size()});
  }

 private:
  std::unique_ptr<capnp::MallocMessageBuilder> builder_;
};

}  // namespace cairn::mds
