#include "tools/gateway/service.h"

#include <algorithm>

#include "client/views/state_directory.h"
#include "client/views/timeseries/text_format.h"
#include "client/views/views.h"
#include "common/base/text.h"
#include "common/logging/log.h"
#include "common/wire/cluster_key.h"
#include "tools/gateway/client_text.h"
#include "tools/gateway/remote_read.h"
#include "tools/gateway/token.h"

namespace cairn::gateway {

using timeseries::Batch;
using timeseries::Database;
using timeseries::Refusals;

namespace {

constexpr size_t kMostReadBytes = 10'000'000 * sizeof(timeseries::Point);
constexpr uint64_t kMostReaders = 4;
constexpr std::string_view kWrite = "/api/v1/write", kRead = "/api/v1/read", kText = "/input.prom";

HttpAnswer says(int status, const std::string& why) {
  return {.status = status, .body = printable(why) + "\n"};
}

// 5xx tells the sender to retry. A request that can never succeed gets 400.
HttpAnswer failure(const Error& error) {
  const bool wrong = error.code == Errc::kInvalid || error.code == Errc::kTooBig;
  return says(wrong ? 400 : 503, textForClient(error));
}

Task<Result<std::unique_ptr<Database>>> openDatabase(Env& env, client::Filesystem& fs,
                                                     client::Attr directory, std::string path) {
  Result<std::string> mark;
  if (directory.view) mark = co_await fs.getxattr(directory.ino, std::string(client::kViewMark));
  CO_TRY(mark);
  if (!client::views::isTimeSeriesKind(*mark))
    co_return fail(
        Errc::kInvalid,
        path + ": not a time series view; make one with: cairn view create timeseries DIR");
  auto state = co_await client::views::stateDirectory(fs, directory);
  CO_TRY(state);
  auto database =
      std::make_unique<Database>(env, fs, directory.ino, *state, client::views::ownerOf(directory));
  auto started = co_await database->startMaintenance();
  // A view in a snapshot is served for reading.
  if (!started)
    env.log.warning("a view is not maintained",
                    {{"path", path}, {"reason", started.error().text()}});
  co_return database;
}

Task<Result<HttpAnswer>> storeSamples(Database& database, std::string body, bool isText) {
  Batch batch;
  Result<Refusals> refusals;
  if (isText)
    timeseries::parseText(body, database.env().reactor.wallNow() / 1'000'000, batch, *refusals);
  else
    refusals = readWriteRequest(body, batch);
  CO_TRY(refusals);
  auto more = co_await database.append(std::move(batch));
  // A failure of the store is never the sender's fault.
  if (!more && more.error().code != Errc::kStale) co_return says(503, textForClient(more.error()));
  CO_TRY(more);
  refusals->add(*more);
  if (refusals->count == 0) co_return HttpAnswer{.status = 204};
  const auto& [line, reason] = refusals->first.front();
  co_return says(400, std::to_string(refusals->count) +
                          " refused, the others are stored; the first: " +
                          (line.empty() ? "" : "'" + line + "': ") + reason);
}

}  // namespace

Result<std::map<std::string, std::string>> parseViews(const std::string& text) {
  std::map<std::string, std::string> views;
  for (size_t at = 0; at <= text.size();) {
    const size_t end = std::min(text.find(',', at), text.size());
    const std::string one = text.substr(at, end - at);
    const size_t equal = one.find('=');
    const std::string name = one.substr(0, equal);
    const bool good = equal != std::string::npos && !name.empty() &&
                      std::ranges::all_of(name,
                                          [](char c) {
                                            return (c >= 'a' && c <= 'z') ||
                                                   (c >= 'A' && c <= 'Z') ||
                                                   (c >= '0' && c <= '9') || c == '-' || c == '_';
                                          }) &&
                      one.size() > equal + 1 && one[equal + 1] == '/';
    if (!good)
      return fail(Errc::kInvalid,
                  "gateway.views: '" + one +
                      "' is not NAME=/PATH, where PATH is the view's path in the filesystem");
    if (!views.emplace(name, one.substr(equal + 1)).second)
      return fail(Errc::kInvalid, "gateway.views: the name " + name + " occurs twice");
    at = end + 1;
  }
  return views;
}

// Loopback only: on a network, other machines could read the token and all data.
Result<Endpoint> parseLoopback(const std::string& text) {
  auto at = parseEndpoint(text);
  TRY(at);
  if (!isLoopback(at->host))
    return fail(Errc::kInvalid, "gateway.listen: other machines can connect to " + text +
                                    "; use 127.0.0.1, and an encrypting proxy in front for them");
  return at;
}

Service::Service(Env& env, client::Filesystem& fs, std::map<std::string, std::string> views,
                 std::string token)
    : env_(env),
      token_(std::move(token)),
      writes_(env.metrics.op("remote_write")),
      reads_(env.metrics.op("remote_read")),
      texts_(env.metrics.op("text_write")),
      readers_(env.reactor, kMostReaders) {
  for (auto& [name, path] : views) views_.try_emplace(name, env, fs, path, openDatabase);
}

Task<Result<void>> Service::open() {
  for (auto& [name, view] : views_) {
    auto opened = co_await view.use();
    if (!opened) co_await close();
    CO_TRY(opened);
  }
  co_return Result<void>{};
}

Task<void> Service::close() {
  for (auto& [name, view] : views_) co_await view.close();
}

HttpAnswer Service::admit(const HttpHead& head) const {
  if (!admits(head.field("authorization"), token_))
    return says(401,
                "the header 'Authorization: Bearer TOKEN' is missing or wrong; the token is "
                "in the file gateway.token");
  return {.status = 0};
}

Task<HttpAnswer> Service::answer(HttpHead head, std::string body) {
  std::string_view path = std::string_view(head.path).substr(1);
  const size_t end = std::min(path.find('/'), path.size());
  auto view = views_.find(path.substr(0, end));
  path.remove_prefix(end);
  if (view == views_.end() || (path != kWrite && path != kRead && path != kText))
    co_return says(404,
                   "unknown path; the paths are /NAME/api/v1/write, /NAME/api/v1/read and "
                   "/NAME/input.prom for each NAME in gateway.views");
  OpTimer timer(path == kWrite ? writes_ : path == kRead ? reads_ : texts_, env_.reactor.clock());
  if (head.method != "POST") co_return says(405, "send the request with POST");
  if (const auto encoding = head.field("content-encoding");
      !encoding.empty() && encoding != (path == kText ? "identity" : "snappy"))
    co_return says(415, path == kText ? "send the text uncompressed"
                                      : "the body must be a protobuf message in a Snappy block");
  if (path == kWrite && namesOtherMessage(head.field("content-type")))
    co_return says(415, kOnlyRemoteWrite1);
  if (path != kRead && hasReadOnlyKey(env_))
    co_return says(403, "the gateway's key is read-only; give it a key with the role mount");
  const auto use = co_await view->second.use();
  if (!use) co_return says(503, textForClient(use.error()));
  Database& database = *(*use)->database;
  Result<HttpAnswer> done;
  if (path == kRead) {
    co_await readers_.acquire();
    done = co_await read(database, std::move(body));
    readers_.release();
  } else {
    done = co_await storeSamples(database, std::move(body), path == kText);
  }
  if (done && done->status < 400) timer.ok();
  if (done) co_return std::move(*done);
  if (done.error().code == Errc::kStale) view->second.forget(*use);
  co_return failure(done.error());
}

Task<Result<HttpAnswer>> Service::read(Database& database, std::string body) {
  auto queries = readReadRequest(body);
  CO_TRY(queries);
  std::vector<std::vector<timeseries::Selected>> results;
  size_t left = kMostReadBytes;
  for (ReadQuery& query : *queries) {
    auto found = co_await database.select(std::move(query.selector), query.range, left);
    CO_TRY(found);
    for (const auto& one : *found)
      left -= timeseries::Reader::kSeriesBytes + std::span(one.points).size_bytes();
    results.push_back(std::move(*found));
  }
  co_return HttpAnswer{.status = 200,
                       .body = writeReadResponse(std::move(results)),
                       .type = "application/x-protobuf",
                       .encoding = "snappy"};
}

}  // namespace cairn::gateway
