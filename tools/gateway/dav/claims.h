// A request *claims* the paths that it changes. Between that request's checks and its change, no
// other request of this gateway can change or lock those paths. One reactor thread.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/reactor/sync.h"

namespace cairn::dav {

class Claims {
 public:
  // Releases the paths when it is destroyed. It must not outlive the Claims.
  using Guard = std::shared_ptr<void>;
  explicit Claims(Reactor& reactor) : reactor_(reactor) {}

  // Waits for all earlier claims at, above or below `paths`. Requires: the caller has no claim.
  Task<Guard> take(std::vector<std::string> paths);
  // Like take(), but leaves the paths below `path` free. For example, rclone sends MKCOL for an
  // existing directory before each upload; that must not wait for a long COPY in the directory.
  Task<Guard> takeShallow(const std::string& path) { return take({shallow(path)}); }
  static std::string shallow(const std::string& path) { return path + "/."; }  // for take()

 private:
  struct Claim {
    std::vector<std::string> paths;
    std::shared_ptr<Event> released;
  };
  Reactor& reactor_;
  std::list<Claim> claims_;  // held and waiting
};

}  // namespace cairn::dav
