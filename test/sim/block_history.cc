#include "test/sim/block_history.h"

#include <algorithm>

#include "common/base/assert.h"

namespace cairn::sim::test {
namespace {

constexpr size_t kMostOpen = 64;  // bits of State::done
constexpr size_t kMostTold = 60;

bool has(uint8_t cells, size_t i) {
  return (cells & 1u << i) != 0;
}

std::string text(const BlockHistory::Content& content, uint8_t cells) {
  std::string out;
  for (size_t i = 0; i < content.size(); ++i)
    if (has(cells, i)) out += " " + std::to_string(content.at(i));
  return out;
}

}  // namespace

// ---- Recording ----

void BlockHistory::restart(const Content& initial) {
  initial_ = initial;
  ops_.clear();
  events_.clear();
}

BlockHistory::Id BlockHistory::begin(Op op, std::string who) {
  ops_.push_back({.op = op, .who = std::move(who), .begun = events_.size()});
  events_.push_back(ops_.size() - 1);
  return ops_.size() - 1;
}

void BlockHistory::end(Id id) {
  ops_.at(id).ended = events_.size();
  events_.push_back(id);
}

void BlockHistory::endRead(Id id, const Content& found, uint8_t seen) {
  ops_.at(id).found = found;
  ops_.at(id).op.cells &= seen;
  end(id);
}

void BlockHistory::refuse(Id id) {
  ops_.at(id).refused = true;
  end(id);
}

void BlockHistory::durable(Id id) {
  ops_.at(id).durable = true;
}

// ---- Exploring all orders ----

// Marks the pending reads whose result matches `s` as done. This rules out no other order.
void BlockHistory::lookAround(State& s) const {
  for (size_t place = 0; place < open_.size(); ++place) {
    if (open_[place] == kNever || (s.done & uint64_t{1} << place) != 0) continue;
    const Done& d = ops_[open_[place]];
    if (d.op.kind != Kind::kRead) continue;
    bool same = true;
    for (size_t i = 0; i < s.now.size(); ++i)
      same &= !has(d.op.cells, i) || d.found.at(i) == s.now.at(i);
    if (same) s.done |= uint64_t{1} << place;
  }
}

// The successor states of `s`: any pending change may take effect next.
std::vector<BlockHistory::State> BlockHistory::steps(const State& s) const {
  std::vector<State> next;
  for (size_t place = 0; place < open_.size(); ++place) {
    if (open_[place] == kNever || (s.done & uint64_t{1} << place) != 0) continue;
    const Done& d = ops_[open_[place]];
    const Op& op = d.op;
    if (op.kind == Kind::kRead) continue;
    State n = s;
    const auto copied = std::ranges::find(n.copied, place, [](const auto& c) { return c.first; });
    if (op.kind == Kind::kCopy && copied == n.copied.end()) {
      std::array<uint64_t, kCells> source{};
      std::copy_n(s.now.begin() + kFrom, kCells, source.begin());
      n.copied.emplace_back(place, source);
      std::ranges::sort(n.copied);
    } else {
      const bool whole = d.ended != kNever && !d.refused;
      const auto values = op.kind == Kind::kCopy ? copied->second : std::array<uint64_t, kCells>{};
      if (op.kind == Kind::kCopy) n.copied.erase(copied);
      n.done |= uint64_t{1} << place;
      for (size_t i = 0; i < n.now.size(); ++i) {
        if (!has(op.cells, i)) continue;
        n.now.at(i) = op.kind == Kind::kCopy ? values.at(i - kTo) : op.number;
        if (whole || i < kTo) continue;
        next.push_back(n);  // the file ended here
        lookAround(next.back());
      }
      lookAround(n);
    }
    next.push_back(std::move(n));
  }
  return next;
}

// All reachable states in which the operation at open_[place] has taken effect. With `maybe`, also
// those in which it has not. The operation is removed from the returned states.
BlockHistory::States BlockHistory::after(size_t place, bool maybe) const {
  const uint64_t bit = uint64_t{1} << place;
  States seen = states_, out;
  std::vector<State> rest(states_.begin(), states_.end());
  while (!rest.empty()) {
    State s = std::move(rest.back());
    rest.pop_back();
    const bool done = (s.done & bit) != 0;
    if (!done)
      for (State& n : steps(s))
        if (seen.insert(n).second) rest.push_back(std::move(n));
    if (!done && !maybe) continue;
    s.done &= ~bit;
    std::erase_if(s.copied, [place](const auto& c) { return c.first == place; });
    out.insert(std::move(s));
  }
  return out;
}

std::string BlockHistory::check() {
  open_.clear();
  states_ = {State{.now = initial_}};
  for (size_t at = 0; at < events_.size(); ++at) {
    const Id id = events_[at];
    const Done& d = ops_[id];
    if (d.op.kind == Kind::kRead && d.ended == kNever) continue;
    if (at == d.begun) {
      const auto free = std::ranges::find(open_, kNever);
      CAIRN_ASSERT(free != open_.end() || open_.size() < kMostOpen, "too many at once");
      free == open_.end() ? open_.push_back(id) : void(*free = id);
      States all;
      for (State s : states_) {
        lookAround(s);
        all.insert(std::move(s));
      }
      states_ = std::move(all);
      continue;
    }
    const auto place = static_cast<size_t>(std::ranges::find(open_, id) - open_.begin());
    states_ = after(place, d.refused);
    open_[place] = kNever;
    if (states_.empty()) return story("no order explains what " + d.who + " has found", at + 1);
  }
  return {};
}

// ---- Crashes ----

// True if a durable change of the cell began after event `ended` and ended before event `before`.
bool BlockHistory::overtaken(size_t cell, size_t ended, size_t before) const {
  return std::ranges::any_of(ops_, [&](const Done& d) {
    return d.durable && d.op.kind != Kind::kRead && has(d.op.cells, cell) && d.ended < before &&
           (ended == kNever ? false : d.begun > ended);
  });
}

bool BlockHistory::mayHold(size_t cell, uint64_t number) const {
  // The initial content is older than every operation.
  const bool overwritten = std::ranges::any_of(ops_, [&](const Done& d) {
    return d.durable && d.op.kind != Kind::kRead && has(d.op.cells, cell);
  });
  if (!overwritten && initial_.at(cell) == number) return true;
  return std::ranges::any_of(ops_, [&](const Done& d) {
    if (d.op.kind == Kind::kRead || !has(d.op.cells, cell)) return false;
    if (overtaken(cell, d.ended, kNever)) return false;
    if (d.op.kind == Kind::kWrite) return d.op.number == number;
    // A copy may have written any value that the source held before the copy ended.
    const size_t source = cell - kTo;
    return initial_.at(source) == number || std::ranges::any_of(ops_, [&](const Done& w) {
             return w.op.kind == Kind::kWrite && has(w.op.cells, source) && w.op.number == number &&
                    w.begun < d.ended;
           });
  });
}

std::string BlockHistory::crashed(const Content& found) {
  if (auto wrong = check(); !wrong.empty()) return wrong;
  std::string wrong;
  const bool exact = std::ranges::all_of(ops_, [](const Done& d) {
    return d.op.kind == Kind::kRead || d.durable || d.ended == kNever || d.refused;
  });
  if (exact) {
    States seen = states_;
    std::vector<State> rest(states_.begin(), states_.end());
    bool explained = false;
    while (!rest.empty() && !explained) {
      const State s = std::move(rest.back());
      rest.pop_back();
      explained = s.now == found;
      for (State& n : steps(s))
        if (seen.insert(n).second) rest.push_back(std::move(n));
    }
    if (!explained) wrong = "not what was acknowledged was found after the crash:";
  } else {
    for (size_t i = 0; i < found.size(); ++i)
      if (!mayHold(i, found.at(i)))
        wrong = "cell " + std::to_string(i) +
                " holds what is older than what was made durable, or was never written, after the "
                "crash:";
  }
  if (!wrong.empty()) wrong = story(wrong + text(found, 0xff), events_.size());
  restart(found);
  return wrong;
}

std::string BlockHistory::story(const std::string& what, size_t count) const {
  std::string out = what + "\n  at first:" + text(initial_, 0xff);
  for (size_t at = count > kMostTold ? count - kMostTold : 0; at < count; ++at) {
    const Done& d = ops_[events_[at]];
    out += "\n  " + d.who + (at == d.begun ? " begins" : d.refused ? " is refused" : " ends");
    if (d.op.kind == Kind::kRead && at == d.ended) out += ", found" + text(d.found, d.op.cells);
    if (at == d.begun && d.ended == kNever) out += " and is never heard of";
  }
  return out;
}

}  // namespace cairn::sim::test
