#include "tools/cairn/transfer/stream_io.h"

#include <sys/stat.h>
#include <unistd.h>

#include "common/config/config.h"

namespace cairn::tools::transfer {

namespace {

// Describes errno.
std::unexpected<Error> outputFailure() {
  return fail(Errc::kCanceled, errnoError(errno, "the stream cannot be written").message +
                                   "; check the receiver or the output file");
}

Result<void> writeOutput(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::write(STDOUT_FILENO, bytes.data(), bytes.size());
    if (n < 0 && errno != EINTR) return outputFailure();
    if (n > 0) bytes.remove_prefix(static_cast<size_t>(n));
  }
  return {};
}

Result<void> syncOutput() {
  struct stat st{};
  if (::fstat(STDOUT_FILENO, &st) != 0) return outputFailure();
  if (!S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode)) return {};
  // Some filesystems have no fsync.
  if (::fsync(STDOUT_FILENO) != 0 && errno != EINVAL && errno != EOPNOTSUPP) return outputFailure();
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

struct PacedSink {
  Reactor& reactor;
  uint64_t rateBytesPerSec;
  ByteSink sink;
  TimePoint paidUntil = {};

  Task<Result<void>> operator()(std::string_view bytes) {
    while (!bytes.empty()) {
      const std::string_view piece = bytes.substr(0, rateBytesPerSec / 10);
      const Duration cost = Duration(1s) * piece.size() / rateBytesPerSec;
      // After a pause, the stream may catch up by a tenth of a second at most.
      const TimePoint now = reactor.now();
      paidUntil = std::max(paidUntil, now - 100ms) + cost;
      if (paidUntil > now) co_await sleepFor(reactor, paidUntil - now);
      CO_TRY(co_await sink(piece));
      bytes.remove_prefix(piece.size());
    }
    co_return {};
  }
};

}  // namespace

ByteSink standardOutput(Reactor& reactor) {
  return [&reactor](std::string_view bytes) {
    return onPoolThread<Result<void>>(reactor, [bytes] { return writeOutput(bytes); });
  };
}

Task<Result<void>> syncStandardOutput(Reactor& reactor) {
  return onPoolThread<Result<void>>(reactor, syncOutput);
}

ByteSource standardInput(Reactor& reactor) {
  return [&reactor] { return onPoolThread<Result<std::string>>(reactor, readInput); };
}

Result<uint64_t> parseRate(const std::string& text) {
  auto rate = parseBytes(text);
  if (rate && (*rate == 0 || *rate >= kKiB)) return *rate;
  return fail(Errc::kInvalid, "give at least 1KiB, such as 10MiB, or 0 for no limit");
}

ByteSink paced(Reactor& reactor, uint64_t rateBytesPerSec, ByteSink sink) {
  if (rateBytesPerSec == 0) return sink;
  return PacedSink{reactor, rateBytesPerSec, std::move(sink)};
}

Task<Result<void>> StreamOutput::put(Step step) {
  auto lock = co_await writing_.lock();
  if (step.isHeader()) {
    header_.push_back(std::move(step));
    co_return {};
  }
  if (!encoder_) {
    encoder_.emplace(step.declaresFlags(), header_.back().kind == Step::kResume);
    for (const Step& first : header_) buffer_ += encoder_->add(first);
  }
  encoder_->append(step, buffer_);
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
  if (next_->kind == Step::kResume) {
    auto point = ResumePoint::parse(next_->data);
    if (!point || !point->sameSnapshots(ResumePoint::atStart(snapshot, base)))
      co_return illFormed("its token does not fit its snapshots");
    resumed = std::move(*point);
    CO_TRY(co_await advance());
  }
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

}  // namespace cairn::tools::transfer
