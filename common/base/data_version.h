// Compares two states of a file by their attributes.
#pragma once

namespace cairn {

// True if a file's data has changed between two of its states. A commit that reports no write,
// as when a writer announces itself, raises the data version but keeps the ctime.
bool dataDiffers(const auto& a, const auto& b) {
  return a.dataVersion != b.dataVersion && a.ctimeNs != b.ctimeNs;
}

}  // namespace cairn
