// An HTTP client on libcurl, with the settings that all of Cairn's clients share. It keeps its
// connection between requests. perform() blocks. One thread at a time.
#pragma once

#include <unistd.h>

#include <memory>
#include <string>

#include "common/base/assert.h"
#include "common/net/libcurl.h"

namespace cairn {

class HttpTransfer {
 public:
  // collect() fails the transfer when the answer is longer than this.
  static constexpr size_t kMaxCollectedBytes = 1 << 20;

  HttpTransfer() { CAIRN_ASSERT(curl_ != nullptr, "libcurl has memory for a handle"); }
  HttpTransfer(HttpTransfer&&) = delete;

  // Begins a new request, without the options and headers of the previous one. If `caFile` is not
  // empty, the certificates in that file replace the system's authorities.
  void prepare(const std::string& url, const std::string& caFile) {
    reset();
    set(CURLOPT_URL, url.c_str());
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_ERRORBUFFER, reason_);
    const char* authorities = caFile.empty() ? foreignAuthorities() : caFile.c_str();
    if (authorities == nullptr) return;
    set(CURLOPT_CAINFO, authorities);
    set(CURLOPT_CAPATH, nullptr);
  }

  // Drops all options. Call before the destruction of an object that an option points to.
  void reset() {
    libcurl().easy_reset(curl_.get());
    headers_.reset();
  }

  void set(CURLoption name, auto value) { libcurl().easy_setopt(curl_.get(), name, value); }

  void addHeader(const std::string& line) {
    headers_.reset(libcurl().slist_append(headers_.release(), line.c_str()));
    set(CURLOPT_HTTPHEADER, headers_.get());
  }

  // Makes perform() append the body of the answer to `body`.
  void collect(std::string& body) {
    set(CURLOPT_WRITEFUNCTION, append);
    set(CURLOPT_WRITEDATA, &body);
  }

  CURLcode perform() { return libcurl().easy_perform(curl_.get()); }

  // The text for `code`, the result of the last perform().
  [[nodiscard]] std::string reason(CURLcode code) const {
    return *reason_ != '\0' ? reason_ : libcurl().easy_strerror(code);
  }

  // The HTTP status of the answer, or 0.
  [[nodiscard]] long status() const {
    long status = 0;
    libcurl().easy_getinfo(curl_.get(), CURLINFO_RESPONSE_CODE, &status);
    return status;
  }

 private:
  // Returns the path of the system's file of certificate authorities, or null if libcurl's default
  // applies. The portable build runs Debian's libcurl on other distributions too, and these may
  // keep that file at another path than Debian does.
  static const char* foreignAuthorities() {
    if (::access("/etc/ssl/certs/ca-certificates.crt", F_OK) == 0) return nullptr;
    for (const char* path : {"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Red Hat
                             "/etc/ssl/ca-bundle.pem"})                            // SUSE
      if (::access(path, F_OK) == 0) return path;
    return nullptr;
  }

  static size_t append(char* data, size_t, size_t bytes, void* body) {
    return static_cast<std::string*>(body)->append(data, bytes).size() > kMaxCollectedBytes ? 0
                                                                                            : bytes;
  }

  char reason_[CURL_ERROR_SIZE] = "";
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers_{nullptr, libcurl().slist_free_all};
  std::unique_ptr<CURL, void (*)(CURL*)> curl_{libcurl().easy_init(), libcurl().easy_cleanup};
};

}  // namespace cairn
