// One admitted S3 request, and the operations that serve it. One reactor thread.
#pragma once

#include <optional>
#include <string>

#include "tools/gateway/http_connection.h"
#include "tools/gateway/s3/access/rights.h"
#include "tools/gateway/s3/encryption.h"
#include "tools/gateway/s3/events/notifier.h"
#include "tools/gateway/s3/listing.h"
#include "tools/gateway/s3/objects.h"
#include "tools/gateway/s3/payload.h"
#include "tools/gateway/s3/storage_classes.h"
#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/writer.h"

namespace cairn::s3 {

class Transitions;

struct Call {
  gateway::HttpConnection& http;
  const Request& request;
  const Rights& rights;
  const NamedBucket& named;  // the request's bucket, with its rules
  Payload& payload;
  Store& store;
  PausedListings& listings;
  RuleCache& ruleCache;
  StorageClasses& classes;
  const Transitions& transitions;
  Encryption& encryption;
  Notifier& notifier;
  Attr root;                          // the directory of the buckets
  bool slots;                         // whether new uploads get slots (slots.h)
  std::optional<Bucket> bucket = {};  // set unless the operation lists or creates buckets
  std::string body = {};              // the verified body, unless the operation reads `payload`
  HttpFields xmlFields = {};          // further headers of an XML reply
  bool encrypted = false;             // set by requireEncryption()
  std::optional<CustomerKey> customerKey = {};

  // Sets `customerKey`. Does not check that the connection uses TLS, because a gateway without TLS
  // listens only on loopback.
  Outcome<void> readCustomerKey();
  Task<Outcome<void>> reply(int status, HttpFields fields = {});
  Task<Outcome<void>> replyXml(std::string document, int status = 200);
  // Runs `work`, and replies with the XML document that it returns. If the work takes long, the
  // reply begins early with status 200. The gateway then keeps sending whitespace, so that the
  // client does not time out. An early reply does not include later changes of `xmlFields`.
  Task<Outcome<void>> replyWhenDone(Task<Outcome<std::string>> work);

