// The settings of cairn-nbd. See table_parts.h.
#include "common/config/table_parts.h"

namespace cairn {
namespace {

using namespace table_parts;

constexpr Setting kNbd[] = {
    {"nbd.mds", "Addresses of the metadata servers.", Unit::kEndpoints, "127.0.0.1:7700"},
    {"nbd.key",
     "File with the cluster's secret key. Both ends of every connection must prove that they have "
     "it. `cairn key new FILE` creates one; each machine of the cluster needs a copy. Unset: the "
     "file that the metadata server names.",
     Unit::kPath, ""},
    {"nbd.key_required",
     "Whether peers without the key are refused. Set it to false only while adding a key to a "
     "cluster that had none.",
     Unit::kBool, "true"},
    {"nbd.file", "The file that is served, as a path in the cluster: /.volumes/NAME for a volume.",
     Unit::kText, ""},
    {"nbd.name", "Name of the export. Unset: the last part of nbd.file.", Unit::kText, ""},
    {"nbd.protocol",
     "How clients reach the volume. With vhost-user, one QEMU on this machine shares its guest's "
     "memory with the daemon, which is faster. With nvme-tcp, other machines see an NVMe disk.",
     Unit::kChoice, "nbd", 0, 0, "nbd|vhost-user|nvme-tcp"},
    {"nbd.socket",
     "Unix socket on which clients are served. Not used when the service manager hands over a "
     "socket.",
     Unit::kPath, ""},
    {"nbd.socket_group",
     "Group whose members may use nbd.socket too, such as that of libvirt's QEMU. They can then "
     "read and write the volume. Unset: only the daemon's user may.",
     Unit::kText, ""},
    {"nbd.listen",
     "Address and port where clients are served instead of on the socket. By default it must be a "
     "loopback address, and every user of the machine can read and write the volume. TLS, "
     "nbd.nvme_secrets and nbd.nvme_networks allow other addresses.",
     Unit::kEndpoint, ""},
    {"nbd.tls_psk",
     "File with lines USER:KEY, as psktool(1) writes them; for NVMe, see cairn-nvme(7). Clients "
     "must use TLS, and have one of these keys.",
     Unit::kPath, ""},
    {"nbd.tls_certificates",
     "Directory with ca-cert.pem, server-cert.pem, server-key.pem and optionally ca-crl.pem. "
     "Clients must use TLS, and show a certificate of that authority.",
     Unit::kPath, ""},
    {"nbd.nvme_secrets",
     "File with one secret of DH-HMAC-CHAP a line. NVMe hosts must prove one of them. See "
     "cairn-nvme(7).",
     Unit::kPath, ""},
    {"nbd.nvme_networks",
     "Networks or addresses from which NVMe hosts may connect, with commas between them. Unset: "
     "any.",
     Unit::kText, ""},
    {"nbd.read_only",
     "Clients cannot change the volume. Several hosts may export it read-only at once.",
     Unit::kBool, "false"},
    {"nbd.shared",
     "Several hosts may export the volume at once, for the live migration of a guest. The guest "
     "must ensure that only one of them writes.",
     Unit::kBool, "false"},
    {"nbd.machine",
     "Id that is recorded to identify this machine as the last one with write access to the "
     "volume. Unset: the id in /etc/machine-id.",
     Unit::kText, ""},
    {"nbd.cache_bytes", "Memory for data that was read or is read ahead.", Unit::kBytes, "64MiB",
     16 * kMi, 1 * kTi},
    {"nbd.readahead_bytes", "How far ahead of a sequential reader data is fetched. 0: not at all.",
     Unit::kBytes, "16MiB", 0, 1 * kGi},
    readNearSetting("nbd.read_near"),
    readLimitSetting("nbd.read_limit"),
    writeLimitSetting("nbd.write_limit"),
    iopsLimitSetting("nbd.iops_limit"),
    pollSetting("nbd.poll"),
    {"nbd.metrics_listen",
     "Address and port of /metrics and /healthz. Each volume of a host needs its own port. Empty: "
     "none.",
     Unit::kEndpoint, ""},
    {"nbd.log_level", "Lowest level of the messages that are logged.", Unit::kChoice, "info", 0, 0,
     kLogLevels},
};

}  // namespace

std::span<const Setting> nbdSettings() {
  return kNbd;
}

}  // namespace cairn
