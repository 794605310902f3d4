#include "tools/nbd/nvme/pages.h"

#include <algorithm>
#include <bit>

#include "common/daemon/daemon.h"
#include "tools/nbd/nvme/protocol.h"

namespace cairn::nbd::nvme {

namespace {

constexpr uint32_t kPageBytes = 4096;  // the unit of the limits on transfers

template <size_t N>
void setText(char (&field)[N], std::string_view text, char padding = ' ') {
  std::ranges::fill(field, padding);
  text.copy(field, N);
}

void setCounter(uint8_t (&field)[16], uint64_t value) {
  std::memcpy(field, &value, sizeof value);
}

}  // namespace

std::string controllerPage(const Namespace& disk, uint16_t id, bool discovery) {
  nvme_id_ctrl page{};
  setText(page.sn, disk.identity.serial);
  setText(page.mn, "Cairn volume");
  setText(page.fr, versionText());
  setText(page.subnqn, discovery ? NVME_DISC_SUBSYS_NAME : disk.identity.nqn, '\0');
  page.cntlid = id;
  page.ver = kVersion;
  page.cntrltype = discovery ? NVME_CTRL_CNTRLTYPE_DISCOVERY : NVME_CTRL_CNTRLTYPE_IO;
  page.mdts = std::countr_zero(kMaxTransferBytes / kPageBytes);
  page.maxcmd = kMaxQueueEntries;
  page.lpa = NVME_CTRL_LPA_EXTENDED;
  page.sgls = 1 | NVME_CTRL_SGLS_OFFSET | NVME_CTRL_SGLS_TPORT;
  page.kas = 10;  // in units of 100 ms
  if (discovery) return bytesOf(page);

  // With several controllers, Linux holds requests back while it reconnects. Otherwise it fails a
  // request after five attempts.
  page.cmic = NVME_CTRL_CMIC_MULTI_CTRL;
  page.oaes = NVME_CTRL_OAES_NA;
  page.ctratt = NVME_CTRL_CTRATT_128_ID;
  page.frmw = 3;  // one slot, read-only
  page.sqes = 0x66;
  page.cqes = 0x44;
  page.nn = kNamespace;
  page.oncs = NVME_CTRL_ONCS_DSM | NVME_CTRL_ONCS_WRITE_ZEROES;
  page.vwc = 0;  // no volatile cache, so hosts need not flush
  page.ioccsz = (sizeof(Command) + kMaxInCapsuleBytes) / 16;
  page.iorcsz = 1;
  page.msdbd = 1;
  return bytesOf(page);
}

// Without this page, Linux zeroes only kMaxTransferBytes with each command.
std::string limitsPage() {
  nvme_id_ctrl_nvm page{};
  page.wzsl = std::countr_zero(65536 * kSectorBytes / kPageBytes);
  return bytesOf(page);
}

std::string namespacePage(const Namespace& disk) {
  nvme_id_ns page{};
  page.nsze = page.ncap = page.nuse = disk.sizeBytes / kSectorBytes;
  page.lbaf[0].ds = std::countr_zero(kSectorBytes);
  page.nsfeat = NVME_NS_FEAT_IO_OPT;
  page.npwg = page.npwa = page.npdg = page.npda = kBlockSize / kSectorBytes - 1;
  page.nows = kMaxTransferBytes / kSectorBytes - 1;
  page.nmic = NVME_NS_NMIC_SHARED;
  page.dlfeat = NVME_NS_DLFEAT_RB_ALL_0S | NVME_NS_DLFEAT_WRITE_ZEROES;
  page.nsattr = disk.readOnly ? NVME_NS_NSATTR_WRITE_PROTECTED : 0;
  return bytesOf(page);
}

std::string namespaceNamesPage(const Namespace& disk) {
  const uint8_t uuid[4] = {NVME_NIDT_UUID, NVME_NIDT_UUID_LEN};
  return bytesOf(uuid) + bytesOf(disk.identity.uuid);
}

std::string healthLog(const Namespace& disk) {
  constexpr uint64_t kUnitBytes = 1000 * 512;
  nvme_smart_log log{};
  log.avail_spare = 100;
  setCounter(log.data_units_read, (disk.readBytes + kUnitBytes - 1) / kUnitBytes);
  setCounter(log.data_units_written, (disk.writtenBytes + kUnitBytes - 1) / kUnitBytes);
  setCounter(log.host_reads, disk.reads);
  setCounter(log.host_writes, disk.writes);
  setCounter(log.media_errors, disk.failures);
  return bytesOf(log);
}

std::string firmwareLog() {
  nvme_firmware_slot log{};
  log.afi = 1;
  setText(log.frs[0], versionText());
  return bytesOf(log);
}

std::string discoveryLog(const Namespace& disk, const Endpoint& at, bool tls) {
  nvmf_disc_log_entry entry{};
  entry.trtype = NVMF_TRTYPE_TCP;
  entry.adrfam = at.host.contains(':') ? NVMF_ADDR_FAMILY_IP6 : NVMF_ADDR_FAMILY_IP4;
  entry.subtype = NVME_NQN_NVME;
  if (tls) {
    entry.treq = NVMF_TREQ_REQUIRED;
    entry.tsas.tcp.sectype = NVMF_TCP_SECTYPE_TLS13;
  }
  entry.portid = 1;
  entry.cntlid = kAnyController;
  entry.asqsz = kMaxQueueEntries;
  setText(entry.trsvcid, std::to_string(at.port));
  setText(entry.traddr, at.host);
  setText(entry.subnqn, disk.identity.nqn, '\0');
  const uint64_t generationAndCount[2] = {1, 1};
  std::string log = bytesOf(generationAndCount);
  log.resize(sizeof(nvmf_discovery_log));
  return log + bytesOf(entry);
}

}  // namespace cairn::nbd::nvme
