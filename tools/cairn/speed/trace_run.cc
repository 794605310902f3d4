#include "tools/cairn/speed/trace_run.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <ctime>

#include "common/base/text.h"
#include "tools/cairn/output.h"
#include "tools/cairn/speed/trace_paths.h"
#include "tools/cairn/speed/trace_summary.h"
#include "tools/cairn/stop_signals.h"

namespace cairn::tools::speed {

namespace {

// How long the end of a trace waits for a mount that sends nothing.
constexpr Duration kSilenceAtEnd = 2s;
// How long after a signal the process may wait for the reader of its output.
constexpr unsigned kOutputPatienceSec = 10;
constexpr const char* kTraceColumns = "%-15s %7s %-15s %5s %-11s %8s %-7s %s\n";

std::string resultText(int error) {
  const char* name = error == 0 ? "ok" : ::strerrorname_np(error);
  return name != nullptr ? name : std::to_string(error);
}

// `format`: of strftime(3). Microseconds follow it.
std::string microTimeText(WallNs ns, const char* format, decltype(::gmtime_r) split) {
  const time_t seconds = ns / 1'000'000'000;
  std::tm parts{};
  split(&seconds, &parts);
  char text[64];
  const size_t used = std::strftime(text, sizeof text, format, &parts);
  std::snprintf(text + used, sizeof text - used, ".%06d", static_cast<int>(ns / 1000 % 1'000'000));
  return text;
}

void printRequest(const TraceEvent& e, const std::string& path, const std::string& target) {
  std::string file = quotedName(path);
  if (!target.empty())
    file += " -> " + quotedName(target);
  else if (!e.otherName.empty())
    file += " " + quotedName(e.otherName);
  if (e.offset != e.kNone) file += " offset=" + std::to_string(e.offset);
  if (e.size != e.kNone) file += " size=" + std::to_string(e.size);
  if (e.doneBytes != e.kNone && e.doneBytes != e.size)
    file += " done=" + std::to_string(e.doneBytes);
  std::printf(kTraceColumns, microTimeText(e.atNs, "%T", ::localtime_r).c_str(),
              e.pid == 0 ? "-" : std::to_string(e.pid).c_str(),
              e.program[0] == '\0' ? "-" : quotedName(e.program).c_str(),
              e.uid == UINT32_MAX ? "-" : std::to_string(e.uid).c_str(),
              std::string(client::traceOpName(e.opcode)).c_str(),
              latencyText(Duration(e.latencyNs)).c_str(), resultText(e.error).c_str(),
              file.c_str());
}

void printRequestJson(const TraceEvent& e, const std::string& path, const std::string& target) {
  nlohmann::json j;
  j["time"] = microTimeText(e.atNs, "%FT%T", ::gmtime_r) + "Z";
  j["op"] = client::traceOpName(e.opcode);
  j["result"] = resultText(e.error);
  j["latency_us"] = microseconds(Duration(e.latencyNs));
  auto setUnless = [&j](const char* key, uint64_t value, uint64_t none) {
    if (value != none) j[key] = value;
  };
  setUnless("pid", e.pid, 0);
  setUnless("thread", e.thread, 0);
  setUnless("uid", e.uid, UINT32_MAX);
  setUnless("inode", e.ino, 0);
  setUnless("offset", e.offset, e.kNone);
  setUnless("size", e.size, e.kNone);
  setUnless("done", e.doneBytes, e.kNone);
  setName(j, "path", path);
  if (e.program[0] != '\0') setName(j, "program", e.program);
  if (!target.empty())
    setName(j, "target", target);
  else if (!e.otherName.empty())
    setName(j, "xattr", std::string(e.otherName));
  // Only ASCII, because terminals act on the C1 controls that JSON allows.
  std::puts(j.dump(-1, ' ', true).c_str());
}

class TraceRun {
 public:
  TraceRun(const std::string& mount, const TraceOptions& options)
      : mount_(mount), o_(options), paths_(mount) {}

