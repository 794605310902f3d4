#include "tools/gateway/download.h"

#include "common/net/http_transfer.h"
#include "tools/gateway/http_server.h"

namespace cairn::gateway {

namespace {

// Empty if the URL is malformed.
std::string hostOfUrl(const std::string& url) {
  const std::unique_ptr<CURLU, void (*)(CURLU*)> parsed(libcurl().url(), libcurl().url_cleanup);
  char* host = nullptr;
  if (libcurl().url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK ||
      libcurl().url_get(parsed.get(), CURLUPART_HOST, &host, 0) != CURLUE_OK)
    return "";
  const std::string copy = host;
  libcurl().free(host);
  return copy.starts_with('[') ? copy.substr(1, copy.size() - 2) : copy;
}

void prepareTransfer(HttpTransfer& transfer, const std::string& url, const std::string& caFile) {
  transfer.prepare(url, caFile);
  transfer.set(CURLOPT_PROTOCOLS_STR, "http,https,file");
  if (isLoopback(hostOfUrl(url))) transfer.set(CURLOPT_PROXY, "");
}

Result<void> performTransfer(HttpTransfer& transfer, long highestGoodStatus) {
  if (const CURLcode code = transfer.perform(); code != CURLE_OK)
    return fail(Errc::kUnavailable, transfer.reason(code));
  const long status = transfer.status();  // 0 for a file
  if (status <= highestGoodStatus) return {};
  return fail(Errc::kUnavailable, "the server answers with status " + std::to_string(status));
}

int abortIfCanceled(void* canceled, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return *static_cast<const std::atomic<bool>*>(canceled) ? 1 : 0;
}

}  // namespace

bool isHttpUrl(const std::string& url) {
  return (url.starts_with("http://") || url.starts_with("https://")) && !hostOfUrl(url).empty();
}

bool isSafeUrl(const std::string& url) {
  const std::string host = hostOfUrl(url);
  return url.starts_with("https://") ? !host.empty()
                                     : url.starts_with("http://") && isLoopback(host);
}

Result<std::string> download(const std::string& url, const std::string& caFile) {
  std::string document;
  HttpTransfer transfer;
  prepareTransfer(transfer, url, caFile);
  transfer.set(CURLOPT_USERAGENT, "cairn-gateway");
  transfer.set(CURLOPT_TIMEOUT, 5L);
  transfer.collect(document);
  auto done = performTransfer(transfer, 200);
  if (document.size() > HttpTransfer::kMaxCollectedBytes)
    return fail(Errc::kUnavailable, "the document has more than 1 MiB");
  TRY(done);
  return document;
}

bool rejectsDocument(long status) {
  return status / 100 == 4 && status != 401 && status != 403 && status != 404 && status != 408 &&
         status != 429;
}

std::function<Result<void>(const std::string&)> jsonPoster(const std::string& url,
                                                           const std::string& caFile,
                                                           const std::string& token,
                                                           const std::atomic<bool>* canceled,
                                                           Errc rejection) {
  auto transfer = std::make_shared<HttpTransfer>();
  prepareTransfer(*transfer, url, caFile);
  transfer->set(CURLOPT_USERAGENT, "cairn");
  transfer->set(CURLOPT_TIMEOUT, 30L);
  transfer->set(CURLOPT_WRITEFUNCTION, +[](char*, size_t, size_t bytes, void*) { return bytes; });
  transfer->addHeader("Content-Type: application/json");
  if (!token.empty()) transfer->addHeader("Authorization: Bearer " + token);
  if (canceled != nullptr) {
    transfer->set(CURLOPT_XFERINFOFUNCTION, abortIfCanceled);
    transfer->set(CURLOPT_XFERINFODATA, canceled);
    transfer->set(CURLOPT_NOPROGRESS, 0L);
  }
  return [transfer, rejection](const std::string& json) {
    transfer->set(CURLOPT_POSTFIELDS, json.c_str());
    auto done = performTransfer(*transfer, 299);
    if (!done && rejectsDocument(transfer->status())) done.error().code = rejection;
    return done;
  };
}

}  // namespace cairn::gateway
