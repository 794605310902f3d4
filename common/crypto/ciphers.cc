#include "common/crypto/ciphers.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <bit>
#include <climits>
#include <cstring>
#include <string>

#include "common/base/assert.h"
#include "common/base/units.h"

namespace cairn {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr size_t kAesBytes = 16;
enum CipherWay : int { kKeepWay = -1, kDecrypting = 0, kEncrypting = 1 };

CipherContext startCipher(const EVP_CIPHER* cipher, CipherWay way, const void* key,
                          const void* iv = nullptr) {
  CipherContext context(EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
  const bool started =
      context && EVP_CipherInit_ex2(context.get(), cipher, static_cast<const uint8_t*>(key),
                                    static_cast<const uint8_t*>(iv), way, nullptr) == 1;
  CAIRN_ASSERT(started, "OpenSSL has AES-256");
  return context;
}

bool tryCipher(const CipherContext& context, const void* in, size_t bytes, void* out) {
  int made = 0;
  return bytes <= INT_MAX &&
         EVP_CipherUpdate(context.get(), static_cast<uint8_t*>(out), &made,
                          static_cast<const uint8_t*>(in), static_cast<int>(bytes)) == 1 &&
         (made > 0 || bytes == 0);
}

void runCipher(const CipherContext& context, const void* in, size_t bytes, void* out) {
  const bool done = tryCipher(context, in, bytes, out);
  CAIRN_ASSERT(done, "a cipher without authentication accepts all bytes");
}

CipherContext startXts(const Secret& secret, std::string_view name, CipherWay way) {
  const Secret keys[] = {hmac(secret, "cairn xts data " + std::string(name)),
                         hmac(secret, "cairn xts tweak " + std::string(name))};
  return startCipher(EVP_aes_256_xts(), way, keys);
}

void runXts(const CipherContext& context, uint64_t block, const uint8_t* in, uint8_t* out) {
  const uint64_t tweak[] = {block, 0};
  const int set = EVP_CipherInit_ex2(context.get(), nullptr, nullptr,
                                     reinterpret_cast<const uint8_t*>(tweak), kKeepWay, nullptr);
  CAIRN_ASSERT(set == 1, "XTS takes any tweak");
  runCipher(context, in, kBlockSize, out);
}

}  // namespace

Secret hmac(const Secret& key, std::string_view text) {
  Secret out;
  unsigned size = out.size();
  const auto* done =
      ::HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const uint8_t*>(text.data()), text.size(), out.data(), &size);
  CAIRN_ASSERT(done != nullptr && size == out.size(), "SHA-256 is there and gives 32 bytes");
  return out;
}

WrappedSecret wrapSecret(const Secret& key, const Secret& secret) {
  WrappedSecret wrapped;
  runCipher(startCipher(EVP_aes_256_wrap(), kEncrypting, key.data()), secret.data(), secret.size(),
            wrapped.data());
  return wrapped;
}

std::optional<Secret> unwrapSecret(const Secret& key, const WrappedSecret& wrapped) {
  Secret secret;
  if (tryCipher(startCipher(EVP_aes_256_wrap(), kDecrypting, key.data()), wrapped.data(),
                wrapped.size(), secret.data()))
    return secret;
  ERR_clear_error();
  return std::nullopt;
}

StreamCipher::StreamCipher(const Secret& secret) : key_(hmac(secret, "cairn ctr")) {}

void StreamCipher::apply(uint64_t offset, std::string_view in, char* out) const {
  // EVP_aes_256_ctr() would be looked up by name, under a lock, in each call.
  static const EVP_CIPHER* const kCtr = EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr);
  if (in.empty()) return;
  const uint64_t counter[] = {0, std::byteswap(offset / kAesBytes)};
  const CipherContext context = startCipher(kCtr, kEncrypting, key_.data(), counter);
  uint8_t skipped[kAesBytes] = {};
  runCipher(context, skipped, offset % kAesBytes, skipped);
  runCipher(context, in.data(), in.size(), out);
}

BlockCipher::BlockCipher(const Secret& secret, std::string_view name)
    : encrypting_(startXts(secret, name, kEncrypting)),
      decrypting_(startXts(secret, name, kDecrypting)) {}

void BlockCipher::encrypt(uint64_t block, Bytes in, uint8_t* out) {
  CAIRN_ASSERT(in.size() % kBlockSize == 0, "whole blocks are encrypted");
  for (size_t at = 0; at < in.size(); at += kBlockSize)
    runXts(encrypting_, block++, in.data() + at, out + at);
}

void BlockCipher::decrypt(uint64_t block, MutBytes bytes) {
  CAIRN_ASSERT(bytes.size() % kBlockSize == 0, "whole blocks are decrypted");
  for (size_t at = 0; at < bytes.size(); at += kBlockSize, ++block) {
    uint8_t* data = bytes.data() + at;
    if (data[0] != 0 || std::memcmp(data, data + 1, kBlockSize - 1) != 0)
      runXts(decrypting_, block, data, data);
  }
}

}  // namespace cairn
