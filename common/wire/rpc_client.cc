#include <algorithm>

#include "common/base/uuid.h"
#include "common/logging/log.h"
#include "common/schema/uuid_codec.h"
#include "common/wire/cluster_key.h"
#include "common/wire/frame.h"
#include "common/wire/protocol.h"
#include "common/wire/rpc.h"

namespace cairn {

struct RpcClient::Call {
  explicit Call(Reactor& r) : done(r) {}
  Event done;
  Result<InMessage> result = fail(Errc::kTimeout);
};

struct RpcClient::Connection {
  Connection(Reactor& r, std::unique_ptr<Stream> s) : stream(std::move(s)), wake(r), dead(r) {}
  std::unique_ptr<Stream> stream;
  std::unordered_map<uint64_t, Call*> pending;
  std::deque<OutMessage> out;
  Event wake;  // something to write, or dead
  Event dead;
  Error why;
  uint64_t nextId = 1;
  TimePoint lastHeard, waitingSince;      // waitingSince: when `pending` became non-empty
  TimePoint lastSlow = TimePoint::min();  // the latest progress of a slow frame
  uint64_t newestAnswered = 0;            // the highest id of a call that was answered
  bool pinged = false;
  bool greeted = false;  // until then, the server accepts only hellos
  bool trusted = false;  // the server has proved the key, or does not have to

