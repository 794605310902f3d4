#include "common/audit/seal.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <algorithm>
#include <memory>

#include "common/base/assert.h"
#include "common/base/codec.h"

namespace cairn::audit {
namespace {

constexpr size_t kSignedBytes = Seal::kBytes - sizeof(Seal::signature);

using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using SignContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

Key privateKey(const Digest& secret) {
  Key key(EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, secret.data(), secret.size()),
          EVP_PKEY_free);
  CAIRN_ASSERT(key != nullptr, "OpenSSL has Ed25519");
  return key;
}

const uint8_t* unsignedOf(const std::string& bytes) {
  return reinterpret_cast<const uint8_t*>(bytes.data());
}

}  // namespace

Digest publicKeyOf(const Digest& secret) {
  Digest key{};
  size_t size = key.size();
  EVP_PKEY_get_raw_public_key(privateKey(secret).get(), key.data(), &size);
  return key;
}

Digest nextSecret(const Digest& secret) {
  return chain(secret, "cairn audit key");
}

void Seal::sign(const Digest& secret) {
  key = publicKeyOf(secret);
  nextKey = publicKeyOf(nextSecret(secret));
  const Key signer = privateKey(secret);
  const SignContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  size_t size = signature.size();
  const bool done =
      EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, signer.get()) == 1 &&
      EVP_DigestSign(context.get(), signature.data(), &size, unsignedOf(encode()), kSignedBytes) ==
          1;
  CAIRN_ASSERT(done, "OpenSSL signs with Ed25519");
}

bool Seal::signatureHolds() const {
  const Key signer(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, key.data(), key.size()),
                   EVP_PKEY_free);
  const SignContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const bool holds =
      EVP_DigestVerifyInit(context.get(), nullptr, nullptr, nullptr, signer.get()) == 1 &&
      EVP_DigestVerify(context.get(), signature.data(), signature.size(), unsignedOf(encode()),
                       kSignedBytes) == 1;
  ERR_clear_error();  // TLS connections of this thread read the same queue
  return holds;
}

std::string Seal::name() const {
  return std::to_string(number) + ":" + hexOf(sha256(encode()));
}

std::string Seal::encode() const {
  codec::Encoder out;
  out.fixed64(cluster.hi).fixed64(cluster.lo).fixed64(first).fixed64(number);
  std::string bytes = out.fixed64(static_cast<uint64_t>(timeUs)).take();
  for (const Digest* digest : {&head, &previous, &key, &nextKey}) bytes += rawOf(*digest);
  return bytes.append(signature.begin(), signature.end());
}

std::optional<Seal> Seal::decode(std::string_view bytes) {
  if (bytes.size() != kBytes) return std::nullopt;
  codec::Decoder in(bytes);
  Seal seal;
  seal.cluster = {in.fixed64(), in.fixed64()};
  seal.first = in.fixed64();
  seal.number = in.fixed64();
  seal.timeUs = static_cast<int64_t>(in.fixed64());
  bytes = in.rest();
  for (Digest* digest : {&seal.head, &seal.previous, &seal.key, &seal.nextKey}) {
    *digest = digestIn(bytes);
    bytes.remove_prefix(digest->size());
  }
  std::ranges::copy(bytes, seal.signature.begin());
  return seal;
}

}  // namespace cairn::audit
