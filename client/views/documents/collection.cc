// The commit: examine and write without the lock, then enter the changes under it.
#include "client/views/documents/collection.h"

#include <unistd.h>

#include "client/views/documents/json_text.h"
#include "client/views/kv/feed.h"
#include "client/views/kv/feed_text.h"

namespace cairn::client::views::documents {

namespace {

constexpr size_t kInlineBytes = 16 * kKiB, kAloneBytes = 1 * kMiB;

std::string changeFields(const char* operation, const std::string& name,
                         const Strings& terms = {}) {
  std::string fields = std::string("\"op\":\"") + operation + "\",\"name\":" + kv::jsonString(name);
  const char* separator = ",\"by\":[";
  for (const std::string& term : terms)
    fields += std::exchange(separator, ",") + kv::jsonString(term);
  return terms.empty() ? fields : fields + "]";
}

Result<void> examineAll(std::span<Change> changes, const Rules& rules) {
  for (Change& change : changes) {
    if (!change.text || change.examinedUnder == rules.id) continue;
    auto found = rules.examine(*change.text);
    change.incomplete = !found && found.error().incomplete;
    if (!found) return fail(Errc::kInvalid, change.label + found.error().reason);
    change.findings = std::move(*found);
    change.examinedUnder = rules.id;
  }
  return {};
}

Task<Result<void>> keepOutcome(Task<Result<void>> task, Result<void>& outcome) {
  co_return outcome = co_await std::move(task);
}

}  // namespace

Collection::Collection(Env& e, Filesystem& f, InodeId d, InodeId state, Maker owner)
    : env(e),
      fs(f),
      directory(d),
      stage_(e.reactor, f, d, state, owner),
      store_(e, f, state, owner, &stage_),
      computing_(e.reactor),
      closing_(e.reactor),
      upkeep_(e.reactor) {}

Task<void> Collection::close() {
  closing_.set();
  co_await store_.close();
  co_await upkeep_.join();
}

Task<Result<void>> Collection::runStep(kv::Transaction& t, const Step& step) {
  if (store_.readOnly()) CO_TRY(co_await stage_.readPending(t));
  auto catalog = co_await Catalog::of(t);
  CO_TRY(catalog);
  if (catalog->totals.rulesId != rules_->id) {
    auto loaded = co_await catalog->loadRules();
    CO_TRY(loaded);
    rules_ = std::make_shared<Rules>(std::move(*loaded));
  }
  co_return co_await step(*catalog);
}

Task<Result<void>> Collection::write(Step step) {
  co_return co_await store_.write([&](kv::Transaction& t) { return runStep(t, step); });
}

Task<void> Collection::compute(size_t bytes, std::function<void()> work) {
  if (bytes <= kInlineBytes) co_return work();
  AsyncMutex::Guard alone;
  if (bytes > kAloneBytes) alone = co_await computing_.lock();
  co_await offloaded(env.reactor, std::move(work));
}

Task<Result<void>> Collection::examine(std::span<Change> changes, RulesPtr rules) {
  size_t bytes = 0;
  for (const Change& change : changes)
    if (change.text && change.examinedUnder != rules->id) bytes += change.text->size();
  if (bytes != 0 && rules->schema) bytes += kInlineBytes;  // a schema can make a small text slow
  Result<void> outcome;
  co_await compute(bytes, [&] { outcome = examineAll(changes, *rules); });
  co_return outcome;
}

Task<Result<void>> Collection::writeFile(Change& change, Caller caller) {
  if (!change.text) co_return {};
  co_return co_await writeUnnamed(env, fs, directory, *change.text, change.metadata,
                                  std::move(caller), change.file);
}

Task<Result<void>> Collection::commit(std::span<Change> changes, Caller caller) {
  if (changes.empty()) co_return {};
  CO_TRY(co_await examine(changes, rules_));
  auto done = co_await forEach(env.reactor, changes.size(),
                               [&](size_t i) { return writeFile(changes[i], caller); });
  if (done) done = co_await write([&](Catalog& c) { return enter(c, changes, caller); });
  for (Change& change : changes)
    if (change.file.handle) co_await fs.release(std::exchange(change.file.handle, nullptr));
  if (done && std::ranges::any_of(changes, isRulesName, &Change::name)) {
    // A small collection has its index when the close returns. upkeep() reports the errors.
    (void)co_await surveyOnePage();
    (void)co_await settle();
  }
  co_return done;
}

Task<Result<void>> Collection::check(Change change) {
  CO_TRY(co_await settle());  // loads the current rules
  CO_TRY(co_await examine({&change, 1}, rules_));
  Result<void> fits;
  if (isRulesName(change.name)) {
    Rules next = *rules_;
    co_await compute(change.text->size(), [&] { fits = next.load(change.name, *change.text); });
  } else if (!change.findings.misfit.empty()) {
    fits = fail(Errc::kInvalid, change.findings.misfit);
  }
  co_return fits;
}

Task<Result<void>> Collection::remove(std::string name, Caller caller) {
  Change removal{.name = name};
  auto done = co_await commit({&removal, 1}, caller);
  if (done || !done.error().outOfSpace() || !isDocumentName(name)) co_return done;
  // The turn can fail for another step's append, which does not undo this one.
  (void)co_await write([&](Catalog&) {
    return keepOutcome(stage_.removeUnlogged(name, caller, store_.fence()), done);
  });
  co_return done;
}

Task<Result<void>> Collection::enter(Catalog& catalog, std::span<Change> changes, Caller caller) {
  for (const Change& change : changes) {
    CO_TRY(co_await checkExpected(change));
    if (isRulesName(change.name)) CO_TRY(co_await enterRules(catalog, change, caller));
  }
  CO_TRY(co_await examine(changes, rules_));  // again only if the rules have changed
  CO_TRY(co_await forEach(env.reactor, changes.size(),
                          [&](size_t i) { return updateMetadata(changes[i], caller); }));
  for (Change& change : changes) {
    if (!isRulesName(change.name)) CO_TRY(co_await enterDocument(catalog, change));
    catalog.saveTotals();
    CO_TRY(catalog.transaction.checkSize());
  }
  for (const Change& change : changes) stage_.add(change.name, change.file.attr.ino, caller);
  co_return {};
}

Task<Result<void>> Collection::checkExpected(const Change& change) {
  if (change.text && !change.expected) co_return {};
  auto current = co_await stage_.current(change.name);
  CO_TRY(current);
  if (!change.text && !*current) co_return fail(Errc::kNotFound, change.name + " does not exist");
  if (!change.expected || change.expected == *current) co_return {};
  if (!*change.expected) co_return fail(Errc::kExists, change.name + " was created meanwhile");
  co_return fail(Errc::kStale, change.name + " was changed meanwhile");
}

// A chmod takes the lock too, so none can come between this call and the rename.
Task<Result<void>> Collection::updateMetadata(Change& change, Caller caller) {
  if (!change.refresh) co_return {};
  auto current = co_await stage_.current(change.name);
  CO_TRY(current);
  const Metadata written = change.metadata;
  CO_TRY(co_await change.refresh(*current, change.metadata));
  const auto values = [](const Metadata& m) {
    return std::tie(m.exact, m.mode, m.uid, m.gid, m.xattrs);
  };
  if (values(written) == values(change.metadata)) co_return {};
  auto file = co_await fs.getattr(change.file.attr.ino);
  CO_TRY(file);
  CO_TRY(co_await makeExact(fs, *file, change.metadata, std::move(caller)));
  co_return co_await fs.fsync(change.file.handle);
}

Task<Result<void>> Collection::enterRules(Catalog& catalog, const Change& change, Caller caller) {
  // A time to live removes the documents of all users, and an index shows their values.
  auto parent = co_await fs.getattr(directory);
  CO_TRY(parent);
  if (isShared(*parent) && caller.uid != 0 && caller.uid != parent->uid)
    co_return fail(Errc::kPermission, "only the owner of the collection can change " + change.name);
  auto next = std::make_shared<Rules>(*rules_);
  next->id = env.random.next() | 1;  // random, because the step can still fail
  const std::string_view text = change.text.value_or("");
  Result<void> loaded;
  co_await compute(text.size(), [&] { loaded = next->load(change.name, text); });
  if (!loaded) co_return fail(loaded.error().code, change.label + loaded.error().message);
  catalog.changeRules(change.name, text, *next);
  rules_ = std::move(next);
  CO_TRY(co_await kv::kChanges.append(catalog.transaction, changeFields("rules", change.name)));
  co_return {};
}

Task<Result<void>> Collection::enterDocument(Catalog& catalog, Change& change) {
  if (!change.text) co_return co_await enterRemoval(catalog, change.name, "delete");
  const Findings& found = change.findings;
  if (!found.misfit.empty()) {
    auto allowed = co_await mayMisfit(change);
    CO_TRY(allowed);
    if (!*allowed) co_return fail(Errc::kInvalid, change.label + found.misfit);
    CO_TRY(co_await listMisfit(catalog, change));
  }
  auto before = co_await catalog.find(change.name);
  CO_TRY(before);
  auto sequence = co_await kv::kChanges.append(catalog.transaction,
                                               changeFields("put", change.name, found.terms));
  CO_TRY(sequence);
  catalog.replace(change.name, *before,
                  {*sequence, catalog.transaction.nowMs(), found.fileBytes, found.lineBytes,
                   !found.misfit.empty(), found.terms});
  co_return {};
}

Task<Result<void>> Collection::enterRemoval(Catalog& catalog, std::string name,
                                            const char* operation) {
  auto before = co_await catalog.find(name);
  CO_TRY(before);
  catalog.replace(name, *before, {});
  CO_TRY(co_await kv::kChanges.append(catalog.transaction, changeFields(operation, name)));
  co_return {};
}

// A document that does not fit stays writable. Its record cannot tell, because the survey may not
// have reached it.
Task<Result<bool>> Collection::mayMisfit(const Change& change) {
  if (change.renamed || rules_->settings.strict) co_return change.renamed;
  auto current = co_await stage_.current(change.name);
  CO_TRY(current);
  if (!*current) co_return false;
  auto content = co_await readFile(fs, *current);
  CO_TRY(content);
  Change old{.name = change.name, .text = content->text};
  const auto parsed = co_await examine({&old, 1}, rules_);
  co_return !parsed || !old.findings.misfit.empty();
}

Task<Result<void>> Collection::listMisfit(Catalog& catalog, const Change& change) {
  CO_TRY(co_await kv::kRejected.append(
      catalog.transaction, "\"name\":" + kv::jsonString(change.name) + ",\"reason\":" +
                               kv::jsonString(change.findings.misfit) + ",\"kept\":true"));
  co_return {};
}

Task<Result<void>> Collection::merge(std::string name, const Json& patch, Metadata ifNew,
                                     Credentials user) {
  Change change{.name = std::move(name), .metadata = std::move(ifNew)};
  auto done = co_await write([&](Catalog& c) { return enterMerged(c, patch, change, user); });
  if (change.file.handle) co_await fs.release(change.file.handle);
  co_return done;
}

Task<Result<void>> Collection::enterMerged(Catalog& catalog, const Json& patch, Change& change,
                                           const Credentials& user) {
  const Caller& caller = user.caller;
  auto current = co_await stage_.current(change.name);
  CO_TRY(current);
  std::string text = "null";
  if (*current) {
    auto content = co_await readFile(fs, *current, caller);
    CO_TRY(content);
    if (!mayAccess(user, content->metadata, W_OK))
      co_return fail(Errc::kAccess, "the mode of " + change.name + " does not allow the change");
    text = std::move(content->text);
    change.metadata = std::move(content->metadata);
  }
  // A stored text that is no JSON stays as it is, and enter() refuses it with the reason.
  co_await compute(text.size() + patch.valueCount(), [&] {
    if (const auto target = Json::parse(text))
      text = mergePatch(target->root(), patch.root()) + "\n";
  });
  change.text = text;
  CO_TRY(co_await writeFile(change, caller));
  co_return co_await enter(catalog, {&change, 1}, caller);
}

}  // namespace cairn::client::views::documents
