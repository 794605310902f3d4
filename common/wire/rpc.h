// Requests and replies, sent as frames (frame.h). Any number of requests may be in flight on one
// connection, and the replies may come in any order. A connection begins with a handshake, in which
// the client sends *hello* messages and the server answers them. One reactor thread. See
// PROTOCOL.md.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <unordered_map>

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/base/uuid.h"
#include "common/net/lobby.h"
#include "common/net/network.h"
#include "common/reactor/sync.h"
#include "common/wire/credential.h"
#include "common/wire/frame.h"
#include "common/wire/message.h"

namespace cairn {

struct TlsSecret;

// The identity that one end of a connection claims to have.
struct Identity {
  schema::Hello::Role role = schema::Hello::Role::ADMIN;
  Uuid cluster;       // zero: not known yet
  uint64_t peer = 0;  // session id or daemon id
  // The peer has proved that it has this key. The RPC layer sets this field. The RpcHandler must
  // check that a client key is still valid, and that the key's role allows each request.
  Credential key = {};
  bool operator==(const Identity&) const = default;
};

struct RpcLimits {
  size_t maxHeaderBytes = 1u << 20;
  size_t maxPayloadBytes = 4u << 20;
  // The server stops reading from a connection that reaches either of the next two limits.
  size_t maxInFlight = 4096;            // requests of one connection that are being handled
  size_t maxInFlightBytes = 64u << 20;  // payloads of these requests, plus queued outgoing bytes
  size_t maxConnections = 4096;
  size_t maxHandshakes = 1024;  // connections whose key is not checked yet; see Lobby
  Duration helloTimeout = 10s;  // a connection that does not say hello in time is closed

  [[nodiscard]] FrameLimits frame() const { return {maxHeaderBytes, maxPayloadBytes}; }
  // The frame limits that apply until the handshake is complete.
  static constexpr FrameLimits kHello{4096, 0};
};

// One connection to one peer, opened on demand and reopened after a failure. The RpcClient must not
// be destroyed while a call() is running.
class RpcClient {
 public:
  struct Options {
    Endpoint to;
    Identity self;
    Duration connectTimeout = 3s;
    // If the peer sends nothing for this long while calls are waiting for replies, the peer is
    // considered dead. The connection is then closed, and the waiting calls fail.
    Duration silenceTimeout = 5s;
    // If true, a call's timeout starts again whenever a frame makes progress on a slow link, in
    // either direction. Exception: if the peer has already answered a much later call, the waiting
    // call is stuck at the peer, and its timeout does not start again.
    bool waitsForSlowLink = false;
    RpcLimits limits;
    std::function<void(const InMessage&)> onPush;  // may be empty
    // Called for every new connection, after the handshake and before the waiting calls are sent.
    // If onConnect fails, the connection is dropped. To send a request, onConnect must use
    // callNow().
    std::function<Task<Result<void>>(RpcClient&)> onConnect;  // may be empty
  };
  RpcClient(Env& env, Options options);
  ~RpcClient();  // requires: close() has completed
  RpcClient(const RpcClient&) = delete;
  RpcClient& operator=(const RpcClient&) = delete;

  // Sends `message` and waits for the reply. Never retries. Errors:
  //   - the Error that the peer replied with;
  //   - kUnavailable if connecting failed or the connection broke. If the request was already sent,
  //     the peer may have executed it;
  //   - kTimeout after `timeout` (but see Options::waitsForSlowLink);
  //   - kInvalid if the message exceeds Options::limits;
  //   - kBusyTryLater if `*withdrawn` is true once there is a connection. Nothing was sent.
  Task<Result<InMessage>> call(OutMessage message, Duration timeout,
                               const bool* withdrawn = nullptr);
  // Like call(), but uses the connection that is being set up. Only onConnect may call this.
  Task<Result<InMessage>> callNow(OutMessage message, Duration timeout);
  // Fails every waiting call with kCanceled, closes the connection and waits until the client's own
  // tasks have ended.
  Task<void> close();
  // Starts connecting in the background, unless a connection is open or being made.
  void connect();
  // Drops the connection (the next call connects anew).
  void disconnect();

  [[nodiscard]] const Endpoint& endpoint() const { return options_.to; }
  // True if a connection is open and its handshake is complete.
  [[nodiscard]] bool isConnected() const { return conn_ != nullptr; }
  // The identity in the peer's reply to the latest hello.
  [[nodiscard]] const Identity& peerIdentity() const { return peerIdentity_; }
  // Sets the identity that is sent in the hello of the next connection.
  void setIdentity(Identity self) { options_.self = self; }

 private:
  struct Call;
  struct Connection;
  Task<Result<std::shared_ptr<Connection>>> connected(TimePoint deadline);
  Task<void> establish();
  Task<Result<void>> tryEstablish();
  // Connects and does the handshake, inside TLS if `secret` is set. Returns the peer's reply to the
  // last hello of the handshake. If the peer asks for TLS, reach() sets `secret`, and the caller
  // must call reach() again.
  Task<Result<InMessage>> reach(std::optional<TlsSecret>& secret);
  Task<Result<InMessage>> greet(std::shared_ptr<Connection> conn, std::optional<TlsSecret>& secret);
  // Returns the error to report when the server fails to prove that it has the cluster's key. The
  // error is normally kPermission. It is the retryable kUnavailable if both of these are true:
  //  - This RpcClient belongs to a session or a daemon (options_.self.peer is not 0).
  //  - Some server has proved the key to this process before.
  // A retry can help, because the real server may come back at that address.
  [[nodiscard]] std::unexpected<Error> distrust(std::string why) const;
  Task<Result<InMessage>> exchange(std::shared_ptr<Connection> conn, OutMessage message,
                                   Duration timeout);
  Task<void> readLoop(std::shared_ptr<Connection> conn);
  Task<void> writeLoop(std::shared_ptr<Connection> conn);
  Task<void> watchSilence(std::shared_ptr<Connection> conn);
  void broken(Connection& conn, Error why);

