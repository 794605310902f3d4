// The data structures with which a controller describes itself and its disk: the answers to the
// commands Identify and Get Log Page. Pure.
#pragma once

#include <string>

#include "common/net/network.h"
#include "tools/nbd/nvme/identity.h"

namespace cairn::nbd::nvme {

// The one namespace of a subsystem.
struct Namespace {
  Identity identity;
  bool readOnly = false;
  uint64_t sizeBytes = 0;
  // Since the volume was attached.
  uint64_t reads = 0, writes = 0, readBytes = 0, writtenBytes = 0, failures = 0;
};

std::string controllerPage(const Namespace& disk, uint16_t id, bool discovery);
std::string limitsPage();
std::string namespacePage(const Namespace& disk);
std::string namespaceNamesPage(const Namespace& disk);
std::string healthLog(const Namespace& disk);
std::string firmwareLog();
// `at`: the numeric address that the host has reached.
std::string discoveryLog(const Namespace& disk, const Endpoint& at, bool tls);

}  // namespace cairn::nbd::nvme