  void send(OutMessage message) {
    out.push_back(std::move(message));
    wake.set();
  }
  void heard(TimePoint now) {
    lastHeard = now;
    pinged = false;
  }
};

RpcClient::RpcClient(Env& env, Options options)
    : env_(env), options_(std::move(options)), changed_(env.reactor), scope_(env.reactor) {}

RpcClient::~RpcClient() = default;  // scope_ asserts that close() drained it

void RpcClient::broken(Connection& conn, Error why) {
  if (conn.dead.isSet()) return;
  conn.why = std::move(why);
  conn.dead.set();
  conn.wake.set();
  conn.stream->abandon();  // the callers go on as if their requests were lost
  for (auto& [id, call] : conn.pending) {
    call->result = fail(conn.why);
    call->done.set();
  }
  conn.pending.clear();
  // A call that waited for this connection may resume only after it has broken again.
  lastError_ = conn.why;
  if (conn_.get() == &conn) conn_.reset();
  if (setup_.get() == &conn) setup_.reset();
}

void RpcClient::connect() {
  if (closed_ || conn_ || std::exchange(connecting_, true)) return;
  ++attempts_;
  changed_.reset();
  scope_.spawn(establish());
}

void RpcClient::disconnect() {
  Error why(Errc::kUnavailable, "connection to " + options_.to.text() + " was dropped");
  if (auto c = conn_) broken(*c, why);
  if (auto c = setup_) broken(*c, why);
}

Task<void> RpcClient::close() {
  closed_ = true;
  Error why(Errc::kCanceled, "closing");
  if (auto c = conn_) broken(*c, why);
  if (auto c = setup_) broken(*c, why);
  changed_.set();
  co_await scope_.join();
}

Task<Result<std::shared_ptr<RpcClient::Connection>>> RpcClient::connected(TimePoint deadline) {
  while (true) {
    if (closed_) co_return fail(Errc::kCanceled, "closing");
    if (conn_) co_return conn_;
    connect();
    uint64_t attempt = attempts_;
    Duration left = deadline - env_.reactor.now();
    if (left <= Duration::zero() || !co_await changed_.waitFor(left))
      co_return fail(Errc::kUnavailable, "no connection to " + options_.to.text() + " in time");
    if (!conn_ && !closed_ && attempt == attempts_ && !connecting_) co_return fail(lastError_);
  }
}

Task<void> RpcClient::establish() {
  Result<void> outcome = fail(Errc::kBadMessage, options_.to.text() + ": unreadable hello");
  try {
    outcome = co_await tryEstablish();
  } catch (const kj::Exception&) {  // `outcome` already holds the error
  }
  if (!outcome) {
    lastError_ = outcome.error();
    if (auto c = setup_) broken(*c, lastError_);
  }
  setup_.reset();
  connecting_ = false;
  changed_.set();
}

namespace {

// Replies come in any order. But if a call with an id this much higher was answered, a call is
// stuck at the peer, not in the queue of a slow link.
constexpr uint64_t kOvertaken = 64;

Identity answeredIdentity(schema::Hello::Reader hello) {
  auto answer = hello.getAnswer();
  return {answer.getRole(), readUuid(answer.getCluster()), answer.getId()};
}

// `handshake` and `proof`: null where there is nothing to prove.
OutMessage helloMessage(const Identity& self, const Handshake* handshake, Bytes proof) {
  OutMessage hello;
  hello.header().setKind(schema::RpcHeader::Kind::HELLO);
  auto body = hello.body<schema::Hello>();
  body.setProtocol(kProtocolVersion);
  body.setRole(self.role);
  writeUuid(body.initCluster(), self.cluster);
  body.setPeer(self.peer);
  if (handshake == nullptr) return hello;
  body.setRandom({handshake->clientRandom.data(), kSecretBytes});
  body.setReached(handshake->reached);
  body.setEncrypt(handshake->encrypt);
  body.setKeyId(self.key.id.value);
  body.setKeyRole(self.key.role);
  if (!proof.empty()) body.setProof({proof.data(), proof.size()});
  return hello;
}

// Completes `h` from the server's challenge. Returns the TLS secret of the key that it proves.
std::optional<TlsSecret> provenBy(schema::Hello::Reader challenge, Handshake& h,
                                  ClusterKeys& keys) {
  if (challenge.getRandom().size() != kSecretBytes) return std::nullopt;
  std::ranges::copy(challenge.getRandom(), h.serverRandom.begin());
  h.server = answeredIdentity(challenge);
  h.required = challenge.getKeyRequired();
  h.encrypt = challenge.getEncrypt();
  const auto proof = challenge.getProof();
  return keys.accepts(ClusterKeys::Side::kServer, h, {proof.begin(), proof.size()});
}

// Shuts the stream down if the peer stalls in the TLS handshake.
struct HandshakeTimer final : Timer {
  HandshakeTimer(Reactor& r, Stream& s) : Timer(r), stream(s) {}
  Stream& stream;
  void fire() override { stream.shutdown(); }
};

}  // namespace

std::unexpected<Error> RpcClient::distrust(std::string why) const {
  const bool wait = options_.self.peer != 0 && env_.keys->hasMet();
  return fail(wait ? Errc::kUnavailable : Errc::kPermission,
              options_.to.text() + ": " + std::move(why));
}

Task<Result<InMessage>> RpcClient::greet(std::shared_ptr<Connection> conn,
                                         std::optional<TlsSecret>& secret) {
  ClusterKeys* keys = env_.keys;
  const Duration timeout = options_.connectTimeout;
  Handshake h;
  h.client = options_.self;
  conn->trusted = keys == nullptr || secret || !keys->required();
  if (keys == nullptr || secret)
    co_return co_await exchange(conn, helloMessage(h.client, nullptr, {}), timeout);

  h.client.key = keys->own();
  h.clientRandom = keys->random();
  h.reached = conn->stream->peer();
  auto reply = co_await exchange(conn, helloMessage(h.client, &h, {}), timeout);
  // Without a proof the error code is untrusted: any program at that address could have sent it,
  // for example to end the session.
  if (!reply && !closed_ && keys->hasMet() && reply.error().code != Errc::kUnavailable &&
      reply.error().code != Errc::kTimeout)
    co_return distrust(reply.error().text());
  CO_TRY(reply);
  auto challenge = reply->body<schema::Hello>();
  if (!challenge.hasRandom()) {
    if (!keys->required()) co_return reply;
    co_return distrust(
        "this server does not have the cluster's key" +
        (keys->file().empty() ? "" : " in " + keys->file()) +
        ". Check the address; if it is right, name the same key file on the server (mds.key, "
        "osd.key)");
  }
  const auto named = challenge.getKeyFile();
  const std::string file(named.begin(), named.size());
  if (auto found = keys->adopt(file); !found) {
    const std::string why = found.error().message +
                            ". Run this as a user that may read it, or name your key: --key FILE "
                            "at the end of a command, mount -o key=FILE or client.key for a mount, "
                            "osd.key for an OSD. `cairn key create` makes a key for a client";
    if (challenge.getKeyRequired() || keys->required() || keys->hasMet())
      co_return distrust("the cluster requires its key. " + why);
    if (!std::exchange(keys->warnedOfNoKey, true))
      env_.log.warning("connecting without the cluster's key, which is not required yet",
                       {{"peer", options_.to.text()}, {"reason", why}});
    co_return co_await exchange(conn, helloMessage(h.client, nullptr, {}), timeout);
  }
  // The adopted file holds a client key, which the first hello could not name.
  if (h.client.key != keys->own()) co_return co_await greet(std::move(conn), secret);
  if (challenge.getKeyId() != h.client.key.id.value)
    co_return distrust(
        "this server runs an older release, which does not know client keys such as " +
        keys->file() + ": upgrade it");
  keys->refresh(env_.log);
  auto matching = provenBy(challenge, h, *keys);
  if (!matching && !h.encrypt) {
    // In a container, two processes may see different boot ids. With `encrypt`, the proof does not
    // include the boot id.
    h.encrypt = true;
    reply = co_await exchange(conn, helloMessage(h.client, &h, {}), timeout);
    if (!reply && reply.error().code != Errc::kPermission) co_return fail(reply.error());
    if (reply) matching = provenBy(reply->body<schema::Hello>(), h, *keys);
  }
  if (!matching && !keys->whyOutdated().empty())
    co_return distrust(
        "this server's key differs from the old key that this process still uses, "
        "because it cannot reload " +
        keys->whyOutdated());
  if (!matching && keys->own().id)
    co_return distrust("the client key in " + keys->file() +
                       " was not made from this server's key. Check the address. If the cluster's "
                       "key was replaced, write the file again: cairn key export NAME FILE");
  if (!matching)
    co_return distrust("this server's key differs from " + keys->file() +
                       ", or another program relays its answers. Copy the key file of the "
                       "cluster's machines (on the server: " +
                       file +
                       "), and check the address. If the files are the same, look for \"key file "
                       "not reloaded\" in the server's log");
  keys->met(h.required);
  conn->trusted = !h.encrypt;
  if (h.encrypt) {
    secret = matching;
    co_return reply;
  }
  co_return co_await exchange(
      conn, helloMessage(h.client, &h, keys->prove(ClusterKeys::Side::kClient, h)), timeout);
}

Task<Result<InMessage>> RpcClient::reach(std::optional<TlsSecret>& secret) {
  auto stream = co_await env_.network.connect(options_.to, options_.connectTimeout);
  CO_TRY(stream);
  if (closed_) co_return fail(Errc::kCanceled, "closing");
  if (secret) {
    auto tls = std::make_unique<TlsStream>(std::move(*stream), TlsStream::Role::kClient,
                                           std::vector{*secret});
    HandshakeTimer timer(env_.reactor, *tls);
    timer.arm(env_.reactor.now() + options_.connectTimeout);
    auto open = co_await tls->handshake();
    timer.disarm();
    if (!open && open.error().code == Errc::kPermission) co_return distrust(open.error().message);
    if (!open) co_return fail(Errc::kUnavailable, open.error().message);
    if (closed_) co_return fail(Errc::kCanceled, "closing");
    *stream = std::move(tls);
  }
  auto conn = std::make_shared<Connection>(env_.reactor, std::move(*stream));
  conn->lastHeard = env_.reactor.now();
  setup_ = conn;
  scope_.spawn(readLoop(conn));
  scope_.spawn(writeLoop(conn));
  scope_.spawn(watchSilence(conn));

  co_return co_await greet(std::move(conn), secret);
}

Task<Result<void>> RpcClient::tryEstablish() {
  std::optional<TlsSecret> secret;
  auto reply = co_await reach(secret);
  if (reply && secret) {
    if (auto plain = setup_) broken(*plain, Error(Errc::kUnavailable, "reconnecting with TLS"));
    reply = co_await reach(secret);
  }
  CO_TRY(reply);
  auto conn = setup_;
  if (!conn) co_return fail(lastError_);
  conn->greeted = true;
  peerIdentity_ = answeredIdentity(reply->body<schema::Hello>());
  if (options_.onConnect) CO_TRY(co_await options_.onConnect(*this));
  if (conn->dead.isSet()) co_return fail(conn->why);
  conn_ = std::move(conn);
  co_return Result<void>{};
}

Task<Result<InMessage>> RpcClient::call(OutMessage message, Duration timeout,
                                        const bool* withdrawn) {
  TimePoint deadline = env_.reactor.now() + timeout;
  auto conn = co_await connected(deadline);
  CO_TRY(conn);
  if (withdrawn != nullptr && *withdrawn)
    co_return fail(Errc::kBusyTryLater, "the request was withdrawn");
  co_return co_await exchange(std::move(*conn), std::move(message), deadline - env_.reactor.now());
}

Task<Result<InMessage>> RpcClient::callNow(OutMessage message, Duration timeout) {
  auto conn = setup_;
  if (!conn)
    co_return fail(Errc::kUnavailable, "the connection to " + options_.to.text() + " broke");
  co_return co_await exchange(std::move(conn), std::move(message), timeout);
}

Task<Result<InMessage>> RpcClient::exchange(std::shared_ptr<Connection> conn, OutMessage message,
                                            Duration timeout) {
  if (conn->dead.isSet()) co_return fail(conn->why);
  if (auto fits = checkFits(message, options_.limits.frame()); !fits) {
    env_.log.error("request not sent: it exceeds the size limits",
                   {{"peer", options_.to.text()}, {"reason", fits.error().message}});
    co_return fail(fits.error());
  }
  auto header = message.header();
  uint64_t id = conn->nextId++;
  header.setId(id);
  if (header.getKind() != schema::RpcHeader::Kind::HELLO)
    header.setKind(schema::RpcHeader::Kind::REQUEST);
  header.setDeadlineMs(static_cast<uint32_t>(std::clamp<int64_t>(timeout / 1ms, 1, UINT32_MAX)));
  Call call(env_.reactor);
  if (conn->pending.empty()) conn->waitingSince = env_.reactor.now();
  conn->pending.emplace(id, &call);
  conn->send(std::move(message));
  for (Duration left = timeout; !co_await call.done.waitFor(left);) {
    const TimePoint now = env_.reactor.now();
    if (options_.waitsForSlowLink && conn->lastSlow > now - timeout &&
        conn->newestAnswered < id + kOvertaken) {
      left = conn->lastSlow + timeout - now;
      continue;
    }
    conn->pending.erase(id);
    co_return fail(Errc::kTimeout, "no answer from " + options_.to.text() + " in time");
  }
  co_return std::move(call.result);
}

Task<void> RpcClient::readLoop(std::shared_ptr<Connection> conn) {
  FrameReader reader(*conn->stream, env_.buffers, options_.limits.frame());
  reader.onSlowProgress(env_.reactor.clock(), [this, &conn] {
    conn->lastSlow = env_.reactor.now();
    conn->heard(conn->lastSlow);
  });
  while (!conn->dead.isSet()) {
    auto in = co_await reader.next();
    if (!in) {
      Errc code = in.error().code == Errc::kBadMessage ? Errc::kBadMessage : Errc::kUnavailable;
      broken(*conn, Error(code, options_.to.text() + ": " + in.error().message));
      break;
    }
    if (conn->dead.isSet()) break;  // a late frame may contradict the next connection
    conn->heard(env_.reactor.now());
    auto header = in->header();
    if (header.getKind() == schema::RpcHeader::Kind::PUSH) {
      if (!options_.onPush || !conn->trusted) continue;
      try {
        options_.onPush(*in);
      } catch (const kj::Exception&) {
        broken(*conn, Error(Errc::kBadMessage, options_.to.text() + ": unreadable push"));
      }
      continue;
    }
    if (header.getId() == kProgressId) conn->lastSlow = conn->lastHeard;
    auto it = conn->pending.find(header.getId());
    if (it == conn->pending.end()) continue;  // progress, a ping's answer, or a late answer
    conn->newestAnswered = std::max(conn->newestAnswered, it->first);
    Call* call = it->second;
    conn->pending.erase(it);
    if (header.getStatus() != 0) {
      std::string why;
      try {
        auto detail = header.getDetail();
        why.assign(detail.begin(), detail.size());
      } catch (const kj::Exception&) {  // the detail is unreadable, but the code is valid
      }
      call->result = fail(static_cast<Errc>(header.getStatus()), std::move(why));
    } else {
      call->result = std::move(*in);
    }
    call->done.set();
  }
}

Task<void> RpcClient::writeLoop(std::shared_ptr<Connection> conn) {
  std::deque<OutMessage> batch;  // outside the loop, because even an empty deque allocates
  while (true) {
    co_await conn->wake.wait();
    if (conn->dead.isSet()) break;
    conn->wake.reset();
    batch.swap(conn->out);
    auto sent = co_await writeFrames(*conn->stream, batch);
    batch.clear();
    if (!sent)
      broken(*conn, Error(Errc::kUnavailable, options_.to.text() + ": " + sent.error().message));
  }
}

Task<void> RpcClient::watchSilence(std::shared_ptr<Connection> conn) {
  // A slow operation is not silence: the peer's RPC layer answers pings while its handlers work.
  while (!co_await conn->dead.waitFor(options_.silenceTimeout / 4)) {
    if (conn->pending.empty()) continue;
    Duration silent = env_.reactor.now() - std::max(conn->lastHeard, conn->waitingSince);
    if (silent >= options_.silenceTimeout) {
      broken(*conn, Error(Errc::kUnavailable, options_.to.text() + " does not answer"));
    } else if (silent >= options_.silenceTimeout / 2 && conn->greeted && !conn->pinged) {
      conn->pinged = true;
      OutMessage ping;
      ping.header().setKind(schema::RpcHeader::Kind::PING);
      ping.header().setId(conn->nextId++);
      conn->send(std::move(ping));
    }
  }
}

}  // namespace cairn
