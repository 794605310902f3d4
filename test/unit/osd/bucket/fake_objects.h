// An object service in memory, for a simulated process. It outlives that process. Requests take a
// random time, so they finish in any order.
#pragma once

#include <doctest/doctest.h>

#include <cstring>
#include <deque>
#include <map>

#include "common/sim/sim_world.h"
#include "osd/bucket/object_store.h"

namespace cairn::osd::test {

class FakeObjects final : public ObjectStore {
 public:
  // Call for each new process.
  void serve(sim::SimNode& node) {
    node_ = &node;
    canceled_ = false;
  }

  Task<Result<size_t>> get(std::string name, uint64_t offset, Buffer into) override {
    ++gets;
    co_await sleepFor(node_->reactor(), std::exchange(nextGetDelay, {}));
    CO_TRY(co_await travel());
    if (name == refused) co_return fail(Errc::kUnavailable, "the object is archived");
    const auto it = objects.find(name);
    if (it == objects.end()) co_return fail(Errc::kNotFound, "no such object");
    const size_t bytes = std::min(into.size(), getLimit);
    const size_t got = it->second.copy(reinterpret_cast<char*>(into.data()), bytes,
                                       std::min(offset, it->second.size()));
    if (!nextGetFlips.empty()) {
      into.data()[nextGetFlips.front()] ^= 1;
      nextGetFlips.pop_front();
    }
    co_return got;
  }
  Task<Result<void>> put(std::string name, Buffer data) override {
    ++puts;
    CO_TRY(co_await travel());
    if (refusesPuts) co_return fail(Errc::kUnavailable, "the quota is exceeded");
    const std::string_view bytes(reinterpret_cast<char*>(data.data()), data.size());
    const bool unchanged = objects.try_emplace(name, bytes).first->second == bytes;
    CHECK(unchanged);
    co_return co_await travel();
  }
  Task<Result<void>> remove(std::string name) override {
    CO_TRY(co_await travel());
    if (keepsObjects) co_return fail(Errc::kUnavailable, "access denied");
    objects.erase(name);
    co_return co_await travel();
  }
  Task<Result<ObjectPage>> list(std::string prefix, std::string token) override {
    CO_TRY(co_await travel());
    ObjectPage page;
    for (auto it = objects.lower_bound(std::max(prefix, token));
         it != objects.end() && it->first.starts_with(prefix) && page.next.empty(); ++it) {
      if (page.objects.size() == 5)
        page.next = it->first;
      else
        page.objects.push_back({it->first, it->second.size()});
    }
    co_return page;
  }
  void cancel() override { canceled_ = true; }
  [[nodiscard]] bool canceled() const override { return canceled_; }
  [[nodiscard]] std::string url() const override { return "fake"; }

  // The total size of the segments' objects.
  [[nodiscard]] uint64_t blocks() const {
    uint64_t sum = 0;
    for (const auto& [name, bytes] : objects)
      if (name.contains("/0")) sum += bytes.size() / kBlockSize;
    return sum;
  }

  std::map<std::string, std::string> objects;
  bool down = false;
  bool refusesPuts = false;
  bool keepsObjects = false;  // refuse removals
  std::string refused;        // the name of an object that cannot be read
  Duration nextGetDelay{};
  size_t getLimit = SIZE_MAX;       // in bytes
  std::deque<size_t> nextGetFlips;  // for each of the next downloads, the offset of a wrong byte
  uint64_t gets = 0, puts = 0;

 private:
  // Simulates the network delay and the failures of one request or one answer.
  Task<Result<void>> travel() {
    co_await sleepFor(node_->reactor(), Duration(random_.below(2'000'000)));
    if (canceled_ || !node_->alive()) co_return fail(Errc::kCanceled);
    if (down) co_return fail(Errc::kUnavailable, "the service is down");
    co_return {};
  }

  sim::SimNode* node_ = nullptr;
  bool canceled_ = false;
  SeededRandom random_{1};
};

}  // namespace cairn::osd::test
