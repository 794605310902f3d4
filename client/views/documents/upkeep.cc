// The background work of a collection: the survey after a change of the rules, and the expiry. Its
// progress is in the catalog, so each mount that uses the collection can continue it.
//
// The survey reads a page of documents without the lock. It enters a result only if the document
// still has the same record: a writer has examined each newer version under the new rules.
#include "client/views/documents/collection.h"
#include "client/views/kv/feed_text.h"
#include "common/logging/log.h"
#include "common/wire/cluster_key.h"

namespace cairn::client::views::documents {

namespace {

constexpr size_t kUpkeepStepBytes = 1 * kMiB;
constexpr size_t kMaxExpiredDocuments = 256;  // in one step
// A survey that stands still for so long on another mount is taken over.
constexpr Duration kTakeOverTime = 1s;
constexpr Duration kUpkeepPause = 5s;  // after a failure

Task<Result<Totals>> totalsOf(Catalog& catalog, const Collection::Step& reading) {
  if (reading) CO_TRY(co_await reading(catalog));
  co_return catalog.totals;
}

Task<Result<void>> removeIfPresent(Stage& stage, std::string name, std::shared_ptr<Handle> lock) {
  auto file = co_await stage.current(name);
  CO_TRY(file);
  if (!*file) co_return {};
  co_return co_await stage.removeUnlogged(std::move(name), {}, std::move(lock));
}

}  // namespace

struct Collection::SurveyPage {
  RulesPtr rules;
  Survey survey;
  Records records;
  bool last = false;
  std::vector<Change> examined = {};  // for each record
};

Task<Result<Totals>> Collection::totals(Step reading) {
  co_return co_await query<Totals>([&](Catalog& c) { return totalsOf(c, reading); });
}

uint64_t Collection::expiryClockMs() const {
  return static_cast<uint64_t>(std::min(fs.mdsTimeNs(), env.reactor.wallNow()) / 1'000'000);
}

bool Collection::expiryDue(const Totals& totals) const {
  const uint64_t ttlMs = rules_->settings.ttlMs;
  return ttlMs != 0 && totals.documents != 0 && totals.oldestMs + ttlMs <= expiryClockMs();
}

Task<Result<Totals>> Collection::settle(Step reading) {
  auto now = co_await totals(reading);
  if (!now || store_.readOnly() || hasReadOnlyKey(env) || upkeep_.size() != 0) co_return now;
  (void)co_await stage_.refreshNotes();  // a later call tries again
  if (expiryDue(*now) && co_await expire(false)) now = co_await totals(reading);
  if (now && (now->survey.running || expiryDue(*now) || !stage_.notes().empty()) &&
      upkeep_.size() == 0 && !closing_.isSet())
    upkeep_.spawn(upkeep());
  co_return now;
}

Task<Result<void>> Collection::expire(bool inBackground) {
  auto done = co_await write([this](Catalog& c) { return enterExpired(c); });
  if (done || !done.error().outOfSpace()) co_return done;
  for (std::string position; !closing_.isSet();) {
    const std::string before = position;
    auto removed = co_await write([&](Catalog& c) { return expireUnlogged(c, position); });
    // The turn can fail for another step's append, which does not undo this one.
    if (position == before) CO_TRY(removed);
    if (position == before || !inBackground) break;
  }
  co_return done;
}

// The catalog keeps the records of these documents, so `position` marks the progress. The notes
// cannot: a document that is saved again keeps its note for a while.
Task<Result<void>> Collection::expireUnlogged(Catalog& catalog, std::string& position) {
  // A time to live that an earlier step of this turn has set may never be stored.
  if (!expiryDue(catalog.totals) || stage_.changes(kSettingsName)) co_return {};
  std::string next = position;
  auto names = co_await catalog.nextSavedUntil(expiryClockMs() - rules_->settings.ttlMs,
                                               kMaxExpiredDocuments, next);
  CO_TRY(names);
  CO_TRY(co_await forEach(env.reactor, names->size(), [&](size_t i) {
    return removeIfPresent(stage_, (*names)[i], store_.fence());
  }));
  position = std::move(next);
  co_return {};
}

// One call enters the removals, and the next call drops their notes.
Task<Result<void>> Collection::enterNoted(Catalog& catalog) {
  constexpr ptrdiff_t kMaxNotes = 256;
  const auto& notes = stage_.notes();
  const Strings some(notes.begin(), std::ranges::next(notes.begin(), kMaxNotes, notes.end()));
  for (const std::string& name : some) {
    if (catalog.transaction.stepBytes() >= kUpkeepStepBytes) break;
    auto file = co_await stage_.current(name);
    CO_TRY(file);
    auto record = co_await catalog.find(name);
    CO_TRY(record);
    if (*file || record->sequence == 0) {
      if (!stage_.changes(name)) CO_TRY(co_await stage_.dropNote(name, store_.fence()));
    } else {
      CO_TRY(co_await enterRemoval(catalog, name, "delete"));
      catalog.saveTotals();
    }
  }
  co_return {};
}

Task<Result<void>> Collection::enterExpired(Catalog& catalog) {
  if (!expiryDue(catalog.totals)) co_return {};
  const uint64_t untilMs = expiryClockMs() - rules_->settings.ttlMs;
  auto names = co_await catalog.savedUntil(untilMs, kMaxExpiredDocuments);
  CO_TRY(names);
  size_t removed = 0;
  while (removed < names->size() && catalog.transaction.stepBytes() < kUpkeepStepBytes)
    CO_TRY(co_await enterRemoval(catalog, (*names)[removed++], "expire"));
  CO_TRY(co_await catalog.savedUntil(untilMs, 1));
  catalog.saveTotals();
  for (size_t i = 0; i < removed; ++i) stage_.add((*names)[i], {}, {});
  co_return {};
}

Task<Result<Collection::SurveyPage>> Collection::nextPage(Catalog& catalog) {
  SurveyPage page{rules_, catalog.totals.survey, {}};
  if (!page.survey.running) co_return page;
  CO_TRY(co_await kv::Store::assign(catalog.page(page.survey.after), page.records));
  Result<Records> behind;
  if (!page.records.empty()) behind = co_await catalog.page(page.records.back().first, 1);
  CO_TRY(behind);
  page.last = behind->empty();
  co_return page;
}

// A file is missing or no JSON only after a change in a mount with -o noviews.
Task<Result<void>> Collection::examineStored(Change& change, RulesPtr rules) {
  auto content = co_await readNamed(fs, directory, change.name);
  CO_TRY(content);
  if (!*content) co_return {};
  change.text = (*content)->text;
  if (auto parsed = co_await examine({&change, 1}, std::move(rules)); !parsed)
    change.findings.misfit = parsed.error().message;
  change.text.reset();
  co_return {};
}

// False if another mount was faster.
Task<Result<bool>> Collection::surveyOnePage() {
  auto page = co_await query<SurveyPage>([this](Catalog& c) { return nextPage(c); });
  CO_TRY(page);
  if (!page->survey.running) co_return true;
  for (const auto& [name, record] : page->records) page->examined.push_back({.name = name});
  CO_TRY(co_await forEach(env.reactor, page->examined.size(),
                          [&](size_t i) { return examineStored(page->examined[i], page->rules); }));
  bool entered = false;
  CO_TRY(co_await write([&](Catalog& c) { return enterPage(c, *page, entered); }));
  co_return entered;
}

Task<Result<void>> Collection::enterPage(Catalog& catalog, const SurveyPage& page, bool& entered) {
  Survey& survey = catalog.totals.survey;
  entered = rules_->id == page.rules->id && survey == page.survey;
  if (!entered) co_return {};
  size_t i = 0;
  for (; i < page.records.size() && catalog.transaction.stepBytes() < kUpkeepStepBytes; ++i) {
    const auto& [name, read] = page.records[i];
    const Findings& found = page.examined[i].findings;
    ++survey.checked;
    survey.after = name;
    auto current = co_await catalog.find(name);
    CO_TRY(current);
    if (current->sequence != read.sequence) continue;
    const bool misfit = !found.misfit.empty();
    catalog.replace(
        name, *current,
        {read.sequence, read.savedMs, found.fileBytes, found.lineBytes, misfit, found.terms});
    if (misfit && (survey.listsMisfits || !current->misfit))
      CO_TRY(co_await listMisfit(catalog, page.examined[i]));
  }
  if (page.last && i == page.records.size()) {
    survey = {.checked = survey.checked};
    catalog.totals.completeFields = rules_->settings.index;
  }
  catalog.saveTotals();
  co_return {};
}

Task<Result<void>> Collection::workOffBacklog() {
  bool watching = false;  // another mount runs the survey
  for (Survey seen; !closing_.isSet();) {
    auto now = co_await totals();
    CO_TRY(now);
    if (expiryDue(*now))
      CO_TRY(co_await expire(true));
    else if (!stage_.notes().empty())
      CO_TRY(co_await write([this](Catalog& c) { return enterNoted(c); }));
    else if (!now->survey.running)
      break;
    if (watching && now->survey != std::exchange(seen, now->survey)) {
      co_await closing_.waitFor(kTakeOverTime);
      continue;
    }
    auto entered = co_await surveyOnePage();
    CO_TRY(entered);
    watching = !*entered;
    upkeepError_.clear();
  }
  co_return {};
}

Task<void> Collection::upkeep() {
  const auto done = co_await workOffBacklog();
  upkeepError_ = done ? "" : done.error().text();
  if (done || closing_.isSet()) co_return;
  if (done.error().code != Errc::kReadOnly)
    env.log.warning("the background work of a collection failed",
                    {{"inode", directory.value}, {"reason", upkeepError_}});
  co_await closing_.waitFor(kUpkeepPause);
}

Task<Result<std::string>> Collection::status() {
  auto now = co_await settle();
  CO_TRY(now);
  std::string text = "{\"documents\":" + std::to_string(now->documents) +
                     ",\"misfits\":" + std::to_string(now->misfits) +
                     ",\"checking\":" + (now->survey.running ? "true" : "false") +
                     ",\"checked\":" + std::to_string(now->survey.checked) + ",\"index\":{";
  const char* separator = "";
  for (const std::string& field : rules_->settings.index)
    text += std::exchange(separator, ",") + kv::jsonString(field) +
            (now->completeFields.contains(field) ? ":\"ready\"" : ":\"building\"");
  text += "}";
  if (!upkeepError_.empty() && (now->survey.running || expiryDue(*now)))
    text += ",\"error\":" + kv::jsonString(upkeepError_);
  co_return text + "}\n";
}

}  // namespace cairn::client::views::documents
