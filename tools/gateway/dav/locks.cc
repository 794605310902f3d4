#include "tools/gateway/dav/locks.h"

#include <algorithm>

#include "tools/gateway/dav/names.h"
#include "tools/gateway/dav/xml.h"

namespace cairn::dav {

std::vector<Lock*> Locks::covering(const std::string& path) {
  std::vector<Lock*> found;
  for (std::string at = path;; at = parentOf(at)) {
    for (auto [one, end] = byPath_.equal_range(at); one != end; ++one)
      if (Lock& lock = one->second; (lock.deep || at == path) && lock.ends > now_())
        found.push_back(&lock);
    if (at.empty()) return found;
  }
}

std::vector<Lock*> Locks::below(const std::string& path) {
  std::vector<Lock*> found;
  for (auto one = byPath_.lower_bound(path + '/'); one != byPath_.end() && within(one->first, path);
       ++one)
    if (one->second.ends > now_()) found.push_back(&one->second);
  return found;
}

std::string Locks::secondsLeft(const Lock& lock) const {
  return std::to_string(std::chrono::ceil<std::chrono::seconds>(lock.ends - now_()).count());
}

std::unexpected<Fault> Locks::lockedBy(const Lock& lock, const char* condition) const {
  return refuse(423,
                shown(lock.path) + " is locked by " + lock.user + " for another " +
                    secondsLeft(lock) + " s; close it in the program that has it open",
                tag(condition, tag("href", urlOf(lock.path, lock.directory))));
}

Outcome<void> Locks::add(Lock lock) {
  std::erase_if(byPath_, [now = now_()](const auto& one) { return one.second.ends <= now; });
  std::vector<Lock*> others = covering(lock.path);
  if (others.size() >= kMostPerPath)
    return refuse(507, "the path has too many locks; release some");
  if (lock.deep) std::ranges::copy(below(lock.path), std::back_inserter(others));
  for (const Lock* other : others)
    if (!lock.shared || !other->shared) return lockedBy(*other, "no-conflicting-lock");
  size_t held = 0;
  for (const auto& [path, other] : byPath_) held += other.user == lock.user;
  if (held >= kMostPerUser) return refuse(507, lock.user + " has too many locks; close some files");
  byPath_.emplace(lock.path, lock);
  return {};
}

void Locks::remove(const Lock& lock) {
  auto one = byPath_.lower_bound(lock.path);
  while (&one->second != &lock) ++one;
  byPath_.erase(one);
}

void Locks::removeTree(const std::string& path) {
  byPath_.erase(path);
  for (const Lock* lock : below(path)) remove(*lock);
}

Outcome<void> Locks::check(const std::string& path, bool deep, const std::string& user,
                           const IfHeader& given) {
  const std::vector<Lock*> locks = covering(path);
  const auto submitted = [&](const Lock* lock) {
    return lock->user == user && given.submits(lock->token);
  };
  if (!locks.empty() && std::ranges::none_of(locks, submitted))
    return lockedBy(*locks[0], "lock-token-submitted");
  if (deep)
    for (const Lock* lock : below(path)) TRY(check(lock->path, false, user, given));
  return {};
}

std::string Locks::describe(const Lock& lock) const {
  std::string xml = tag("locktype", tag("write"));
  xml += tag("lockscope", tag(lock.shared ? "shared" : "exclusive"));
  xml += tag("depth", lock.deep ? "infinity" : "0") + lock.owner;
  xml += tag("timeout", "Second-" + secondsLeft(lock));
  xml += tag("locktoken", tag("href", lock.token));
  xml += tag("lockroot", tag("href", urlOf(lock.path, lock.directory)));
  return tag("activelock", xml);
}

}  // namespace cairn::dav
