// One WebHDFS request of a user who has signed in, and the operations that answer it. One reactor
// thread. Each argument that is a reference must outlive the call.
#pragma once

#include <nlohmann/json.hpp>

#include "tools/gateway/hdfs/listing_budget.h"
#include "tools/gateway/hdfs/owners.h"
#include "tools/gateway/hdfs/request.h"
#include "tools/gateway/hdfs/sign_in.h"
#include "tools/gateway/share/exchange.h"

namespace cairn::hdfs {

using Json = nlohmann::json;
using share::Attr, share::File, share::Reply, share::Resource, share::shown, share::Tree;
using Answer = Task<Outcome<Reply>>;

// Every file reports the defaults of HDFS. Jobs split their input by the block size, and distcp
// passes these values on to its copies.
inline constexpr uint64_t kHdfsBlockBytes = 128 * kMiB, kBytesPerCrc = 512, kReplication = 3;
inline constexpr int64_t kMillisecondNs = 1'000'000;
// An application may leave its stream idle this long. TCP keepalives detect a dead machine sooner.
inline constexpr Duration kLongestPause = 24h;
// While a tree is being deleted, its name starts with this prefix.
inline constexpr const char* kDeletingPrefix = ".hdfs-deleting-";

std::string jsonText(const Json& value);
Reply jsonReply(std::string text);
Reply jsonReply(const char* key, Json value);

struct Call : share::Exchange {
  Owners& owners;
  ListingBudget& listings;
  SignIn& signIn;
  const Sender& sender;
  Request request;
  bool tls;
  Duration tokenLifetime;  // 0: tokens never expire
  bool appending = false;  // a part of the body may be stored, so the request must not be repeated

  [[nodiscard]] const client::Caller& caller() const { return tree.user.caller; }
  // These look the request's path up. Errors: kFileNotFound; those of Tree::find().
  Task<Outcome<Resource>> existing();
  Task<Outcome<Resource>> existingFile();
  Task<Outcome<Resource>> owned();  // also requires Tree::owns() and checkChangeable() to pass

  // OPEN, CREATE and APPEND take two steps. The first redirects to the second, which has the data.
  [[nodiscard]] bool secondStep() const { return request.flag("data"); }
  [[nodiscard]] Reply redirect(gateway::HttpFields moreParameters = {}) const;
};

// The permissions that a request asks for a new inode. A default ACL replaces the umask.
struct NewMode {
  static NewMode of(const Request& request, uint32_t defaultMode);
  [[nodiscard]] NewMode forParents() const;
  [[nodiscard]] client::Maker maker(const Tree& tree) const;
  uint32_t unmasked, masked;
};
// Makes the directory and its parents, if they are missing. Errors: kParentIsFile.
Task<Outcome<Resource>> ensureDirectory(Tree& tree, std::string path, NewMode mode);
// Errors: kParentIsFile or kFileNotFound, if the resource has no parent directory.
Task<Outcome<void>> checkParent(Tree& tree, const Resource& resource);

// read_ops.cc
Answer openFile(Call& call);
Answer fileChecksum(Call& call);
Answer blockLocations(Call& call);
Answer locatedBlocks(Call& call);  // the same for clients before Hadoop 3.4
// write_ops.cc
Answer createFile(Call& call);
Answer appendToFile(Call& call);
Answer truncateFile(Call& call);
// name_ops.cc
Answer makeDirectories(Call& call);
Answer renamePath(Call& call);
Answer deletePath(Call& call);
Answer createSnapshot(Call& call);
Answer deleteSnapshot(Call& call);
// status_ops.cc
Answer fileStatus(Call& call);
Answer listStatus(Call& call);
Answer listBatch(Call& call);
Answer contentSummary(Call& call);
Answer spaceStatus(Call& call);
Answer homeDirectory(Call& call);
Answer trashRoot(Call& call);
Answer trashRoots(Call& call);
Answer serverDefaults(Call& call);
// token_ops.cc
Answer getToken(Call& call);
Answer renewToken(Call& call);
Answer cancelToken(Call& call);
// attribute_ops.cc
Answer checkAccess(Call& call);
Answer setPermission(Call& call);
Answer setOwner(Call& call);
Answer setTimes(Call& call);
Answer setReplication(Call& call);
Answer getXattrs(Call& call);
Answer listXattrs(Call& call);
Answer setXattr(Call& call);
Answer removeXattr(Call& call);

}  // namespace cairn::hdfs
