// Hadoop knows owners and groups by name, and Cairn by number. The names are those of the gateway's
// machine. If that machine has no name for a uid, the name of a gateway account with that uid is
// used. An id that still has no name is written as a number.
// One reactor thread.
#pragma once

#include "tools/gateway/share/users.h"

namespace cairn::hdfs {

class Owners {
 public:
  enum Kind : uint8_t { kUser, kGroup };
  // The references must outlive the object.
  Owners(Reactor& reactor, share::Users& users) : reactor_(reactor), users_(users) {}

  Task<std::string> nameOf(Kind kind, uint32_t id);  // cached for up to a minute
  Task<share::Outcome<uint32_t>> idOf(Kind kind, std::string name);

 private:
  Reactor& reactor_;
  share::Users& users_;
  std::map<std::pair<Kind, uint32_t>, std::string> names_;
  TimePoint namesExpire_{};
};

}  // namespace cairn::hdfs
