#include "mds/expiry/listing.h"

#include <algorithm>

#include "mds/state/keys.h"

namespace cairn::mds {

Result<DuePage> listDue(StateMachine& state, ExpiryRules rules, const ExpiryPlace& place,
                        WallNs byNs, size_t mostDue) {
  constexpr size_t kNamesAtOnce = 256;
  const auto& [dir, terms, cookie] = place;
  DuePage page;
  if (!terms.active() || terms.rule.dueAfter(0) > byNs) return page;
  auto parent = state.inode(dir);
  if (parent ? parent->nlink == 0 : parent.error().code == Errc::kStale) return page;
  TRY(parent);
  auto entries = state.readdir(dir, std::max(cookie, kCookieDotDot), kNamesAtOnce);
  TRY(entries);
  if (entries->size() >= kNamesAtOnce) page.next = entries->back().cookie;
  for (uint64_t last = cookie; Dentry & entry : *entries) {
    if (page.due.size() >= mostDue && entry.cookie != last) {
      page.next = last;
      break;
    }
    last = entry.cookie;
    if (isExemptFromExpiry(entry.name)) continue;
    auto inode = state.inode(entry.ino);
    TRY(inode);
    if (inode->isDirectory() && inode->size != 0) {
      auto own = rules.hasOwn(entry.ino);
      TRY(own);
      if (*own) continue;
      auto below = rules.termsBelow(terms, *inode);
      TRY(below);
      page.subdirectories.push_back({std::move(entry.name), {entry.ino, *below}});
      continue;
    }
    auto dueNs = rules.dueNs(terms, *inode);
    TRY(dueNs);
    if (*dueNs <= byNs && !parent->protection.any())
      page.due.push_back(
          {dir, std::move(entry.name), std::move(*inode), *dueNs, terms.rule.countsOpens()});
  }
  return page;
}

Result<OutMessage> listDue(StateMachine& state, schema::ExpiryList::Reader request, WallNs now) {
  ExpiryRules rules = state.expiry();
  if (request.hasTrial()) {
    auto dir = state.inode(InodeId(request.getTrial().getDir()));
    TRY(dir);
    auto rule = rules.ruleFor(*dir, request.getTrial(), now);
    TRY(rule);
    rules.assume(*rule);
  }
  const InodeId listed(request.getDir());
  auto terms = rules.termsIn(listed);
  TRY(terms);
  auto page = listDue(state, rules, {listed, *terms, request.getCookie()},
                      now + Duration(request.getWithinSec() * 1s).count());
  TRY(page);
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initExpiryPage();
  reply.setNext(page->next);
  reply.setRuled(terms->active());
  auto due = reply.initDue(static_cast<uint32_t>(page->due.size()));
  for (uint32_t i = 0; i < due.size(); ++i) {
    const auto& [dir, name, inode, dueNs, countsOpens] = page->due[i];
    due[i].setName(kj::arrayPtr(name.data(), name.size()).asBytes());
    due[i].setDueNs(dueNs);
    due[i].setSize(inode.size);
    due[i].setUid(inode.uid);
    due[i].setIsDirectory(inode.isDirectory());
  }
  auto below = reply.initSubdirectories(static_cast<uint32_t>(page->subdirectories.size()));
  for (uint32_t i = 0; i < below.size(); ++i) {
    const auto& [name, place] = page->subdirectories[i];
    below[i].setName(kj::arrayPtr(name.data(), name.size()).asBytes());
    below[i].setIno(place.dir.value);
  }
  return out;
}

}  // namespace cairn::mds
