#include "tools/cairn/tree_walk.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <algorithm>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <thread>

#include "common/base/units.h"

namespace cairn::tools {

int TreeEntry::at() const {
  return parent ? parent->directory_->fd : AT_FDCWD;
}

std::string TreeEntry::path() const {
  std::vector<const TreeEntry*> chain;
  for (const TreeEntry* e = this; e != nullptr; e = e->parent.get()) chain.push_back(e);
  std::string text;
  for (; !chain.empty(); chain.pop_back()) {
    if (!text.empty() && !text.ends_with('/')) text += '/';
    text += chain.back()->name;
  }
  return text;
}

int TreeEntry::open(int flags, bool crossMounts) const {
  const auto attempt = [&](int more) {
    const int all = flags | more | O_RDONLY | O_NOFOLLOW | O_CLOEXEC;
    if (crossMounts || !parent) return ::openat(at(), name.c_str(), all);
    // Unlike a comparison of st_dev, this also notices a bind mount of the same filesystem.
    open_how how{.flags = static_cast<uint64_t>(all), .mode = 0, .resolve = RESOLVE_NO_XDEV};
    return static_cast<int>(::syscall(SYS_openat2, at(), name.c_str(), &how, sizeof how));
  };
  // A new access time would make tiering treat old files as used. Only the owner can avoid it.
  const int fd = attempt(O_NOATIME);
  return fd < 0 && errno == EPERM ? attempt(0) : fd;
}

int listNames(int directory, const std::function<int(const dirent64&)>& each) {
  alignas(dirent64) char buffer[32 * kKiB];
  while (const ssize_t n = ::getdents64(directory, buffer, sizeof buffer)) {
    if (n < 0) return errno;
    for (ssize_t at = 0; at < n;) {
      const auto* found = reinterpret_cast<const dirent64*>(buffer + at);
      at += found->d_reclen;
      const std::string_view name = found->d_name;
      if (name == "." || name == "..") continue;
      if (const int error = each(*found)) return error;
    }
  }
  return 0;
}

class TreeWalk {
 public:
  TreeWalk(TreeVisitor& visitor, WalkOptions options) : visitor_(visitor), options_(options) {}

  void run(const std::vector<std::string>& tops) {
    for (const std::string& top : tops) stack_.push_back(makeEntry(nullptr, top, DT_UNKNOWN));
    std::ranges::reverse(stack_);
    std::vector<std::jthread> threads;
    for (int i = 0; i < kThreads; ++i) threads.emplace_back([this] { work(); });
    if (::isatty(STDERR_FILENO) == 1) showProgress();
  }

 private:
  using Job = std::shared_ptr<TreeEntry>;
  static constexpr int kThreads = 16;

  static Job makeEntry(Job parent, std::string name, unsigned char type) {
    auto entry = std::make_shared<TreeEntry>();
    entry->parent = std::move(parent);
    entry->name = std::move(name);
    entry->type = type;
    return entry;
  }

  // Requires: the mutex is held.
  [[nodiscard]] bool over() const { return stack_.empty() && busy_ == 0; }

  static Job takeLast(std::vector<Job>& jobs) {
    Job job = std::move(jobs.back());
    jobs.pop_back();
    return job;
  }

  // Requires: the mutex is held, as in takeOffered().
  Job takeFrom(std::vector<Job>& offer) {
    if (offer.size() == 1) std::erase(offers_, &offer);
    return takeLast(offer);
  }

  // The directory with the most files left would end last.
  Job takeOffered() {
    return takeFrom(**std::ranges::max_element(offers_, {}, &std::vector<Job>::size));
  }

  void visitWithHelp(TreeEntry& directory, std::vector<Job>& files) {
    std::ranges::reverse(files);
    directory.unfinished_ += files.size();
    directory.users_ += files.size();
    std::unique_lock lock(mutex_);
    offers_.push_back(&files);
    changed_.notify_all();
    while (!files.empty()) {
      Job job = takeFrom(files);
      lock.unlock();
      perform(std::move(job));
      lock.lock();
    }
  }

