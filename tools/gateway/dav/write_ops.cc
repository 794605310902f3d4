// PUT and MKCOL.
#include <charconv>

#include "tools/gateway/dav/call.h"
#include "tools/gateway/share/draft.h"

namespace cairn::dav {

namespace {

// X-OC-Mtime holds seconds since 1970. A fraction is ignored.
std::optional<int64_t> parseSeconds(std::string_view text) {
  text = text.substr(0, text.find('.'));
  int64_t seconds = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), seconds);
  if (error != std::errc{} || end != text.end()) return std::nullopt;
  return seconds;
}

Task<Outcome<Resource>> uploadTarget(Call& call) {
  auto target = co_await call.target();
  CO_TRY(target);
  if (target->isDirectory() || call.http.head().path.ends_with('/'))
    co_return refuse(405, "the URL names a directory; add the name of the file");
  CO_TRY(co_await call.mayWrite(*target));
  co_return target;
}

// Stores the request's body durably.
Task<Outcome<void>> receive(Call& call, File draft) {
  auto bytes = co_await call.receive(draft, kMiB);
  CO_TRY(bytes);
  // Finder sends chunks, and announces their total. Some proxies drop such a body.
  if (gateway::wholeNumber(call.header("x-expected-entity-length")).value_or(*bytes) != *bytes)
    co_return refuse(400, "the body's length differs from X-Expected-Entity-Length; send it again");
  CO_TRY(co_await call.tree.fs.fsync(draft->handle));
  co_return Outcome<void>{};
}

// An upload can take hours, so all checks are made again. Returns the status of the reply.
Task<Outcome<int>> finishUpload(Call& call, File draft, InodeId directory) {
  const auto claim = co_await call.claims.take({call.path});
  for (int attempt = 0; attempt < kMostLookups; ++attempt) {
    auto target = co_await uploadTarget(call);
    CO_TRY(target);
    if (target->parent->ino != directory)
      co_return refuse(409, "the directory was replaced during the upload; send the file again");
    if (target->attr) {
      auto inherited = co_await inherit(call.tree, draft, *target->attr);
      if (!inherited && inherited.error().status == 404) continue;
      CO_TRY(inherited);
    }
    if (call.http.clientGone())
      co_return refuse(503, "the client has closed the connection; keep it open for the reply");
    auto published = co_await publish(call.tree, draft, *target, call.conditional());
    if (published) co_return target->attr ? 204 : 201;
    if (target->attr || published.error().status != 409) co_return fail(published.error());
  }
  co_return fail(Errc::kBusy, "other clients keep replacing the file");
}

}  // namespace

Task<Outcome<Reply>> put(Call& call) {
  if (!call.header("content-range").empty())
    co_return refuse(400, "Content-Range is not supported; send the whole file");
  if (!call.http.contentLength() && !call.http.chunked())
    co_return refuse(411, "the header Content-Length is missing");
  Outcome<client::AttrChange> time;
  if (!call.header("x-oc-mtime").empty())
    time = mtimeChange(call.tree, parseSeconds(call.header("x-oc-mtime")));
  CO_TRY(time);
  auto target = co_await uploadTarget(call);
  CO_TRY(target);
  auto draft = co_await makeDraft(call.tree, *target, 0666);
  CO_TRY(draft);
  CO_TRY(co_await receive(call, *draft));
  const InodeId ino = (*draft)->attr.ino;
  auto attr =
      time->mtime ? co_await call.tree.fs.setattr(ino, *time) : co_await call.tree.fs.getattr(ino);
  CO_TRY(attr);
  auto status = co_await finishUpload(call, *draft, target->parent->ino);
  CO_TRY(status);
  Reply reply{*status, {{"ETag", '"' + etagOf(*attr) + '"'}}};
  if (time->mtime) reply.fields.push_back({"X-OC-Mtime", "accepted"});
  co_return reply;
}

Task<Outcome<Reply>> makeCollection(Call& call) {
  if (!call.body.empty()) co_return refuse(415, "MKCOL takes no body");
  const auto claim = co_await call.claims.takeShallow(call.path);
  auto target = co_await call.target();
  CO_TRY(target);
  if (!target->attr) {
    CO_TRY(co_await call.mayWrite(*target));
    auto made =
        co_await call.tree.fs.mkdir(target->parent->ino, target->name(), 0777, call.tree.maker());
    if (made) co_return Reply{201};
    if (made.error().code != Errc::kExists) co_return fail(made.error());
  }
  co_return refuse(405, "the name exists already");
}

}  // namespace cairn::dav
