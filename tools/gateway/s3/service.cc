#include "tools/gateway/s3/service.h"

#include "common/base/text.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"

namespace cairn::s3 {

namespace {

// Enough for 10,000 parts with checksums, and for 1,000 long keys.
constexpr uint64_t kMaxDocumentBytes = 4 * kMiB;

Outcome<void> authorize(const Account& account, const Request& request, const Route& route) {
  if (route.level != Route::kService && !account.mayUse(request.bucket))
    return refuse(kAccessDenied, "this access key may not use this bucket");
  if (account.readOnly && request.method != "GET" && request.method != "HEAD")
    return refuse(kAccessDenied, "this access key may only read");
  return {};
}

Task<Outcome<std::string>> wholePayload(Payload& payload) {
  for (std::string body;;) {
    auto piece = co_await payload.next();
    CO_TRY(piece);
    if (piece->empty()) co_return body;
    body.append(reinterpret_cast<const char*>(piece->data()), piece->size());
  }
}

}  // namespace

Service::Service(Env& env, client::Filesystem& fs, std::string root, Credentials credentials)
    : env_(env),
      fs_(fs),
      root_(std::move(root)),
      credentials_(std::move(credentials)),
      pending_(env.reactor),
      stopped_(env.reactor),
      sweeper_(env.reactor),
      refused_(env.metrics.counter("s3_unauthenticated", "S3 requests without a valid signature")) {
}

void Service::stop() {
  pending_.stopping = true;
  stopped_.set();
  for (const auto& wait : pending_.lockWaits) wait->interrupt();
}

Task<void> Service::close() {
  co_await sweeper_.join();
  co_await pending_.closes.join();
}

Task<Outcome<void>> Service::sweep(SweepProbe& probe) {
  Store store(env_, fs_, pending_);
  store.caller = client::ownCaller();
  store.caller.process = "s3-lifecycle";
  auto root = co_await findRoot(store);
  CO_TRY(root);
  co_return co_await sweepBuckets(store, root->ino, probe);
}

Task<void> Service::keepSweeping(Duration pause) {
  SweepProbe probe(env_);
  do {
    if (auto done = co_await sweep(probe); !done) {
      ++probe.errors;
      env_.log.warning("cannot apply lifecycle rules", {{"reason", done.error().message}});
    }
  } while (!co_await stopped_.waitFor(pause));
}

// Each request looks the path up, so that the service follows a directory that is replaced.
Task<Outcome<Attr>> Service::findRoot(Store& store) {
  auto top = co_await fs_.getattr(fs_.root());
  CO_TRY(top);
  Attr at = *top;
  for (const std::string& name : split(root_, '/')) {
    if (name.empty()) continue;
    auto next = co_await store.findDirectory(at.ino, name);
    CO_TRY(next);
    if (!*next)
      co_return refuse(kInternalError,
                       "gateway.s3_root: " + quotedName(root_) +
                           " is not a directory of the filesystem; make it on a mount, and give "
                           "its path without the mount point");
    at = **next;
  }
  co_return at;
}

Task<Result<void>> Service::open() {
  Store store(env_, fs_, pending_);
  auto root = co_await findRoot(store);
  if (root) co_return Result<void>{};
  co_return fail(root.error().code == kUnavailable ? Errc::kUnavailable : Errc::kInvalid,
                 root.error().message);
}

Task<Outcome<void>> Service::perform(const Route& route, gateway::HttpConnection& http,
                                     const Request& request, Sender& sender) {
  CO_TRY(authorize(sender.account, request, route));
  const bool streams = route.operation == putObject || route.operation == putPart;
  if (streams && !http.contentLength() && !http.chunked())
    co_return refuse(kMissingLength, "the header Content-Length is missing");
  Payload payload(env_, request, sender, [&http](MutBytes into) { return http.read(into); });
  CO_TRY(payload.begin(streams ? kMaxFileSize : kMaxDocumentBytes));
  Store store(env_, fs_, pending_);
  store.caller = client::ownCaller();
  store.caller.process = "s3:" + sender.account.name;
  auto root = co_await findRoot(store);
  CO_TRY(root);
  Call call{http, request, sender.account, payload, store, listings_, *root};
  if (!streams) {
    auto body = co_await wholePayload(payload);
    CO_TRY(body);
    call.body = std::move(*body);
  }
  if (route.operation != listBuckets && route.operation != createBucket) {
    auto bucket = co_await Bucket::find(store, root->ino, request.bucket);
    CO_TRY(bucket);
    call.bucket.emplace(*bucket);
  }
  co_return co_await route.operation(call);
}

Task<Outcome<void>> Service::answer(gateway::HttpConnection& http) {
  auto request = Request::parse(http.head());
  CO_TRY(request);
  auto sender = authenticate(*request, credentials_.accounts(), env_.reactor.wallNow());
  if (!sender) ++refused_;
  CO_TRY(sender);
  auto route = routeOf(*request);
  CO_TRY(route);
  OpTimer timer(env_.metrics.op("s3_" + std::string((*route)->name)), env_.reactor.clock());
  auto done = co_await perform(**route, http, *request, *sender);
  if (done || done.error().code.status < 500)
    timer.ok();
  else
    env_.log.warning(
        "an S3 request failed",
        {{"operation", (*route)->name}, {"path", request->path}, {"reason", done.error().message}});
  co_return done;
}

Task<void> Service::serve(gateway::HttpConnection& http) {
  if (auto done = co_await answer(http); !done) co_await replyFault(env_, http, done.error());
}

}  // namespace cairn::s3
