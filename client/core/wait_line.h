// Coroutines that wait in order of arrival. Unlike the waiter of a Semaphore, each can leave the
// line at any time. One reactor thread; the line outlives its places.
#pragma once

#include <list>

#include "common/reactor/pulse.h"

namespace cairn::client {

class WaitLine {
 public:
  // A coroutine is in the line while its Place exists.
  class Place {
   public:
    Place(Reactor& reactor, WaitLine& line)
        : line_(line), woken_(reactor), at_(line.places_.insert(line.places_.end(), this)) {}
    ~Place() {
      const bool wasFirst = first();
      line_.places_.erase(at_);
      if (wasFirst) line_.wakeFirst();
    }
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;

    [[nodiscard]] bool first() const { return at_ == line_.places_.begin(); }
    // Ends when this place becomes the first, when it is woken, or after `longest`.
    Task<bool> wait(Duration longest) { return woken_.event().waitFor(longest); }

   private:
    friend class WaitLine;
    WaitLine& line_;
    Pulse woken_;
    const std::list<Place*>::iterator at_;
  };

  [[nodiscard]] bool empty() const { return places_.empty(); }
  void wakeFirst() {
    if (!empty()) places_.front()->woken_.fire();
  }
  void wakeAll() {
    for (Place* place : places_) place->woken_.fire();
  }

 private:
  std::list<Place*> places_;
};

}  // namespace cairn::client
