// The secret key of a cluster, and how both ends of a connection prove that they have it. The
// messages are in PROTOCOL.md. One object a process, on the reactor's thread; it outlives every
// RpcClient and RpcServer of its Env.
//
// A key file is text: a line "cairn1:" and 64 hexadecimal digits for each of one or two keys. Lines
// that begin with "#" are comments. With two keys a peer may prove either, so that a key can be
// replaced machine by machine. The file is read again when it has changed.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/net/tls_stream.h"
#include "common/wire/rpc.h"

namespace cairn {

inline constexpr size_t kSecretBytes = 32;
using Secret = std::array<uint8_t, kSecretBytes>;

// The fields that the proofs of one connection cover.
struct Handshake {
  Identity client, server;
  Secret clientRandom{}, serverRandom{};
  std::string reached;    // HOST:PORT of the server, as the client has reached it
  bool required = false;  // the server refuses peers that prove no key
  // The client is or may be on another machine, and must reconnect with TLS.
  bool encrypt = false;
};

class ClusterKeys {
 public:
  struct Options {
    std::string file;                  // empty: the file that a server names is used
    bool required = true;              // with `file`: peers without a key are refused
    std::string machine;               // names this machine and its network namespace
    std::function<uint64_t()> random;  // must be unpredictable: the system's source
  };
  enum class Side : uint8_t { kClient, kServer };
  // Served connections, for `cairn status`.
  struct Connections {
    uint32_t open = 0, proven = 0, encrypted = 0;  // without a key, with it, and also inside TLS
  };

  explicit ClusterKeys(Options options) : options_(std::move(options)) {}
  // For a real process: `random` is the system's, `machine` this one.
  static Options ofProcess(std::string file, bool required = true);

  // Reads Options::file, if there is one. The error names the file, the reason and the way out.
  Result<void> load();
  // Reads the file that a server has named, unless a key is known. The file must belong to root or
  // to this process's user.
  Result<void> adopt(const std::string& file);

  [[nodiscard]] bool known();
  // Peers that prove no key are refused.
  [[nodiscard]] bool required();
  // A server has proved the key. If it refuses peers without one, so does this process from now on.
  void met(bool required) {
    met_ = true;
    demanded_ |= required;
  }
  // True if a server has proved the key before. A server without a proof has then taken the place
  // of the right one, which may come back.
  [[nodiscard]] bool hasMet() const { return met_; }
  [[nodiscard]] const std::string& file() const { return file_; }

  [[nodiscard]] Secret random() const;
  // One proof for each key, one after the other.
  [[nodiscard]] std::vector<uint8_t> prove(Side side, const Handshake& handshake);
  // If one of `proofs` matches one of the keys, returns that key's TLS secret.
  [[nodiscard]] std::optional<TlsSecret> accepts(Side side, const Handshake& handshake,
                                                 Bytes proofs);
  // The TLS secret of each key.
  [[nodiscard]] std::vector<TlsSecret> tlsSecrets() const;

  Connections connections;

 private:
  // The key file's attributes when it was read, to detect changes.
  struct Version {
    uint64_t inode = 0, size = 0;
    int64_t changedNs = 0;
    bool operator==(const Version&) const = default;
  };
  Result<void> read(const std::string& file, bool namedByServer);
  void refresh();

  Options options_;
  std::string file_;  // the file that was read
  Version version_;
  std::vector<Secret> keys_;
  bool met_ = false, demanded_ = false;
};

// True if both ends of a connection have one address or the loopback interface is between them.
bool onOneMachine(const std::string& local, const std::string& peer);

// Writes a new key into `file`, which must not exist. The file is readable by its owner, and by the
// group `cairn` if this process may give it to that group.
Result<void> makeKeyFile(const std::string& file);

}  // namespace cairn
