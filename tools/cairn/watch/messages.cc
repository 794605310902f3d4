#include "tools/cairn/watch/messages.h"

#include <fnmatch.h>

#include <algorithm>

#include "common/audit/json.h"
#include "common/base/text.h"
#include "tools/cairn/output.h"
#include "tools/gateway/s3/events/message.h"

namespace cairn::tools::watch {
namespace {

bool nameIsWanted(const std::string& path, const Options& o) {
  if (path.empty()) return true;  // a change of the watched directory concerns all names
  const auto matches = [&](const std::string& pattern) {
    const size_t from = pattern.starts_with('/') ? 0
                        : pattern.contains('/')  ? 1
                                                 : path.rfind('/') + 1;
    return ::fnmatch(pattern.c_str(), path.c_str() + from, 0) == 0;
  };
  return (o.names.empty() || std::ranges::any_of(o.names, matches)) &&
         std::ranges::none_of(o.excluded, matches);
}

// Pure ASCII, so that no reader takes a character of a name for the end of the line.
std::string jsonLine(const nlohmann::json& j) {
  return j.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
}

std::string textMessage(const Change& c, const Options& o) {
  constexpr size_t kKindColumns = 11;
  std::string text = c.kind;
  text.resize(kKindColumns, ' ');
  if (c.kind == kMoved) text += quotedName(o.directory + c.from) + " -> ";
  return text + quotedName(o.directory + c.path) + (c.writerLost ? "  (writer lost)" : "");
}

std::string jsonMessage(const Change& c, const Options& o) {
  const audit::Record& r = c.cause;
  nlohmann::json j = {{"event", c.kind}, {"number", r.number}, {"time", audit::timestamp(r.timeUs)},
                      {"op", r.op},      {"inode", r.ino},     {"host", r.host}};
  setName(j, "path", o.directory + c.path);
  if (c.kind == kMoved) setName(j, "from", o.directory + c.from);
  if (c.kind == kWritten) j["size"] = c.sizeBytes;
  if (c.writerLost) j["writer_lost"] = true;
  if (r.uid != audit::kUnknownId) j["uid"] = r.uid;
  if (!r.process.empty()) j["process"] = r.process;
  return jsonLine(j);
}

std::string s3Message(const Change& c, const Options& o) {
  const audit::Record& r = c.cause;
  const bool put = c.kind == kWritten;
  const bool gone =
      c.kind == kMoved || c.kind == kMovedOut || (c.kind == kRemoved && r.op != "rmdir");
  const std::string& path = c.kind == kMoved ? c.from : c.path;
  if (!(put || gone) || path.empty() || !nameIsWanted(path, o)) return "";
  std::string time = audit::timestamp(r.timeUs);
  time.erase(time.size() - 4, 3);  // S3 has milliseconds
  s3::ObjectEvent event{.name = put ? "ObjectCreated:Put" : "ObjectRemoved:Delete",
                        .rule = "cairn-watch",
                        .principal = r.uid == audit::kUnknownId ? "" : std::to_string(r.uid),
                        .address = r.address,
                        .bucket = o.s3Bucket,
                        .key = path.substr(1)};
  if (put) event.object.sizeBytes = c.sizeBytes;
  return s3::eventMessage(event, time, r.number);
}

}  // namespace

std::string messageOf(const Change& c, const Options& o) {
  if (!o.events.empty() && std::ranges::count(o.events, c.kind) == 0) return "";
  if (!o.s3Bucket.empty()) return s3Message(c, o);
  if (!nameIsWanted(c.path, o) && !(c.kind == kMoved && nameIsWanted(c.from, o))) return "";
  return o.json || !o.exec.empty() || !o.webhook.empty() ? jsonMessage(c, o) : textMessage(c, o);
}

}  // namespace cairn::tools::watch
