// The settings of a bucket, such as its versioning, lifecycle rules and policy.
#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/lifecycle.h"
#include "tools/gateway/s3/transitions.h"

namespace cairn::s3 {

namespace {

constexpr const char* kBucketTagsXattr = "trusted.cairn.s3.tags";

// Terraform waits until it reads back the value that it has sent in this header. The two values
// differ only for GLACIER and DEEP_ARCHIVE, so they have the same effect here.
constexpr const char* kMinimumHeader = "x-amz-transition-default-minimum-object-size";
constexpr const char* kMinimumForAll = "all_storage_classes_128K";
constexpr const char* kMinimumByClass = "varies_by_storage_class";
constexpr const char* kMinimumXattr = "trusted.cairn.s3.lifecycle-minimum";

// An empty value removes the setting.
Task<Outcome<void>> storeSetting(Call& call, const char* name, std::string value, int status,
                                 HttpFields fields = {}) {
  if (value.size() > kMaxXattrBytes)
    co_return refuse(kInvalidArgument, "the setting takes " + std::to_string(value.size()) +
                                           " bytes; shorten it to 64 KiB");
  CO_TRY(co_await call.store.setAttribute(call.bucket->attr().ino, name, std::move(value)));
  co_return co_await call.reply(status, std::move(fields));
}

Task<Outcome<void>> changeVersioning(Call& call, Outcome<Versioning> next) {
  CO_TRY(next);
  // Waits for the changes that have found versioning off, and for other changes of this setting.
  auto lock = co_await call.bucket->lockAllNames();
  CO_TRY(lock);
  auto old = co_await call.bucket->versioning();
  CO_TRY(old);
  if (old->locked() && !next->enabled())
    co_return refuse(kInvalidBucketState, "a bucket with object lock cannot suspend versioning");
  if (next->locked() && !old->enabled())
    co_return refuse(kInvalidBucketState, "object lock needs versioning; enable that first");
  const InodeId bucket = call.bucket->attr().ino;
  if (next->locked())
    CO_TRY(co_await call.store.setAttribute(bucket, kObjectLockXattr, next->encode()));
  if (next->locked() || !old->locked())
    CO_TRY(co_await call.store.setAttribute(bucket, kVersioningXattr, next->encode()));
  lock->reset();
  co_return co_await call.reply(200);
}

}  // namespace

Task<Outcome<void>> getVersioning(Call& call) {
  auto versioning = co_await call.bucket->versioning();
  CO_TRY(versioning);
  Xml xml("VersioningConfiguration");
  if (!versioning->off()) xml.add("Status", versioning->enabled() ? "Enabled" : "Suspended");
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> putVersioning(Call& call) {
  return changeVersioning(call, parseVersioning(call.body));
}

Task<Outcome<void>> getLockConfiguration(Call& call) {
  auto versioning = co_await call.bucket->versioning();
  CO_TRY(versioning);
  if (!versioning->locked())
    co_return refuse(kNoLockConfiguration, "the bucket has no object lock");
  Xml xml("ObjectLockConfiguration");
  xml.add("ObjectLockEnabled", "Enabled");
  if (!versioning->mode.empty())
    xml.open("Rule").open("DefaultRetention").add("Mode", versioning->mode);
  if (versioning->days != 0) xml.add("Days", versioning->days);
  if (versioning->years != 0) xml.add("Years", versioning->years);
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> putLockConfiguration(Call& call) {
  return changeVersioning(call, parseLockConfiguration(call.body));
}

Task<Outcome<void>> getBucketTags(Call& call) {
  auto text = co_await call.store.attribute(call.bucket->attr().ino, kBucketTagsXattr);
  CO_TRY(text);
  if (text->empty()) co_return refuse(kNoSuchTagSet, "the bucket has no tags");
  auto tags = decodeTags(*text, kMostBucketTags);
  CO_TRY(tags);
  Xml xml("Tagging");
  addTags(xml.open("TagSet"), *tags);
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> putBucketTags(Call& call) {
  auto tags = parseTagging(call.body, kMostBucketTags);
  CO_TRY(tags);
  co_return co_await storeSetting(call, kBucketTagsXattr, encodeTags(*tags), 204);
}

Task<Outcome<void>> deleteBucketTags(Call& call) {
  return storeSetting(call, kBucketTagsXattr, "", 204);
}

Task<Outcome<void>> getLifecycle(Call& call) {
  auto document = co_await call.store.attribute(call.bucket->attr().ino, kLifecycleXattr);
  CO_TRY(document);
  if (document->empty()) co_return refuse(kNoLifecycle, "the bucket has no lifecycle rules");
  auto minimum = co_await call.store.attribute(call.bucket->attr().ino, kMinimumXattr);
  CO_TRY(minimum);
  call.xmlFields.push_back(
      {kMinimumHeader, *minimum == kMinimumByClass ? kMinimumByClass : kMinimumForAll});
  co_return co_await call.replyXml(std::move(*document));
}

Task<Outcome<void>> putLifecycle(Call& call) {
  auto lifecycle = Lifecycle::parse(call.body);
  CO_TRY(lifecycle);
  CO_TRY(call.transitions.check(*lifecycle));
  std::string minimum(call.request.header(kMinimumHeader));
  if (minimum.empty()) minimum = kMinimumForAll;
  if (minimum != kMinimumForAll && minimum != kMinimumByClass)
    co_return refuse(kInvalidArgument, std::string(kMinimumHeader) + " must be " + kMinimumForAll +
                                           " or " + kMinimumByClass);
  // Makes the lock file while there is room: the rules must work in a full bucket.
  CO_TRY(co_await call.bucket->openLocks());
  CO_TRY(co_await call.store.setAttribute(call.bucket->attr().ino, kMinimumXattr,
                                          minimum == kMinimumByClass ? kMinimumByClass : ""));
  const HttpFields fields{{kMinimumHeader, minimum}};
  co_return co_await storeSetting(call, kLifecycleXattr, lifecycle->document(), 200, fields);
}

Task<Outcome<void>> deleteLifecycle(Call& call) {
  return storeSetting(call, kLifecycleXattr, "", 204);
}

Task<Outcome<void>> getPolicy(Call& call) {
  const std::string& text = call.named.rules->stored.policy;
  if (text.empty()) co_return refuse(kNoPolicy, "the bucket has no policy");
  co_await call.http.reply(200, replyFields(call.store.env, {{"Content-Type", "application/json"}}),
                           text);
  co_return Outcome<void>{};
}

Task<Outcome<void>> putPolicy(Call& call) {
  auto policy = Policy::parse(call.body, call.request.bucket);
  CO_TRY(policy);
  if (call.named.rules->publicBlock.blockPolicy && policy->isPublic())
    co_return refuse(kAccessDenied,
                     "the policy is public, and the bucket has BlockPublicPolicy; name its "
                     "principals, or change that setting with PutPublicAccessBlock");
  if (policy->tests(Fact::kEncryption)) CO_TRY(co_await call.encryption.confirm());
  co_return co_await storeSetting(call, kPolicyXattr, call.body, 204);
}

Task<Outcome<void>> deletePolicy(Call& call) {
  return storeSetting(call, kPolicyXattr, "", 204);
}

Task<Outcome<void>> getPolicyStatus(Call& call) {
  const BucketRules& rules = *call.named.rules;
  if (rules.stored.policy.empty()) co_return refuse(kNoPolicy, "the bucket has no policy");
  Xml xml("PolicyStatus");
  xml.add("IsPublic", rules.policy && rules.policy->isPublic() ? "true" : "false");
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> getPublicBlock(Call& call) {
  const BucketRules& rules = *call.named.rules;
  if (rules.stored.publicBlock.empty())
    co_return refuse(kNoPublicBlock, "the bucket has no public access block");
  co_return co_await call.replyXml(rules.publicBlock.document());
}

Task<Outcome<void>> putPublicBlock(Call& call) {
  auto block = PublicBlock::parse(call.body);
  CO_TRY(block);
  co_return co_await storeSetting(call, kPublicBlockXattr, block->document(), 200);
}

Task<Outcome<void>> deletePublicBlock(Call& call) {
  return storeSetting(call, kPublicBlockXattr, "", 204);
}

Task<Outcome<void>> getCors(Call& call) {
  const std::string& document = call.named.rules->stored.cors;
  if (document.empty()) co_return refuse(kNoCors, "the bucket has no CORS rules");
  co_return co_await call.replyXml(document);
}

Task<Outcome<void>> putCors(Call& call) {
  auto cors = Cors::parse(call.body);
  CO_TRY(cors);
  co_return co_await storeSetting(call, kCorsXattr, cors->document(), 200);
}

Task<Outcome<void>> deleteCors(Call& call) {
  return storeSetting(call, kCorsXattr, "", 204);
}

Task<Outcome<void>> getEncryption(Call& call) {
  const std::string& document = call.named.rules->stored.encryption;
  if (document.empty()) co_return refuse(kNoEncryption, "the bucket has no default encryption");
  CO_TRY(co_await call.encryption.confirm());
  co_return co_await call.replyXml(document);
}

Task<Outcome<void>> putEncryption(Call& call) {
  auto document = encryptionDocument(call.body);
  CO_TRY(document);
  CO_TRY(co_await call.encryption.confirm());
  co_return co_await storeSetting(call, kEncryptionXattr, std::move(*document), 200);
}

Task<Outcome<void>> deleteEncryption(Call& call) {
  return storeSetting(call, kEncryptionXattr, "", 204);
}

Task<Outcome<void>> getWebsite(Call& call) {
  const std::optional<Website>& website = call.named.rules->website;
  if (!website) co_return refuse(kNoWebsite, "the bucket has no website configuration");
  co_return co_await call.replyXml(website->document());
}

Task<Outcome<void>> putWebsite(Call& call) {
  auto website = Website::parse(call.body);
  CO_TRY(website);
  co_return co_await storeSetting(call, kWebsiteXattr, website->document(), 200);
}

Task<Outcome<void>> deleteWebsite(Call& call) {
  return storeSetting(call, kWebsiteXattr, "", 204);
}

Task<Outcome<void>> getNotification(Call& call) {
  const Outcome<EventRules>& rules = call.named.rules->events;
  if (!rules) co_return fail(rules.error());
  co_return co_await call.replyXml(rules->document());
}

Task<Outcome<void>> putNotification(Call& call) {
  auto rules = EventRules::parse(call.body);
  CO_TRY(rules);
  if (rules->list.empty()) co_return co_await storeSetting(call, kNotificationXattr, "", 200);
  // Makes the queues and the lock file while there is room: a full bucket must allow deletions.
  for (const EventRule& rule : rules->list) {
    CO_TRY(call.notifier.targetFor(call.request.bucket, rule.target));
    CO_TRY(co_await EventQueue::findOrMake(call.store, call.root, rule.target));
  }
  CO_TRY(co_await call.bucket->openLocks());
  co_return co_await storeSetting(call, kNotificationXattr, rules->document(), 200);
}

}  // namespace cairn::s3
