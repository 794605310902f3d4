// The *lobby* holds those connections of a server on which the peer has not yet proved its
// identity. If the server needs room, the lobby chooses a connection to close. The lobby finds the
// host with the most connections, and chooses that host's oldest connection. So a host that opens
// many silent connections loses its own connections first. One reactor thread.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <string>

#include "common/base/units.h"

namespace cairn {

class Lobby {
 public:
  // One connection, which may enter and leave many times. The lobby must outlive it.
  class Guest {
   public:
    // `peer` is HOST:PORT. `close` must make the connection end, but not destroy this object.
    Guest(Lobby& lobby, const std::string& peer, std::function<void()> close);
    ~Guest() { leave(); }
    Guest(const Guest&) = delete;
    Guest& operator=(const Guest&) = delete;

    // Repeating either call has no effect.
    void enter(TimePoint now);
    void leave();

   private:
    friend class Lobby;
    Lobby& lobby_;
    const std::string host_;
    const std::function<void()> close_;
    bool inside_ = false;
    TimePoint since_;
    std::list<Guest*>::iterator at_;
  };

  [[nodiscard]] size_t size() const { return size_; }
  // Closes one connection that entered at `enteredBy` or earlier. Returns false if there is none.
  bool evictOne(TimePoint enteredBy);

 private:
  std::map<std::string, std::list<Guest*>> hosts_;  // oldest first; no list is empty
  size_t size_ = 0;
};

}  // namespace cairn
