#include "common/audit/sink.h"

#include "common/audit/files.h"
#include "common/audit/json.h"
#include "common/kv/kv.h"

namespace cairn::audit {
namespace {

constexpr std::string_view kSyslogScheme = "syslog://";
constexpr Duration kConnectTimeout = 5s;

Result<std::string> linesOf(std::string_view run, bool syslog) {
  auto records = decodeRun(run);
  TRY(records);
  std::string lines;
  for (const Record& r : *records) {
    // RFC 5424, facility "log audit", severity "informational"; framed as in RFC 6587, 3.4.2.
    if (syslog) lines += "<110>1 " + timestamp(r.timeUs) + " - cairn - audit - ";
    lines.append(ecsJson(r)) += '\n';
  }
  return lines;
}

// The file is opened each time, so that it may be rotated. A crash may have left half a line.
Result<void> appendLines(leveldb::Env& files, const std::string& path, const std::string& lines) {
  const uint64_t size = sizeOfFile(files, path).value_or(0);
  const bool torn = size != 0 && readPart(files, path, size - 1, 1).value_or("\n") != "\n";
  return appendDurably(files, path, torn ? "\n" + lines : lines);
}

}  // namespace

Result<Destination> Destination::parse(std::string text) {
  if (!text.contains("://")) return Destination{std::move(text), std::nullopt};
  if (text.starts_with(kSyslogScheme))
    if (auto server = parseEndpoint(text.substr(kSyslogScheme.size())))
      return Destination{std::move(text), *server};
  return fail(
      Errc::kInvalid,
      "'" + text + "' is not a valid destination; write syslog://HOST:PORT, or the path of a file");
}

void Sink::stop() {
  stopped_ = true;
  if (stream_) stream_->shutdown();
}

Task<Result<void>> Sink::send(std::string run) {
  closedInOrder_ = false;
  Result<std::string> lines;
  if (!run.empty())
    co_await offloaded(env_.reactor, [&] { lines = linesOf(run, to_.syslog.has_value()); });
  CO_TRY(lines);
  Result<void> sent;
  if (to_.syslog) {
    sent = co_await toSyslog(std::move(*lines));
    if (!sent) stream_.reset();
  } else if (!lines->empty()) {
    co_await offloaded(
        env_.reactor, [&] { sent = appendLines(env_.kv.files(), to_.text, *lines); },
        Blocks::kElsewhere);
  }
  co_return sent;
}

Task<Result<void>> Sink::toSyslog(std::string lines) {
  if (!stream_) {
    auto connected = co_await env_.network.connect(*to_.syslog, kConnectTimeout);
    CO_TRY(connected);
    stream_ = std::move(*connected);
  }
  if (stopped_) co_return fail(Errc::kCanceled);
  if (stream_->peerGone()) {
    // A peer that closes with unread bytes resets the connection instead.
    char byte = 0;
    const iovec into{&byte, 1};
    const auto got = co_await stream_->read({&into, 1});
    closedInOrder_ = got && *got == 0;
    co_return fail(Errc::kUnavailable, to_.text + " has closed the connection");
  }
  const iovec part{lines.data(), lines.size()};
  if (!lines.empty()) CO_TRY(co_await stream_->write({&part, 1}));
  co_return Result<void>{};
}

}  // namespace cairn::audit