  void showProgress() {
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, 250ms, [this] { return over(); }))
      std::fprintf(stderr, "\r%s\x1b[K", visitor_.progress().c_str());
    std::fputs("\r\x1b[K", stderr);
  }

  void work() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return over() || !stack_.empty() || !offers_.empty(); });
      if (over()) return;
      Job job = stack_.empty() ? takeOffered() : takeLast(stack_);
      ++busy_;
      lock.unlock();
      perform(std::move(job));
      lock.lock();
      --busy_;
      if (over()) changed_.notify_all();
    }
  }

  void perform(Job job) {
    if (!job->parent && !visitor_.begin(*job)) return;
    bool listed = false;
    if (job->type != DT_DIR) {
      visitor_.visit(*job);
    } else if (visitor_.enter(*job)) {
      const int error = descend(job);
      listed = error == 0;
      if (!listed) {
        job->directory_.reset();
        visitor_.leave(*job, error);
      }
    }
    if (job->parent) release(*job->parent);
    if (listed) release(*job);
    finishOneIn(listed ? std::move(job) : std::move(job->parent));
  }

  void release(TreeEntry& directory) const {
    if (!options_.keepsParentsOpen && --directory.users_ == 0) directory.directory_.reset();
  }

  // A loop, because a tree can be deeper than the stack.
  void finishOneIn(Job directory) {
    while (directory && --directory->unfinished_ == 0) {
      directory->directory_.reset();
      visitor_.leave(*directory, 0);
      directory = Job(std::move(directory->parent));
    }
  }

  // Returns 0 or an errno, as does list().
  int descend(const Job& directory) {
    const int fd = directory->open(O_DIRECTORY, options_.crossMounts);
    if (fd < 0) return errno;
    directory->directory_.emplace(fd);
    std::vector<Job> shared, own;
    if (const int error = list(directory, shared, own)) return error;
    // All at once: a later part would cover the jobs of subdirectories, which would then stay open.
    if (!shared.empty()) {
      directory->unfinished_ += shared.size();
      directory->users_ += shared.size();
      const std::lock_guard lock(mutex_);
      std::ranges::move(shared, std::back_inserter(stack_));
      changed_.notify_all();
    }
    if (options_.idleThreadsHelp && !own.empty())
      visitWithHelp(*directory, own);
    else
      for (const Job& file : own) visitor_.visit(*file);
    return 0;
  }

  int list(const Job& directory, std::vector<Job>& shared, std::vector<Job>& own) {
    return listNames(directory->directory_->fd, [&](const dirent64& found) {
      Job entry = makeEntry(directory, found.d_name, found.d_type);
      if (struct stat st{}; entry->type == DT_UNKNOWN) {
        if (::fstatat(entry->at(), found.d_name, &st, AT_SYMLINK_NOFOLLOW) != 0) return errno;
        entry->type = IFTODT(st.st_mode);
      }
      if (!visitor_.listed(*entry)) return 0;
      auto& jobs = options_.filesTogether && entry->type != DT_DIR ? own : shared;
      jobs.push_back(std::move(entry));
      return 0;
    });
  }

  TreeVisitor& visitor_;
  const WalkOptions options_;

  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::vector<Job> stack_;  // depth first, so that few directories are open at a time
  std::vector<std::vector<Job>*>
      offers_;  // files that busy threads have yet to visit; none is empty
  int busy_ = 0;
};

void walkTrees(const std::vector<std::string>& tops, TreeVisitor& visitor, WalkOptions options) {
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  TreeWalk(visitor, options).run(tops);
}

void runInThreads(size_t count, const std::function<void()>& work) {
  std::vector<std::jthread> others;
  for (size_t i = 1; i < count; ++i) others.emplace_back(work);
  work();
}

}  // namespace cairn::tools