  [[nodiscard]] Conditions conditions() const;
  [[nodiscard]] std::string versionId() const {
    return std::string(request.parameter("versionId"));
  }
  [[nodiscard]] std::string askedClass() const { return std::string(request.header(kClassHeader)); }
  // Calls Bucket::draft() for the request's key, and puts the draft into the class's pool.
  Task<Outcome<File>> draftIn(std::string storageClass);
  // Confirms that the cluster encrypts, if the request, the bucket or `askedEarlier` asks for that.
  // The reply then has kEncryptionHeader. Errors: those of Encryption::confirm().
  // If the request has a customer key, the reply confirms that key instead.
  Task<Outcome<void>> requireEncryption(bool askedEarlier = false);
  // The record for the request's new object. Calls requireEncryption().
  Task<Outcome<Record>> newRecord();
  // True if the request asks to bypass a retention in governance mode (protection.h), and the
  // request's access key has the right to bypass it.
  [[nodiscard]] bool bypassesGovernance() const;
  // Finds the object version that the request names. Also opens the version's file if `open` is
  // true, or if the request has a customer key.
  Task<Outcome<Object>> object(bool open = false);
  // Checks that the request's object can have a retention or a legal hold. Errors: kInvalidRequest
  // if the bucket has no object lock, or if the key ends in '/'.
  Task<Outcome<void>> checkProtectable();
  // The protection that the headers ask for. Errors: those of checkProtectable().
  Task<Outcome<Protection>> protection();
  // Chooses the version id before the object is stored, so that an early reply can carry the id
  // (replyWhenDone()). Puts the id into `record` and `xmlFields`.
  Task<Outcome<void>> announceVersion(Record& record);
  // Calls Notifier::prepare() for a key of the request's bucket. Destroy the notice before the
  // reply, which may wait for the client.
  Task<Outcome<Notice>> prepareEvents(EventKinds kinds, std::string key);
  // These two call storeObject() and Bucket::markDirectory() for the request's key, and queue the
  // events.
  Task<Outcome<std::string>> storeFile(EventKind kind, File draft, Record record,
                                       Protection protection);
  Task<Outcome<void>> storeDirectory(EventKind kind, Record record);
  // Calls storeFile(). Then replaces the announced version id in `xmlFields` with the id that the
  // object really got.
  Task<Outcome<void>> storeAnnounced(EventKind kind, File draft, Record record,
                                     Protection protection);
  // Writes the payload and finishes `writer`. Returns `record` with the ETag and the checksum.
  Task<Outcome<Record>> receive(Writer writer, Record record);
  // The headers that acknowledge a stored payload.
  [[nodiscard]] HttpFields receipt(const Record& record) const;
  // Opens and unlocks the object given in the header x-amz-copy-source. Checks that it meets the
  // request's conditions for the source. If `withTags` is true, also checks that the sender may
  // copy the tags.
  Task<Outcome<Object>> copySource(bool withTags = false);
  // Writes all of `source` to `draft` at `offset`. Shares blocks where possible.
  Task<Outcome<void>> copy(const Object& source, File draft, uint64_t offset);
  // The same for a range of a file. Does not check that the file stays unchanged.
  Task<Outcome<void>> copyRange(File source, ByteRange range, File draft, uint64_t offset);
  // Writes a range of `source` and finishes `writer`. Returns `record` with the ETag.
  Task<Outcome<Record>> rewrite(const Object& source, ByteRange range, Writer writer,
                                Record record);
};

std::unexpected<Fault> gatewayStops();

// Names an authenticated sender in the record of the current request.
void recordSender(gateway::HttpConnection& http, const Account& sender);

// The headers of every reply.
HttpFields replyFields(Env& env, HttpFields more);
// Sends `fault` as an XML error document. If the reply to a GET has already begun, sends nothing:
// the connection then closes, and the client sees a short body.
Task<void> replyFault(Env& env, gateway::HttpConnection& http, Fault fault);
// Sends `part` of the object, or all of it. Requires: the object is open, unless the request is a
// HEAD. An error can occur after the reply has begun.
Task<Outcome<void>> replyObject(Store& store, gateway::HttpConnection& http, int status,
                                HttpFields fields, const Object& object,
                                std::optional<ByteRange> part);
// Replies to an OPTIONS request.
Task<void> replyPreflight(Env& env, gateway::HttpConnection& http, const Cors& cors,
                          const Request& request);

// The headers that name a version. There are none if `id` is empty.
HttpFields versionFields(const std::string& id, bool marker = false);

std::string inQuotes(std::string_view etag);
// Adds the element `name`, which describes the owner of all buckets and objects.
void addOwner(Xml& xml, std::string_view name = "Owner");

// Evaluates the headers If-Match, If-None-Match, If-Modified-Since and If-Unmodified-Since, each
// with `prefix` before its name. Returns false for "not modified". Errors: kPreconditionFailed.
Outcome<bool> wanted(const Request& request, const std::string& prefix, const Object& object);

// An operation either replies or returns a fault.
using Operation = Task<Outcome<void>>(Call&);
Operation listBuckets, createBucket, headBucket, deleteBucket, getSetting, putAcl;  // bucket_ops.cc
Operation listObjects;                                                              // list_ops.cc
Operation getObject, getAttributes, putObject, postObject, copyObject, deleteObject,
    deleteObjects;  // object_ops.cc
Operation createUpload, putPart, copyPart, completeUpload, abortUpload, listParts,
    listUploads;  // upload_ops.cc
Operation getVersioning, putVersioning, getLockConfiguration, putLockConfiguration, getBucketTags,
    putBucketTags, deleteBucketTags, getLifecycle, putLifecycle, deleteLifecycle, getPolicy,
    putPolicy, deletePolicy, getPolicyStatus, getPublicBlock, putPublicBlock, deletePublicBlock,
    getCors, putCors, deleteCors, getEncryption, putEncryption, deleteEncryption, getWebsite,
    putWebsite, deleteWebsite, getNotification, putNotification;  // setting_ops.cc
Operation getObjectTags, putObjectTags, deleteObjectTags, getRetention, putRetention, getLegalHold,
    putLegalHold;  // version_ops.cc

}  // namespace cairn::s3
