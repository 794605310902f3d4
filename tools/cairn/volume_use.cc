// What `cairn volume export` prints: how each client attaches the volume, and survives a restart of
// the server.
#include <cctype>
#include <filesystem>
#include <iostream>

#include "common/base/text.h"
#include "common/daemon/daemon.h"
#include "tools/cairn/volume.h"
#include "tools/nbd/credentials.h"
#include "tools/nbd/nvme/identity.h"
#include "tools/nbd/uri.h"
#include "tools/nbd/volume.h"

namespace cairn::tools::volume {

namespace {

// The parts of the printed lines that depend on the transport.
struct Use {
  std::string uri;
  std::string qemuObject, qemuServer;
  std::string libvirtHost, libvirtTls;
  std::string nbdClient;
  std::string note;
  bool onlyQemu = false;
};

Use overSocket(const std::string& name, const std::string& socket) {
  Use use;
  use.uri = "nbd+unix:///" + percentEncoded(name) + "?socket=" + percentEncoded(socket, "/");
  use.qemuServer = "server.type=unix,server.path=" + socket;
  use.libvirtHost = "<host transport='unix' socket='" + socket + "'/>";
  use.nbdClient = "-unix " + socket;
  return use;
}

Use overTcp(const std::string& name, const Endpoint& at) {
  const std::string port = std::to_string(at.port);
  Use use;
  use.uri = "nbd://" + at.text() + "/" + percentEncoded(name);
  use.qemuServer = "server.type=inet,server.host=" + at.host + ",server.port=" + port;
  use.libvirtHost = "<host name='" + at.host + "' port='" + port + "'/>";
  use.nbdClient = at.host + " " + port;
  return use;
}

// One word for a shell, and one value for QEMU, which reads ",," as a comma.
std::string qemuValue(std::string_view text) {
  std::string out;
  for (const char c : text) out.append(c == ',' ? 2 : 1, c);
  return quotedName(out);
}

// `credentials`: the type of QEMU's object, and its properties.
Use overTls(const std::string& name, const Endpoint& listen, const std::string& credentials) {
  Use use = overTcp(name, nbd::publicAddress(listen));
  const std::string id = "tls-" + name;
  use.qemuObject = "-object " + credentials + ",endpoint=client,id=" + id + " ";
  use.qemuServer += ",server.keep-alive=on,tls-creds=" + id;
  return use;
}

Result<Use> withKeys(const std::string& name, const Endpoint& listen, const std::string& file) {
  auto keys = nbd::readKeys(file);
  TRY(keys);
  const std::string user(keys->contains(nbd::kDefaultUser) ? nbd::kDefaultUser
                                                           : keys->begin()->first);
  // QEMU takes a directory, and reads the file keys.psk in it.
  const std::filesystem::path path(file);
  const std::string directory =
      path.filename() == "keys.psk" ? path.parent_path().string() : "/etc/pki/cairn/" + name;
  Use use = overTls(name, listen,
                    "tls-creds-psk,dir=" + qemuValue(directory) + ",username=" + qemuValue(user));
  use.uri = nbd::tlsUri(listen, name, user) + "?tls-psk-file=" + percentEncoded(file, "/");
  use.note = "The client needs a copy of " + quotedName(file) + ", for QEMU as " +
             quotedName(directory + "/keys.psk") +
             ". libvirt and nbd-client need --tls-certificates instead.";
  use.onlyQemu = true;
  return use;
}

Use withCertificates(const std::string& name, const Endpoint& listen, const std::string& in) {
  Use use = overTls(name, listen, "tls-creds-x509,dir=" + qemuValue(in));
  use.uri = nbd::tlsUri(listen, name) + "?tls-certificates=" + percentEncoded(in, "/");
  use.libvirtTls = " tls='yes'";
  use.nbdClient += " -cacertfile " + quotedName(in + "/ca-cert.pem") + " -certfile " +
                   quotedName(in + "/client-cert.pem") + " -keyfile " +
                   quotedName(in + "/client-key.pem");
  use.note = "The client needs ca-cert.pem, client-cert.pem and client-key.pem in its " +
             quotedName(in) + ", for libvirt in the nbd_tls_x509_cert_dir of qemu.conf. " +
             "server-cert.pem must name " + nbd::publicAddress(listen).host + ".";
  return use;
}

Result<Use> useOf(const std::string& name, const Config& config) {
  if (config.text("nbd.listen").empty()) return overSocket(name, config.text("nbd.socket"));
  const Endpoint at = *parseEndpoint(config.text("nbd.listen"));
  if (const std::string& file = config.text("nbd.tls_psk"); !file.empty())
    return withKeys(name, at, file);
  if (const std::string& directory = config.text("nbd.tls_certificates"); !directory.empty())
    return withCertificates(name, at, directory);
  return overTcp(name, at);
}

// QEMU's ids and node names begin with a letter, and node names have at most 31 characters.
std::string qemuName(const std::string& name) {
  const bool fits = name.size() <= 31 && std::isalpha(static_cast<unsigned char>(name[0])) != 0;
  return fits ? name : "disk0";
}

void printVhostUse(const std::string& name, const std::string& socket) {
  const std::string id = qemuName(name);
  std::cout << socket << "\nQEMU:    -chardev socket,id=" << id << ",path=" << qemuValue(socket)
            << ",reconnect=1 -device vhost-user-blk-pci,chardev=" << id
            << "\n  and once for the guest, with the size of -m: -object "
               "memory-backend-memfd,id=ram,share=on,size=SIZE -machine memory-backend=ram\n"
            << "  From QEMU 9.2 on, write reconnect-ms=1000 instead of reconnect=1.\n"
            << "libvirt: <disk type='vhostuser' device='disk'><driver name='qemu' type='raw'/>"
               "<source type='unix' path='"
            << socket
            << "'><reconnect enabled='yes' timeout='1'/></source><target dev='vda' bus='virtio'/>"
               "</disk>\n  and once inside <domain>: <memoryBacking><source type='memfd'/>"
               "<access mode='shared'/></memoryBacking>\n";
}

// The subsystem's name follows from the volume's file.
Task<Result<void>> printNvmeUse(Env& env, const std::string& name, const Config& config) {
  const auto mds = parseEndpoints(config.text("nbd.mds"));
  CO_TRY(mds);
  const auto listen = parseEndpoint(config.text("nbd.listen"));
  CO_TRY(listen);
  client::Options options;
  options.mds = *mds;
  auto fs = co_await client::Filesystem::mount(env, options,
                                               {"cairn volume", Daemon::hostName(), Daemon::pid()});
  CO_TRY(fs);
  const auto file = co_await nbd::findFile(**fs, config.text("nbd.file"));
  CO_TRY(co_await (*fs)->unmount());
  CO_TRY(file);
  const std::string nqn = nbd::nvme::Identity(name, *file).nqn;
  const std::string& secrets = config.text("nbd.nvme_secrets");
  const std::string& keys = config.text("nbd.tls_psk");
  const Endpoint at = nbd::publicAddress(*listen);
  std::cout << nbd::nvmeUri(at) << "/" << nqn
            << "\nLinux: nvme connect --transport=tcp --traddr=" << at.host
            << " --trsvcid=" << at.port << " --nqn=" << nqn
            << " --ctrl-loss-tmo=-1 --reconnect-delay=1"
            << (keys.empty() ? " --hdr-digest --data-digest" : " --tls --tls-key=KEY")
            << (secrets.empty() ? "" : " --dhchap-secret=SECRET") << "\n";
  if (!keys.empty())
    std::cout << "KEY is a key of " << quotedName(keys) << ". The host must run tlshd.\n";
  if (!secrets.empty()) std::cout << "SECRET is a secret of " << quotedName(secrets) << ".\n";
  co_return {};
}

}  // namespace

Result<void> printUse(const std::string& name, const Config& config) {
  if (config.text("nbd.protocol") == "nvme-tcp") {
    if (runInWorld([&](Env& env, UringReactor&) { return printNvmeUse(env, name, config); },
                   config.text("nbd.key")) == 0)
      return {};
    return fail(
        Errc::kUnavailable,
        name +
            ": is exported, but its NQN could not be read; to see it, run: cairn volume export " +
            name);
  }
  if (config.text("nbd.protocol") == "vhost-user") {
    printVhostUse(name, config.text("nbd.socket"));
    return {};
  }
  const auto use = useOf(name, config);
  TRY(use);
  const std::string node = qemuName(name);
  const std::string blockdev = "driver=nbd,node-name=" + node + ",export=" + name + "," +
                               use->qemuServer + ",reconnect-delay=3600,discard=unmap";
  const std::string device = "virtio-blk-pci,drive=" + node;
  std::cout << use->uri << "\nQEMU:       " << use->qemuObject << "-blockdev " << blockdev
            << " -device " << device << "\n";
  if (!use->onlyQemu)
    std::cout << "libvirt:    <disk type='network' device='disk'><driver name='qemu' type='raw' "
                 "discard='unmap'/><source protocol='nbd' name='"
              << name << "'" << use->libvirtTls << ">" << use->libvirtHost
              << "<reconnect delay='3600'/></source><target dev='vda' bus='virtio'/></disk>\n"
              << "nbd-client: nbd-client " << use->nbdClient << " /dev/nbd0 -N " << name
              << " -persist -timeout 0\n";
  // These versions drop <reconnect>. libvirt gives out the low PCI slots, unaware of this device.
  if (use->qemuObject.empty())
    std::cout << "libvirt before 9.2, inside <domain>: "
                 "<commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'>"
              << "<arg value='-blockdev'/><arg value='" << blockdev
              << "'/><arg value='-device'/><arg value='" << device
              << ",addr=0x18'/></commandline>\n";
  if (!use->note.empty()) std::cout << use->note << "\n";
  return {};
}

}  // namespace cairn::tools::volume
