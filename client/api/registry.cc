#include "client/api/registry.h"

#include <openssl/crypto.h>
#include <pthread.h>

#include <cerrno>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

namespace cairn::api {
namespace {

struct Registry {
  std::mutex mutex;  // held across fork(2)
  std::map<uintptr_t, std::shared_ptr<Connection>> own;
  // The connections of ancestors. They have no thread here, and share their ring and sockets with
  // another process, so they are neither used nor destroyed.
  std::map<uintptr_t, std::shared_ptr<Connection>> inherited;
  uintptr_t lastKey = 0;
};

// Never destroyed, because other threads may call the library during exit(3).
Registry& registry = *new Registry;

// A running reactor may hold a lock of OpenSSL. The child would wait for it forever on connecting.
void beforeFork() {
  registry.mutex.lock();
  int cancelState = 0;
  ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancelState);
  for (const auto& [key, connection] : registry.own) connection->pause();
  ::pthread_setcancelstate(cancelState, nullptr);
}

void afterForkInParent() {
  for (const auto& [key, connection] : registry.own) connection->resume();
  registry.mutex.unlock();
}

void afterForkInChild() {
  registry.inherited.merge(registry.own);
  registry.mutex.unlock();
}

const int kAtForkError = ::pthread_atfork(beforeFork, afterForkInParent, afterForkInChild);

}  // namespace

Outcome<cairn_fs*> addConnection() {
  if (kAtForkError != 0) return refuse(kAtForkError);
  ::OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);  // our threads run during exit(3)
  auto connection = std::make_shared<Connection>();
  const std::lock_guard lock(registry.mutex);
  TRY(connection->start());
  registry.own[++registry.lastKey] = std::move(connection);
  return reinterpret_cast<cairn_fs*>(registry.lastKey);
}

Outcome<std::shared_ptr<Connection>> findConnection(cairn_fs* fs) {
  const auto key = reinterpret_cast<uintptr_t>(fs);
  const std::lock_guard lock(registry.mutex);
  if (auto found = registry.own.find(key); found != registry.own.end()) return found->second;
  if (registry.inherited.contains(key))
    return refuse(ENOTCONN, "the connection belongs to the parent; connect again after a fork");
  return refuse(ENOTCONN, "the connection is not open");
}

void removeConnection(cairn_fs* fs) {
  std::unique_lock lock(registry.mutex);
  const auto removed = registry.own.extract(reinterpret_cast<uintptr_t>(fs));
  lock.unlock();  // other connections need not wait for the thread's end
}

}  // namespace cairn::api
