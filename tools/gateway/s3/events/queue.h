// The undelivered events of one target: a directory that all gateways share. README.md has the
// format. One reactor thread. The store must outlive the queue.
#pragma once

#include "tools/gateway/s3/events/object_event.h"
#include "tools/gateway/s3/store.h"

namespace cairn::s3 {

std::string encodeEvent(const ObjectEvent& event);
std::optional<ObjectEvent> decodeEvent(std::string_view text);

class EventQueue {
 public:
  // `root` is the directory of the buckets. find() returns nothing if the queue was never made.
  // Errors: kInternalError if a user other than uid 0 and the owner of `root` can change the queue.
  static Task<Outcome<std::optional<EventQueue>>> find(Store& store, Attr root, std::string target);
  static Task<Outcome<EventQueue>> findOrMake(Store& store, Attr root, std::string target);

  // The number of events at the time when the queue was found.
  [[nodiscard]] uint64_t size() const { return directory_.size; }
  // Durable when it completes.
  Task<Outcome<void>> add(ObjectEvent event);

  // Takes the right to deliver, until the file is closed. Returns null if another gateway has it.
  Task<Outcome<File>> tryLock();
  // The names of the events, oldest first.
  Task<Outcome<std::vector<std::string>>> names();
  // The JSON for the webhook. Empty if the event has left the queue.
  Task<Outcome<std::string>> message(std::string name);
  // Fails if `lock` has been lost.
  Task<Outcome<void>> remove(std::string name, File lock);

 private:
  EventQueue(Store& store, Attr directory) : store_(&store), directory_(directory) {}

  Store* store_;
  Attr directory_;
};

}  // namespace cairn::s3
