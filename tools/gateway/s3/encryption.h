// Without a key from the client (ssec/), S3's server-side encryption is the cluster's encryption at
// rest. The gateway then encrypts nothing itself; it only checks that the servers encrypt. One
// reactor thread.
#pragma once

#include <map>
#include <string>

#include "common/reactor/sync.h"
#include "tools/gateway/s3/fault.h"
#include "tools/gateway/s3/request.h"

namespace cairn::s3 {

class MdsLink;

inline constexpr const char* kEncryptionHeader = "x-amz-server-side-encryption";
inline constexpr const char* kAes256 = "AES256";

// Errors: kNotImplemented if a header asks for KMS; kInvalidArgument.
Outcome<void> checkEncryptionHeaders(const Request& request);
// Turns the body of PutBucketEncryption into that of GetBucketEncryption.
// Errors: kMalformedXml; kNotImplemented for KMS; kInvalidArgument.
Outcome<std::string> encryptionDocument(std::string_view body);

class Encryption {
 public:
  // `mds` must outlive the object. If `declared` is true, a server counts as encrypted unless it
  // reports the opposite.
  Encryption(Reactor& reactor, MdsLink& mds, bool declared)
      : reactor_(reactor), mds_(mds), declared_(declared), asking_(reactor) {}

  // Succeeds if all servers encrypt. The answer may be a second old. Errors: kNotImplemented if a
  // server does not encrypt, or the gateway's key may not ask; kUnavailable if a server is down
  // and the gateway has never seen its report.
  Task<Outcome<void>> confirm();

 private:
  Task<Outcome<void>> examine();

  Reactor& reactor_;
  MdsLink& mds_;
  const bool declared_;
  AsyncMutex asking_;
  Outcome<void> answer_;
  TimePoint answerEnds_ = {};
  // Whether each server encrypted when it last reported. If a server is down, confirm() uses this
  // last report.
  std::map<std::string, bool> stores_;  // by an OSD's UUID, or by the name of an MDS
};

}  // namespace cairn::s3
