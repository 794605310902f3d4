// Reads the body that a browser sends for an HTML form (multipart/form-data, RFC 7578). The body
// has small text fields, and then a field named "file" of any size. One reactor thread.
#pragma once

#include "tools/gateway/http_input.h"

namespace cairn::gateway {

struct FormHead {
  HttpFields fields;     // those before the file; the names are unique, and in lower case
  std::string fileName;  // without directories; may be empty
};

// Every call passes on the errors of the source, and fails with kInvalid for a malformed body.
class FormInput {
 public:
  explicit FormInput(HttpInput::Source source) : source_(std::move(source)) {}

  // Reads up to the start of the file, at most 64 KiB. Call this first. `contentType` is the
  // request's header.
  Task<Result<FormHead>> begin(std::string contentType);
  // Reads at least one byte of the file. At the file's end, skips the remaining fields and returns
  // 0; do not call it again. A second file is an error. Requires: `into` is not empty.
  Task<Result<size_t>> read(MutBytes into);

 private:
  [[nodiscard]] std::string_view unread() const { return std::string_view(buffer_).substr(from_); }
  Task<Result<size_t>> refill();
  Task<Result<size_t>> bytesBefore(std::string_view end);
  Task<Result<std::string>> textUpTo(std::string_view end);
  Task<Result<std::string>> nextDisposition();
  Task<Result<void>> finish();

  const HttpInput::Source source_;
  std::string delimiter_;
  std::string buffer_ = "\r\n";  // the first delimiter has no line ending before it
  size_t from_ = 0;              // the bytes of `buffer_` before this position are consumed
  size_t textBytes_ = 0;         // consumed outside the file
};

}  // namespace cairn::gateway
