#include "osd/bucket/s3_request.h"

#include <curl/curl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/sha.h>

#include <algorithm>
#include <cstring>

#include "common/base/assert.h"
#include "common/base/text.h"

namespace cairn::osd {

namespace {

constexpr long kConnectSec = 5;
constexpr long kSilenceSec = 10;  // a transfer fails after this time without progress
constexpr size_t kFaultBytes = 8192;

long statusOf(CURL* curl) {
  long status = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  return status;
}

struct S3Reply {
  CURL* curl;
  const S3Request& request;
  size_t received = 0;     // bytes in request.data
  std::string fault = {};  // the start of any other body

  // Some services answer 200 if the range covers the whole object.
  [[nodiscard]] bool hasData() const {
    return request.method == S3Request::Method::kGet &&
           (statusOf(curl) == 206 || (statusOf(curl) == 200 && request.offset == 0));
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
    const long status = statusOf(curl);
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
curl_slist* headersFor(Bytes body, const S3Credentials& credentials) {
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  SHA256(body.data(), body.size(), reinterpret_cast<uint8_t*>(hash.data()));
  curl_slist* list = nullptr;
  const auto add = [&](const std::string& line) { list = curl_slist_append(list, line.c_str()); };
  add("x-amz-content-sha256: " + toHex(hash));
  if (!body.empty()) add("content-type: application/octet-stream");
  if (!credentials.token.empty()) add("x-amz-security-token: " + credentials.token);
  return list;
}

}  // namespace

S3Connection::S3Connection() : curl_(curl_easy_init(), curl_easy_cleanup) {
  CAIRN_ASSERT(curl_ != nullptr, "libcurl has memory for a handle");
}

Result<size_t> S3Connection::send(const BucketUrl& bucket, const S3Credentials& credentials,
                                  const S3Request& request, const std::atomic<bool>& canceled) {
  using enum S3Request::Method;
  CURL* curl = curl_.get();
  const auto set = [&](CURLoption name, auto value) { curl_easy_setopt(curl, name, value); };
  const std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(
      headersFor(request.method == kPut ? request.data : MutBytes(), credentials),
      curl_slist_free_all);
  const std::string& region = credentials.region.empty() ? bucket.region : credentials.region;
  S3Reply reply{curl, request};
  char reason[CURL_ERROR_SIZE] = "";
  set(CURLOPT_URL, (bucket.text + "/" + request.name).c_str());
  set(CURLOPT_AWS_SIGV4, ("aws:amz:" + region + ":s3").c_str());
  set(CURLOPT_USERNAME, credentials.keyId.c_str());
  set(CURLOPT_PASSWORD, credentials.secret.c_str());
  set(CURLOPT_HTTPHEADER, headers.get());
  set(CURLOPT_USERAGENT, "cairn-osd");
  set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_BUFFERSIZE, 256L * 1024);
  set(CURLOPT_CONNECTTIMEOUT, kConnectSec);
  set(CURLOPT_LOW_SPEED_LIMIT, 1L);
  set(CURLOPT_LOW_SPEED_TIME, kSilenceSec);
  set(CURLOPT_SOCKOPTFUNCTION, limitUnsentBytes);
  set(CURLOPT_WRITEFUNCTION, S3Reply::receive);
  set(CURLOPT_WRITEDATA, &reply);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_XFERINFOFUNCTION, isTransferCanceled);
  set(CURLOPT_XFERINFODATA, &canceled);
  set(CURLOPT_ERRORBUFFER, reason);
  if (!credentials.caFile.empty()) {
    set(CURLOPT_CAINFO, credentials.caFile.c_str());
    set(CURLOPT_CAPATH, nullptr);
  }
  if (request.method == kGet) {
    const uint64_t last = request.offset + request.data.size() - 1;
    set(CURLOPT_RANGE, (std::to_string(request.offset) + "-" + std::to_string(last)).c_str());
  } else if (request.method == kPut) {
    set(CURLOPT_CUSTOMREQUEST, "PUT");
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.data.size()));
    set(CURLOPT_POSTFIELDS, request.data.data());
  } else {
    set(CURLOPT_CUSTOMREQUEST, "DELETE");
  }
  const CURLcode code = curl_easy_perform(curl);
  Result<size_t> result = reply.outcome();
  curl_easy_reset(curl);  // the options point into this frame; the connection stays open
  if (code == CURLE_OK) return result;
  if (canceled) return fail(Errc::kCanceled, "the OSD is stopping");
  if (code == CURLE_WRITE_ERROR)
    return fail(Errc::kUnavailable, "the service sends more than the requested range");
  const bool broken = code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR ||
                      code == CURLE_GOT_NOTHING || code == CURLE_PARTIAL_FILE;
  return fail(broken ? Errc::kBusyTryLater : Errc::kUnavailable,
              *reason != '\0' ? reason : curl_easy_strerror(code));
}

}  // namespace cairn::osd
