#include "tools/nbd/listen.h"

#include <arpa/inet.h>
#include <grp.h>
#include <netinet/in.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "common/base/text.h"
#include "common/net/socket_address.h"

namespace cairn::nbd {

namespace {

constexpr int kBacklog = 128;
constexpr int kFirstPassed = 3;  // sd_listen_fds(3)

bool wasPassedSocket() {
  const char *pid = std::getenv("LISTEN_PID"), *count = std::getenv("LISTEN_FDS");
  return pid != nullptr && count != nullptr && std::atoi(pid) == ::getpid() &&
         std::atoi(count) >= 1;
}

bool isLoopback(const Endpoint& at) {
  SocketAddress a;
  if (at.host == "localhost") return true;
  if (!literalAddress(at, a)) return false;
  if (a.family() == AF_INET6)
    return IN6_IS_ADDR_LOOPBACK(&reinterpret_cast<const sockaddr_in6*>(a.get())->sin6_addr);
  const uint32_t ip = ntohl(reinterpret_cast<const sockaddr_in*>(a.get())->sin_addr.s_addr);
  return ip >> 24 == IN_LOOPBACKNET;
}

std::optional<Endpoint> tcpAddressOf(int fd) {
  SocketAddress a;
  a.length = sizeof a.storage;
  if (::getsockname(fd, a.get(), &a.length) != 0 || a.endpoint().host.empty()) return std::nullopt;
  return a.endpoint();
}

// The socket of an earlier run is replaced, but no other file.
Result<void> checkReplaceable(const std::string& path) {
  if (struct stat st{}; ::lstat(path.c_str(), &st) != 0 || S_ISSOCK(st.st_mode)) return {};
  return fail(
      Errc::kExists,
      quotedName(path) + ": exists and is not a socket; choose another path for the socket");
}

Result<int> listenUnix(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path)
    return fail(Errc::kNameTooLong, quotedName(path) + ": the path of a Unix socket has at most " +
                                        std::to_string(sizeof address.sun_path - 1) +
                                        " bytes; choose a shorter one with nbd.socket");
  std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return fail(errnoError(errno, "socket"));
  ::unlink(path.c_str());
  if (::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::chmod(path.c_str(), 0600) != 0 || ::listen(fd, kBacklog) != 0) {
    const int err = errno;
    ::close(fd);
    return fail(errnoError(err, quotedName(path)));
  }
  return fd;
}

Result<void> openToGroup(const std::string& socket, const std::string& name) {
  const std::string setting = "nbd.socket_group = " + name;
  const group* found = ::getgrnam(name.c_str());
  if (found == nullptr)
    return fail(Errc::kInvalid, setting + ": there is no such group; getent group lists them");
  if (::lchown(socket.c_str(), static_cast<uid_t>(-1), found->gr_gid) != 0)
    return fail(Errc::kInvalid,
                errnoError(errno, setting).message + "; run as root, or as a member of that group");
  if (::chmod(socket.c_str(), 0660) != 0) return fail(errnoError(errno, quotedName(socket)));
  return {};
}

}  // namespace

Result<std::unique_ptr<Door>> Door::open(UringNetwork& network, const Config& config,
                                         const std::string& unguarded) {
  std::unique_ptr<Door> door(new Door);
  const std::string &path = config.text("nbd.socket"), &listen = config.text("nbd.listen");
  if (wasPassedSocket()) {
    door->name_ = path.empty() ? "a socket of the service manager" : "unix:" + path;
    door->address_ = tcpAddressOf(kFirstPassed);
    door->listener_ = network.adopt(kFirstPassed, door->name_);
  } else if (!listen.empty()) {
    auto at = parseEndpoint(listen);
    TRY(at);
    if (!unguarded.empty() && !isLoopback(*at))
      return fail(Errc::kInvalid, "nbd.listen = " + listen +
                                      ": other machines reach this address, and " + unguarded +
                                      ", or choose 127.0.0.1:PORT");
    auto listener = network.listen(*at);
    TRY(listener);
    door->listener_ = std::move(*listener);
    door->address_ = Endpoint{at->host, door->listener_->port()};
    door->name_ = door->address_->text();
  } else {
    TRY(config.require("nbd.socket"));
    const std::string hidden = path + ".new";
    TRY(checkReplaceable(path));
    TRY(checkReplaceable(hidden));
    auto fd = listenUnix(hidden);
    TRY(fd);
    door->hidden_ = hidden;
    door->path_ = path;
    door->name_ = "unix:" + path;
    door->listener_ = network.adopt(*fd, door->name_);
    if (const std::string& group = config.text("nbd.socket_group"); !group.empty())
      TRY(openToGroup(hidden, group));
  }
  return door;
}

bool Door::reachable() const {
  return address_ && !isLoopback(*address_);
}

Result<void> Door::show() {
  if (hidden_.empty()) return {};
  if (::rename(hidden_.c_str(), path_.c_str()) != 0)
    return fail(errnoError(errno, quotedName(path_)));
  hidden_.clear();
  return {};
}

Door::~Door() {
  if (!hidden_.empty()) ::unlink(hidden_.c_str());
}

}  // namespace cairn::nbd
