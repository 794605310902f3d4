#include "tools/gateway/dav/call.h"

#include <algorithm>

#include "common/base/text.h"
#include "tools/gateway/share/draft.h"

namespace cairn::dav {

namespace {

bool passes(Call& call, const IfHeader::Test& test, const Resource& r) {
  const bool matches =
      test.isEtag ? r.attr && test.value == '"' + etagOf(*r.attr) + '"'
                  : std::ranges::count(call.locks.covering(r.path), test.value, &Lock::token) != 0;
  return matches != test.negated;
}

Task<Outcome<void>> testIfHeader(Call& call, const Resource& target) {
  for (const IfHeader::List& list : call.conditions.lists) {
    Outcome<Resource> subject = target;
    if (!list.url.empty()) {
      auto path = parsePath(list.url, call.header("host"));
      CO_TRY(path);
      if (*path != target.path) subject = co_await call.tree.find(*path);
      CO_TRY(subject);
    }
    if (std::ranges::all_of(list.tests,
                            [&](const auto& test) { return passes(call, test, *subject); }))
      co_return Outcome<void>{};
  }
  co_return refuse(
      412,
      "the header If is false: the lock has ended or the file has changed; open the file again");
}

}  // namespace

Reply xmlReply(int status, std::string body) {
  return {status, {{"Content-Type", kXmlType}}, std::move(body)};
}

std::string statusXml(int status) {
  return tag("status", "HTTP/1.1 " + std::to_string(status) + ' ' + gateway::phraseOf(status));
}

// A file's name may have characters that XML forbids.
std::string descriptionXml(const Fault& fault) {
  return tag("responsedescription", percentEncoded(fault.message, " /:;,'`()@"));
}

std::string etagOf(const Attr& attr) {
  return std::to_string(attr.ino.value) + '-' + std::to_string(attr.size) + '-' +
         std::to_string(attr.mtimeNs);
}

Task<Outcome<void>> storeProperties(Tree& tree, InodeId ino, std::string value) {
  if (value.empty()) co_return co_await dropAttribute(tree, ino, kPropertiesXattr);
  CO_TRY(co_await tree.fs.setxattr(ino, kPropertiesXattr, value, 0, false, tree.user.caller));
  co_return Outcome<void>{};
}

Outcome<client::AttrChange> mtimeChange(const Tree& tree, std::optional<int64_t> seconds) {
  client::AttrChange change;
  change.caller = tree.user.caller;
  change.mtime = client::AttrChange::Time{};
  if (!seconds || __builtin_mul_overflow(*seconds, gateway::kSecondNs, &change.mtime->ns))
    return refuse(400, "the modification time must lie in the years 1678 to 2261");
  return change;
}

std::string typeOf(const Resource& resource) {
  if (resource.isDirectory()) return "httpd/unix-directory";
  const std::string_view type = gateway::typeOfName(resource.path);
  return std::string(type.empty() ? "application/octet-stream" : type);
}

Outcome<Depth> Call::depth() const {
  const std::string value = gateway::lowerCase(header("depth"));
  if (value == "0") return Depth::kZero;
  if (value == "1") return Depth::kOne;
  if (value.empty() || value == "infinity") return Depth::kInfinity;
  return refuse(400, "the header Depth must be 0, 1 or infinity");
}

bool Call::conditional() const {
  return !header("if-match").empty() || !header("if-unmodified-since").empty() ||
         header("if").contains('[');
}

Task<Outcome<Resource>> Call::target() {
  using enum gateway::Verdict;
  auto found = co_await tree.find(path);
  CO_TRY(found);
  if (!conditions.lists.empty()) CO_TRY(co_await testIfHeader(*this, *found));
  const gateway::HttpHead& head = http.head();
  if (head.method == "GET" || head.method == "HEAD") co_return found;
  auto verdict = header("if-match").empty() ? kMet : kFailed;
  if (found->attr)
    verdict = gateway::testConditions(head.fields, etagOf(*found->attr), found->attr->mtimeNs);
  if (verdict == kFailed || (verdict == kNotModified && !header("if-none-match").empty()))
    co_return refuse(412, "the file does not meet the request's condition; fetch it again");
  co_return found;
}

// A lock on a directory also protects the list of its entries.
Task<Outcome<void>> Call::mayWrite(const Resource& r) {
  CO_TRY(co_await tree.mayWrite(r));
  if (!r.attr) CO_TRY(locks.check(parentOf(r.path), false, tree.user.name, conditions));
  co_return locks.check(r.path, !r.attr, tree.user.name, conditions);
}

Task<Outcome<void>> Call::mayRemove(const Resource& r) {
  CO_TRY(co_await tree.mayRemove(r));
  CO_TRY(locks.check(parentOf(r.path), false, tree.user.name, conditions));
  co_return locks.check(r.path, true, tree.user.name, conditions);
}

}  // namespace cairn::dav
