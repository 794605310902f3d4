#include "tools/cairn/iscsi/target.h"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <iomanip>
#include <iostream>
#include <sstream>

#include "common/base/text.h"
#include "common/crypto/secret_file.h"
#include "common/daemon/daemon.h"
#include "tools/cairn/iscsi/tgtd.h"
#include "tools/cairn/stop_signals.h"

namespace cairn::tools::iscsi {

namespace {

// tgtadm separates its parameters with ',' and '='.
bool isChapWord(std::string_view word, size_t minLength) {
  return word.size() >= minLength && word.size() <= 255 && std::ranges::all_of(word, [](char c) {
           return c > ' ' && c <= '~' && c != ',' && c != '=';
         });
}

Result<std::map<std::string, std::string>> loadSecrets(const std::string& file) {
  if (::access(file.c_str(), F_OK) != 0) {
    // 16 characters, the most that Windows takes. They also fit into a URL.
    std::string secret = toBase64(*fromHex(randomHex(24)));
    std::ranges::replace(secret, '+', '.');
    std::ranges::replace(secret, '/', '_');
    TRY(ensureSecretFile(file, "--chap", "cairn " + secret + "\n"));
    std::cerr << "note: " << quotedName(file) << " was created with a new user and secret\n";
  }
  const auto text = readSecretFile(file);
  TRY(text);
  std::map<std::string, std::string> secrets;
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  std::istringstream lines(
      text->substr(text->starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0));
  int number = 1;
  for (std::string line; std::getline(lines, line); ++number) {
    std::string user, secret, rest;
    std::istringstream(line) >> user >> secret >> rest;
    if (user.empty() || user[0] == '#') continue;
    if (!isChapWord(user, 1) || !isChapWord(secret, 12) || !rest.empty() ||
        !secrets.emplace(user, secret).second)
      return fail(Errc::kInvalid, quotedName(file) + ": line " + std::to_string(number) +
                                      " is invalid; write a new user, a blank, and a secret of 12 "
                                      "to 255 ASCII characters without ',' and '='");
  }
  if (secrets.empty())  // tgtd would admit every initiator
    return fail(Errc::kInvalid, quotedName(file) + ": has no secret; add a line USER SECRET");
  return secrets;
}

std::string hexDigits(uint64_t value, int count) {
  std::ostringstream text;
  text << std::hex << std::setfill('0') << std::setw(16) << value;
  return text.str().substr(16 - count);
}

// Initiators recognize a disk by these values, so no release may compute them differently. They are
// equal on all gateways. An inode's generation is random.
struct DiskIdentity {
  explicit DiskIdentity(const volume::LockedVolume& v)
      : serial(hexDigits(v.attr.generation, 8) + hexDigits(v.attr.btimeNs, 16) +
               hexDigits(v.attr.ino.value, 7)),
        tid(std::to_string(v.attr.generation % 0xfffffff + 1)),
        iqn("iqn.2026-01.internal.cairn:" + v.name + "." + serial.substr(0, 8)) {
    for (char& c : iqn) c = c == '_' ? '-' : static_cast<char>(std::tolower(c));
  }
  std::string serial;  // tgtd derives the long NAA name from it
  std::string tid;     // and the short one from this
  std::string iqn;
};

Result<void> addDisk(Tgtd& tgtd, const DiskIdentity& id, const std::string& device, bool readOnly,
                     bool thin) {
  TRY(tgtd.admin("target", "new", {"--tid", id.tid, "--targetname", id.iqn}));
  // A direct write is durable when it returns. With the page cache, a gateway that dies would lose
  // writes, and its successor would still acknowledge the next flush.
  TRY(tgtd.admin("logicalunit", "new",
                 {"--tid", id.tid, "--lun", "1", "--backing-store", device, "--bstype", "rdwr",
                  "--bsoflags", "direct"}));
  // A thin disk of tgtd promises zeros after UNMAP, but takes each length modulo 4 GiB. tgtd has no
  // setting that withdraws the promise or announces a limit, so thin is not the default.
  TRY(tgtd.admin(
      "logicalunit", "update",
      {"--tid", id.tid, "--lun", "1", "--params",
       "vendor_id=CAIRN,product_id=VOLUME,lbppbe=3,scsi_id=" + id.serial + ",scsi_sn=" + id.serial +
           (readOnly ? ",readonly=1" : "") + (thin ? ",thin_provisioning=1" : "")}));
  return {};
}

// The ports open last: an initiator that finds no target, or is refused, may stop reconnecting.
Result<void> admit(Tgtd& tgtd, const DiskIdentity& id, const TargetSettings& settings) {
  for (const auto& [user, secret] : settings.secrets) {
    TRY(tgtd.admin("account", "new", {"--user", user, "--password", secret}));
    TRY(tgtd.admin("account", "bind", {"--tid", id.tid, "--user", user}));
  }
  TRY(tgtd.admin("target", "bind", {"--tid", id.tid, "--initiator-address", "ALL"}));
  for (const Endpoint& portal : settings.portals)
    if (!tgtd.admin("portal", "new", {"--param", "portal=" + portal.text()}))
      return fail(Errc::kBusy, "cannot listen on " + printable(portal.text()) +
                                   "; choose an address of this machine and a free port "
                                   "(tgt.service takes port 3260)");
  return {};
}

// Waits while the cluster is unreachable.
Result<void> checkLockHeld(const OwnedFd& file) {
  struct flock lock{};
  lock.l_type = F_RDLCK;
  if (::fcntl(file.fd, F_OFD_GETLK, &lock) == 0 || errno == EINTR) return {};
  return fail(Errc::kIo,
              "its mount has ended or has lost the volume's lock; check the mount, and run this "
              "again");
}

}  // namespace

Result<TargetSettings> prepare(const TargetOptions& options) {
  const auto portals = parseEndpoints(options.listen);
  TRY(portals);
  if (std::ranges::count(*portals, 0, &Endpoint::port) != 0)
    return fail(Errc::kInvalid, "--listen: initiators need a fixed port; choose one, such as 3260");
  if (options.chapFile.empty()) return fail(Errc::kInvalid, "--chap: the path is empty");
  TRY(findTgtProgram("tgtd"));
  const auto secrets = loadSecrets(options.chapFile);
  TRY(secrets);
  return TargetSettings{*portals, *secrets, options.threads, options.thin};
}

Result<void> serve(const TargetSettings& settings, const volume::LockedVolume& volume) {
  constexpr int kStopWithinSec = 30, kCheckEveryMs = 500;
  catchStopSignals(kStopWithinSec);
  std::optional<OwnedFd> holder;
  const auto device = volume::startMapping(*volume.file, volume.readOnly, &holder);
  TRY(device);
  const DiskIdentity id(volume);
  Tgtd tgtd;
  TRY(tgtd.start(device->substr(device->rfind('/') + 1), settings.threads));
  TRY(addDisk(tgtd, id, *device, volume.readOnly, settings.thin));
  TRY(admit(tgtd, id, settings));
  for (const Endpoint& portal : settings.portals)
    std::cout << "iscsi://" << portal.text() << "/" << id.iqn << "/1" << std::endl;
  notifyServiceManager("READY=1");
  while (!stopSignalled()) {
    TRY(tgtd.checkRunning());
    TRY(checkLockHeld(*volume.file));
    ::poll(nullptr, 0, kCheckEveryMs);  // a signal ends the wait
  }
  return {};
}

}  // namespace cairn::tools::iscsi
