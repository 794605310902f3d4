// A *storage class* is S3's name for a pool. An object's class is not stored: it follows from the
// pool that holds the object's first chunk. One reactor thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/gateway/s3/store.h"

namespace cairn::s3 {

class MdsLink;

inline constexpr const char* kClassHeader = "x-amz-storage-class";
// The class of each pool that has no other one.
inline constexpr const char* kStandardClass = "STANDARD";

struct ClassPool {
  std::string name, pool;
};
using PoolsByClass = std::vector<ClassPool>;  // the coldest class last
// Parses "CLASS=POOL,...". The text may be empty.
Result<PoolsByClass> parseStorageClasses(const std::string& text);

class StorageClasses {
 public:
  // `mds` must outlive the object. If `pools` is empty, no function sends a request.
  StorageClasses(Reactor& reactor, MdsLink& mds, PoolsByClass pools)
      : reactor_(reactor), mds_(mds), pools_(std::move(pools)) {}

  // Fails if a class names a pool that does not exist.
  Task<Result<void>> open();

  // An empty name is valid, and means the pool of the object's directory.
  // Errors: kInvalidStorageClass.
  [[nodiscard]] Outcome<void> check(const std::string& name) const;
  // Makes future data go to the pool of the class `name`. Requires: `inode` is a directory or an
  // empty draft. Errors: those of check().
  Task<Outcome<void>> assign(Store& store, Attr inode, std::string name);

  // A colder class has a higher *rank*. STANDARD and unknown names have the rank 0.
  [[nodiscard]] size_t rankOfClass(const std::string& name) const;
  [[nodiscard]] size_t rankOfPool(const std::string& pool) const;

  // For a directory, returns the class of the new files in it.
  Task<Outcome<std::string>> classOf(Attr inode);
  // Sets Object::storageClass. The objects must outlive the call.
  Task<Outcome<void>> label(std::vector<Object*> objects);

 private:
  Task<Result<void>> learnPoolNames();

  Reactor& reactor_;
  MdsLink& mds_;
  const PoolsByClass pools_;
  std::map<PoolId, std::string> poolNames_;  // a pool keeps its name, and no id is used twice
};

}  // namespace cairn::s3
