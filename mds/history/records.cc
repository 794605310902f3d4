#include "mds/history/records.h"

#include "mds/state/record_version.h"
#include "mds/state/txn.h"

namespace cairn::mds {

void storeHistoryEvent(Txn& txn, const HistoryEvent& e) {
  Encoder out;
  out.u8(kRecordVersion).fixed64(static_cast<uint64_t>(e.timeNs));
  out.u8(static_cast<uint8_t>(e.phase)).u8(e.planned).varint(e.osd.value).varint(e.lastedSec);
  out.bytes(e.kind).bytes(e.subject).bytes(e.host).bytes(e.text);
  txn.put(keys::historyEvent(e.id), out.take());
}

void dropHistoryEvent(Txn& txn, uint64_t id) {
  txn.del(keys::historyEvent(id));
}

Result<HistoryEvent> decodeHistoryEvent(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  HistoryEvent e{.id = keys::be64(key, 1)};
  e.timeNs = static_cast<WallNs>(in.fixed64());
  e.phase = static_cast<HistoryEvent::Phase>(in.u8());
  e.planned = in.u8() != 0;
  e.osd = OsdId(in.varint32());
  e.lastedSec = in.varint32();
  for (std::string* text : {&e.kind, &e.subject, &e.host, &e.text}) *text = in.bytes();
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return e;
}

Result<std::vector<HistoryEvent>> loadHistory(Kv& kv, uint64_t after, size_t limit) {
  std::vector<HistoryEvent> events;
  const auto it = kv.iterate();
  it->seek(keys::historyEvent(after));
  for (; events.size() < limit && it->valid() && it->key().starts_with(keys::kHistory);
       it->next()) {
    const uint64_t id = keys::be64(it->key(), 1);
    if (id <= after) continue;
    if (auto event = decodeHistoryEvent(it->key(), it->value()))
      events.push_back(std::move(*event));
    else
      events.push_back({.kind = "unreadable",
                        .text = event.error().message,
                        .id = id,
                        .timeNs = static_cast<WallNs>(id * 1000)});
  }
  TRY(it->status());
  return events;
}

}  // namespace cairn::mds
