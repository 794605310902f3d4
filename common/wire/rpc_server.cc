#include <algorithm>

#include "common/logging/log.h"
#include "common/schema/uuid_codec.h"
#include "common/wire/cluster_key.h"
#include "common/wire/frame.h"
#include "common/wire/protocol.h"
#include "common/wire/rpc.h"

namespace cairn {

struct RpcServer::Conn final : RpcPeer {
  Conn(Reactor& r, Lobby& lobby, std::unique_ptr<Stream> s)
      : stream(std::move(s)),
        guest(lobby, stream->peer(), [this] { disconnect(); }),
        wake(r),
        room(r),
        idle(r),
        dead(r) {
    idle.set();
  }
  std::unique_ptr<Stream> stream;
  Lobby::Guest guest;
  Identity self;
  std::deque<OutMessage> out;
  size_t outBytes = 0;      // payload and push bytes in `out`
  size_t requests = 0;      // being handled, or their answers not sent yet
  size_t requestBytes = 0;  // payloads of those
  size_t handlers = 0;      // handlers that run
  Event wake;               // something to write, or dead
  Event room;               // fewer requests than before, or dead
  Event idle;               // no handler runs
  Event dead;
  bool claimed = false;                // `self` is known and supersedes older connections
  bool greeted = false;                // the hello was answered
  bool proven = false;                 // the peer has proved `key`
  bool encrypted = false;              // and is inside TLS
  std::optional<Handshake> challenge;  // the fields that the peer's proof must cover
  Credential key;
  RpcHandler* screener = nullptr;  // set only for a client key
  ScreenMemo screenMemo;

