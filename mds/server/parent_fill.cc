#include "mds/server/parent_fill.h"

#include <set>

namespace cairn::mds {

void ParentFill::writeCommand(schema::FillParents::Builder command) {
  command.setDir(dir_.value);
  command.setCookie(cookie_);
  command.setLimit(limit_);
  if (unfinished_.empty()) return;
  const auto page = state_.readdir(dir_, cookie_, limit_);
  if (!page) return;  // removed meanwhile; the command itself reports any damage
  std::set<uint64_t> cookies;
  for (const Dentry& entry : *page)
    for (auto [it, end] = unfinished_.equal_range(entry.ino); it != end; ++it)
      cookies.insert(it->second);
  auto earlier = command.initEarlier(static_cast<uint32_t>(cookies.size()));
  for (uint32_t i = 0; uint64_t cookie : cookies) earlier.set(i++, cookie);
}

void ParentFill::takeReply(schema::MdsReply::Reader reply) {
  constexpr size_t kMostUnfinished = 1 << 20;  // 64 MiB; further files keep an incomplete list
  const auto rows = reply.getReaddir().getEntries();
  if (rows.size() == 0) return;
  if (rows[0].getIno() != dir_.value) unfinished_.clear();
  dir_ = InodeId{rows[0].getIno()};
  cookie_ = rows[0].getCookie();
  for (uint32_t i = 1; i < rows.size() && unfinished_.size() < kMostUnfinished; ++i)
    if (const InodeId file{rows[i].getIno()}; unfinished_.count(file) < Inode::kMaxLinkDirs)
      unfinished_.emplace(file, rows[i].getCookie());
}

}  // namespace cairn::mds
