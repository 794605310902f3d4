// The operations on buckets as a whole.
#include <dirent.h>

#include <algorithm>
#include <cstdio>

#include "common/crypto/secret_file.h"
#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/xml_body.h"

namespace cairn::s3 {

namespace {

bool validBucketName(std::string_view name) {
  constexpr std::string_view kAllowed = ".-abcdefghijklmnopqrstuvwxyz0123456789";
  const std::string_view atEnds = kAllowed.substr(2);
  return name.size() >= 3 && name.size() <= 63 && name.find_first_not_of(kAllowed) == name.npos &&
         atEnds.contains(name.front()) && atEnds.contains(name.back()) && !name.contains("..");
}

std::string ownerHasFullControl() {
  Xml xml("AccessControlPolicy");
  addOwner(xml);
  xml.open("AccessControlList").open("Grant");
  xml.open("Grantee",
           R"(xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser")");
  xml.add("ID", "cairn").add("DisplayName", "cairn").close();
  return xml.add("Permission", "FULL_CONTROL").finish();
}

std::string fixedSetting(const Request& request) {
  if (request.has("acl")) return ownerHasFullControl();
  if (request.has("accelerate")) return Xml("AccelerateConfiguration").finish();
  if (request.has("logging")) return Xml("BucketLoggingStatus").finish();
  if (request.has("ownershipControls"))
    return Xml("OwnershipControls")
        .open("Rule")
        .add("ObjectOwnership", "BucketOwnerEnforced")
        .finish();
  if (request.has("requestPayment"))
    return Xml("RequestPaymentConfiguration").add("Payer", "BucketOwner").finish();
  return Xml("LocationConstraint").finish();
}

// A bucket with object lock is prepared under a hidden name, so it never exists without the lock.
Task<Result<void>> makeBucketDirectory(Call& call, bool locked) {
  Store& store = call.store;
  const InodeId root = call.root.ino;
  if (locked) CO_TRY(call.root.protection.allowsChanging());  // the rename would fail
  const std::string first = locked ? ".new-" + randomHex(16) : call.request.bucket;
  auto made =
      co_await store.fs.mkdir(root, first, call.root.mode & 01777, store.makerIn(call.root));
  CO_TRY(made);
  if (!locked) co_return Result<void>{};
  const std::string value = Versioning{Versioning::kLocked}.encode();
  auto done =
      co_await store.fs.setxattr(made->ino, kVersioningXattr, value, 0, false, store.caller);
  if (done)
    done = co_await store.fs.setxattr(made->ino, kObjectLockXattr, value, 0, false, store.caller);
  if (done)
    done = co_await store.fs.rename(root, first, root, call.request.bucket, RENAME_NOREPLACE,
                                    store.caller);
  if (!done) (void)co_await store.fs.rmdir(root, first, store.caller);
  co_return done;
}

}  // namespace

Task<Outcome<void>> listBuckets(Call& call) {
  auto most = call.request.limit("max-buckets", UINT64_MAX);
  CO_TRY(most);
  if (*most == 0) most = UINT64_MAX;
  const auto after = fromHex(call.request.parameter("continuation-token"));
  if (!after) co_return refuse(kInvalidArgument, "the continuation token is not from this service");
  auto entries =
      co_await call.store.entries(call.root.ino, std::string(call.request.parameter("prefix")));
  CO_TRY(entries);
  Request plain = call.request;
  plain.query.clear();  // this prefix selects buckets, not keys
  const Rights rights{call.rights.account, plain, call.rights.address, call.rights.tls,
                      call.rights.signedV4};
  std::map<std::string, WallNs> created;
  for (const Store::Entry& entry : *entries) {
    if (entry.name <= *after) continue;
    // XML cannot carry control characters, and this reply has no URL encoding.
    if (entry.type != DT_DIR || std::ranges::any_of(entry.name, [](uint8_t c) { return c < ' '; }))
      continue;
    auto found = co_await call.ruleCache.find(call.store, call.root.ino, entry.name);
    CO_TRY(found);
    if (found->bucket && (rights.account.mayUse(entry.name) || rights.check(*found, "ListBucket")))
      created[entry.name] = found->bucket->attr().btimeNs;
  }
  Xml xml("ListAllMyBucketsResult");
  addOwner(xml);
  if (created.size() > *most) {
    while (created.size() > *most) created.erase(std::prev(created.end()));
    xml.add("ContinuationToken", toHex(created.rbegin()->first));
  }
  xml.open("Buckets");
  for (const auto& [name, time] : created)
    xml.open("Bucket").add("Name", name).add("CreationDate", xmlDate(time)).close();
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> createBucket(Call& call) {
  const std::string& name = call.request.bucket;
  // Some clients create their bucket before each upload, and accept only this error.
  if (call.named.bucket) co_return refuse(kBucketExists, "the bucket exists");
  if (!validBucketName(name))
    co_return refuse(kInvalidBucketName,
                     "the name of a new bucket has 3 to 63 lower-case letters, digits, dots and "
                     "hyphens, with a letter or digit at each end");
  const std::string locked =
      gateway::lowerCase(call.request.header("x-amz-bucket-object-lock-enabled"));
  if (!locked.empty() && locked != "true" && locked != "false")
    co_return refuse(kInvalidArgument, "x-amz-bucket-object-lock-enabled must be true or false");
  auto made = co_await makeBucketDirectory(call, locked == "true");
  if (!made && made.error().code == Errc::kExists) {
    if (co_await Bucket::find(call.store, call.root.ino, name))
      co_return refuse(kBucketExists, "the bucket exists");
    co_return refuse(kPathConflict, name + " exists in gateway.s3_root, but is not a directory");
  }
  if (!made && made.error().code == Errc::kTooManyLinks)
    co_return refuse(Code{"TooManyBuckets", 400},
                     "gateway.s3_root can hold no more buckets; remove one");
  CO_TRY(made);
  co_return co_await call.reply(200, {{"Location", "/" + name}});
}

Task<Outcome<void>> headBucket(Call& call) {
  return call.reply(200);
}

Task<Outcome<void>> deleteBucket(Call& call) {
  CO_TRY(call.root.protection.allowsChanging());
  CO_TRY(co_await call.bucket->clear());
  auto removed =
      co_await call.store.fs.rmdir(call.root.ino, call.request.bucket, call.store.caller);
  if (!removed && removed.error().code == Errc::kNotEmpty)
    co_return refuse(kBucketNotEmpty, "the bucket got a new object during its removal");
  if (!removed && !vanished(removed.error())) co_return fail(removed.error());
  co_return co_await call.reply(204);
}

// Clients ask for these settings in the course of other work. None of them can be changed, so the
// reply is that of a bucket or an object on which they were never set.
Task<Outcome<void>> getSetting(Call& call) {
  const Request& request = call.request;
  if (!request.key.empty()) CO_TRY(co_await call.object());
  if (request.has("replication"))
    co_return refuse(Code{"ReplicationConfigurationNotFoundError", 404},
                     "buckets have no replication rules; see cairn-mirror(7)");
  co_return co_await call.replyXml(fixedSetting(request));
}

// Accepts only the ACL that is already in force. routeOf() has checked the headers.
Task<Outcome<void>> putAcl(Call& call) {
  if (!call.request.key.empty()) CO_TRY(co_await call.object());
  if (!call.body.empty() || call.request.header("x-amz-acl").empty())
    CO_TRY(checkPrivateAcl(call.body));
  co_return co_await call.reply(200);
}

}  // namespace cairn::s3
