#include "osd/bucket/s3_request.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/sha.h>

#include <algorithm>
#include <cstring>

#include "common/base/text.h"

namespace cairn::osd {

namespace {

constexpr long kConnectSec = 5;
constexpr long kSilenceSec = 10;  // a transfer fails after this time without progress
constexpr size_t kFaultBytes = 8192;

struct S3Reply {
  const HttpTransfer& http;
  const S3Request& request;
  size_t received = 0;     // bytes in request.data
  std::string fault = {};  // the start of any other body

  // Some services answer 200 if the range covers the whole object.
  [[nodiscard]] bool hasData() const {
    if (request.method == S3Request::Method::kList) return http.status() == 200;
    return request.method == S3Request::Method::kGet &&
           (http.status() == 206 || (http.status() == 200 && request.offset == 0));
  }

  static size_t receive(char* data, size_t, size_t bytes, void* context) {
    auto& reply = *static_cast<S3Reply*>(context);
    if (!reply.hasData()) {
      reply.fault.append(data, std::min(bytes, kFaultBytes - reply.fault.size()));
      return bytes;
    }
    if (bytes > reply.request.data.size() - reply.received) return 0;
    std::memcpy(reply.request.data.data() + reply.received, data, bytes);
    reply.received += bytes;
    return bytes;
  }

  // The text of an element of the XML error; empty if it is missing.
  [[nodiscard]] std::string element(const std::string& name) const {
    const size_t tag = fault.find("<" + name + ">");
    if (tag == fault.npos) return {};
    const size_t from = tag + name.size() + 2;
    return printable(fault.substr(from, fault.find('<', from) - from));
  }

  [[nodiscard]] Result<size_t> outcome() const {
    const long status = http.status();
    const bool isGet = request.method == S3Request::Method::kGet;
    if (isGet ? hasData() || status == 416 : status == 200 || status == 204) return received;
    const std::string code = element("Code");
    std::string text = "the service answers " + std::to_string(status);
    if (!code.empty()) text += " " + code + " (" + element("Message") + ")";
    // A 404 without this code may come from a proxy, and says nothing about the object.
    if (code == "NoSuchKey" && request.method == S3Request::Method::kDelete) return 0;
    if (code == "NoSuchKey" && isGet) return fail(Errc::kNotFound, text);
    return fail(status >= 500 || status == 429 ? Errc::kBusyTryLater : Errc::kUnavailable, text);
  }
};

int isTransferCanceled(void* canceled, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<std::atomic<bool>*>(canceled)->load() ? 1 : 0;
}

// libcurl sees no progress while the kernel sends from its buffer. On a slow link, a buffer of
// megabytes would make a healthy upload look silent.
int limitUnsentBytes(void*, curl_socket_t socket, curlsocktype) {
  constexpr int kUnsentBytes = 64 * 1024;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytes, sizeof kUnsentBytes);
  return CURL_SOCKOPT_OK;
}

// The service compares the body with its signed hash, so a damaged upload fails.
void addS3Headers(HttpTransfer& http, Bytes body, const S3Credentials& credentials) {
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  SHA256(body.data(), body.size(), reinterpret_cast<uint8_t*>(hash.data()));
  http.addHeader("x-amz-content-sha256: " + toHex(hash));
  if (!body.empty()) http.addHeader("content-type: application/octet-stream");
  if (!credentials.token.empty()) http.addHeader("x-amz-security-token: " + credentials.token);
}

}  // namespace

Result<size_t> S3Connection::send(const BucketUrl& bucket, const S3Credentials& credentials,
                                  const S3Request& request, const std::atomic<bool>& canceled) {
  using enum S3Request::Method;
  http_.prepare(request.url, credentials.caFile);
  addS3Headers(http_, request.method == kPut ? request.data : MutBytes(), credentials);
  const std::string& region = credentials.region.empty() ? bucket.region : credentials.region;
  S3Reply reply{http_, request};
  http_.set(CURLOPT_AWS_SIGV4, ("aws:amz:" + region + ":s3").c_str());
  http_.set(CURLOPT_USERNAME, credentials.keyId.c_str());
  http_.set(CURLOPT_PASSWORD, credentials.secret.c_str());
  http_.set(CURLOPT_USERAGENT, "cairn-osd");
  http_.set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  http_.set(CURLOPT_BUFFERSIZE, 256L * 1024);
  http_.set(CURLOPT_CONNECTTIMEOUT, kConnectSec);
  http_.set(CURLOPT_LOW_SPEED_LIMIT, 1L);
  http_.set(CURLOPT_LOW_SPEED_TIME, kSilenceSec);
  http_.set(CURLOPT_SOCKOPTFUNCTION, limitUnsentBytes);
  http_.set(CURLOPT_WRITEFUNCTION, S3Reply::receive);
  http_.set(CURLOPT_WRITEDATA, &reply);
  http_.set(CURLOPT_NOPROGRESS, 0L);
  http_.set(CURLOPT_XFERINFOFUNCTION, isTransferCanceled);
  http_.set(CURLOPT_XFERINFODATA, &canceled);
  if (request.method == kGet) {
    const uint64_t last = request.offset + request.data.size() - 1;
    http_.set(CURLOPT_RANGE, (std::to_string(request.offset) + "-" + std::to_string(last)).c_str());
  } else if (request.method == kPut) {
    http_.set(CURLOPT_CUSTOMREQUEST, "PUT");
    http_.set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.data.size()));
    http_.set(CURLOPT_POSTFIELDS, request.data.data());
  } else if (request.method == kDelete) {
    http_.set(CURLOPT_CUSTOMREQUEST, "DELETE");
  }
  const CURLcode code = http_.perform();
  Result<size_t> result = reply.outcome();
  http_.reset();  // the options point into this frame; the connection stays open
  if (code == CURLE_OK) return result;
  if (canceled) return fail(Errc::kCanceled, "the OSD is stopping");
  if (code == CURLE_WRITE_ERROR)
    return fail(Errc::kUnavailable, "the service sends more than the requested range");
  const bool broken = code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR ||
                      code == CURLE_GOT_NOTHING || code == CURLE_PARTIAL_FILE;
  return fail(broken ? Errc::kBusyTryLater : Errc::kUnavailable, http_.reason(code));
}

}  // namespace cairn::osd
