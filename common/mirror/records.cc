#include "common/mirror/records.h"

#include <algorithm>
#include <cctype>

#include "common/base/codec.h"

namespace cairn::mirror {

namespace {

constexpr uint8_t kRecordVersion = 1;

void fields(Membership& r, auto visit) {
  visit(r.role, r.id);
}

void fields(Settings& r, auto visit) {
  visit(r.host, r.path, r.every, r.timeout, r.keep, r.rateBytesPerSec);
}

void fields(Progress& r, auto visit) {
  visit(r.syncedNs, r.snapshot, r.bytes, r.every, r.error, r.errorNs, r.kept);
}

void fields(Offer& r, auto visit) {
  visit(r.id, r.keep, r.every, r.snapshotIds);
}

void fields(Agreement& r, auto visit) {
  visit(r.base, r.current, r.kept);
}

void fields(Delivered& r, auto visit) {
  visit(r.snapshots);
}

// The *tails* of a record have the fields that only a mirror with several targets or a relay needs.
// A tail requires those before it.
void tailFields(auto&, auto) {}

bool needsTail(const Holds& holds) {
  return holds.apply() || holds.promotions != 0;
}

void tailFields(Settings& r, auto visit) {
  visit(!r.names.empty() || needsTail(r.holds), r.names, r.holds.promotions, r.holds.targets,
        r.holds.snapshots);
  visit(!r.relayed.empty(), r.relayed);
}

void tailFields(Offer& r, auto visit) {
  visit(needsTail(r.holds) || !r.via.empty(), r.holds.promotions, r.holds.targets,
        r.holds.snapshots);
  visit(!r.via.empty(), r.via);
}

struct FieldWriter : codec::Encoder {
  void put(auto number) { varint(static_cast<uint64_t>(number)); }
  void put(Duration duration) { put(duration.count()); }
  void put(const std::string& text) { bytes(text); }
  void put(const std::vector<std::string>& list) {
    put(list.size());
    for (const std::string& text : list) put(text);
  }
};

struct FieldReader : codec::Decoder {
  using Decoder::Decoder;
  template <class Number>
  void get(Number& number) {
    number = static_cast<Number>(varint());
  }
  void get(std::string& text) { text = bytes(); }
  void get(std::vector<std::string>& list) {
    for (uint64_t n = varint(); n > 0 && !failed(); --n) get(list.emplace_back());
  }
};

}  // namespace

bool isValidTargetName(std::string_view name) {
  return !name.empty() && name.size() <= 32 && !name.starts_with('-') &&
         std::ranges::all_of(
             name, [](unsigned char c) { return std::isalnum(c) || c == '-' || c == '_'; });
}

bool Holds::has(const std::string& snapshot) const {
  return std::ranges::count(snapshots, snapshot) != 0;
}

void Holds::add(const std::string& snapshot) {
  if (!snapshot.empty() && !has(snapshot)) snapshots.push_back(snapshot);
}

bool Settings::relaysTo(const std::string& name) const {
  return std::ranges::count(relayed, name) != 0;
}

std::string Settings::target() const {
  return host.empty() ? path : host + ":" + path;
}

bool Settings::inRange() const {
  return std::min(every, timeout) >= 1s && std::max(every, timeout) <= 365 * 24h && keep >= 1 &&
         keep <= 1000 && (rateBytesPerSec == 0 || rateBytesPerSec >= kKiB);
}

bool isValidTarget(std::string_view host, std::string_view path) {
  bool atStart = true;  // of the user or the host, where a dash would begin an option
  for (char c : host) {
    if (c == '[' || c == ']') continue;  // the remote shell does not get these
    if (!std::isalnum(static_cast<unsigned char>(c)) && !std::string_view("._-@:%").contains(c))
      return false;
    if (atStart && c == '-') return false;
    atStart = c == '@';
  }
  return (host.empty() || !atStart) && path.starts_with('/') &&
         std::ranges::none_of(path, [](unsigned char c) { return c < ' '; });
}

template <class Record>
std::string encode(Record record) {
  FieldWriter out;
  out.u8(kRecordVersion);
  fields(record, [&](const auto&... field) { (out.put(field), ...); });
  tailFields(record, [&](bool needed, const auto&... field) {
    if (needed) (out.put(field), ...);
  });
  return out.take();
}

template <class Record>
Result<Record> decode(std::string_view bytes) {
  Record record;
  FieldReader in(bytes);
  if (in.u8() != kRecordVersion) in.fail();
  fields(record, [&](auto&... field) { (in.get(field), ...); });
  tailFields(record, [&](bool, auto&... field) {
    if (!in.done()) (in.get(field), ...);
  });
  if (in.done()) return record;
  return fail(Errc::kVersion,
              "a record of the mirror has an unknown format; use the same release on both sides");
}

template std::string encode(Membership);
template std::string encode(Settings);
template std::string encode(Progress);
template std::string encode(Delivered);
template std::string encode(Offer);
template std::string encode(Agreement);
template Result<Membership> decode(std::string_view);
template Result<Settings> decode(std::string_view);
template Result<Progress> decode(std::string_view);
template Result<Delivered> decode(std::string_view);
template Result<Offer> decode(std::string_view);
template Result<Agreement> decode(std::string_view);

}  // namespace cairn::mirror
