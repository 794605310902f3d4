#include "tools/gateway/s3/storage_classes.h"

#include <algorithm>
#include <set>

#include "client/core/mds_codec.h"
#include "common/base/text.h"
#include "tools/gateway/s3/mds_link.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

constexpr size_t kLabelledAtOnce = 128;
constexpr uint32_t kChunksSearched = 16;  // a file may begin with a hole

std::unexpected<Error> badClasses(const std::string& reason) {
  return fail(Errc::kInvalid, "gateway.s3_storage_classes: " + reason);
}

}  // namespace

Result<PoolsByClass> parseStorageClasses(const std::string& text) {
  PoolsByClass pools;
  if (text.empty()) return pools;
  std::set<std::string> names, used;
  for (const std::string& entry : split(text, ',')) {
    const auto pair = split(gateway::withoutBlanks(entry), '=');
    if (pair.size() != 2 || pair[0].empty() || pair[1].empty() ||
        pair[0].find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != std::string::npos)
      return badClasses("write CLASS=POOL with the class in capitals, such as STANDARD_IA=cold");
    if (pair[0] == "GLACIER" || pair[0] == "DEEP_ARCHIVE")
      return badClasses("clients do not download objects of the class " + pair[0] +
                        " without a restore; use GLACIER_IR");
    if (!names.insert(pair[0]).second || !used.insert(pair[1]).second)
      return badClasses(entry + ": name each class and each pool only once");
    pools.push_back({pair[0], pair[1]});
  }
  return pools;
}

Task<Result<void>> StorageClasses::learnPoolNames() {
  auto reply = co_await mds_.ask([](auto request) { request.setMap(0); });
  CO_TRY(reply);
  for (const auto pool : reply->body<schema::MdsReply>().getMap().getMap().getPools())
    poolNames_[PoolId(pool.getId())] = pool.getName().cStr();
  co_return Result<void>{};
}

Task<Result<void>> StorageClasses::open() {
  if (!pools_.empty()) CO_TRY(co_await learnPoolNames());
  for (const auto& [name, pool] : pools_)
    if (std::ranges::none_of(poolNames_, [&](const auto& known) { return known.second == pool; }))
      co_return badClasses("there is no pool " + quotedName(pool) + "; see: cairn pool ls");
  co_return Result<void>{};
}

size_t StorageClasses::rankOfClass(const std::string& name) const {
  const auto found = std::ranges::find(pools_, name, &ClassPool::name);
  if (found == pools_.end() || name == kStandardClass) return 0;
  return static_cast<size_t>(found - pools_.begin()) + 1;
}

size_t StorageClasses::rankOfPool(const std::string& pool) const {
  const auto found = std::ranges::find(pools_, pool, &ClassPool::pool);
  return found == pools_.end() ? 0 : rankOfClass(found->name);
}

Outcome<void> StorageClasses::check(const std::string& name) const {
  if (name.empty() || name == kStandardClass || rankOfClass(name) != 0) return {};
  std::string offered = kStandardClass;
  for (const auto& [other, pool] : pools_)
    if (other != kStandardClass) offered += " or " + other;
  return refuse(kInvalidStorageClass,
                "the storage class " + quotedName(name) + " has no pool; use " + offered +
                    "; the administrator defines classes in gateway.s3_storage_classes");
}

Task<Outcome<void>> StorageClasses::assign(Store& store, Attr inode, std::string name) {
  const auto pool = std::ranges::find(pools_, name, &ClassPool::name);
  if (pool == pools_.end()) co_return check(name);
  if (const auto now = poolNames_.find(inode.pool);
      now != poolNames_.end() && now->second == pool->pool)
    co_return Outcome<void>{};
  if (S_ISREG(inode.mode)) {
    // A new file already has a chunk in its directory's pool. A truncation frees that chunk.
    client::AttrChange change;
    change.size = 0;
    change.caller = store.caller;
    CO_TRY(co_await store.fs.setattr(inode.ino, change));
  }
  auto set = co_await mds_.ask([&](schema::MdsRequest::Builder request) {
    client::writeCaller(store.caller, request.initCaller());
    auto layout = request.initMutate().initSetLayout();
    layout.setIno(inode.ino.value);
    layout.setPool(pool->pool);
  });
  if (!set && set.error().code == Errc::kNotFound)
    co_return refuse(
        kInvalidStorageClass,
        "the pool of the storage class " + name +
            " was removed; ask the administrator to change gateway.s3_storage_classes");
  CO_TRY(set);
  co_return Outcome<void>{};
}

// Attr::pool is only the pool for new chunks: tiering moves chunks without changing it.
Task<Outcome<std::string>> StorageClasses::classOf(Attr inode) {
  if (pools_.empty()) co_return kStandardClass;
  PoolId id = inode.pool;
  if (S_ISREG(inode.mode) && inode.size != 0) {
    auto reply = co_await mds_.ask([&](schema::MdsRequest::Builder request) {
      request.initChunks().setIno(inode.ino.value);
      request.getChunks().setCount(kChunksSearched);
    });
    if (!reply && !vanished(reply.error())) co_return fail(reply.error());
    if (reply) {
      const auto chunks = reply->body<schema::MdsReply>().getChunks().getChunks();
      if (chunks.size() != 0) id = PoolId(chunks[0].getPool());
    }
  }
  if (!poolNames_.contains(id)) CO_TRY(co_await learnPoolNames());
  const auto found = std::ranges::find(pools_, poolNames_[id], &ClassPool::pool);
  co_return found == pools_.end() ? kStandardClass : found->name;
}

Task<Outcome<void>> StorageClasses::label(std::vector<Object*> objects) {
  for (Object* object : objects) object->storageClass = kStandardClass;
  for (size_t done = 0; done < objects.size() && !pools_.empty();) {
    std::vector<Task<Outcome<std::string>>> batch;
    for (size_t i = done; i < std::min(objects.size(), done + kLabelledAtOnce); ++i)
      batch.push_back(classOf(objects[i]->attr));
    auto results = co_await whenAll(reactor_, std::move(batch));
    for (auto& name : results) {
      CO_TRY(name);
      objects[done++]->storageClass = std::move(*name);
    }
  }
  co_return Outcome<void>{};
}

}  // namespace cairn::s3
