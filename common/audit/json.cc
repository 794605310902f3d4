#include "common/audit/json.h"

#include <cstdio>
#include <ctime>

#include "common/audit/seal.h"
#include "common/base/text.h"

namespace cairn::audit {
namespace {

// Writes an object in one pass, for exports of millions of records. Empty values are left out.
class Object {
 public:
  Object& raw(std::string_view key, std::string_view json) {
    if (!json.empty()) out_.append(out_.empty() ? "{\"" : ",\"").append(key).append("\":") += json;
    return *this;
  }
  Object& text(std::string_view key, std::string_view value) {
    if (value.empty()) return *this;
    raw(key, "\"");
    const std::string valid = closestUtf8(value);
    for (std::string_view rest = valid; !rest.empty();) {
      size_t n = printableUtf8(rest);
      if (n == 0) {  // a control character: one byte, or 0xc2 and the byte with its number
        n = rest[0] == '\xc2' ? 2 : 1;
        char escaped[8];
        std::snprintf(escaped, sizeof escaped, "\\u%04x", static_cast<uint8_t>(rest[n - 1]));
        out_ += escaped;
      } else {
        if (rest[0] == '"' || rest[0] == '\\') out_ += '\\';
        out_ += rest.substr(0, n);
      }
      rest.remove_prefix(n);
    }
    out_ += '"';
    return *this;
  }
  // The bytes of a name that is not UTF-8.
  Object& exact(std::string_view key, std::string_view name) {
    return closestUtf8(name) == name ? *this : text(key, toBase64(name));
  }
  Object& object(std::string_view key, const Object& value) { return raw(key, value.json()); }
  [[nodiscard]] std::string json() const { return out_.empty() ? out_ : out_ + "}"; }

 private:
  std::string out_;
};

std::string known(uint64_t value, uint64_t unknown = 0) {
  return value == unknown ? "" : std::to_string(value);
}

std::string_view eventType(const Record& r) {
  for (std::string_view op : {"create", "mkdir", "symlink", "mknod", "link"})
    if (r.op == op) return R"(["creation"])";
  if (r.op == "unlink" || r.op == "rmdir") return R"(["deletion"])";
  if (r.op == "read") return R"(["access"])";
  if (r.op == "mount") return R"(["start"])";
  if (r.op == "unmount") return R"(["end"])";
  return r.op == kSealOp ? R"(["info"])" : R"(["change"])";
}

std::string_view eventCategory(const Record& r) {
  if (r.op == "mount" || r.op == "unmount") return R"(["session"])";
  return r.path.empty() || r.op.contains('-') ? R"(["configuration"])" : R"(["file"])";
}

}  // namespace

std::string timestamp(int64_t us) {
  const time_t seconds = us / 1'000'000;
  std::tm tm{};
  ::gmtime_r(&seconds, &tm);
  char text[64];
  const size_t at = std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &tm);
  std::snprintf(text + at, sizeof text - at, ".%06dZ", static_cast<int>(us % 1'000'000));
  return text;
}

std::string detailText(const Record& record) {
  const auto seal = record.op == kSealOp ? Seal::decode(record.detail) : std::nullopt;
  return seal ? seal->name() : record.detail;
}

std::string ecsJson(const Record& r) {
  const bool ok = r.outcome == Errc::kOk;
  Object event, own, all;
  event.text("kind", "event").text("dataset", "cairn.audit").raw("sequence", known(r.number));
  event.raw("category", eventCategory(r)).raw("type", eventType(r)).text("action", r.op);
  event.text("outcome", ok ? "success" : "failure");
  own.text("session", known(r.session)).text("mount", r.mount).text("key", r.key);
  own.text("login_uid", known(r.loginUid, kUnknownId)).text("detail", detailText(r));
  own.exact("path_base64", r.path).text("new_path", r.newPath).exact("new_path_base64", r.newPath);
  own.exact("mount_base64", r.mount).exact("detail_base64", detailText(r));
  all.text("@timestamp", timestamp(r.timeUs)).object("ecs", Object().text("version", "8.11.0"));
  all.object("event", event)
      .object("error", Object().text("message", ok ? "" : errcName(r.outcome)));
  all.object("user", Object().text("id", known(r.uid, kUnknownId)));
  all.object("group", Object().text("id", known(r.gid, kUnknownId)));
  all.object("process", Object().text("name", r.process).raw("pid", known(r.pid)));
  all.object("host", Object().text("name", r.host));
  all.object("source", Object().text("ip", r.address));
  all.object("file", Object().text("path", r.path).text("inode", known(r.ino)));
  return all.object("cairn", own).json();
}

std::string flatJson(const Record& r, std::string_view userName) {
  Object o;
  o.raw("number", known(r.number)).text("time", timestamp(r.timeUs)).text("op", r.op);
  o.text("path", r.path).exact("path_base64", r.path);
  o.text("new_path", r.newPath).exact("new_path_base64", r.newPath).raw("inode", known(r.ino));
  o.text("detail", detailText(r)).text("outcome", errcName(r.outcome)).text("user", userName);
  o.raw("uid", known(r.uid, kUnknownId)).raw("gid", known(r.gid, kUnknownId));
  o.raw("login_uid", known(r.loginUid, kUnknownId));
  o.text("process", r.process).raw("pid", known(r.pid));
  o.text("host", r.host).text("address", r.address).text("mount", r.mount).text("key", r.key);
  o.exact("mount_base64", r.mount).exact("detail_base64", detailText(r));
  return o.raw("session", known(r.session)).json();
}

}  // namespace cairn::audit
