#include "tools/cairn/transfer/bucket_warnings.h"

#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "tools/gateway/s3/bucket_settings.h"

namespace cairn::tools::transfer {
namespace {

constexpr uint64_t kNamedFiles = 10;

// True for a legal hold, and for a retention that has not ended.
bool protects(const std::string& name, WallNs now) {
  if (!name.starts_with(kRetainXattr)) return name == kHoldXattr;
  return std::strtoll(name.c_str() + name.rfind('.') + 1, nullptr, 10) > now / 1'000'000;
}

}  // namespace

Task<Result<void>> BucketWarnings::checkDirectory(std::string path, InodeId former,
                                                  const Xattrs& wanted) {
  auto present = co_await site_.fs.listxattr(former);
  CO_TRY(present);
  std::vector<std::string_view> settings(std::from_range, kBucketProtections);
  settings.append_range(kBucketSettings);
  std::string changes;
  for (const std::string_view setting : settings) {
    const std::string name = std::string(kS3Prefix).append(setting);
    const bool has = std::ranges::contains(*present, name), gets = wanted.contains(name);
    if (!has && !gets) continue;
    if (has && gets) {
      auto value = co_await site_.fs.getxattr(former, name);
      CO_TRY(value);
      if (*value == wanted.at(name)) continue;
    }
    changes.append(changes.empty() ? "" : ", ").append(setting).append(gets ? "" : " (removed)");
  }
  if (!changes.empty())
    std::cerr << "cairn: warning: the bucket " << quotedName(path)
              << " gets its earlier S3 settings; check these: " << changes << "\n";
  co_return {};
}

void BucketWarnings::checkFile(const std::string& path, const std::vector<std::string>& present,
                               const Xattrs& wanted) {
  const auto lost = std::ranges::find_if(present, [&](const std::string& name) {
    return protects(name, site_.env.reactor.wallNow()) && !wanted.contains(name);
  });
  if (lost == present.end() || ++unprotected_ > kNamedFiles) return;
  std::cerr << "cairn: warning: " << quotedName(path) << " loses the S3 "
            << (*lost == kHoldXattr ? "legal hold" : "retention")
            << " that it got after the snapshot; set it again\n";
}

void BucketWarnings::finish() const {
  if (unprotected_ > kNamedFiles)
    std::cerr << "cairn: warning: in all, " << unprotected_
              << " files lose a legal hold or a retention; see ROLLBACK in cairn-send(7)\n";
}

}  // namespace cairn::tools::transfer
