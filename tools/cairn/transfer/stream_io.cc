#include "tools/cairn/transfer/stream_io.h"

#include <unistd.h>

namespace cairn::tools::transfer {

namespace {

Result<void> writeOutput(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::write(STDOUT_FILENO, bytes.data(), bytes.size());
    if (n < 0 && errno != EINTR)
      return fail(Errc::kCanceled, errnoError(errno, "the stream cannot be written").message +
                                       "; check the receiver or the output file");
    if (n > 0) bytes.remove_prefix(static_cast<size_t>(n));
  }
  return {};
}

Result<std::string> readInput() {
  char bytes[256 * kKiB];
  const ssize_t n = TEMP_FAILURE_RETRY(::read(STDIN_FILENO, bytes, sizeof bytes));
  if (n < 0) return fail(errnoError(errno, "the stream cannot be read"));
  return std::string(bytes, static_cast<size_t>(n));
}

Task<Result<void>> dropStep(Step) {
  co_return {};
}

// A pipe can block for long, and the reactor must keep the session alive meanwhile.
template <class T>
Task<T> onPoolThread(Reactor& reactor, std::function<T()> work) {
  T result;
  co_await offloaded(reactor, [&] { result = work(); });
  co_return result;
}

}  // namespace

ByteSink standardOutput(Reactor& reactor) {
  return [&reactor](std::string_view bytes) {
    return onPoolThread<Result<void>>(reactor, [bytes] { return writeOutput(bytes); });
  };
}

ByteSource standardInput(Reactor& reactor) {
  return [&reactor] { return onPoolThread<Result<std::string>>(reactor, readInput); };
}

Task<Result<void>> StreamOutput::put(Step step) {
  auto lock = co_await writing_.lock();
  if (step.namesSnapshot()) {
    names_.push_back(std::move(step));
    co_return {};
  }
  if (!encoder_) {
    encoder_.emplace(step.declaresFlags());
    for (const Step& name : names_) buffer_ += encoder_->add(name);
  }
  buffer_ += encoder_->add(step);
  if (buffer_.size() < 64 * kKiB && step.kind != Step::kEnd) co_return {};
  auto written = co_await sink_(buffer_);
  buffer_.clear();
  co_return written;
}

Task<Result<std::string>> StreamInput::read() {
  Result<std::string> bytes;
  if (file_)
    bytes = co_await readBytes(site_, file_, offset_, kMiB);
  else
    bytes = co_await source_();
  CO_TRY(bytes);
  if (!started_) head_ += *bytes;
  if (copy_) CO_TRY(co_await writeBytes(site_, copy_, offset_, *bytes));
  offset_ += bytes->size();
  co_return bytes;
}

Task<Result<void>> StreamInput::advance() {
  while (true) {
    auto step = decoder_.next();
    CO_TRY(step);
    next_ = std::move(*step);
    if (next_) co_return {};
    auto bytes = co_await read();
    CO_TRY(bytes);
    if (bytes->empty()) co_return decoder_.finish();
    decoder_.feed(*bytes);
  }
}

Task<Result<void>> StreamInput::start() {
  CO_TRY(co_await advance());
  snapshot = *next_;
  CO_TRY(co_await advance());
  if (next_->kind == Step::kBase) {
    base = next_;
    CO_TRY(co_await advance());
  }
  started_ = true;
  co_return {};
}

Task<Result<void>> StreamInput::drain(StepSink sink) {
  while (next_) {
    if (next_->kind != Step::kEnd) CO_TRY(co_await sink(std::move(*next_)));
    CO_TRY(co_await advance());
  }
  co_return {};
}

Task<Result<void>> StreamInput::verify() {
  return drain(dropStep);
}

Task<Result<uint64_t>> StreamInput::save(OpenFile file) {
  CO_TRY(co_await writeBytes(site_, file, 0, head_));
  copy_ = file;
  auto whole = co_await verify();
  copy_.reset();
  CO_TRY(whole);
  CO_TRY(co_await site_.fs.flush(file));
  co_return offset_;
}

}  // namespace cairn::tools::transfer
