#include "tools/nbd/nvme/authentication.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>

#include "tools/nbd/nvme/protocol.h"

namespace cairn::nbd::nvme {

namespace {

// A message begins with its type, its id, two reserved bytes and the transaction's number.
enum MessageType : uint8_t { kCommonMessage = 0, kChapMessage = 1 };
enum MessageId : uint8_t {
  kNegotiate = 0,
  kChallenge = 1,
  kChapReply = 2,
  kSuccess = 3,
  kHostSuccess = 4,
  kFailure = 0xf1,
};
enum Explanation : uint8_t {
  kNotProved = 1,
  kUnusableProtocol = 2,
  kNoSecureChannel = 3,
  kUnusableHash = 4,
  kUnusableGroup = 5,
  kWrongPayload = 6,
  kWrongMessage = 7,
};

// A protocol that the host offers.
struct Offer {
  uint8_t protocol, reserved, hashCount, groupCount;
  uint8_t hashes[30], groups[30];
};
static_assert(sizeof(Offer) == 64);
constexpr uint8_t kChapProtocol = 1, kNoGroup = 0;
constexpr size_t kOffersAt = 8, kProofAt = 16;

bool is(Bytes message, MessageType type, MessageId id) {
  return message.size() >= 8 && message[0] == type && message[1] == id;
}

}  // namespace

Authentication::Authentication(std::vector<Credential> credentials, std::string hostNqn,
                               std::string subsystemNqn, Random& random)
    : credentials_(std::move(credentials)),
      hostNqn_(std::move(hostNqn)),
      subsystemNqn_(std::move(subsystemNqn)),
      sequence_(static_cast<uint32_t>(random.next()) | 1) {  // 0 is not a sequence number
  while (challenge_.size() < EVP_MAX_MD_SIZE) challenge_ += bytesOf(random.next());
}

bool Authentication::begins(Bytes message) {
  return is(message, kCommonMessage, kNegotiate);
}

void Authentication::take(Bytes message) {
  answer_.clear();
  if (step_ == Step::kNew && begins(message)) return negotiate(message);
  const bool ours = message.size() >= 8 && load<uint16_t>(message, 4) == transaction_;
  if (ours && step_ == Step::kChallenged && is(message, kChapMessage, kChapReply))
    return check(message);
  if (ours && step_ == Step::kPassed && is(message, kChapMessage, kHostSuccess)) return;
  refuse(kWrongMessage, step_ == Step::kPassed
                            ? "the host has not accepted the controller's secret"
                            : "the host has ended the authentication, or sent a wrong message");
}

void Authentication::negotiate(Bytes message) {
  transaction_ = load<uint16_t>(message, 4);
  if (message[6] != 0)
    return refuse(
        kNoSecureChannel,
        "the host wants a key for TLS from its secret (--concat); give it --tls-key instead");
  const size_t end = kOffersAt + message[7] * sizeof(Offer);
  if (end > message.size()) return refuse(kWrongPayload, "the host's offer is incomplete");
  for (size_t at = kOffersAt; at < end; at += sizeof(Offer)) {
    const auto offer = load<Offer>(message, at);
    if (offer.protocol != kChapProtocol) continue;
    const auto hashes = Bytes(offer.hashes).first(std::min<size_t>(offer.hashCount, 30));
    const auto groups = Bytes(offer.groups).first(std::min<size_t>(offer.groupCount, 30));
    const auto known = std::ranges::find_if(hashes, hashBytes);
    if (known == hashes.end()) return refuse(kUnusableHash, "the host offers no SHA-2 hash");
    if (!std::ranges::contains(groups, kNoGroup))
      return refuse(kUnusableGroup, "the host requires a Diffie-Hellman group; allow it none");
    hash_ = *known;
    challenge_.resize(hashBytes(hash_));
    const uint8_t fields[6] = {static_cast<uint8_t>(challenge_.size()), 0, hash_, kNoGroup};
    answer_ = start(kChapMessage, kChallenge) + bytesOf(fields) + bytesOf(sequence_) + challenge_;
    step_ = Step::kChallenged;
    return;
  }
  refuse(kUnusableProtocol, "the host does not offer DH-HMAC-CHAP");
}

void Authentication::check(Bytes message) {
  const size_t length = challenge_.size();
  if (message.size() < kProofAt + 2 * length || message[6] != length)
    return refuse(kWrongPayload, "the host's proof is incomplete");
  const auto matching = std::ranges::find_if(credentials_, [&](const Credential& c) {
    return CRYPTO_memcmp(proof(c.host, challenge_, sequence_, true).data(), &message[kProofAt],
                         length) == 0;
  });
  if (matching == credentials_.end())
    return refuse(kNotProved, "the host's secret is not in the file of secrets");
  const bool mutual = message[8] != 0;
  if (mutual && !matching->controller)
    return refuse(kNotProved,
                  "the host wants a secret of the controller; add it to the line of the host's");
  const uint8_t fields[10] = {static_cast<uint8_t>(length), 0, mutual};
  answer_ = start(kChapMessage, kSuccess) + bytesOf(fields);
  if (mutual) {
    const std::string_view challenge(reinterpret_cast<const char*>(&message[kProofAt + length]),
                                     length);
    answer_ += proof(*matching->controller, challenge, load<uint32_t>(message, 12), false);
  }
  step_ = Step::kPassed;
}

void Authentication::refuse(uint8_t explanation, std::string why) {
  const uint8_t reason[2] = {1, explanation};
  answer_ = start(kCommonMessage, kFailure) + bytesOf(reason);
  failure_ = std::move(why);
  step_ = Step::kFailed;
}

std::string Authentication::start(uint8_t type, uint8_t id) const {
  const uint8_t kind[4] = {type, id};
  return bytesOf(kind) + bytesOf(transaction_);
}

std::string Authentication::proof(const Secret& secret, std::string_view challenge,
                                  uint32_t sequence, bool ofHost) const {
  const std::string& prover = ofHost ? hostNqn_ : subsystemNqn_;
  const std::string& verifier = ofHost ? subsystemNqn_ : hostNqn_;
  const std::string key =
      secret.hash == 0 ? secret.key : hmacOf(secret.hash, secret.key, prover + "NVMe-over-Fabrics");
  return hmacOf(hash_, key,
                std::string(challenge) + bytesOf(sequence) + bytesOf(transaction_) + '\0' +
                    (ofHost ? "HostHost" : "Controller") + prover + '\0' + verifier);
}

}  // namespace cairn::nbd::nvme
