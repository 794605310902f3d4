#include "mds/log/log_file.h"

#include <algorithm>
#include <cstring>

#include "common/audit/files.h"
#include "common/crypto/disk_keys.h"
#include "common/disk/encrypted_file.h"
#include "common/kv/level_iterator.h"
#include "common/wal/ring_format.h"
#include "leveldb/env.h"

namespace cairn::mds {
namespace {

constexpr uint64_t kKeyCopies = 2;

uint64_t keyOffset(const File& stored, uint64_t copy) {
  return roundDown(stored.size(), kBlockSize) - (kKeyCopies - copy) * kBlockSize;
}

Task<Result<KeyHeader>> readKeyCopy(Env& env, File& stored, uint64_t copy) {
  if (stored.size() < kKeyCopies * kBlockSize) co_return fail(Errc::kNotFound);
  const Buffer block = env.buffers.get(kBlockSize);
  CO_TRY(co_await stored.read(block, keyOffset(stored, copy)));
  co_return KeyHeader::decode({reinterpret_cast<const char*>(block.data()), block.size()});
}

Task<Result<void>> writeKeyCopy(Env& env, File& stored, uint64_t copy, const Secret& secret) {
  std::vector<Buffer> parts(1, env.buffers.zeroed(kBlockSize));
  std::ranges::copy(env.diskKeys->wrap(secret).encode(), parts[0].data());
  return stored.write(std::move(parts), keyOffset(stored, copy), true);
}

std::unique_ptr<File> unlockedLog(Env& env, std::unique_ptr<File> stored, const Secret& secret) {
  return std::make_unique<EncryptedFile>(
      std::move(stored), env.buffers, BlockCipher(secret, "log"),
      EncryptedFile::Margins{.hiddenTailBytes = kKeyCopies * kBlockSize});
}

enum class RingStart { kBlank, kPlain, kOther };

// Looks at the ring's two slots. Unlike the end of a plain log, they hold no bytes from clients.
Task<RingStart> ringStart(Env& env, File& stored) {
  const Buffer block = env.buffers.get(kBlockSize);
  const std::string_view text(reinterpret_cast<const char*>(block.data()), block.size());
  RingStart start = RingStart::kBlank;
  for (uint64_t slot : {0, 1}) {
    const auto read = co_await stored.read(block, slot * kBlockSize);
    if (read && std::memcmp(block.data(), &wal::kSlotMagic, sizeof wal::kSlotMagic) == 0)
      co_return RingStart::kPlain;
    if (!read || text.find_first_not_of('\0') != text.npos) start = RingStart::kOther;
  }
  co_return start;
}

Task<Result<std::unique_ptr<File>>> withNewSecret(Env& env, std::unique_ptr<File> stored) {
  const Secret secret = env.diskKeys->newSecret();
  for (uint64_t copy = 0; copy < kKeyCopies; ++copy)
    CO_TRY(co_await writeKeyCopy(env, *stored, copy, secret));
  co_return unlockedLog(env, std::move(stored), secret);
}

Task<Result<void>> copyEncrypted(Env& env, File& plain, std::string fresh) {
  const uint64_t bytes = roundDown(plain.size(), kBlockSize);
  auto copy = co_await createLogFile(env, fresh, bytes);
  CO_TRY(copy);
  for (uint64_t at = 0; at < bytes; at += kMiB) {
    std::vector<Buffer> parts(1, env.buffers.get(std::min(kMiB, bytes - at)));
    CO_TRY(co_await plain.read(parts[0], at));
    CO_TRY(co_await (*copy)->write(std::move(parts), at, false));
  }
  co_return co_await (*copy)->sync();
}

}  // namespace

Task<Result<std::unique_ptr<File>>> createLogFile(Env& env, std::string path, uint64_t bytes) {
  if (env.diskKeys != nullptr) bytes += kKeyCopies * kBlockSize;
  auto file = co_await env.disk.open(path, {.createBytes = bytes, .zeroBytes = bytes});
  if (!file || env.diskKeys == nullptr) co_return file;
  co_return co_await withNewSecret(env, std::move(*file));
}

Task<Result<std::unique_ptr<File>>> openLogFile(Env& env, std::string path) {
  auto file = co_await env.disk.open(path, {});
  if (!file || env.diskKeys == nullptr) co_return file;
  const RingStart start = co_await ringStart(env, **file);
  if (start == RingStart::kPlain) co_return file;
  Result<KeyHeader> copies[kKeyCopies];
  for (uint64_t i = 0; i < kKeyCopies; ++i) copies[i] = co_await readKeyCopy(env, **file, i);
  if (!copies[0] && !copies[1]) {
    if (start == RingStart::kBlank && (*file)->size() > kMiB)  // createLogFile() was interrupted
      co_return co_await withNewSecret(env, std::move(*file));
    co_return fail(Errc::kCorrupt, path + ": both key headers at its end are damaged or missing");
  }
  const uint64_t good = copies[0] ? 0 : 1;
  const auto secret = DiskKeys::unwrap(env.diskKeys, *copies[good], path);
  CO_TRY(secret);
  // In this order, one copy is intact while the other is written.
  for (uint64_t i : {1 - good, good})
    if (!copies[i] || !env.diskKeys->isCurrent(*copies[i]))
      CO_TRY(co_await writeKeyCopy(env, **file, i, *secret));
  co_return unlockedLog(env, std::move(*file), *secret);
}

Task<Result<void>> encryptLogFile(Env& env, std::string path) {
  auto file = co_await env.disk.open(path, {});
  if (!file) co_return {};
  if (co_await ringStart(env, **file) != RingStart::kPlain) {
    if (const auto header = co_await readKeyCopy(env, **file, 0))
      CO_TRY(DiskKeys::unwrap(env.diskKeys, *header, path));
  } else if (env.diskKeys != nullptr) {
    const std::string fresh = path + ".rekey";
    static_cast<void>(co_await env.disk.remove(fresh));  // from an interrupted attempt
    if (auto copied = co_await copyEncrypted(env, **file, fresh); !copied) {
      static_cast<void>(co_await env.disk.remove(fresh));
      co_return fail(copied.error().code, "cannot encrypt " + path + ": " + copied.error().message +
                                              ". The server still starts without the disk key");
    }
    CO_TRY(resultOf(env.kv.files().RenameFile(fresh, path), path));
  }
  if (env.diskKeys == nullptr) co_return {};
  // Also needed if an earlier process was killed just after the rename.
  co_return audit::syncDirectory(env.kv.files(), path.substr(0, path.rfind('/')));
}

}  // namespace cairn::mds
