#include "mds/server/sessions.h"

#include <algorithm>

namespace cairn::mds {

void Sessions::remove(SessionId id) {
  sessions_.erase(id);
  unreclaimed_.erase(id);
  unreclaimedBatchers_.erase(id);
  opens_.drop(id);
  std::erase_if(made_, [id](const auto& made) { return made.first.first == id; });
}

Result<void> Sessions::touch(SessionId id, TimePoint now) {
  auto it = sessions_.find(id);
  if (it == sessions_.end() || it->second.refused)
    return fail(Errc::kSessionExpired, "session " + std::to_string(id.value) + " was ended");
  State& s = it->second;
  if (s.absent || (s.lapses && now - s.heard > patience.silence / 2)) {
    while (!returns_.empty() && returns_.begin()->second < now) returns_.erase(returns_.begin());
    returns_[s.heard] = now + 2 * patience.silence;
  }
  s.heard = now;
  s.absent.reset();
  return {};
}

bool Sessions::markAbsent(SessionId id, bool cutOff) {
  State& s = sessions_.at(id);
  if (s.absent || !s.lapses || isUnreclaimed(id)) return false;
  s.absent = Absence{.cutOff = cutOff};
  return true;
}

bool Sessions::spared(SessionId id, TimePoint now) const {
  const State* s = find(id);
  if (s == nullptr || !s->absent || !s->absent->cutOff) return false;
  // Sessions that fell silent together probably share an outage, and so its end.
  return now < s->heard + patience.grace ||
         std::any_of(
             returns_.lower_bound(s->heard - patience.silence / 2),
             returns_.upper_bound(s->heard + patience.silence / 2),
             [now](const auto& other) { return now < other.second; });
}

bool Sessions::fading(SessionId id, TimePoint now) const {
  const State* s = find(id);
  return s != nullptr && s->lapses && now - s->heard > patience.silence / 2;
}

std::vector<SessionId> Sessions::expired(TimePoint now) const {
  std::vector<SessionId> out = silent(now, timeout_);
  std::erase_if(out, [&](SessionId id) {
    const State& s = sessions_.at(id);
    return s.absent && s.absent->cutOff && (now - s.heard <= patience.outage || spared(id, now));
  });
  return out;
}

void Sessions::noteActivity(SessionId id, Activity activity) {
  if (auto it = sessions_.find(id); it != sessions_.end())
    it->second.activity = std::move(activity);
}

const Sessions::State* Sessions::find(SessionId id) const {
  auto it = sessions_.find(id);
  return it == sessions_.end() ? nullptr : &it->second;
}

void Sessions::refuse(SessionId id) {
  if (auto it = sessions_.find(id); it != sessions_.end()) it->second.refused = true;
}

std::vector<SessionId> Sessions::refused(TimePoint now, Duration longerThan) const {
  std::vector<SessionId> out = silent(now, longerThan);
  std::erase_if(out, [this](SessionId id) { return !sessions_.at(id).refused; });
  return out;
}

std::vector<SessionId> Sessions::silent(TimePoint now, Duration longerThan) const {
  std::vector<SessionId> out;
  for (const auto& [id, s] : sessions_)
    if (now - s.heard > longerThan) out.push_back(id);
  return out;
}

void Sessions::forgive(Duration gap, TimePoint now) {
  for (auto& [id, s] : sessions_) s.heard = std::min(now, s.heard + gap);
}

void Sessions::reclaim(SessionId id, const std::vector<InodeId>& inodes, bool leases, bool last) {
  auto it = sessions_.find(id);
  if (it == sessions_.end()) return;
  it->second.leases = it->second.leases || leases;
  for (InodeId ino : inodes) opens_.add(id, ino);
  if (!last) return;
  unreclaimed_.erase(id);
  unreclaimedBatchers_.erase(id);
}

bool Sessions::heardAnswers(SessionId id, uint64_t from, uint64_t to) {
  if (made_.empty() || from >= to) return false;
  const auto first = made_.lower_bound({id, from}), last = made_.lower_bound({id, to});
  const bool any = first != last;
  made_.erase(first, last);
  return any;
}

Result<void> Sessions::mayOpen(SessionId id, InodeId ino) const {
  if (opens_.opensOf(id) < kMaxOpensPerSession || opens_.holds(id, ino)) return {};
  return fail(Errc::kTooManyFiles, "session " + std::to_string(id.value) + " has " +
                                       std::to_string(kMaxOpensPerSession) +
                                       " files open: close some");
}

void Sessions::noteOpen(SessionId id, InodeId ino) {
  if (alive(id)) opens_.add(id, ino);
}

std::vector<SessionId> Sessions::mayHold(InodeId ino) const {
  std::vector<SessionId> out = opens_.holders(ino);
  out.insert(out.end(), unreclaimed_.begin(), unreclaimed_.end());
  for (const auto& [change, made] : made_)
    if (made == ino) out.push_back(change.first);
  std::sort(out.begin(), out.end());  // commands do not depend on the history of a hash table
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

bool Sessions::surelyNotHolding(SessionId id, InodeId ino) const {
  if (unreclaimed_.contains(id) || opens_.holds(id, ino)) return false;
  for (auto it = made_.lower_bound({id, 0}); it != made_.end() && it->first.first == id; ++it)
    if (it->second == ino) return false;
  return true;
}

}  // namespace cairn::mds
