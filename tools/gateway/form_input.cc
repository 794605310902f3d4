#include "tools/gateway/form_input.h"

#include <algorithm>

namespace cairn::gateway {

namespace {

constexpr size_t kMaxFormTextBytes = 64 * kKiB, kMaxBoundaryBytes = 200;

std::unexpected<Error> tooMuchText() {
  return fail(
      Errc::kInvalid,
      "the form has more than 64 KiB beside its file; send one file, in the field \"file\"");
}

// For the header `form-data; name="a;b"` and the name "name", returns "a;b".
std::string headerParameter(std::string_view header, std::string_view name) {
  std::vector<std::string> pieces(1);
  bool quoted = false;
  for (const char c : header) {
    if (c == '"' && quoted && pieces.back().ends_with('\\'))
      pieces.back().back() = c;
    else if (c == '"')
      quoted = !quoted;
    else if (c == ';' && !quoted)
      pieces.emplace_back();
    else
      pieces.back() += c;
  }
  for (const std::string& piece : pieces)
    if (const auto bare = withoutBlanks(piece);
        lowerCase(bare).starts_with(std::string(name) + '='))
      return std::string(bare.substr(name.size() + 1));
  return "";
}

}  // namespace

Task<Result<size_t>> FormInput::refill() {
  constexpr size_t kStep = 128 * kKiB;
  const size_t kept = buffer_.erase(0, std::exchange(from_, 0)).size();
  buffer_.resize(kept + kStep);
  auto got = co_await source_({reinterpret_cast<uint8_t*>(buffer_.data()) + kept, kStep});
  buffer_.resize(kept + got.value_or(0));
  co_return got;
}

// Returns how many unread bytes certainly lie before `end`. Returns 0 only if `end` comes next.
Task<Result<size_t>> FormInput::bytesBefore(std::string_view end) {
  while (true) {
    if (const size_t at = unread().find(end); at != end.npos) co_return at;
    if (unread().size() >= end.size()) co_return unread().size() - end.size() + 1;
    auto got = co_await refill();
    CO_TRY(got);
    if (*got == 0)
      co_return fail(Errc::kInvalid, "the form ends without a complete field \"file\"");
  }
}

// Also consumes `end`.
Task<Result<std::string>> FormInput::textUpTo(std::string_view end) {
  for (std::string text;;) {
    auto count = co_await bytesBefore(end);
    CO_TRY(count);
    text += unread().substr(0, *count);
    const size_t consumed = *count == 0 ? end.size() : *count;
    from_ += consumed;
    textBytes_ += consumed;
    if (textBytes_ > kMaxFormTextBytes) co_return tooMuchText();
    if (*count == 0) co_return text;
  }
}

// Reads from the end of a delimiter to the start of the field's value.
Task<Result<std::string>> FormInput::nextDisposition() {
  constexpr std::string_view kHeader = "\r\ncontent-disposition:";
  auto headers = co_await textUpTo("\r\n\r\n");
  CO_TRY(headers);
  const size_t at = lowerCase(*headers).find(kHeader);
  if (at == kHeader.npos) co_return fail(Errc::kInvalid, "a field has no Content-Disposition");
  headers->erase(0, at + kHeader.size());
  co_return headers->substr(0, headers->find("\r\n"));
}

Task<Result<FormHead>> FormInput::begin(std::string contentType) {
  const std::string boundary = headerParameter(contentType, "boundary");
  if (!lowerCase(contentType).starts_with("multipart/form-data") || boundary.empty() ||
      boundary.size() > kMaxBoundaryBytes)
    co_return fail(Errc::kInvalid, "Content-Type must be multipart/form-data, with a boundary");
  delimiter_ = "\r\n--" + boundary;
  CO_TRY(co_await textUpTo(delimiter_));
  for (HttpFields fields;;) {
    auto disposition = co_await nextDisposition();
    CO_TRY(disposition);
    const std::string name = lowerCase(headerParameter(*disposition, "name"));
    if (name == "file") {
      const std::string path = headerParameter(*disposition, "filename");
      co_return FormHead{std::move(fields), path.substr(path.find_last_of("/\\") + 1)};
    }
    if (std::ranges::count(fields, name, &HttpField::name) != 0)
      co_return fail(Errc::kInvalid, "the form has the field \"" + name + "\" twice");
    auto value = co_await textUpTo(delimiter_);
    CO_TRY(value);
    fields.push_back({name, std::move(*value)});
  }
}

Task<Result<void>> FormInput::finish() {
  while (true) {
    if (textBytes_ + unread().size() > kMaxFormTextBytes) co_return tooMuchText();
    auto got = co_await refill();
    CO_TRY(got);
    if (*got == 0) break;
  }
  CO_TRY(co_await textUpTo(delimiter_));
  while (!unread().starts_with("--")) {
    auto disposition = co_await nextDisposition();
    CO_TRY(disposition);
    // The user would believe that the second file is stored too.
    if (lowerCase(headerParameter(*disposition, "name")) == "file")
      co_return fail(Errc::kInvalid, "the form has two files; send each in its own request");
    CO_TRY(co_await textUpTo(delimiter_));
  }
  if (unread().contains(delimiter_))
    co_return fail(Errc::kInvalid,
                   "the file contains the form's boundary; choose another boundary");
  co_return Result<void>{};
}

Task<Result<size_t>> FormInput::read(MutBytes into) {
  auto available = co_await bytesBefore(delimiter_);
  CO_TRY(available);
  if (*available == 0) CO_TRY(co_await finish());
  const size_t count =
      unread().copy(reinterpret_cast<char*>(into.data()), std::min(*available, into.size()));
  from_ += count;
  co_return count;
}

}  // namespace cairn::gateway
