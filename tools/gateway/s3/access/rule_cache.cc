#include "tools/gateway/s3/access/rule_cache.h"

namespace cairn::s3 {

namespace {

constexpr size_t kMostCachedBuckets = 4096;

// The version alone is not enough: a restore of the MDS sets it back.
bool sameState(const Attr& a, const Attr& b) {
  return a.ino == b.ino && a.changeVersion == b.changeVersion && a.ctimeNs == b.ctimeNs;
}

BucketRules parseBucketRules(const std::string& bucket, const BucketRules::Texts& stored) {
  BucketRules rules{stored};
  if (!stored.policy.empty()) rules.policy = Policy::parse(stored.policy, bucket);
  if (!stored.cors.empty()) rules.cors = Cors::parse(stored.cors).value_or(Cors{});
  if (!stored.publicBlock.empty())
    rules.publicBlock = PublicBlock::parse(stored.publicBlock).value_or(PublicBlock::all());
  if (auto website = Website::parse(stored.website)) rules.website = std::move(*website);
  rules.events = EventRules::ofStored(stored.notification);
  return rules;
}

NamedBucket absentBucket(const std::string& name) {
  return {name, noSuchBucket(name), std::make_shared<BucketRules>()};
}

}  // namespace

Task<Outcome<NamedBucket>> RuleCache::find(Store& store, InodeId root, std::string name) {
  auto bucket = co_await Bucket::find(store, root, name);
  if (!bucket && bucket.error().code == kNoSuchBucket) co_return absentBucket(name);
  CO_TRY(bucket);
  const Attr& directory = bucket->attr();
  if (const Entry& known = entries_[name]; sameState(known.directory, directory))
    co_return NamedBucket{name, bucket, known.rules, known.versioning};

  std::vector<Task<Result<std::string>>> reads;
  for (const char* attribute :
       {kVersioningXattr, kPolicyXattr, kCorsXattr, kPublicBlockXattr, kWebsiteXattr,
        kEncryptionXattr, kNotificationXattr, kObjectLockXattr})
    reads.push_back(store.fs.getxattr(directory.ino, attribute));
  auto texts = co_await whenAll(store.env.reactor, std::move(reads));
  for (auto& text : texts) {
    if (!text && vanished(text.error())) co_return absentBucket(name);
    if (!text && text.error().code == Errc::kNoAttribute) text = "";
    CO_TRY(text);
  }
  if (entries_.size() > kMostCachedBuckets) entries_.clear();
  Entry& entry = entries_[name];
  entry.directory = directory;
  entry.versioning = yieldsToObjectLock(*texts[0]) && !texts[7]->empty() ? *texts[7] : *texts[0];
  const BucketRules::Texts stored{*texts[1], *texts[2], *texts[3], *texts[4], *texts[5], *texts[6]};
  // Usually the inode has changed only because an object was added or removed.
  if (!entry.rules || entry.rules->stored != stored)
    entry.rules = std::make_shared<BucketRules>(parseBucketRules(name, stored));
  co_return NamedBucket{name, bucket, entry.rules, entry.versioning};
}

}  // namespace cairn::s3
