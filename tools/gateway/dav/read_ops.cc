// GET and HEAD: the content of a file, or a page that lists a directory.
#include <map>

#include "common/base/text.h"
#include "tools/gateway/dav/call.h"

namespace cairn::dav {

namespace {

constexpr size_t kMostSortedBytes = 8 * kMiB;  // a longer listing is sorted in parts

std::string htmlRow(const Resource& r) {
  const std::string name = gateway::xmlEscaped(printable(r.name())) + (r.isDirectory() ? "/" : "");
  const std::string size = r.isDirectory() ? "" : std::to_string(r.attr->size);
  return "<tr><td><a href=\"" + r.url() + "\">" + name + "</a><td align=right>" + size + "<td>" +
         gateway::formatTime(r.attr->mtimeNs / gateway::kSecondNs, "%F %R") + '\n';
}

Task<Outcome<Reply>> sendListing(Call& call, const Resource& directory) {
  const std::string title = gateway::xmlEscaped(printable(directory.path)) + '/';
  Reply reply{200, {{"Content-Type", "text/html; charset=utf-8"}}};
  reply.body = "<!DOCTYPE html>\n<meta name=viewport content=\"width=device-width\">\n";
  reply.body += "<title>" + title + "</title>\n<h1>" + title + "</h1>\n";
  reply.body += "<table cellpadding=4>\n<tr align=left><th>Name<th>Bytes<th>Modified (UTC)\n";
  if (directory.parent)
    reply.body += "<tr><td><a href=\"" + urlOf(parentOf(directory.path), true) + "\">../</a>\n";
  std::map<std::string, std::string> rows;  // by name
  size_t rowBytes = 0;
  for (Tree::Page page; !page.last;) {
    CO_TRY(co_await call.tree.list(directory, page));
    if (call.http.head().method == "HEAD") {
      call.http.beginReply(200, reply.fields, std::nullopt);
      (void)co_await call.http.send({});
      co_return Reply{};
    }
    CO_TRY(call.goOn());
    for (const Resource& entry : page.entries) {
      if (!entry.served()) continue;
      const std::string& row = rows[entry.name()] = htmlRow(entry);
      rowBytes += row.size();
    }
    if (!page.last && rowBytes < kMostSortedBytes) continue;
    for (const auto& [name, row] : rows) {
      reply.body += row;
      CO_TRY(co_await call.sendPart(reply));
    }
    rows.clear();
    rowBytes = 0;
  }
  reply.body += "</table>\n";
  co_return reply;
}

Task<Outcome<Reply>> sendFile(Call& call, File file, std::string type) {
  const Attr& attr = file->attr;
  const HttpFields& asked = call.http.head().fields;
  const std::string etag = etagOf(attr);
  HttpFields fields{{"ETag", '"' + etag + '"'}, {"Last-Modified", gateway::httpDate(attr.mtimeNs)}};
  const auto verdict = gateway::testConditions(asked, etag, attr.mtimeNs);
  if (verdict == gateway::Verdict::kFailed)
    co_return refuse(412, "the file has changed; fetch it without a condition");
  if (verdict == gateway::Verdict::kNotModified) co_return Reply{304, fields};

  std::optional<gateway::ByteRange> part;
  if (gateway::rangeApplies(asked, etag, attr.mtimeNs))
    part = gateway::requestedRange(call.header("range"), attr.size);
  if (part) fields.push_back(gateway::contentRange(*part, attr.size));
  if (part && part->length == 0) co_return Reply{416, fields};
  fields.insert(fields.end(), {{"Content-Type", type}, {"Accept-Ranges", "bytes"}});
  const gateway::ByteRange range = part.value_or(gateway::ByteRange{0, attr.size});
  co_return co_await call.sendRange({part ? 206 : 200, fields}, file, range, true);
}

}  // namespace

Task<Outcome<Reply>> get(Call& call) {
  for (int attempt = 0; attempt < kMostLookups; ++attempt) {
    auto target = co_await call.target();
    CO_TRY(target);
    CO_TRY(target->exists());
    if (target->isDirectory()) co_return co_await sendListing(call, *target);
    auto file = co_await call.tree.open(*target);
    if (file) co_return co_await sendFile(call, *file, typeOf(*target));
    if (file.error().status != 404) co_return fail(file.error());
  }
  co_return fail(Errc::kBusy, "other clients keep replacing the file");
}

}  // namespace cairn::dav
