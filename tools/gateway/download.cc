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

}  // namespace

bool isSafeUrl(const std::string& url) {
  const std::string host = hostOfUrl(url);
  return url.starts_with("https://") ? !host.empty()
                                     : url.starts_with("http://") && isLoopback(host);
}

Result<std::string> download(const std::string& url, const std::string& caFile) {
  std::string document;
  char reason[CURL_ERROR_SIZE] = "";
  const std::unique_ptr<CURL, void (*)(CURL*)> curl(curl_easy_init(), curl_easy_cleanup);
  if (!curl) return fail(Errc::kUnavailable, "out of memory");
  const auto set = [&](CURLoption name, auto value) { curl_easy_setopt(curl.get(), name, value); };
  set(CURLOPT_URL, url.c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https,file");
  set(CURLOPT_USERAGENT, "cairn-gateway");
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_TIMEOUT, 5L);
  set(CURLOPT_WRITEFUNCTION, appendDownloaded);
  set(CURLOPT_WRITEDATA, &document);
  set(CURLOPT_ERRORBUFFER, reason);
  if (isLoopback(hostOfUrl(url))) set(CURLOPT_PROXY, "");
  if (!caFile.empty()) {
    set(CURLOPT_CAINFO, caFile.c_str());
    set(CURLOPT_CAPATH, nullptr);
  }
  const CURLcode code = curl_easy_perform(curl.get());
  if (code == CURLE_WRITE_ERROR)
    return fail(Errc::kUnavailable, "the document has more than 1 MiB");
  if (code != CURLE_OK)
    return fail(Errc::kUnavailable, *reason != '\0' ? reason : curl_easy_strerror(code));
  long status = 0;  // stays 0 for a file
  curl_easy_getinfo(curl.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status > 200)
    return fail(Errc::kUnavailable, "the server answers with status " + std::to_string(status));
  return document;
}

}  // namespace cairn::gateway
