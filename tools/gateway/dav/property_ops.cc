// PROPFIND and PROPPATCH. The gateway computes *live* properties, and stores *dead* ones.
#include <unistd.h>

#include <algorithm>
#include <set>

#include "tools/gateway/dav/call.h"
#include "tools/gateway/share/draft.h"

namespace cairn::dav {

namespace {

using Properties = std::map<Name, std::string>;  // each value is the whole element

using Value = std::optional<std::string>;  // XML; none if the resource lacks the property
struct Live {
  const char* name;
  Value (*value)(Call&, const Resource&);
};
constexpr Live kLive[] = {
    {"creationdate",
     [](Call&, const Resource& r) -> Value {
       return gateway::formatTime(r.attr->btimeNs / gateway::kSecondNs, "%FT%TZ");
     }},
    {"getcontentlength",
     [](Call&, const Resource& r) {
       return r.isDirectory() ? Value() : std::to_string(r.attr->size);
     }},
    {"getcontenttype", [](Call&, const Resource& r) -> Value { return typeOf(r); }},
    {"getetag", [](Call&, const Resource& r) -> Value { return '"' + etagOf(*r.attr) + '"'; }},
    {"getlastmodified",
     [](Call&, const Resource& r) -> Value { return gateway::httpDate(r.attr->mtimeNs); }},
    {"lockdiscovery",
     [](Call& call, const Resource& r) -> Value {
       std::string xml;
       for (const Lock* lock : call.locks.covering(r.path)) xml += call.locks.describe(*lock);
       return xml;
     }},
    {"resourcetype",
     [](Call&, const Resource& r) -> Value { return r.isDirectory() ? tag("collection") : ""; }},
    {"supportedlock", [](Call&, const Resource&) -> Value {
       static const std::string write = tag("locktype", tag("write"));
       static const std::string both =
           tag("lockentry", tag("lockscope", tag("exclusive")) + write) +
           tag("lockentry", tag("lockscope", tag("shared")) + write);
       return both;
     }}};
// These are computed only if a request names them.
const Name kQuotaFree{kDav, "quota-available-bytes"}, kQuotaUsed{kDav, "quota-used-bytes"};
const Name kWindowsMtime{"urn:schemas-microsoft-com:", "Win32LastModifiedTime"};

bool isProtected(const Name& name) {
  return name == kQuotaFree || name == kQuotaUsed ||
         (name.space == kDav && std::ranges::count(kLive, name.local, &Live::name) != 0);
}

std::string withText(const Name& name, std::string text) {
  return Node{.name = name, .children = {{.text = std::move(text)}}}.xml();
}

std::string propstat(const std::string& properties, int status, const std::string& more = "") {
  return tag("propstat", tag("prop", properties) + statusXml(status) + more);
}

// A user on a mount can write anything into the attribute. An invalid value counts as empty.
Task<Outcome<Properties>> deadProperties(Tree& tree, InodeId ino) {
  auto text = co_await tree.attribute(ino, kPropertiesXattr);
  CO_TRY(text);
  Properties dead;
  if (text->empty()) co_return dead;
  if (const auto stored = parseXml(*text, "prop"))
    for (const Node& one : stored->children)
      if (one.isElement() && !isProtected(one.name)) dead[one.name] = one.xml();
  co_return dead;
}

struct Query {
  bool all = true, withValues = true;
  std::set<Name> names = {};
};

Outcome<Query> parseQuery(std::string_view body) {
  if (body.empty()) return Query{};
  auto root = parseXml(body, "propfind");
  TRY(root);
  if (root->child("propname")) return Query{.withValues = false};
  Query query{.all = root->child("allprop") != nullptr};
  const Node* list = root->child(query.all ? "include" : "prop");
  if (!list && !query.all) return refuse(400, "propfind needs prop, allprop or propname");
  if (list)
    for (const Node& one : list->children)
      if (one.isElement()) query.names.insert(one.name);
  return query;
}

// Adds the properties that may need a request to the MDS.
Task<Outcome<void>> addStored(Tree& tree, const Query& query, const Resource& r, Properties& to) {
  if (r.isDirectory() && (query.names.contains(kQuotaFree) || query.names.contains(kQuotaUsed))) {
    auto space = co_await tree.fs.statfs(r.attr->ino);
    CO_TRY(space);
    to[kQuotaFree] = withText(kQuotaFree, std::to_string(space->bytesFree));
    to[kQuotaUsed] = withText(kQuotaUsed, std::to_string(space->bytesTotal - space->bytesFree));
  }
  if (query.all || !std::ranges::all_of(query.names, isProtected)) {
    auto dead = co_await deadProperties(tree, r.attr->ino);
    CO_TRY(dead);
    if (!dead->empty()) CO_TRY(co_await tree.may(R_OK, *r.attr, r.path));
    to.merge(*dead);
  }
  co_return Outcome<void>{};
}

// Adds the resource to the reply.
Task<Outcome<void>> report(Call& call, const Query& query, const Resource& r, Reply& reply) {
  Properties known;
  for (const Live& live : kLive)
    if (const Name name{kDav, live.name}; query.all || query.names.contains(name))
      if (const Value value = live.value(call, r)) known[name] = tag(live.name, *value);
  if (query.names.contains(kWindowsMtime))
    known[kWindowsMtime] = withText(kWindowsMtime, gateway::httpDate(r.attr->mtimeNs));
  // A file is listed even if it is unreadable, or has just been replaced.
  auto added = co_await addStored(call.tree, query, r, known);
  if (!added && added.error().status >= 500) co_return added;
  std::string found, missing, xml = tag("href", r.url());
  for (const auto& [name, element] : known)
    if (query.all || query.names.contains(name))
      found += query.withValues ? element : Node{name}.xml();
  for (const Name& name : query.names)
    if (!known.contains(name)) missing += Node{name}.xml();
  if (!found.empty() || missing.empty()) xml += propstat(found, 200);
  if (!missing.empty()) xml += propstat(missing, 404);
  reply.body += tag("response", xml) + '\n';
  co_return co_await call.sendPart(reply);
}

// The effect of a PROPPATCH. It is stored only if no property is refused.
struct Patch {
  Properties dead;
  std::optional<client::AttrChange> time = {};
  std::set<Name> named = {};
  std::map<Name, Fault> refused = {};

