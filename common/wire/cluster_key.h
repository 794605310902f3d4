// The secret key of a cluster, and how both ends of a connection prove that they have the key (in
// short: they *prove the key*). The messages are in PROTOCOL.md. Each process has one ClusterKeys
// object, used on the reactor's thread. The object must outlive every RpcClient and RpcServer that
// uses it (through Env::keys).
//
// A key file is text and holds one or two keys. Each key is one line: "cairn1:" followed by 64
// hexadecimal digits. Lines that begin with "#" are comments. A UTF-8 byte order mark, and blanks
// or CR at the end of a line, are ignored. If the file has two keys, a peer needs only one of them.
// So an old and a new key can both be valid while the key is replaced, machine by machine. The file
// is read again when it has changed.
//
// In the file of a *client key* (cairn-keys(7)), each line is "cairnclient1:ROLE:ID:" followed by
// 64 digits. One such line is derived from each key in the cluster's key file.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/crypto/ciphers.h"
#include "common/net/tls_stream.h"
#include "common/wire/rpc.h"

namespace cairn {

// One end of a connection proves that it has the cluster's key by sending a *proof*: an HMAC over
// these fields, computed with the key.
struct Handshake {
  Identity client, server;
  Secret clientRandom{}, serverRandom{};
  std::string reached;    // HOST:PORT of the server, as seen by the client
  bool required = false;  // true if the server refuses peers that do not prove the key
  // True if the client must reconnect with TLS, because the two ends may be on different machines.
  bool encrypt = false;
};

class ClusterKeys {
 public:
  struct Options {
    // The path of the key file. If the path is empty, a client takes a path from the server's
    // handshake, and reads that file on its own machine (adopt()).
    std::string file;
    bool required = true;              // if true and `file` is set, refuse peers without a key
    std::string machine;               // identifies this machine and its network namespace
    std::function<uint64_t()> random;  // must be unpredictable, like systemRandom64()
  };
  enum class Side : uint8_t { kClient, kServer };
  // Counts of accepted connections, for `cairn status`:
  //   - `open`: the peer has not proved the key.
  //   - `proven`: the peer has proved the key, and the connection does not use TLS.
  //   - `encrypted`: the connection uses TLS.
  struct Connections {
    uint32_t open = 0, proven = 0, encrypted = 0;
  };

  explicit ClusterKeys(Options options) : options_(std::move(options)) {}
  // Options for a real process: uses the system's random source and this machine's identity.
  static Options ofProcess(std::string file, bool required = true);

  // Reads Options::file, if there is one. The error names the file, the reason and the remedy.
  Result<void> load();
  // Reads `file` on this machine. A server has sent this path in the handshake. Does nothing if a
  // key is already loaded. The file must belong to root or to this process's user.
  Result<void> adopt(const std::string& file);

  // Reads the key file again if it has changed. If that fails, the old keys stay valid, because the
  // file may be half written. The failure is logged once for each version of the file.
  void refresh(Log& log);
  // Why the latest refresh() kept the old keys; empty if the keys are those of the file.
  [[nodiscard]] const std::string& whyOutdated() const { return whyOutdated_; }

  // The id and role of this process's key. They never change once a key file was read, because each
  // session belongs to the key that opened it.
  [[nodiscard]] const Credential& own() const { return own_; }
  [[nodiscard]] bool known() const { return !keys_.empty(); }
  // True if this process accepts only peers that prove the key.
  [[nodiscard]] bool required();
  // Records that a server has proved the key. `required` is true if that server refuses peers
  // without a key. In that case this process refuses such peers too, from then on.
  void met(bool required) {
    met_ = true;
    demanded_ |= required;
  }
  // True once any server has proved the key. After that, a server that gives no proof counts as an
  // impostor. The client may still retry, because the real server may come back at the address that
  // the impostor uses.
  [[nodiscard]] bool hasMet() const { return met_; }
  [[nodiscard]] const std::string& file() const { return file_; }
  [[nodiscard]] bool namedByServer() const { return file_ != options_.file; }  // see adopt()

  [[nodiscard]] Secret random() const;
  // Returns the proofs that `side` sends: one for each loaded key, concatenated.
  // If the client uses a client key (`handshake.client.key`), the server first derives one secret
  // for that client from each loaded key. The server then computes its proofs with these secrets.
  [[nodiscard]] std::vector<uint8_t> prove(Side side, const Handshake& handshake);
  // Checks the `proofs` that `side` has sent. If a proof was made with one of the loaded keys,
  // returns that key's TLS secret.
  [[nodiscard]] std::optional<TlsSecret> accepts(Side side, const Handshake& handshake,
                                                 Bytes proofs);
  // The TLS secret of each key.
  [[nodiscard]] std::vector<TlsSecret> tlsSecrets() const;
  // A peer sends `name` in the TLS handshake to identify its key. If that key is a client key,
  // returns the key's id and role, and the key's TLS secret. Otherwise returns nullopt.
  [[nodiscard]] std::optional<std::pair<Credential, TlsSecret>> clientOf(
      const TlsSecret::Name& name) const;
  // The lines for the file of a client key. Requires: this process has the cluster's key.
  [[nodiscard]] std::string linesOf(const Credential& client) const;

  Connections connections;
  bool warnedOfNoKey = false;  // this process has logged that it connects without the key

 private:
  // The key file's attributes when it was read, to detect changes.
  struct Version {
    uint64_t inode = 0, size = 0;
    int64_t changedNs = 0;
    bool operator==(const Version&) const = default;
  };
  Result<void> read(const std::string& file, bool namedByServer);
  [[nodiscard]] std::vector<Secret> secretsOf(const Credential& key) const;

  Options options_;
  std::string file_;  // the file that was read
  Version version_;   // at the latest attempt to read it; zero if it was missing
  std::string whyOutdated_;
  Credential own_;
  std::vector<Secret> keys_;
  bool met_ = false, demanded_ = false;
};

// True if the servers refuse all changes by this process.
bool hasReadOnlyKey(const Env& env);
bool hasConfinedKey(const Env& env);
bool hasUserKey(const Env& env);

// True if both ends of a connection have the same host address, or if the peer's address is
// loopback.
bool onOneMachine(const std::string& local, const std::string& peer);

// Writes a new key into `file`, which must not exist. The file is readable by its owner. If this
// process runs as root and the group `cairn` exists, that group can read the file too.
Result<void> makeKeyFile(const std::string& file);

}  // namespace cairn
