// The wording of a notification. Pure.
#pragma once

#include "tools/cairn/notify/tracker.h"

namespace cairn::tools::notify {

struct Message {
  std::string cluster, health;
  News news;
  bool test = false;

  [[nodiscard]] std::string subject() const;
  // The subject, and then the alerts. It stays short even if hundreds of OSDs are down.
  [[nodiscard]] std::string text() const;
  // One line, with every alert.
  [[nodiscard]] std::string json() const;
};

}  // namespace cairn::tools::notify
