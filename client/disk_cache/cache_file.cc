#include "client/disk_cache/cache_file.h"

#include <algorithm>
#include <cstring>

#include "client/disk_cache/summary.h"
#include "common/crypto/disk_keys.h"
#include "common/disk/encrypted_file.h"
#include "common/logging/log.h"

namespace cairn::client::disk_cache {

namespace {

using OwnedFile = std::unique_ptr<cairn::File>;

// A file's size shows whether it is encrypted, so damaged contents cannot make an encrypted file
// look plain.
bool hasKeyBlock(const cairn::File& file) {
  return file.size() % kSegmentBytes == kBlockSize;
}

OwnedFile withCipher(Env& env, OwnedFile file, const Secret& secret) {
  return std::make_unique<EncryptedFile>(std::move(file), env.buffers, BlockCipher(secret, "cache"),
                                         EncryptedFile::Margins{.hiddenTailBytes = kBlockSize});
}

Task<Result<Secret>> readSecret(Env& env, cairn::File& file, const DiskKeys& keys) {
  const Buffer block = env.buffers.get(kBlockSize);
  CO_TRY(co_await file.read(block, file.size() - kBlockSize));
  const auto header = KeyHeader::decode({reinterpret_cast<const char*>(block.data()), kBlockSize});
  if (!header) co_return fail(Errc::kCorrupt, "its key header is damaged");
  if (!keys.isCurrent(*header)) co_return fail(Errc::kInvalid, "it was made with another key");
  co_return DiskKeys::unwrap(&keys, *header, "the cache file");
}

// A removed file stays readable in the free space of the disk, so this function overwrites it.
// Parts that hold only zeros are skipped, because most of a cache may be unused.
Task<Result<void>> wipe(Env& env, cairn::File& file, uint64_t from, size_t stepBytes) {
  const Buffer zeros = env.buffers.zeroed(stepBytes), found = env.buffers.get(stepBytes);
  for (uint64_t at = from; at < file.size(); at += stepBytes) {
    const auto readable = co_await file.read(found, at);
    if (readable && std::memcmp(found.data(), zeros.data(), stepBytes) == 0) continue;
    std::vector<Buffer> parts{zeros};
    CO_TRY(co_await file.write(std::move(parts), at, false));
  }
  co_return co_await file.sync();
}

Task<Result<void>> makeUnreadable(Env& env, cairn::File& file) {
  if (hasKeyBlock(file)) co_return co_await wipe(env, file, file.size() - kBlockSize, kBlockSize);
  if (file.size() % kSegmentBytes != 0) co_return Result<void>{};  // not a cache
  env.log.info("overwriting the plain disk cache", {{"bytes", file.size()}});
  co_return co_await wipe(env, file, 0, 4 * kMiB);
}

Task<Result<OwnedFile>> createEncrypted(Env& env, std::string path, uint64_t sizeBytes,
                                        const DiskKeys& keys) {
  auto file = co_await env.disk.open(path, {.createBytes = sizeBytes + kBlockSize});
  CO_TRY(file);
  const Secret secret = keys.newSecret();
  std::vector<Buffer> parts{env.buffers.zeroed(kBlockSize)};
  std::ranges::copy(keys.wrap(secret).encode(), parts[0].data());
  CO_TRY(co_await (*file)->write(std::move(parts), sizeBytes, true));
  co_return withCipher(env, std::move(*file), secret);
}

}  // namespace

Task<Result<OwnedFile>> openCacheFile(Env& env, std::string path, uint64_t sizeBytes,
                                      const DiskKeys* keys) {
  auto old = co_await env.disk.open(path, {});
  if (!old && old.error().code != Errc::kNotFound) co_return fail(old.error());
  if (old) {
    cairn::File& file = **old;
    // A forgotten option or an unreadable configuration must not turn the encryption off.
    if (keys == nullptr && hasKeyBlock(file))
      co_return fail(
          Errc::kInvalid,
          path + " is encrypted; set disk_cache_key, or remove this file to get a plain cache");
    if (keys == nullptr && file.size() == sizeBytes) co_return std::move(*old);
    if (keys != nullptr && file.size() == sizeBytes + kBlockSize) {
      const auto secret = co_await readSecret(env, file, *keys);
      if (secret) co_return withCipher(env, std::move(*old), *secret);
      env.log.info("emptying the disk cache", {{"reason", secret.error().message}});
    }
    if (keys != nullptr) CO_TRY(co_await makeUnreadable(env, file));
    old->reset();
    CO_TRY(co_await env.disk.remove(path));
  }
  if (keys != nullptr) co_return co_await createEncrypted(env, path, sizeBytes, *keys);
  co_return co_await env.disk.open(path, {.createBytes = sizeBytes});
}

}  // namespace cairn::client::disk_cache