  [[nodiscard]] const Identity& identity() const override { return self; }
  [[nodiscard]] std::string address() const override { return stream->peer(); }
  [[nodiscard]] bool gone() const override { return dead.isSet() || stream->peerGone(); }
  Result<void> screen() { return screener ? screener->screen(*this, screenMemo) : Result<void>{}; }
  void push(OutMessage message) override {
    if (dead.isSet()) return;
    message.header().setKind(schema::RpcHeader::Kind::PUSH);
    send(std::move(message));
  }
  void disconnect() override {
    if (dead.isSet()) return;
    dead.set();
    wake.set();
    room.set();
    stream->shutdown();
  }
  void send(OutMessage message) {
    outBytes += message.payloadBytes();
    out.push_back(std::move(message));
    wake.set();
  }
  void sendEmptyResponse(uint64_t id) {
    ++requests;
    OutMessage response;
    response.header().setKind(schema::RpcHeader::Kind::RESPONSE);
    response.header().setId(id);
    send(std::move(response));
  }
};

namespace {

void fillAnswer(schema::Hello::Builder hello, const Identity& self) {
  hello.setProtocol(kProtocolVersion);
  hello.getAnswer().setRole(self.role);
  hello.getAnswer().setId(self.peer);
  writeUuid(hello.getAnswer().initCluster(), self.cluster);
}

// Clients use the role `mds` without an id to ask a group for its leader.
bool claimsToBeDaemon(const Identity& peer) {
  return peer.role == schema::Hello::Role::OSD ||
         (peer.role == schema::Hello::Role::MDS && peer.peer != 0);
}

}  // namespace

RpcServer::RpcServer(Env& env, RpcHandler& handler, RpcLimits limits)
    : env_(env), handler_(handler), limits_(limits), scope_(env.reactor) {}

RpcServer::~RpcServer() = default;  // scope_ asserts that close() drained it

Result<void> RpcServer::start(Endpoint at) {
  if (env_.keys != nullptr && env_.keys->own().id)
    return fail(Errc::kInvalid,
                env_.keys->file() + ": holds a client key; a server needs the cluster's key");
  auto listener = env_.network.listen(at);
  TRY(listener);
  scope_.spawn(acceptLoop(*listeners_.emplace_back(std::move(*listener))));
  return {};
}

uint16_t RpcServer::port() const {
  return listeners_.empty() ? 0 : listeners_.front()->port();
}

void RpcServer::resume() {
  if (!std::exchange(holding_, false)) return;
  for (auto& c : conns_)
    if (!c->out.empty()) c->wake.set();
}

void RpcServer::disconnectIf(const std::function<bool(const Identity&)>& matches) {
  for (auto& c : conns_)
    if (c->greeted && matches(c->self)) c->disconnect();
}

Task<void> RpcServer::close() {
  closed_ = true;
  for (auto& listener : listeners_) listener->close();
  for (auto& c : conns_) c->disconnect();
  co_await scope_.join();
}

Task<void> RpcServer::acceptLoop(Listener& listener) {
  Event pause(env_.reactor);
  while (!closed_) {
    auto stream = co_await listener.accept();
    if (closed_) break;
    if (!stream) {
      if (stream.error().code == Errc::kCanceled) break;
      // Out of descriptors or memory: keep serving existing connections, and retry later.
      env_.log.warning("accept failed", {{"reason", stream.error().text()}});
      co_await pause.waitFor(100ms);
      continue;
    }
    if (conns_.size() >= limits_.maxConnections && !lobby_.evictOne(env_.reactor.now())) {
      env_.log.warning("connection refused: too many connections", {{"peer", (*stream)->peer()}});
      continue;
    }
    scope_.spawn(serve(std::move(*stream)));
  }
}

Result<bool> RpcServer::checkKey(Conn& conn, const InMessage& message, const Identity& peer) {
  ClusterKeys* keys = env_.keys;
  if (keys == nullptr || conn.encrypted || !keys->known()) return true;
  const auto refuse = [&](const std::string& why) {
    // A mount with a session waits until the problem is fixed. Other peers fail and report it.
    const bool wait = peer.role == schema::Hello::Role::CLIENT && peer.peer != 0;
    return fail(wait ? Errc::kUnavailable : Errc::kPermission, why);
  };
  auto hello = message.body<schema::Hello>();
  if (!hello.hasRandom()) {
    if (!keys->required()) return true;
    return refuse(
        "this cluster requires its key (" + keys->file() +
        "), which older releases of Cairn do not support: install the same release as the daemons");
  }
  if (hello.getRandom().size() != kSecretBytes ||
      (peer.key != Credential{} && !peer.key.isOfClient()))
    return fail(Errc::kBadMessage, "the hello is not readable");
  // A client starts again if the file that our challenge named holds a client key.
  if (conn.challenge && !conn.challenge->client.key.id && peer.key.id) conn.challenge.reset();
  if (conn.challenge && (conn.challenge->encrypt || !hello.getEncrypt())) {
    const Handshake& h = *conn.challenge;
    if (h.encrypt) return refuse("connections from other machines have to be encrypted");
    const auto proof = hello.getProof();
    if (peer != h.client ||
        !keys->accepts(ClusterKeys::Side::kClient, h, {proof.begin(), proof.size()}))
      return refuse("the peer does not have the key in " + keys->file() +
                    " of this daemon: copy that file to its machine");
    conn.proven = true;
    conn.key = peer.key;
    return true;
  }

  Handshake h;
  h.client = peer;
  h.server = handler_.identity();
  std::ranges::copy(hello.getRandom(), h.clientRandom.begin());
  const auto reached = hello.getReached();
  h.reached.assign(reached.begin(), reached.size());
  const std::string here = conn.stream->local();
  h.encrypt = hello.getEncrypt() || !onOneMachine(here, conn.stream->peer());
  h.required = keys->required();
  // Another program may listen at the address that the client uses, and relay its frames. With TLS
  // such a relay can neither read nor change them.
  if (!h.encrypt && h.reached != here)
    return refuse("the peer has connected to " + h.reached + ", and this daemon is at " + here +
                  ": another program relays the connection. Connect to the daemon's own address");
  h.serverRandom = keys->random();
  const auto proof = keys->prove(ClusterKeys::Side::kServer, h);
  OutMessage challenge;
  challenge.header().setKind(schema::RpcHeader::Kind::RESPONSE);
  challenge.header().setId(message.header().getId());
  auto body = challenge.body<schema::Hello>();
  fillAnswer(body, h.server);
  body.setRandom({h.serverRandom.data(), kSecretBytes});
  body.setProof({proof.data(), proof.size()});
  body.setKeyFile(keys->file());
  body.setKeyId(peer.key.id.value);
  body.setKeyRequired(h.required);
  body.setEncrypt(h.encrypt);
  conn.send(std::move(challenge));
  conn.challenge = std::move(h);
  return false;
}

void RpcServer::count(const Conn& conn, int change) const {
  if (env_.keys == nullptr) return;
  auto& all = env_.keys->connections;
  (conn.encrypted ? all.encrypted
   : conn.proven  ? all.proven
                  : all.open) += static_cast<uint32_t>(change);
}

Task<Result<bool>> RpcServer::welcome(std::shared_ptr<Conn> conn, const InMessage& message) {
  if (message.header().getKind() != schema::RpcHeader::Kind::HELLO)
    co_return fail(Errc::kBadMessage, "the first frame is not a hello");
  auto hello = message.body<schema::Hello>();
  if (hello.getProtocol() != kProtocolVersion)
    co_return fail(Errc::kVersion, "this daemon speaks protocol version " +
                                       std::to_string(kProtocolVersion) + ", the peer " +
                                       std::to_string(hello.getProtocol()) +
                                       ": run the same release of Cairn on both");
  const Uuid cluster = handler_.identity().cluster;
  Identity peer{hello.getRole(),
                readUuid(hello.getCluster()),
                hello.getPeer(),
                {KeyId{hello.getKeyId()}, hello.getKeyRole()}};
  if (peer.cluster && cluster && peer.cluster != cluster)
    co_return fail(Errc::kWrongCluster, "this daemon belongs to cluster " + cluster.text() +
                                            ", the peer to " + peer.cluster.text() +
                                            ": check the address");
  auto mayEnter = checkKey(*conn, message, peer);
  CO_TRY(mayEnter);
  if (!*mayEnter) co_return false;
  peer.key = conn->key;  // inside TLS, the hello's claim is not checked
  if (peer.key.id && claimsToBeDaemon(peer))
    co_return fail(Errc::kPermission, "this is a client key; a server needs the cluster's key");
  conn->self = peer;
  if (peer.key.id) conn->screener = &handler_;
  CO_TRY(conn->screen());
  conn->claimed = true;
  conn->guest.leave();
  if (peer.peer != 0) {
    // A request of the older connection must not run after this one's: it would overwrite newer
    // data with older. A peer cannot close the connections of another key.
    std::vector<std::shared_ptr<Conn>> older;
    for (auto& c : conns_)
      if (c != conn && c->claimed && c->self.role == peer.role && c->self.peer == peer.peer &&
          c->key == peer.key)
        older.push_back(c);
    for (auto& c : older) {
      c->disconnect();
      co_await c->idle.wait();
    }
  }
  CO_TRY(co_await handler_.onHello(peer));
  if (conn->dead.isSet()) co_return fail(Errc::kUnavailable, "superseded by a newer connection");
  conn->greeted = true;
  OutMessage answer;
  answer.header().setKind(schema::RpcHeader::Kind::RESPONSE);
  answer.header().setId(message.header().getId());
  fillAnswer(answer.body<schema::Hello>(), handler_.identity());
  conn->send(std::move(answer));
  co_return true;
}

namespace {

OutMessage errorAnswer(uint64_t id, const Error& error) {
  OutMessage m;
  m.header().setKind(schema::RpcHeader::Kind::RESPONSE);
  m.header().setId(id);
  m.header().setStatus(static_cast<uint16_t>(error.code));
  m.header().setDetail(error.message.substr(0, 4096).c_str());
  return m;
}

// Closes a connection that stays silent; armed until the hello arrives.
struct HelloTimer final : Timer {
  HelloTimer(Reactor& r, RpcPeer& p) : Timer(r), peer(p) {}
  RpcPeer& peer;
  void fire() override { peer.disconnect(); }
};

}  // namespace

Task<void> RpcServer::openTls(Conn& conn, Bytes received) {
  auto made = std::make_unique<TlsStream>(std::move(conn.stream), TlsStream::Role::kServer,
                                          env_.keys->tlsSecrets(), received);
  TlsStream& tls = *made;
  conn.stream = std::move(made);
  const TlsSecretFinder findClient =
      [this, &conn](const TlsSecret::Name& name) -> std::optional<TlsSecret> {
    const auto client = env_.keys->clientOf(name);
    if (!client) return std::nullopt;
    conn.key = client->first;
    return client->second;
  };
  auto open = co_await tls.handshake(findClient);
  conn.proven = conn.encrypted = open.has_value();
  if (open) co_return;
  env_.log.warning("peer refused", {{"peer", conn.address()}, {"reason", open.error().text()}});
  conn.disconnect();
}

Task<void> RpcServer::serve(std::unique_ptr<Stream> stream) {
  auto conn = std::make_shared<Conn>(env_.reactor, lobby_, std::move(stream));
  conn->guest.enter(env_.reactor.now());
  if (lobby_.size() > limits_.maxHandshakes) lobby_.evictOne(env_.reactor.now());
  conns_.push_back(conn);
  auto position = std::prev(conns_.end());
  if (closed_) conn->disconnect();
  TaskScope mine(env_.reactor);
  HelloTimer helloTimer(env_.reactor, *conn);
  helloTimer.arm(env_.reactor.now() + limits_.helloTimeout);
  FrameReader plain(*conn->stream, env_.buffers, RpcLimits::kHello);
  std::optional<FrameReader> encrypted;
  if (env_.keys != nullptr && env_.keys->known()) {
    env_.keys->refresh(env_.log);
    auto first = co_await plain.peek();
    if (first && *first == kTlsFirstByte) {
      co_await openTls(*conn, plain.staged());
      encrypted.emplace(*conn->stream, env_.buffers, RpcLimits::kHello);
    }
  }
  FrameReader& reader = encrypted ? *encrypted : plain;
  mine.spawn(writeLoop(conn));

  bool welcomed = false;
  while (!conn->dead.isSet()) {
    auto in = co_await reader.next();
    if (!in) {
      if (in.error().code == Errc::kBadMessage)
        env_.log.warning("bad message",
                         {{"peer", conn->address()}, {"reason", in.error().message}});
      break;
    }
    if (conn->dead.isSet()) break;  // superseded while the frame arrived: it must not run any more
    if (!conn->greeted) {
      helloTimer.disarm();
      Result<bool> ok = fail(Errc::kBadMessage, "the hello is not readable");
      try {
        ok = co_await welcome(conn, *in);
      } catch (const kj::Exception&) {  // `ok` already holds the error
      }
      if (!ok) {
        if (ok.error().code != Errc::kNotLeader)  // peers routinely look for the leader
          env_.log.warning("peer refused",
                           {{"peer", conn->address()}, {"reason", ok.error().text()}});
        conn->send(errorAnswer(in->header().getId(), ok.error()));
        while (!conn->out.empty() && !conn->dead.isSet()) {
          conn->room.reset();
          co_await conn->room.wait();
        }
        break;
      }
      if (!*ok) {
        helloTimer.arm(env_.reactor.now() + limits_.helloTimeout);
        continue;
      }
      reader.setLimits(limits_.frame());
      // The peer's ping waits behind a slow frame. TCP's acknowledgments cannot replace the answer,
      // because the kernel also sends them for a stopped process.
      reader.onSlowProgress(env_.reactor.clock(), [&conn] {
        if (conn->out.empty()) conn->sendEmptyResponse(kProgressId);
      });
      welcomed = true;
      count(*conn, 1);
      handler_.onConnected(*conn);
      continue;
    }
    // An OSD without a key file of its own learns from the MDS that a key is required.
    if (!conn->proven && env_.keys != nullptr && env_.keys->required()) break;
    const auto kind = in->header().getKind();
    if (kind != schema::RpcHeader::Kind::REQUEST && kind != schema::RpcHeader::Kind::PING) break;
    if (kind == schema::RpcHeader::Kind::PING) {
      conn->sendEmptyResponse(in->header().getId());
    } else {
      ++conn->requests;
      conn->requestBytes += in->payload().size();
      ++conn->handlers;
      conn->idle.reset();
      mine.spawn(handleOne(conn, std::move(*in)));
    }
    // Back-pressure: stop reading while the peer has too many unanswered requests or bytes.
    while (!conn->dead.isSet() &&
           (conn->requests >= limits_.maxInFlight ||
            conn->requestBytes + conn->outBytes >= limits_.maxInFlightBytes)) {
      conn->room.reset();
      co_await conn->room.wait();
    }
  }
  helloTimer.disarm();
  conn->disconnect();
  if (welcomed) count(*conn, -1);
  if (welcomed) handler_.onClosing(*conn);
  co_await mine.join();
  if (welcomed) handler_.onDisconnected(*conn);
  conns_.erase(position);
}

Task<void> RpcServer::handleOne(std::shared_ptr<Conn> conn, InMessage request) {
  uint64_t id = request.header().getId();
  Result<OutMessage> answer = fail(Errc::kBadMessage, "the request is not readable");
  bool readable = true;
  try {
    if (auto allowed = conn->screen(); !allowed)
      answer = fail(allowed.error());
    else
      answer = co_await handler_.handle(request, *conn);
  } catch (const kj::Exception&) {
    readable = false;
  }
  if (!readable) {
    env_.log.warning("bad request", {{"peer", conn->address()}});
    conn->disconnect();
  }
  conn->requestBytes -= request.payload().size();
  if (--conn->handlers == 0) conn->idle.set();
  if (conn->dead.isSet()) co_return;
  if (answer) {
    if (auto fits = checkFits(*answer, limits_.frame()); !fits) {
      env_.log.error("answer not sent: it exceeds the size limits",
                     {{"peer", conn->address()}, {"reason", fits.error().message}});
      answer = fail(fits.error());
    }
  }
  if (answer) {
    answer->header().setKind(schema::RpcHeader::Kind::RESPONSE);
    answer->header().setId(id);
    conn->send(std::move(*answer));
  } else {
    conn->send(errorAnswer(id, answer.error()));
  }
}

Task<void> RpcServer::writeLoop(std::shared_ptr<Conn> conn) {
  std::deque<OutMessage> batch;  // outside the loop, because even an empty deque allocates
  while (true) {
    co_await conn->wake.wait();
    if (conn->dead.isSet()) break;
    conn->wake.reset();
    if (conn->greeted && !handler_.maySend(*conn)) {
      holding_ = true;
      continue;
    }
    batch.swap(conn->out);
    if (!co_await writeFrames(*conn->stream, batch)) conn->disconnect();
    for (auto& m : batch) {
      conn->outBytes -= m.payloadBytes();
      if (m.header().getKind() == schema::RpcHeader::Kind::RESPONSE && conn->requests > 0)
        --conn->requests;
    }
    batch.clear();
    conn->room.set();
  }
}

}  // namespace cairn
