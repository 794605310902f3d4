#include "client/views/timeseries/engine.h"

#include "client/views/timeseries/open_files.h"

namespace cairn::client::views {
namespace timeseries {
namespace {

constexpr std::string_view kInputName = "input.prom", kCompactName = ".compact";
constexpr std::string_view kQueryName = ".query", kQueryPrefix = ".query/";

class SeriesEngine final : public Engine {
 public:
  SeriesEngine(Env& env, Filesystem& fs, InodeId directory, InodeId state, Maker owner)
      : reactor_(env.reactor), database_(env, fs, directory, state, owner) {}

  Task<Result<void>> created() override { return database_.ownFiles().create(); }
  Task<void> close() override { return database_.close(); }
  Task<Result<Item>> find(std::string text) override;
  Task<Result<std::vector<Listed>>> list(std::string text) override;
  Task<Result<std::shared_ptr<OpenItem>>> open(std::string text) override;
  Task<Result<void>> remove(std::string text, bool directory) override;
  Task<Result<bool>> holdsData() override;
  std::vector<std::string> ownFiles() const override { return {kRefusedName, kSettingsName}; }
  // The directory of a metric has no dot in its name.
  bool mayMakeDirectory(std::string_view name) const override { return name.contains('.'); }

 private:
  Task<Result<std::string>> answer(std::string path);
  void linger(const std::string& series);
  template <class T>
  bool lingers(const TreePath& path, const Result<T>& result) const;

  Reactor& reactor_;
  Database database_;
  // A directory goes with its last sample, but `rm -r` still has to remove it. So this mount shows
  // the directories in which it has deleted data until rmdir(2), or until the time given here.
  std::map<std::string, TimePoint> lingering_;
  TimePoint nextSweep_;
  // Lookup, open and fstat of one `cat` share an evaluation if nothing is written between them.
  struct {
    std::string path;
    storage::LogPosition position;
    TimePoint until;
    Result<std::string> text;
  } lastAnswer_;
};

void SeriesEngine::linger(const std::string& series) {
  const TimePoint now = reactor_.now(), until = now + 1min;
  if (now > nextSweep_) {
    std::erase_if(lingering_, [now](const auto& entry) { return entry.second < now; });
    nextSweep_ = until;
  }
  lingering_[series] = lingering_[series.substr(0, series.find('/'))] = until;
}

template <class T>
bool SeriesEngine::lingers(const TreePath& path, const Result<T>& result) const {
  if (result || result.error().code != Errc::kNotFound || path.kind > TreePath::kLatest)
    return false;
  const auto found = lingering_.find(path.owner);
  return found != lingering_.end() && found->second > reactor_.now();
}

Task<Result<std::string>> SeriesEngine::answer(std::string path) {
  CO_TRY(co_await database_.store().refresh());
  const storage::LogPosition position = database_.store().log.position();
  if (path == lastAnswer_.path && position == lastAnswer_.position &&
      reactor_.now() < lastAnswer_.until)
    co_return lastAnswer_.text;
  auto text = co_await database_.query(path.substr(kQueryPrefix.size()));
  if (!text && (text.error().code == Errc::kInvalid || text.error().code == Errc::kTooBig))
    co_await database_.ownFiles().report(Refusals::one(path, text.error().message));
  lastAnswer_ = {std::move(path), position, reactor_.now() + 100ms, text};
  co_return text;
}

Task<Result<Item>> SeriesEngine::find(std::string text) {
  if (text == kInputName || text == kCompactName) co_return Item{.takesInput = true};
  if (text == kQueryName) co_return Item{.directory = true};
  if (text.starts_with(kQueryPrefix)) {
    auto result = co_await answer(std::move(text));
    CO_TRY(result);
    co_return Item{.size = result->size()};
  }
  // A reader of rejected.jsonl finds the verdict on the current settings.json in it.
  if (text == kRefusedName) (void)co_await database_.ownFiles().reloadSettings();
  const auto path = TreePath::parse(text);
  CO_TRY(path);
  auto item =
      co_await database_.store().read([&](Reader& reader) { return itemOf(reader, *path); });
  if (lingers(*path, item)) co_return Item{.directory = path->isDirectory()};
  co_return item;
}

Task<Result<std::vector<Listed>>> SeriesEngine::list(std::string text) {
  if (text == kQueryName) co_return std::vector<Listed>{};
  const auto path = TreePath::parse(text);
  CO_TRY(path);
  auto entries =
      co_await database_.store().read([&](Reader& reader) { return entriesOf(reader, *path); });
  if (lingers(*path, entries)) co_return std::vector<Listed>{};
  if (entries && text.empty()) entries->push_back({std::string(kInputName), false});
  co_return entries;
}

Task<Result<std::shared_ptr<OpenItem>>> SeriesEngine::open(std::string text) {
  if (text == kCompactName) co_return openCompact(database_);
  if (text.starts_with(kQueryPrefix)) {
    auto result = co_await answer(std::move(text));
    CO_TRY(result);
    co_return std::make_shared<FixedText>(std::move(*result));
  }
  CO_TRY(co_await database_.ownFiles().reloadSettings());
  if (text == kInputName) co_return openInput(database_);
  auto path = TreePath::parse(text);
  CO_TRY(path);
  co_return openLines(database_, std::move(*path));
}

Task<Result<void>> SeriesEngine::remove(std::string text, bool directory) {
  if (text == kInputName) co_return Result<void>{};  // `rm -r` of the view goes on
  const auto path = TreePath::parse(text);
  if (!path) co_return fail(Errc::kPermission, text + " is a fixed part of the view");
  auto deletion =
      co_await database_.store().read([&](Reader& reader) { return deletionOf(reader, *path); });
  if (lingers(*path, deletion)) {
    if (path->kind <= TreePath::kSeries) lingering_.erase(path->owner);
    co_return Result<void>{};
  }
  CO_TRY(deletion);
  if (deletion->days.empty()) co_return Result<void>{};
  auto removed = co_await database_.remove(deletion->series, std::move(deletion->days));
  linger(path->owner);
  co_return removed;
}

Task<Result<bool>> SeriesEngine::holdsData() {
  auto metrics = co_await database_.store().read([](Reader& reader) { return reader.metrics(); });
  CO_TRY(metrics);
  co_return !metrics->empty();
}

}  // namespace
}  // namespace timeseries

std::unique_ptr<Engine> makeTimeSeries(Env& env, Filesystem& fs, InodeId directory, InodeId state,
                                       Maker owner) {
  return std::make_unique<timeseries::SeriesEngine>(env, fs, directory, state, owner);
}

}  // namespace cairn::client::views
