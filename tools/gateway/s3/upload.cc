#include "tools/gateway/s3/upload.h"

#include <algorithm>

#include "common/crypto/secret_file.h"

namespace cairn::s3 {

namespace {
constexpr size_t kUploadIdDigits = 32;
}  // namespace

WallNs Upload::startedNs() const {
  return static_cast<WallNs>(
      gateway::wholeNumber(id.substr(0, 2 * sizeof(WallNs)), 16).value_or(0));
}

std::string newUploadId(WallNs now) {
  const auto bigEndian = std::byteswap(now);
  return toHex({reinterpret_cast<const char*>(&bigEndian), sizeof bigEndian}) +
         randomHex(kUploadIdDigits - 2 * sizeof bigEndian);
}

Task<Outcome<std::optional<Upload>>> findUpload(Store& store, InodeId work, std::string id) {
  if (id.size() != kUploadIdDigits || !fromHex(id)) co_return std::nullopt;
  auto directory = co_await store.findDirectory(work, id);
  CO_TRY(directory);
  if (!*directory) co_return std::nullopt;
  auto record = co_await store.recordOf((*directory)->ino);
  CO_TRY(record);
  if (!*record) co_return std::nullopt;
  co_return Upload{std::move(id), work, **directory, std::move(**record)};
}

Task<Outcome<std::vector<Upload>>> allUploads(Store& store, InodeId bucket) {
  std::vector<Upload> uploads;
  auto work = co_await store.findDirectory(bucket, kWorkDirectory);
  CO_TRY(work);
  if (!*work) co_return uploads;
  auto entries = co_await store.entries((*work)->ino);
  CO_TRY(entries);
  for (const Store::Entry& entry : *entries) {
    auto upload = co_await findUpload(store, (*work)->ino, entry.name);
    CO_TRY(upload);
    if (*upload) uploads.push_back(std::move(**upload));
  }
  std::ranges::sort(uploads, {}, [](const Upload& u) { return std::tie(u.record.key, u.id); });
  co_return uploads;
}

}  // namespace cairn::s3
