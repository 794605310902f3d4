// The controller's side of one DH-HMAC-CHAP transaction (NVM Express Base Specification 2.0,
// section 8.13.5). Pure. It uses no Diffie-Hellman group: that guards weak secrets against an
// eavesdropper's guesses, and these secrets have at least 256 random bits.
#pragma once

#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/reactor/clock.h"
#include "tools/nbd/nvme/access.h"

namespace cairn::nbd::nvme {

class Authentication {
 public:
  // `random` must be unpredictable.
  Authentication(std::vector<Credential> credentials, std::string hostNqn, std::string subsystemNqn,
                 Random& random);

  // True if `message` is the first of a transaction.
  static bool begins(Bytes message);
  // Takes the host's next message.
  void take(Bytes message);
  // The message for the host. It is empty after the host's last message.
  [[nodiscard]] const std::string& answer() const { return answer_; }
  // True once the host has proved a secret.
  [[nodiscard]] bool passed() const { return step_ == Step::kPassed; }
  // Why the transaction has failed; empty if it has not.
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  enum class Step : uint8_t { kNew, kChallenged, kPassed, kFailed };
  void negotiate(Bytes message);
  void check(Bytes message);
  void refuse(uint8_t explanation, std::string why);
  [[nodiscard]] std::string start(uint8_t type, uint8_t id) const;
  [[nodiscard]] std::string proof(const Secret& secret, std::string_view challenge,
                                  uint32_t sequence, bool ofHost) const;

  const std::vector<Credential> credentials_;
  const std::string hostNqn_, subsystemNqn_;
  std::string challenge_;
  uint32_t sequence_;
  Step step_ = Step::kNew;
  uint16_t transaction_ = 0;
  uint8_t hash_ = 0;
  std::string answer_, failure_;
};

}  // namespace cairn::nbd::nvme
