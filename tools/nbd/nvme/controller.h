// The state that the connections of one host share: registers, features and pending events. It
// answers the commands of the admin queue, and none of them waits. A *discovery* controller names
// the subsystem, but has no disk. One reactor thread. The references must outlive the controller.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/base/env.h"
#include "tools/nbd/nvme/pages.h"
#include "tools/nbd/nvme/protocol.h"

namespace cairn::nbd::nvme {

class Controller {
 public:
  // From the Connect command of the admin queue.
  struct Origin {
    uint16_t id = 0;
    bool discovery = false;
    std::string hostNqn, hostId;
    Endpoint reached;
    bool tls = false;
    uint32_t keepAliveMs = 0;  // 0: no limit
  };
  Controller(Env& env, const Namespace& disk, Origin origin);

  [[nodiscard]] const Origin& origin() const { return origin_; }
  // Returns nullopt for a request of events, which nextEvent() answers.
  std::optional<Answer> answer(const Command& command);
  struct Notice {
    uint16_t commandId;
    Answer answer;
  };
  // Tells once that the disk's size has changed, if the host has asked for that.
  std::optional<Notice> nextEvent();

  // True from the host's enabling of the controller until its reset or shutdown.
  [[nodiscard]] bool ready() const { return enabled_ && !stopped_; }
  // A controller stays stopped, so no command from before a reset can meet one from after it.
  [[nodiscard]] bool stopped() const { return stopped_; }
  void stop() { stopped_ = true; }

  void heard() { lastHeard_ = env_.reactor.now(); }
  // True if the host's keep-alive time has passed without a command.
  [[nodiscard]] bool silent() const;

  // Set once the host has proved who it is, and its earlier controllers have ended.
  std::shared_ptr<client::Handle> reader;

 private:
  Answer getProperty(const Command& command) const;
  Answer setProperty(const Command& command);
  Answer identify(const Command& command) const;
  Answer getLog(const Command& command);
  Answer feature(const Command& command);

  Env& env_;
  const Namespace& disk_;
  Origin origin_;
  TimePoint lastHeard_;
  uint32_t configuration_ = 0;  // the register CC
  bool enabled_ = false, stopped_ = false;
  uint32_t wantedEvents_ = 0;
  std::optional<uint16_t> eventRequest_;  // a command's id
  uint64_t toldSizeBytes_;
  bool resized_ = false;  // since the host read the log of changed namespaces
};

// An answer with the `length` bytes at the start of `page`, and zeros beyond the page's end.
Answer withData(BufferPool& buffers, const Command& command, std::string_view page,
                uint64_t length);

}  // namespace cairn::nbd::nvme