  Env& env_;
  Options options_;
  Identity peerIdentity_;
  std::shared_ptr<Connection> conn_;   // the connection that is ready for calls, if any
  std::shared_ptr<Connection> setup_;  // the connection that is in its handshake, if any
  uint64_t attempts_ = 0;
  bool connecting_ = false, closed_ = false;
  Error lastError_;
  Event changed_;
  TaskScope scope_;
};

class RpcServer;

// One accepted connection, as handlers see it.
class RpcPeer {
 public:
  virtual ~RpcPeer() = default;
  [[nodiscard]] virtual const Identity& identity() const = 0;
  [[nodiscard]] virtual std::string address() const = 0;
  // Queues a push: a message to the peer that answers no request. The message is dropped if the
  // connection is gone. Never blocks.
  virtual void push(OutMessage message) = 0;
  virtual void disconnect() = 0;
  // True if the connection has ended, even if requests are still unread. Costs a system call.
  [[nodiscard]] virtual bool gone() const = 0;
};

// State of one connection, in which RpcHandler::screen() records its checks. The RpcServer owns it.
using ScreenMemo = std::optional<int64_t>;

// The interface that a daemon implements. Calls arrive on the reactor's thread; many run at once.
class RpcHandler {
 public:
  virtual ~RpcHandler() = default;
  // This daemon's identity; called for every hello.
  virtual Identity identity() = 0;
  // Called after the peer's cluster and protocol have been checked. Return an error to refuse the
  // peer. onHello() may also wait, which delays the handshake. For example, a new OSD waits here
  // until the MDS has assigned the OSD's id, because identity() must return that id.
  virtual Task<Result<void>> onHello(const Identity& peer) {
    (void)peer;
    co_return Result<void>{};
  }
  // Called only for a peer with a client key, at its hello and before each of its requests. If
  // screen() returns an error, that error is sent as the reply. An accepted hello closes the older
  // connection of the same peer, but a hello that screen() refuses does not.
  virtual Result<void> screen(const RpcPeer&, ScreenMemo&) { return {}; }
  // `request` and `peer` live until the task ends. The returned message or Error is sent as the
  // reply.
  virtual Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) = 0;
  // Called just before replies and pushes are written to a connected peer. If maySend() returns
  // false, these messages stay queued, in order, until RpcServer::resume().
  virtual bool maySend(const RpcPeer& /*peer*/) { return true; }
  virtual void onConnected(RpcPeer& peer) { (void)peer; }
  // Called when the connection is gone. Some of its requests may still be running, and their
  // replies will be dropped. The same peer cannot complete a new handshake until these requests
  // have ended. So if one of these requests is waiting for another peer, the handler should end
  // that request at once.
  virtual void onClosing(RpcPeer& peer) { (void)peer; }
  virtual void onDisconnected(RpcPeer& peer) { (void)peer; }  // last call for this peer
};

class RpcServer {
 public:
  RpcServer(Env& env, RpcHandler& handler, RpcLimits limits = {});
  ~RpcServer();
  // Starts listening and returns. The server then runs in the background until close(). Fails with
  // the error of Network::listen(), or with kInvalid if this process has a client key.
  // Each further call adds an address.
  Result<void> start(Endpoint at);
  [[nodiscard]] uint16_t port() const;  // of the first address
  // Call when RpcHandler::maySend() may have become true.
  void resume();
  // Disconnects each peer for which `matches` returns true. Skips peers that are still in their
  // handshake.
  void disconnectIf(const std::function<bool(const Identity&)>& matches);
  // Stops accepting, closes every connection, and waits until the running handlers have ended.
  Task<void> close();

 private:
  struct Conn;
  Task<void> acceptLoop(Listener& listener);
  Task<void> serve(std::unique_ptr<Stream> stream);
  Task<void> writeLoop(std::shared_ptr<Conn> conn);
  Task<void> handleOne(std::shared_ptr<Conn> conn, InMessage request);
  // Answers `hello`. Returns false if the handshake is not complete yet: the peer was asked to
  // prove the cluster key, and will send another hello.
  Task<Result<bool>> welcome(std::shared_ptr<Conn> conn, const InMessage& hello);
  Result<bool> checkKey(Conn& conn, const InMessage& hello, const Identity& peer);
  void count(const Conn& conn, int change) const;
  // `received`: bytes already read from the stream.
  Task<void> openTls(Conn& conn, Bytes received);

  Env& env_;
  RpcHandler& handler_;
  RpcLimits limits_;
  std::list<std::unique_ptr<Listener>> listeners_;
  Lobby lobby_;
  std::list<std::shared_ptr<Conn>> conns_;
  bool closed_ = false;
  bool holding_ = false;  // true if messages wait for resume()
  TaskScope scope_;
};

}  // namespace cairn
