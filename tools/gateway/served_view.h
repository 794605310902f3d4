// The view at a configured path. Each request looks the path up, so that the gateway follows a view
// that is renamed or replaced. The metadata cache answers the lookups while its leases stand.
//
// One reactor thread. Call close() before the object is destroyed.
#pragma once

#include <memory>

#include "client/core/filesystem.h"
#include "tools/gateway/http_content.h"

namespace cairn::gateway {

template <class Database>
class ServedView {
 public:
  // Opens the view in `directory`. `path` is for messages.
  using Open = Task<Result<std::unique_ptr<Database>>> (*)(Env&, client::Filesystem&,
                                                           client::Attr directory,
                                                           std::string path);
  struct Opened {
    std::unique_ptr<Database> database;
    InodeId directory;
    uint64_t generation;  // rises each time that the path is opened
  };
  // A database that is no longer served is closed in the background, when its last Use ends.
  using Use = std::shared_ptr<const Opened>;

  // `env` and `fs` must outlive this object. `path` starts at the root of `fs`.
  ServedView(Env& env, client::Filesystem& fs, std::string path, Open open)
      : env_(env),
        fs_(fs),
        path_(std::move(path)),
        open_(open),
        opening_(env.reactor),
        closes_(env.reactor) {}

  // Returns the view that the path names now.
  Task<Result<Use>> use() {
    auto directory = co_await find();
    if (directory && current_ && current_->directory == directory->ino) co_return current_;
    if (!directory && !isMissing(directory.error())) co_return fail(directory.error());
    co_return co_await reopen();
  }

  // Call this after a failure with kStale: the same directory may hold a new view.
  void forget(const Use& stale) {
    if (current_ == stale) current_.reset();
  }

  // Requires: each Use has ended.
  Task<void> close() {
    current_.reset();
    co_await closes_.join();
  }

 private:
  static bool isMissing(const Error& error) {
    return error.code == Errc::kNotFound || error.code == Errc::kNotDirectory ||
           error.code == Errc::kStale;
  }

  Task<Result<client::Attr>> find() {
    auto directory = co_await fs_.getattr(fs_.root());
    for (const std::string& name : names_)
      if (directory && !name.empty()) directory = co_await fs_.lookup(directory->ino, name);
    co_return directory;
  }

  Task<Result<Use>> reopen() {
    auto lock = co_await opening_.lock();
    auto directory = co_await find();  // the path can have changed during the wait
    if (!directory && isMissing(directory.error())) {
      current_.reset();
      co_return fail(
          directory.error().code,
          path_ + ": there is no such directory; give its path from the filesystem's root");
    }
    CO_TRY(directory);
    if (current_ && current_->directory == directory->ino) co_return current_;
    current_.reset();
    auto database = co_await open_(env_, fs_, *directory, path_);
    CO_TRY(database);
    current_ =
        Use(new Opened{std::move(*database), directory->ino, ++generation_},
            [this](Opened* ended) { closes_.spawn(retire(std::unique_ptr<Opened>(ended))); });
    co_return current_;
  }

  static Task<void> retire(std::unique_ptr<Opened> ended) { co_await ended->database->close(); }

  Env& env_;
  client::Filesystem& fs_;
  const std::string path_;
  const std::vector<std::string> names_ = split(path_, '/');
  const Open open_;
  AsyncMutex opening_;
  TaskScope closes_;
  Use current_;  // null until use() opens the path
  uint64_t generation_ = 0;
};

}  // namespace cairn::gateway
