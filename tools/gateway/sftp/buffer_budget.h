// Limits the memory that all SFTP connections hold together. It is not enough to make connections
// wait for free memory, because a client that does not read holds its buffers forever. So the
// budget *evicts* (closes) connections. One reactor thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace cairn::sftp {

class BufferBudget {
 public:
  // The memory of one connection. The budget must outlive it.
  class Share {
   public:
    // `evict` must make the connection end, but must not destroy a share before it returns.
    Share(BufferBudget& budget, std::string user, std::function<void()> evict)
        : budget_(budget), user_(std::move(user)), evict_(std::move(evict)) {
      budget_.users_[user_].shares.insert(this);
    }
    ~Share() {
      count(0);
      auto& shares = budget_.users_.at(user_).shares;
      shares.erase(this);
      if (shares.empty()) budget_.users_.erase(user_);
    }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    // While the total is above the limit, evicts the largest share of the user with the most bytes.
    // That may be this share. An evicted share no longer counts.
    void set(uint64_t bytes) {
      if (evict_) count(bytes);
      while (budget_.bytes_ > budget_.limitBytes_) {
        const auto user = std::ranges::max_element(budget_.users_, {},
                                                   [](const auto& u) { return u.second.bytes; });
        Share* largest = std::ranges::max(user->second.shares, {}, &Share::bytes_);
        largest->count(0);
        std::exchange(largest->evict_, nullptr)();
      }
    }

   private:
    void count(uint64_t bytes) {
      budget_.users_.at(user_).bytes += bytes - bytes_;
      budget_.bytes_ += bytes - bytes_;
      bytes_ = bytes;
    }

    BufferBudget& budget_;
    const std::string user_;
    std::function<void()> evict_;  // null after the eviction
    uint64_t bytes_ = 0;
  };

  explicit BufferBudget(uint64_t limitBytes) : limitBytes_(limitBytes) {}

 private:
  struct User {
    uint64_t bytes = 0;
    std::set<Share*> shares;
  };
  const uint64_t limitBytes_;
  uint64_t bytes_ = 0;
  std::map<std::string, User> users_;
};

}  // namespace cairn::sftp
