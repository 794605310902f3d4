// .all.jsonl: all documents of a collection, one on each line.
#include <unistd.h>

#include <cinttypes>
#include <cstdio>

#include "client/core/acl.h"
#include "client/views/documents/json_text.h"
#include "client/views/documents/operations.h"
#include "client/views/draft.h"
#include "client/views/kv/feed.h"

namespace cairn::client::views::documents {

namespace {

// Holds the lines of one page of documents. A sequential reader gets whole lines and each name
// once, whatever the writers do. A seek counts with the lengths in the catalog.
class LinesReader final : public ReadOnlyItem {
 public:
  LinesReader(Collection& collection, Credentials user)
      : collection_(collection), user_(std::move(user)), reading_(collection.env.reactor) {}

  Task<Result<std::string>> read(uint64_t offset, uint32_t length) override {
    auto guard = co_await reading_.lock();
    if (offset < page_.offset) page_ = {};
    std::string out;
    while (out.size() < length) {
      const uint64_t at = offset + out.size();
      if (at < page_.offset + page_.lines.size()) {
        out.append(page_.lines, at - page_.offset, length - out.size());
        continue;
      }
      auto more = co_await advance(at);
      CO_TRY(more);
      if (!*more) break;
    }
    co_return out;
  }

 private:
  // Moves to the next page, and loads it if it reaches `wanted`. False at the end.
  Task<Result<bool>> advance(uint64_t wanted) {
    auto records =
        co_await collection_.query<Records>([this](Catalog& c) { return c.page(page_.lastName); });
    CO_TRY(records);
    if (records->empty()) co_return false;
    Page next{page_.offset + page_.lines.size(), {}, records->back().first};
    uint64_t end = next.offset;
    for (const auto& [name, record] : *records) end += record.lineBytes;
    if (end <= wanted) {
      next.offset = end;
    } else {
      std::vector<std::string> lines(records->size());
      CO_TRY(co_await forEach(collection_.env.reactor, lines.size(),
                              [&](size_t i) { return loadLine((*records)[i].first, lines[i]); }));
      for (const std::string& line : lines) next.lines += line;
    }
    page_ = std::move(next);
    co_return true;
  }

  Task<Result<void>> loadLine(std::string name, std::string& line) {
    const auto place = collection_.stage().locate(name);
    if (!place) co_return {};
    auto found = co_await readNamed(collection_.fs, place->first, place->second, user_.caller);
    CO_TRY(found);
    if (!*found) co_return {};
    const Content& content = **found;
    if (!mayAccess(user_, content.metadata, R_OK)) co_return fail(Errc::kAccess, name);
    co_await collection_.compute(content.text.size(), [&] { line = asOneLine(content.text); });
    co_return {};
  }

  struct Page {
    uint64_t offset = 0;
    std::string lines, lastName;
  };
  Collection& collection_;
  const Credentials user_;
  AsyncMutex reading_;
  Page page_;
};

// Returns a change for each line that is not blank. A line without the key field gets no name.
std::expected<std::vector<Change>, JsonError> splitLines(std::string_view bytes,
                                                         const std::string& keyField) {
  std::vector<Change> changes;
  Strings names;
  for (size_t number = 1; !bytes.empty(); ++number) {
    const std::string_view line = bytes.substr(0, std::min(bytes.find('\n'), bytes.size()) + 1);
    bytes.remove_prefix(line.size());
    if (isBlank(line)) continue;
    Change change{.name = {}, .text = line, .label = "line " + std::to_string(number) + ": "};
    auto refuse = [&change](const std::string& why, bool incomplete = false) {
      return std::unexpected(JsonError{change.label + why, incomplete});
    };
    if (changes.size() == kMaxChangesAtOnce)
      return refuse("more than 10000 lines at once: use split -l 10000 --filter");
    const auto json = Json::parse(line);
    if (!json && json.error().incomplete && line.ends_with('\n'))
      return refuse("the document does not end on its line: use jq -c");
    if (!json) return refuse(json.error().reason, json.error().incomplete);
    if (const auto key = json->root().find(keyField)) {
      if (key->is(Json::Type::kString) || key->is(Json::Type::kNumber))
        change.name = valueName(*key) + ".json";
      if (!isDocumentName(change.name) || change.name.size() > kMaxNameBytes)
        return refuse(quotedExcerpt(keyField) + " must be a number or a string for a file name");
      if (!names.insert(change.name).second) return refuse(change.name + " occurs twice");
    }
    changes.push_back(std::move(change));
  }
  return changes;
}

class LinesDraft final : public Draft {
 public:
  LinesDraft(Collection& collection, const OpenRequest& request, Credentials user)
      : Draft(collection.env.reactor, request, Kind::kStream, kMaxDocumentBytes),
        collection_(collection),
        user_(std::move(user)) {}

