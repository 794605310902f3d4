#include "client/views/documents/catalog.h"

namespace cairn::client::views::documents {

namespace {

constexpr char kTotalsKey = '#', kRecordPrefix = 'd', kAgePrefix = 'e', kRulesPrefix = 's';

void putStrings(std::string& to, const Strings& strings) {
  for (const std::string& one : strings) storage::putString(to, one);
}

Strings takeStrings(storage::Decoder& in) {
  Strings strings;
  while (!in.atEnd()) strings.emplace(in.string());
  return strings;
}

Record decodeRecord(std::string_view bytes) {
  storage::Decoder in(bytes);
  return {in.varint(), in.varint(), in.varint(), in.varint(), in.varint() != 0, takeStrings(in)};
}

// The keys that point to a document.
Strings pointersTo(const std::string& name, const Record& record) {
  Strings keys;
  if (record.sequence != 0) keys.insert(kv::orderedKey(kAgePrefix, record.savedMs, name));
  if (record.misfit) keys.insert(".misfits/" + name);
  for (const std::string& term : record.terms) keys.insert(".by/" + term + "/" + name);
  return keys;
}

}  // namespace

Task<Result<Catalog>> Catalog::of(kv::Transaction& transaction) {
  auto bytes = co_await transaction.get({kTotalsKey});
  CO_TRY(bytes);
  storage::Decoder in(*bytes);
  Catalog catalog(transaction);
  Totals& t = catalog.totals;
  for (uint64_t* number : {&t.rulesId, &t.documents, &t.lineBytes, &t.misfits, &t.oldestMs})
    *number = in.varint();
  t.survey = {in.varint() != 0, in.varint() != 0, in.varint(), std::string(in.string())};
  t.completeFields = takeStrings(in);
  co_return catalog;
}

void Catalog::saveTotals() {
  const Totals& t = totals;
  std::string bytes = kv::packNumbers({t.rulesId, t.documents, t.lineBytes, t.misfits, t.oldestMs,
                                       t.survey.running, t.survey.listsMisfits, t.survey.checked});
  storage::putString(bytes, t.survey.after);
  putStrings(bytes, t.completeFields);
  transaction.put({kTotalsKey}, std::move(bytes));
}

Task<Result<Record>> Catalog::find(std::string name) {
  auto bytes = co_await transaction.get(kRecordPrefix + name);
  CO_TRY(bytes);
  co_return decodeRecord(*bytes);
}

Task<Result<Records>> Catalog::page(std::string after, size_t limit) {
  constexpr size_t kPageBytes = 8 * kMiB;
  auto found = co_await transaction.scan({kRecordPrefix}, kRecordPrefix + after + '\0', limit);
  CO_TRY(found);
  Records records;
  uint64_t bytes = 0;
  for (const auto& [key, value] : *found) {
    bytes += records.emplace_back(key.substr(1), decodeRecord(value)).second.fileBytes;
    if (bytes >= kPageBytes) break;
  }
  co_return records;
}

void Catalog::replace(const std::string& name, const Record& before, const Record& after) {
  if (before == after) return;
  Strings added = pointersTo(name, after);
  for (const std::string& key : pointersTo(name, before))
    if (added.erase(key) == 0) transaction.erase(key);
  for (const std::string& key : added) transaction.put(key, kv::kPresent);
  if (after.sequence == 0) {
    transaction.erase(kRecordPrefix + name);
  } else {
    std::string bytes = kv::packNumbers(
        {after.sequence, after.savedMs, after.fileBytes, after.lineBytes, after.misfit});
    putStrings(bytes, after.terms);
    transaction.put(kRecordPrefix + name, std::move(bytes));
    if (totals.documents == 0 || after.savedMs < totals.oldestMs) totals.oldestMs = after.savedMs;
  }
  totals.documents = totals.documents + (after.sequence != 0) - (before.sequence != 0);
  totals.lineBytes = totals.lineBytes + after.lineBytes - before.lineBytes;
  totals.misfits = totals.misfits + after.misfit - before.misfit;
}

Task<Result<std::vector<std::string>>> Catalog::savedUntil(uint64_t timeMs, size_t limit) {
  // The scan begins at the bound, and so skips the erasures of earlier calls.
  auto found =
      co_await transaction.scan({kAgePrefix}, kv::orderedKey(kAgePrefix, totals.oldestMs), limit);
  CO_TRY(found);
  std::vector<std::string> names;
  for (const auto& entry : *found) {
    auto [savedMs, name] = kv::splitOrderedKey(entry.first);
    if (names.empty()) totals.oldestMs = savedMs;
    if (savedMs > timeMs) break;
    names.push_back(std::move(name));
  }
  co_return names;
}

Task<Result<std::vector<std::string>>> Catalog::nextSavedUntil(uint64_t timeMs, size_t limit,
                                                               std::string& position) {
  const std::string from = std::max(position, kv::orderedKey(kAgePrefix, totals.oldestMs));
  auto found = co_await transaction.scan({kAgePrefix}, from, limit);
  CO_TRY(found);
  std::vector<std::string> names;
  for (const auto& entry : *found) {
    auto [savedMs, name] = kv::splitOrderedKey(entry.first);
    if (savedMs > timeMs) break;
    names.push_back(std::move(name));
    position = entry.first + '\0';
  }
  co_return names;
}

Task<Result<uint64_t>> Catalog::sequenceAt(std::string path) {
  auto entry = co_await transaction.get(path);
  CO_TRY(entry);
  if (entry->empty()) co_return 0;
  auto record = co_await find(path.substr(path.rfind('/') + 1));
  CO_TRY(record);
  co_return record->sequence;
}

Task<Result<std::vector<std::string>>> Catalog::children(std::string path, std::string after,
                                                         size_t limit) {
  const bool directories = std::ranges::count(path, '/') == 1;
  path += '/';
  // All keys below a directory sort before its name with the byte that follows '/'.
  if (!after.empty()) after += directories ? char{'/' + 1} : '\0';
  auto found = co_await transaction.scan(path, path + after, limit);
  CO_TRY(found);
  std::vector<std::string> names;
  for (const auto& [key, value] : *found) {
    std::string name = key.substr(path.size(), key.find('/', path.size()) - path.size());
    if (names.empty() || names.back() != name) names.push_back(std::move(name));
  }
  co_return names;
}

Task<Result<Rules>> Catalog::loadRules() {
  Rules rules;
  rules.id = totals.rulesId;
  for (const std::string name : {kSchemaName, kSettingsName}) {
    auto text = co_await transaction.get(kRulesPrefix + name);
    CO_TRY(text);
    CO_TRY(rules.load(name, *text));
  }
  co_return rules;
}

void Catalog::changeRules(const std::string& name, std::string_view text, const Rules& rules) {
  if (text.empty())
    transaction.erase(kRulesPrefix + name);
  else
    transaction.put(kRulesPrefix + name, std::string(text));
  totals.rulesId = rules.id;
  const Strings& fields = rules.settings.index;
  if (name == kSettingsName && !totals.survey.running && fields == totals.completeFields) return;
  std::erase_if(totals.completeFields, [&](const std::string& f) { return !fields.contains(f); });
  totals.survey = {.running = true,
                   .listsMisfits = totals.survey.listsMisfits || name == kSchemaName};
}

}  // namespace cairn::client::views::documents
