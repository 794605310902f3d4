// Finds the host's certificate authorities. libcurl knows only the path of the distribution that
// built it, and the portable build runs Debian's libcurl on other distributions. Any thread.
#pragma once

#include <unistd.h>

#include <string>

namespace cairn {

// Returns `configured` unless it is empty. An empty result means that libcurl's default applies.
inline std::string authoritiesFile(const std::string& configured) {
  if (!configured.empty() || ::access("/etc/ssl/certs/ca-certificates.crt", F_OK) == 0)
    return configured;
  for (const char* path : {"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Red Hat
                           "/etc/ssl/ca-bundle.pem"})                            // SUSE
    if (::access(path, F_OK) == 0) return path;
  return "";
}

}  // namespace cairn