 private:
  Task<Result<bool>> commit(std::string_view bytes, bool final) override {
    CO_TRY(co_await collection_.settle());
    const std::string keyField = collection_.rules().settings.key;
    std::expected<std::vector<Change>, JsonError> changes;
    co_await collection_.compute(bytes.size(), [&] { changes = splitLines(bytes, keyField); });
    if (!changes && changes.error().incomplete && !final) co_return false;
    if (!changes) co_return fail(Errc::kInvalid, changes.error().reason);
    auto parent = co_await collection_.fs.getattr(collection_.directory);
    CO_TRY(parent);
    auto acl = co_await readAcl(collection_.fs, parent->ino, kAccessAcl);
    CO_TRY(acl);
    const uint32_t umask = withheldFromGroup(*acl);
    CO_TRY(co_await forEach(collection_.env.reactor, changes->size(),
                            [&](size_t i) { return complete((*changes)[i], *parent, umask); }));
    CO_TRY(co_await collection_.commit(*changes, user_.caller));
    co_return true;
  }

  // Sorts by the time of arrival.
  std::string newName() {
    lastUs_ = std::max(lastUs_ + 1, collection_.env.reactor.wallNow() / 1000);
    char name[48];
    std::snprintf(name, sizeof name, "%016" PRId64 "-%012" PRIx64 ".json", lastUs_,
                  collection_.env.random.next() >> 16);
    return name;
  }

  Task<Result<void>> complete(Change& change, const Attr& parent, uint32_t umask) {
    constexpr uint32_t kNobody = 65534;  // for a caller outside the mount's PID namespace
    const bool known = user_.caller.uid != Caller::kUnknown;
    change.metadata = {parent.mode & 0664, known ? user_.caller.uid : kNobody,
                       known ? user_.caller.gid : kNobody, umask};
    if (change.name.empty()) {
      change.name = newName();
      co_return {};
    }
    change.refresh = std::bind_front(&LinesDraft::inherit, this, std::cref(change));
    for (InodeId replaced;;) {
      auto old = co_await collection_.fs.lookup(parent.ino, change.name);
      if (!old && old.error().code == Errc::kNotFound) co_return {};
      CO_TRY(old);
      auto taken = co_await inherit(change, old->ino, change.metadata);
      if (taken || taken.error().code != Errc::kStale || old->ino == replaced) co_return taken;
      replaced = old->ino;
    }
  }

  Task<Result<void>> inherit(const Change& change, InodeId old, Metadata& metadata) {
    if (!old) co_return {};
    CO_TRY(co_await refreshMetadata(collection_.fs, old, metadata));
    if (mayAccess(user_, metadata, W_OK)) co_return {};
    co_return fail(Errc::kAccess,
                   change.label + "the mode of " + change.name + " does not allow the change");
  }

  Task<void> refused(Error why) override {
    return kv::listRefusal(collection_.env, collection_.store(), kAllName, std::move(why));
  }

  Collection& collection_;
  const Credentials user_;
  int64_t lastUs_ = 0;
};

}  // namespace

std::shared_ptr<OpenItem> openAllLines(Collection& collection, const OpenRequest& request,
                                       const Credentials& user) {
  if (request.writes()) return std::make_shared<LinesDraft>(collection, request, user);
  return std::make_shared<LinesReader>(collection, user);
}

}  // namespace cairn::client::views::documents
