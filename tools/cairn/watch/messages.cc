#include "tools/cairn/watch/messages.h"

#include <fnmatch.h>

#include <algorithm>
#include <cinttypes>

#include "common/audit/json.h"
#include "common/base/text.h"
#include "tools/cairn/output.h"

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

// See "Event message structure" in the Amazon S3 User Guide. MinIO adds EventName and Key.
std::string s3Message(const Change& c, const Options& o) {
  const audit::Record& r = c.cause;
  const bool put = c.kind == kWritten;
  const bool gone =
      c.kind == kMoved || c.kind == kMovedOut || (c.kind == kRemoved && r.op != "rmdir");
  const std::string& path = c.kind == kMoved ? c.from : c.path;
  if (!(put || gone) || path.empty() || !nameIsWanted(path, o)) return "";
  const std::string name = put ? "ObjectCreated:Put" : "ObjectRemoved:Delete";
  char sequencer[17];
  std::snprintf(sequencer, sizeof sequencer, "%016" PRIX64, r.number);
  std::string time = audit::timestamp(r.timeUs);
  time.erase(time.size() - 4, 3);  // S3 has milliseconds
  nlohmann::json j = {{"eventVersion", "2.1"},
                      {"eventSource", "aws:s3"},
                      {"awsRegion", "us-east-1"},
                      {"eventTime", time},
                      {"eventName", name}};
  j["userIdentity"]["principalId"] = r.uid == audit::kUnknownId ? "" : std::to_string(r.uid);
  j["requestParameters"]["sourceIPAddress"] = r.address;
  j["s3"] = {{"s3SchemaVersion", "1.0"}, {"configurationId", "cairn-watch"}};
  j["s3"]["bucket"] = {{"name", o.s3Bucket}, {"arn", "arn:aws:s3:::" + o.s3Bucket}};
  j["s3"]["object"] = {{"key", percentEncoded(path.substr(1), "/")}, {"sequencer", sequencer}};
  if (put) j["s3"]["object"]["size"] = c.sizeBytes;
  return jsonLine({{"EventName", "s3:" + name},
                   {"Key", o.s3Bucket + path},
                   {"Records", nlohmann::json::array({j})}});
}

}  // namespace

std::string messageOf(const Change& c, const Options& o) {
  if (!o.events.empty() && std::ranges::count(o.events, c.kind) == 0) return "";
  if (!o.s3Bucket.empty()) return s3Message(c, o);
  if (!nameIsWanted(c.path, o) && !(c.kind == kMoved && nameIsWanted(c.from, o))) return "";
  return o.json || !o.exec.empty() || !o.webhook.empty() ? jsonMessage(c, o) : textMessage(c, o);
}

}  // namespace cairn::tools::watch
