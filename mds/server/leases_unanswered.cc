// Recalls that get no answer: which requests go on, and which sessions expire
// (common/schema/LEASES.md).
#include <algorithm>

#include "mds/server/leases.h"

namespace cairn::mds {

bool Leases::writersAbsent(InodeId ino) const {
  return table_.written().contains(ino) &&
         std::ranges::all_of(table_.holders(ino),
                             [this](SessionId id) { return sessions_.absent(id); });
}

// Expiring the writers would give the same answer, and lose their data too. But the size of an open
// file decides where a program reads and writes, so that size must not change later.
bool Leases::takesStale(SessionId session, InodeId file) const {
  return sessions_.takesLeases(session) && sessions_.surelyNotHolding(session, file);
}

bool Leases::mayAnswerStale(SessionId session, InodeId file) const {
  return takesStale(session, file) && !sessions_.awaitsOthers(session) && writersAbsent(file);
}

void Leases::demand(InodeId ino, LeaseMode keep) {
  if (table_.written().contains(ino)) demanded_.insert(ino);
  push(table_.recall(ino, {}, keep, reactor_.now()));
}

bool Leases::needed(const Recall& recall, TimePoint now) const {
  bool found = demanded_.contains(recall.ino);
  claims_.forEach(recall.ino, [&](Claims::Entry& e) {
    const bool onlyStats = claimOf(e).acceptsStale_ && takesStale(e.session, e.ino);
    found = found || (!onlyStats && !sessions_.fading(e.session, now));
  });
  return found;
}

void Leases::passAbsent(TimePoint now) {
  std::erase_if(demanded_, [this](InodeId ino) { return table_.debtors(ino).empty(); });
  for (const auto& debtor : table_.debtors()) {
    if (!sessions_.absent(debtor.session)) continue;
    for (const Recall& owed : table_.owedBy(debtor.session)) {
      // A request that was still running may have granted a read lease after becameAbsent().
      table_.soften(owed.session, owed.ino, owed.serial);
      // The time to answer begins when the session is back.
      table_.progressed(owed.session, owed.ino, now);
      claims_.forEach(owed.ino, [](Claims::Entry& e) {
        if (claimOf(e).endsStale()) claimOf(e).wait_.wake();
      });
    }
  }
}

std::vector<SessionId> Leases::overdue(TimePoint now, Duration silence, Duration patience,
                                       TimePoint ableSince) const {
  std::vector<SessionId> out;
  auto judge = [&](SessionId id, TimePoint since) {
    const auto* session = sessions_.find(id);
    if (session != nullptr &&
        (now - session->heard > silence || now - std::max(since, ableSince) > patience))
      out.push_back(id);
  };
  for (const auto& debtor : table_.debtors()) {
    const SessionId id = debtor.session;
    if (!sessions_.absent(id))
      judge(id, debtor.since);
    else if (!sessions_.spared(id, now) &&
             std::ranges::any_of(table_.owedBy(id),
                                 [&](const Recall& r) { return needed(r, now); }))
      out.push_back(id);
  }
  for (SessionId id : sessions_.unreclaimedSessions())
    if (!freezes_.empty() || std::any_of(unsettled_.begin(), unsettled_.end(),
                                         [&](const Claim* claim) { return claim->session_ != id; }))
      judge(id, started_);
  return out;
}

void Leases::forgive(Duration gap) {
  started_ += gap;
  table_.forgive(gap);
}

}  // namespace cairn::mds
