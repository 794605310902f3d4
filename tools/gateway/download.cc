#include "tools/gateway/download.h"

#include <curl/curl.h>

#include "tools/gateway/http_server.h"

namespace cairn::gateway {

namespace {

// Empty if the URL is malformed.
std::string hostOfUrl(const std::string& url) {
  const std::unique_ptr<CURLU, void (*)(CURLU*)> parsed(curl_url(), curl_url_cleanup);
  char* host = nullptr;
  if (curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK ||
      curl_url_get(parsed.get(), CURLUPART_HOST, &host, 0) != CURLUE_OK)
    return "";
  const std::string copy = host;
  curl_free(host);
  return copy.starts_with('[') ? copy.substr(1, copy.size() - 2) : copy;
}

size_t appendDownloaded(char* data, size_t, size_t bytes, void* to) {
  return static_cast<std::string*>(to)->append(data, bytes).size() > kMiB ? 0 : bytes;
}

class HttpTransfer {
 public:
  HttpTransfer(const std::string& url, const std::string& caFile) {
    set(CURLOPT_URL, url.c_str());
    set(CURLOPT_PROTOCOLS_STR, "http,https,file");
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_ERRORBUFFER, reason_);
    if (isLoopback(hostOfUrl(url))) set(CURLOPT_PROXY, "");
    if (!caFile.empty()) {
      set(CURLOPT_CAINFO, caFile.c_str());
      set(CURLOPT_CAPATH, nullptr);
    }
  }
  HttpTransfer(HttpTransfer&&) = delete;

  void set(CURLoption name, auto value) { curl_easy_setopt(curl_.get(), name, value); }

  void addHeader(const std::string& line) {
    headers_.reset(curl_slist_append(headers_.release(), line.c_str()));
    set(CURLOPT_HTTPHEADER, headers_.get());
  }

  Result<void> perform(long highestGoodStatus) {
    if (!curl_) return fail(Errc::kUnavailable, "out of memory");
    if (const CURLcode code = curl_easy_perform(curl_.get()); code != CURLE_OK)
      return fail(Errc::kUnavailable, *reason_ != '\0' ? reason_ : curl_easy_strerror(code));
    long status = 0;  // stays 0 for a file
    curl_easy_getinfo(curl_.get(), CURLINFO_RESPONSE_CODE, &status);
    if (status <= highestGoodStatus) return {};
    return fail(Errc::kUnavailable, "the server answers with status " + std::to_string(status));
  }

 private:
  char reason_[CURL_ERROR_SIZE] = "";
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers_{nullptr, curl_slist_free_all};
  std::unique_ptr<CURL, void (*)(CURL*)> curl_{curl_easy_init(), curl_easy_cleanup};
};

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
  HttpTransfer transfer(url, caFile);
  transfer.set(CURLOPT_USERAGENT, "cairn-gateway");
  transfer.set(CURLOPT_TIMEOUT, 5L);
  transfer.set(CURLOPT_WRITEFUNCTION, appendDownloaded);
  transfer.set(CURLOPT_WRITEDATA, &document);
  auto done = transfer.perform(200);
  if (document.size() > kMiB) return fail(Errc::kUnavailable, "the document has more than 1 MiB");
  TRY(done);
  return document;
}

std::function<Result<void>(const std::string&)> jsonPoster(const std::string& url,
                                                           const std::string& caFile,
                                                           const std::string& token) {
  auto transfer = std::make_shared<HttpTransfer>(url, caFile);
  transfer->set(CURLOPT_USERAGENT, "cairn");
  transfer->set(CURLOPT_TIMEOUT, 30L);
  transfer->set(CURLOPT_WRITEFUNCTION, +[](char*, size_t, size_t bytes, void*) { return bytes; });
  transfer->addHeader("Content-Type: application/json");
  if (!token.empty()) transfer->addHeader("Authorization: Bearer " + token);
  return [transfer](const std::string& json) {
    transfer->set(CURLOPT_POSTFIELDS, json.c_str());
    return transfer->perform(299);
  };
}

}  // namespace cairn::gateway