  void apply(const Tree& tree, const Node& property, bool set) {
    const Name& name = property.name;
    named.insert(name);
    if (isProtected(name)) {
      refused.emplace(name, refuse(403, "the gateway computes this property").error());
    } else if (!set) {
      dead.erase(name);
    } else if (name != kWindowsMtime) {
      dead[name] = property.xml();
    } else if (auto change = mtimeChange(tree, gateway::parseHttpDate(property.text))) {
      time = *change;
    } else {
      refused.emplace(name, refuse(409, change.error().message).error());
    }
  }

  [[nodiscard]] std::string receipt() const {
    std::string xml, others;
    for (const auto& [name, fault] : refused)
      xml += propstat(Node{name}.xml(), fault.status, descriptionXml(fault));
    for (const Name& name : named)
      if (!refused.contains(name)) others += Node{name}.xml();
    return others.empty() ? xml : xml + propstat(others, refused.empty() ? 200 : 424);
  }
};

}  // namespace

Task<Outcome<Reply>> findProperties(Call& call) {
  auto query = parseQuery(call.body);
  CO_TRY(query);
  auto depth = call.depth();
  CO_TRY(depth);
  auto target = co_await call.target();
  CO_TRY(target);
  CO_TRY(target->exists());
  const bool lists = target->isDirectory() && depth != Depth::kZero;
  if (lists && depth == Depth::kInfinity)
    co_return refuse(403, "whole trees are not listed; send Depth: 0 or 1",
                     tag("propfind-finite-depth"));
  Reply reply = xmlReply(207, documentStart("multistatus"));
  CO_TRY(co_await report(call, *query, *target, reply));
  for (Tree::Page page; lists && !page.last;) {
    CO_TRY(co_await call.tree.list(*target, page));
    for (const Resource& entry : page.entries)
      if (entry.served()) CO_TRY(co_await report(call, *query, entry, reply));
  }
  reply.body += "</D:multistatus>\n";
  co_return reply;
}

Task<Outcome<Reply>> patchProperties(Call& call) {
  auto update = parseXml(call.body, "propertyupdate");
  CO_TRY(update);
  const auto claim = co_await call.claims.takeShallow(call.path);
  auto target = co_await call.target();
  CO_TRY(target);
  CO_TRY(target->exists());
  CO_TRY(co_await call.mayWrite(*target));
  const InodeId ino = target->attr->ino;
  auto old = co_await deadProperties(call.tree, ino);
  CO_TRY(old);
  Patch patch{*old};
  for (const Node& step : update->children)
    if (const Node* list = step.child("prop"); list && (step.is("set") || step.is("remove")))
      for (const Node& property : list->children)
        if (property.isElement()) patch.apply(call.tree, property, step.is("set"));
  if (patch.named.empty()) co_return refuse(400, "propertyupdate must set or remove a property");
  if (patch.refused.empty()) {
    std::string value;
    for (const auto& [name, element] : patch.dead) value += element;
    if (!value.empty()) value = document("prop", value);
    if (value.size() > kMaxXattrBytes)
      co_return refuse(507, "the properties of a file have at most 64 KiB; remove some");
    if (patch.dead != *old) CO_TRY(co_await storeProperties(call.tree, ino, std::move(value)));
    if (patch.time) CO_TRY(co_await call.tree.fs.setattr(ino, *patch.time));
  }
  co_return xmlReply(
      207, document("multistatus", tag("response", tag("href", target->url()) + patch.receipt())));
}

}  // namespace cairn::dav
