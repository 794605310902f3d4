// The checksums that replies report for objects and parts. A *composite* checksum is the checksum
// of the parts' checksums, then '-' and the number of parts. Pure; any thread.
#pragma once

#include "tools/gateway/s3/request.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

inline constexpr const char *kChecksumType = "x-amz-checksum-type", *kFullObject = "FULL_OBJECT";

inline bool isComposite(const HttpField& checksum) {
  return checksum.value.contains('-');
}

inline const char* checksumType(const HttpField& checksum) {
  return isComposite(checksum) ? "COMPOSITE" : kFullObject;
}

// Adds an element such as ChecksumCRC32.
inline Xml& addChecksum(Xml& xml, const HttpField& checksum) {
  for (const std::string_view element :
       {"ChecksumCRC32", "ChecksumCRC32C", "ChecksumCRC64NVME", "ChecksumSHA1", "ChecksumSHA256"})
    if (checksum.name == gateway::lowerCase(replaced(element, "Checksum", "x-amz-checksum-")))
      xml.add(element, checksum.value);
  return xml;
}

}  // namespace cairn::s3