  void follow(TraceStream& stream) {
    TimePoint heardAt = std::chrono::steady_clock::now();
    while (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) {  // main() reports the failure
      const auto received = stream.receive(100ms);
      if (received == TraceStream::Received::kEnded) return note("the mount has ended");
      const TimePoint now = std::chrono::steady_clock::now();
      if (stopSignalled()) endAt_ = std::min(endAt_, now);
      if (received == TraceStream::Received::kData) heardAt = now;
      if (now >= endAt_ && now - std::max(heardAt, endAt_) > kSilenceAtEnd)
        return note("the mount does not answer; its last requests may be missing");
      while (const auto event = stream.next()) {
        take(*event);
        // A tick follows all requests that have completed before it.
        if (lastTick_ >= endAt_) return;
      }
    }
  }

  void finish() const {
    const Duration length = lastTick_ - firstTick_.value_or(lastTick_);
    if (o_.summary && o_.json) summary_.printAsJson(length, dropped_);
    if (o_.summary && !o_.json) summary_.printTables(length, dropped_);
  }

 private:
  void note(const std::string& text) const {
    std::fflush(stdout);
    std::fprintf(stderr, "cairn: %s: %s\n", quotedName(mount_).c_str(), text.c_str());
  }

  void begin() {
    firstTick_ = lastTick_;
    if (o_.length) endAt_ = std::min(endAt_, lastTick_ + *o_.length);
    note(o_.length ? "tracing for " + latencyText(*o_.length) : "tracing until Ctrl-C");
    if (!o_.summary && !o_.json)
      std::printf(kTraceColumns, "TIME", "PID", "PROGRAM", "UID", "OPERATION", "LATENCY", "RESULT",
                  "FILE");
  }

  void tick(const TraceEvent& e) {
    lastTick_ = TimePoint(Duration(e.atNs));
    if (!firstTick_) begin();
    const uint64_t missed = e.dropped - std::exchange(dropped_, e.dropped);
    if (missed == 0 || o_.summary) return;
    if (o_.json)
      std::printf("{\"dropped\":%" PRIu64 "}\n", missed);
    else
      std::printf("-- dropped: %" PRIu64 ", because the trace was read too slowly\n", missed);
  }

  [[nodiscard]] bool wanted(const TraceEvent& e) const {
    return e.pid != ownPid_ && Duration(e.latencyNs) >= o_.slower.value_or(0s) &&
           (o_.pid == 0 || e.pid == o_.pid || e.thread == o_.pid) &&
           (o_.ops.empty() || std::ranges::count(o_.ops, client::traceOpName(e.opcode)) != 0);
  }

  void take(const TraceEvent& e) {
    if (e.kind == TraceEvent::Kind::kTick) return tick(e);
    paths_.learn(e);
    if (e.kind != TraceEvent::Kind::kRequest || !wanted(e)) return;
    const std::string path = paths_.pathOf(e.dir != 0 ? e.dir : e.ino, e.name, e.pid);
    if (o_.summary) return summary_.add(e, path);
    const std::string target = e.other == 0 ? "" : paths_.pathOf(e.other, e.otherName, e.pid);
    (o_.json ? printRequestJson : printRequest)(e, path, target);
  }

  const std::string& mount_;
  const TraceOptions& o_;
  // If the output goes to the mount, each of its writes would cause another.
  const uint32_t ownPid_ = static_cast<uint32_t>(::getpid());
  TracePaths paths_;
  TraceSummary summary_;
  std::optional<TimePoint> firstTick_;
  TimePoint lastTick_{}, endAt_ = TimePoint::max();
  uint64_t dropped_ = 0;
};

}  // namespace

std::set<std::string> traceOpNames() {
  std::set<std::string> names;
  for (uint32_t opcode = 0; opcode < client::kTraceOpcodes; ++opcode)
    names.emplace(client::traceOpName(opcode));
  names.erase("");
  return names;
}

Result<void> runTrace(const std::string& mount, const TraceOptions& options) {
  auto stream = TraceStream::open(mount);
  TRY(stream);
  catchStopSignals(kOutputPatienceSec);
  TraceRun run(mount, options);
  run.follow(**stream);
  stream->reset();
  run.finish();
  return {};
}

}  // namespace cairn::tools::speed
