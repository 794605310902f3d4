#include "tools/gateway/s3/service.h"

#include "common/base/text.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "tools/gateway/s3/access/form.h"
#include "tools/gateway/s3/website/visit.h"

namespace cairn::s3 {

namespace {

// Enough for 10,000 parts with checksums, and for 1,000 long keys.
constexpr uint64_t kMaxDocumentBytes = 4 * kMiB;
constexpr uint64_t kMaxUnsignedDocumentBytes = 256 * kKiB;

Task<Outcome<std::string>> wholePayload(Payload& payload) {
  for (std::string body;;) {
    auto piece = co_await payload.next();
    CO_TRY(piece);
    if (piece->empty()) co_return body;
    body.append(reinterpret_cast<const char*>(piece->data()), piece->size());
  }
}

}  // namespace

Service::Service(Env& env, client::Filesystem& fs, Options options, Credentials credentials)
    : env_(env),
      fs_(fs),
      options_(std::move(options)),
      credentials_(std::move(credentials)),
      signIn_(env, credentials_, options_.ldap),
      limiter_(env.reactor,
               [this](const std::string& name) { return credentials_.accounts().limits.of(name); }),
      mds_(env, options_.mds),
      classes_(env.reactor, mds_, options_.storageClasses),
      encryption_(env.reactor, mds_, options_.assumeEncrypted),
      pending_(env.reactor),
      notifier_(Store(env, fs, pending_), credentials_, std::bind_front(&Service::findRoot, this)),
      stopped_(env.reactor),
      transitions_(env, options_.mds, classes_, stopped_),
      sweeper_(env.reactor),
      refused_(env.metrics.counter("s3_unauthenticated",
                                   "Refused S3 requests without a valid signature")) {}

void Service::stop() {
  pending_.stopping = true;
  stopped_.set();
  notifier_.stop();
  for (const auto& wait : pending_.lockWaits) wait->interrupt();
}

Task<void> Service::close() {
  co_await transitions_.close();
  co_await sweeper_.join();
  co_await notifier_.close();
  co_await pending_.closes.join();
  co_await mds_.close();
}

// Moves can take days. They have their own sweeps, so that they do not delay expirations.
void Service::startSweeps(Duration pause) {
  sweeper_.spawn(keepSweeping(pause, nullptr));
  if (options_.storageClasses.empty()) return;
  transitions_.enable();
  sweeper_.spawn(keepSweeping(pause, &transitions_));
}

Task<Outcome<void>> Service::sweep(SweepProbe& probe, Transitions* transitions) {
  Store store(env_, fs_, pending_);
  store.caller = client::ownCaller();
  store.caller.process = "s3-lifecycle";
  auto root = co_await findRoot(store);
  CO_TRY(root);
  co_return co_await sweepBuckets(store, root->ino, notifier_, probe, transitions);
}

Task<void> Service::keepSweeping(Duration pause, Transitions* transitions) {
  SweepProbe probe(env_);
  do {
    if (auto done = co_await sweep(probe, transitions); !done) {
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
  for (const std::string& name : split(options_.root, '/')) {
    if (name.empty()) continue;
    auto next = co_await store.findDirectory(at.ino, name);
    CO_TRY(next);
    if (!*next)
      co_return refuse(kInternalError,
                       "gateway.s3_root: " + quotedName(options_.root) +
                           " is not a directory of the filesystem; make it on a mount, and give "
                           "its path without the mount point");
    at = **next;
  }
  co_return at;
}

Task<Result<void>> Service::open() {
  Store store(env_, fs_, pending_);
  auto root = co_await findRoot(store);
  if (!root)
    co_return fail(root.error().code == kUnavailable ? Errc::kUnavailable : Errc::kInvalid,
                   root.error().message);
  (void)co_await encryption_.confirm();  // learns about the OSDs before one of them goes down
  co_return co_await classes_.open();
}

Task<Outcome<NamedBucket>> Service::findBucket(Exchange& exchange) {
  gateway::RequestRecord& record = exchange.http.record();
  record.bucket = exchange.request.bucket;
  record.key = exchange.request.key;
  auto root = co_await findRoot(exchange.store);
  CO_TRY(root);
  exchange.root = *root;
  auto named = co_await ruleCache_.find(exchange.store, root->ino, exchange.request.bucket);
  record.bucketExists = named && named->bucket;
  co_return named;
}

Task<Outcome<Sender>> Service::identify(Exchange& exchange) {
  auto& [http, request, store, root, form] = exchange;
  if (!isForm(request))
    co_return authenticate(request, credentials_.accounts(), env_.reactor.wallNow());
  // The signature is in the fields, so they must arrive as quickly as the head of a request.
  http.limitBody(UINT64_MAX, 60s);
  form.emplace(std::bind_front(&gateway::HttpConnection::read, &http));
  auto head = co_await form->begin(std::string(request.header("content-type")));
  if (!head) co_return refuse(http.stopped() ? kUnavailable : kMalformedForm, head.error().message);
  http.liftTimeLimit();
  co_return acceptForm(request, std::move(*head), credentials_.accounts(), env_.reactor.wallNow());
}

Task<Outcome<void>> Service::perform(Exchange& exchange, const Route& route,
                                     const NamedBucket& named, Sender& sender) {
  auto& [http, request, store, root, form] = exchange;
  const bool anonymous = sender.account.anonymous();
  const Rights rights{sender.account, request, http.peerHost(), options_.tls,
                      sender.signatures.has_value()};
  auto allowed = rights.checkRequest(named, route.action);
  if (!allowed && anonymous) ++refused_;
  CO_TRY(allowed);
  const bool streams = form || route.operation == putObject || route.operation == putPart;
  if (streams && !http.contentLength() && !http.chunked())
    co_return refuse(kMissingLength, "the header Content-Length is missing");
  Payload payload(env_, request, sender, [&exchange](MutBytes into) {
    return exchange.form ? exchange.form->read(into) : exchange.http.read(into);
  });
  const uint64_t documentBytes = anonymous ? kMaxUnsignedDocumentBytes : kMaxDocumentBytes;
  CO_TRY(payload.begin(streams ? kMaxFileSize : documentBytes));
  store.caller = client::ownCaller();
  store.caller.process = sender.account.auditName();
  Call call{http,       request,  rights,       named,       payload,   store, listings_,
            ruleCache_, classes_, transitions_, encryption_, notifier_, root,  options_.slots};
  CO_TRY(classes_.check(call.askedClass()));
  CO_TRY(call.readCustomerKey());
  if (!streams) {
    http.limitBody(UINT64_MAX, 5min);  // a slow body must not keep withdrawn rights alive
    auto body = co_await wholePayload(payload);
    CO_TRY(body);
    call.body = std::move(*body);
  }
  if (route.operation != listBuckets && route.operation != createBucket) {
    if (!named.bucket) co_return fail(named.bucket.error());
    call.bucket.emplace(*named.bucket);
  }
  co_return co_await route.operation(call);
}

Task<Outcome<void>> Service::answer(gateway::HttpConnection& http, Request parsed) {
  Exchange exchange{http, std::move(parsed), Store(env_, fs_, pending_)};
  const Request& request = exchange.request;
  // The bucket comes before the signature: a script can read a refusal only with CORS headers.
  auto named = co_await findBucket(exchange);
  if (request.method == "OPTIONS") {
    CO_TRY(named);
    co_await replyPreflight(env_, http, named->rules->cors, request);
    co_return Outcome<void>{};
  }
  if (named) http.setExtraFields(named->rules->cors.fieldsFor(request));
  http.record().login = knownKeyId(request, credentials_.accounts());
  auto sender = co_await identify(exchange);
  if (!sender) ++refused_;
  CO_TRY(sender);
  recordSender(http, sender->account);
  if (request.fromForm) http.record().key = request.key;
  if (!sender->account.anonymous()) http.authenticated();
  auto route = routeOf(request, sender->account.anonymous());
  CO_TRY(route);
  http.record().operation = (*route)->name;
  http.record().action = (*route)->action.name;
  CO_TRY(co_await limiter_.admit(http, sender->account, request.bucket));
  OpTimer timer(env_.metrics.op("s3_" + std::string((*route)->name)), env_.reactor.clock());
  Outcome<void> done;
  if (named)
    done = co_await perform(exchange, **route, *named, *sender);
  else
    done = fail(named.error());
  if (done || done.error().code.status < 500)
    timer.ok();
  else
    env_.log.warning(
        "an S3 request failed",
        {{"operation", (*route)->name}, {"path", request.path}, {"reason", done.error().message}});
  co_return done;
}

Task<void> Service::serve(gateway::HttpConnection& http) {
  auto request = Request::parse(http.head(), options_.domain);
  if (!request) co_return co_await replyFault(env_, http, request.error());
  if (SignIn::handles(*request)) co_return co_await signIn_.serve(http, std::move(*request));
  if (auto done = co_await answer(http, std::move(*request)); !done)
    co_await replyFault(env_, http, done.error());
}

Task<Outcome<void>> Service::answerVisitor(gateway::HttpConnection& http) {
  auto request = parseVisit(http.head(), options_.websiteDomain);
  CO_TRY(request);
  Exchange exchange{http, std::move(*request), Store(env_, fs_, pending_)};
  exchange.store.caller = client::ownCaller();
  exchange.store.caller.process = Account{}.auditName();
  auto named = co_await findBucket(exchange);
  CO_TRY(named);
  CO_TRY(co_await limiter_.admit(http, Account{}, exchange.request.bucket));
  co_return co_await answerVisit(http, exchange.request, *named, options_.websiteTls);
}

Task<void> Service::serveWebsite(gateway::HttpConnection& http) {
  OpTimer timer(env_.metrics.op("s3_website"), env_.reactor.clock());
  auto done = co_await answerVisitor(http);
  if (done || http.record().overLimit || done.error().code.status < 500)
    timer.ok();
  else
    env_.log.warning("a request to a website failed", {{"host", http.head().field("host")},
                                                       {"path", http.head().path},
                                                       {"reason", done.error().message}});
  if (!done) co_await replyErrorPage(env_, http, done.error());
}

}  // namespace cairn::s3
