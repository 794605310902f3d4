// cairn-gateway: views over HTTP and for Redis clients, and files over S3, WebDAV, WebHDFS and
// SFTP. See cairn-gateway(8).
#include <cstdlib>
#include <cstring>

#include "common/daemon/daemon.h"
#include "common/logging/log.h"
#include "tools/gateway/caches.h"
#include "tools/gateway/dav/service.h"
#include "tools/gateway/hdfs/service.h"
#include "tools/gateway/kerberos/acceptor.h"
#include "tools/gateway/last_session.h"
#include "tools/gateway/ldap/directory.h"
#include "tools/gateway/redis_server.h"
#include "tools/gateway/s3/service.h"
#include "tools/gateway/service.h"
#include "tools/gateway/sftp/server.h"
#include "tools/gateway/share/negotiate.h"
#include "tools/gateway/token.h"
#include "tools/gateway/unsent_data.h"
#include "tools/gateway/usage/access_line.h"
#include "tools/gateway/usage/access_log.h"
#include "tools/gateway/usage/usage_metrics.h"
#include "tools/tls/acceptor.h"

namespace cairn::gateway {
namespace {

constexpr Duration kCloseTime = 30s;  // how long a stop waits for the cluster, after the drain

struct Port {
  Endpoint at;
  std::optional<tls::Acceptor> tls;
  tls::Acceptor* acceptor() { return tls ? &*tls : nullptr; }
};

// HTTP and Redis are served only if they have views, and the others only if they have a root.
struct Plan {
  Endpoint httpAt, redisAt;
  Port s3Port, davPort, hdfsPort, websitePort;
  bool websites = false;
  std::map<std::string, std::string> httpViews;
  std::string redisViews, token;
  std::unique_ptr<ldap::Directory> ldap;
  std::unique_ptr<kerberos::Acceptor> kerberos;
  s3::Service::Options s3;
  Duration s3SweepPause{};
  std::optional<s3::Credentials> s3Keys;
  std::string davRoot;
  std::optional<share::Users> davUsers;
  hdfs::Service::Options hdfs;
  std::optional<share::Users> hdfsUsers;
  sftp::Options sftp;
  std::optional<share::Users> sftpUsers;
  std::string sessionFile;
  std::string accessLog;
  size_t usageNames = 0;
  Duration drainDelay{}, drainTime{};
  [[nodiscard]] Duration longestDrain() const { return drainDelay + drainTime; }
};

Result<void> planViews(const Config& config, Plan& plan) {
  plan.redisViews = config.text("gateway.redis_views");
  if (!plan.redisViews.empty()) {
    auto at = parseLoopback(config.text("gateway.redis_listen"));
    if (!at)
      return fail(Errc::kInvalid,
                  "gateway.redis_listen: use 127.0.0.1:PORT, and an encrypting proxy in front for "
                  "other machines");
    plan.redisAt = *at;
  }
  if (config.isSet("gateway.views")) {
    auto at = parseLoopback(config.text("gateway.listen"));
    TRY(at);
    auto views = parseViews(config.text("gateway.views"));
    TRY(views);
    plan.httpAt = *at;
    plan.httpViews = std::move(*views);
  }
  TRY(config.require("gateway.token"));
  auto token = loadToken(config.text("gateway.token"));
  TRY(token);
  plan.token = std::move(*token);
  plan.sessionFile = config.text("gateway.token") + ".session";
  return {};
}

// `listen`, `certificate` and `privateKey` are the names of settings. A port that other machines
// can reach needs TLS, unless it is `anonymous`: it carries no credentials, and only public data.
Result<void> planPort(const Config& config, const std::string& listen,
                      const std::string& certificate, const std::string& privateKey, Port& port,
                      bool anonymous = false) {
  TRY(config.require(listen));
  const std::string& address = config.text(listen);
  auto at = parseEndpoint(address);
  TRY(at);
  port.at = *at;
  if (config.isSet(certificate) || config.isSet(privateKey)) {
    TRY(config.require(certificate));
    TRY(config.require(privateKey));
    auto tls = tls::Acceptor::withCertificate({config.text(certificate), config.text(privateKey)});
    TRY(tls);
    port.tls = std::move(*tls);
  } else if (!anonymous && !parseLoopback(address)) {
    return fail(Errc::kInvalid, listen + ": other machines can connect to " + address +
                                    ", and their data would travel unencrypted; set " +
                                    certificate + " and " + privateKey + ", or use 127.0.0.1");
  }
  return {};
}

Result<void> planDomain(const Config& config, const std::string& setting, std::string& domain) {
  domain = lowerCase(config.text(setting));
  if (domain != percentEncoded(domain) || domain.starts_with('.') || domain.ends_with('.'))
    return fail(Errc::kInvalid, setting + ": give only a host name, such as s3.example.org");
  return {};
}

Result<void> planWebsites(const Config& config, Plan& plan) {
  TRY(config.require("gateway.s3_root"));
  TRY(planDomain(config, "gateway.website_domain", plan.s3.websiteDomain));
  TRY(planPort(config, "gateway.website_listen", "gateway.website_certificate",
               "gateway.website_private_key", plan.websitePort, /*anonymous=*/true));
  plan.s3.websiteTls = plan.websitePort.tls.has_value();
  plan.websites = true;
  return {};
}

Result<void> planLdap(Env& env, const Config& config, Plan& plan) {
  auto options = ldap::Options::read(config);
  TRY(options);
  plan.ldap = std::make_unique<ldap::Directory>(env, std::move(*options));
  return {};
}

// The directory that systemd has made for the unit, or else an empty string.
std::string stateDirectory() {
  const char* state = std::getenv("STATE_DIRECTORY");  // paths with colons between them
  return state != nullptr && *state == '/' ? std::string(state, std::strcspn(state, ":")) : "";
}

// The library's own replay cache lies in /var/tmp, which the unit empties at each start.
Result<void> planKerberos(Env& env, const Config& config, Plan& plan) {
  const bool dav = config.isSet("gateway.dav_root");
  if (!dav && !config.isSet("gateway.hdfs_root"))
    return fail(Errc::kInvalid,
                "gateway.kerberos_keytab is only for WebDAV and WebHDFS; set gateway.dav_root or "
                "gateway.hdfs_root");
  const std::string users = dav ? "gateway.dav_users" : "gateway.hdfs_users";
  TRY(config.require(users));
  const std::string state = stateDirectory();
  auto acceptor = kerberos::Acceptor::open(
      env, config.text("gateway.kerberos_keytab"),
      (state.empty() ? config.text(users) : state + "/gateway") + ".replays");
  TRY(acceptor);
  plan.kerberos = std::move(*acceptor);
  return {};
}

Result<void> planS3(Env& env, const Config& config, Plan& plan) {
  plan.s3.root = config.text("gateway.s3_root");
  TRY(planDomain(config, "gateway.s3_domain", plan.s3.domain));
  auto classes = s3::parseStorageClasses(config.text("gateway.s3_storage_classes"));
  TRY(classes);
  plan.s3.storageClasses = std::move(*classes);
  plan.s3.assumeEncrypted = config.boolean("gateway.s3_assume_encrypted");
  plan.s3.slots = config.boolean("gateway.s3_share_parts");
  plan.s3.ldap = plan.ldap.get();
  plan.s3SweepPause = config.duration("gateway.s3_lifecycle_interval");
  TRY(planPort(config, "gateway.s3_listen", "gateway.s3_certificate", "gateway.s3_private_key",
               plan.s3Port));
  plan.s3.tls = plan.s3Port.tls.has_value();
  TRY(config.require("gateway.s3_keys"));
  auto keys = s3::Credentials::load(env, config.text("gateway.s3_keys"));
  TRY(keys);
  plan.s3Keys.emplace(std::move(*keys));
  if (plan.sessionFile.empty()) plan.sessionFile = config.text("gateway.s3_keys") + ".session";
  return {};
}

Result<void> planUsers(Env& env, const Config& config, const std::string& setting,
                       const share::Protocol& protocol, std::optional<share::Users>& users,
                       Plan& plan) {
  TRY(config.require(setting));
  auto loaded =
      share::Users::load(env, protocol, config.text(setting), plan.ldap.get(), plan.kerberos.get());
  TRY(loaded);
  users.emplace(std::move(*loaded));
  if (plan.sessionFile.empty()) plan.sessionFile = config.text(setting) + ".session";
  return {};
}

Result<void> planDav(Env& env, const Config& config, Plan& plan) {
  plan.davRoot = config.text("gateway.dav_root");
  TRY(planPort(config, "gateway.dav_listen", "gateway.dav_certificate", "gateway.dav_private_key",
               plan.davPort));
  return planUsers(env, config, "gateway.dav_users", dav::kProtocol, plan.davUsers, plan);
}

Result<void> planHdfs(Env& env, const Config& config, Plan& plan) {
  plan.hdfs.root = config.text("gateway.hdfs_root");
  TRY(planPort(config, "gateway.hdfs_listen", "gateway.hdfs_certificate",
               "gateway.hdfs_private_key", plan.hdfsPort));
  plan.hdfs.tls = plan.hdfsPort.tls.has_value();
  plan.hdfs.tokenLifetime = config.duration("gateway.hdfs_token_lifetime");
  plan.hdfs.trustNames = config.boolean("gateway.hdfs_trust_names");
  return planUsers(env, config, "gateway.hdfs_users", hdfs::kProtocol, plan.hdfsUsers, plan);
}

Result<void> planSftp(Env& env, const Config& config, Plan& plan) {
  TRY(config.require("gateway.sftp_listen"));
  auto at = parseEndpoint(config.text("gateway.sftp_listen"));
  TRY(at);
  TRY(config.require("gateway.sftp_host_key"));
  auto keys = sftp::loadHostKeys(config.text("gateway.sftp_host_key"));
  TRY(keys);
  plan.sftp = {config.text("gateway.sftp_root"), *at, *keys,
               config.duration("gateway.sftp_sign_in_time"),
               config.bytes("gateway.sftp_buffer_bytes")};
  return planUsers(env, config, "gateway.sftp_users", sftp::kProtocol, plan.sftpUsers, plan);
}

Result<Plan> readPlan(Env& env, const Config& config) {
  TRY(config.require("gateway.mds"));
  const bool views = config.isSet("gateway.views") || config.isSet("gateway.redis_views");
  if (!views && !config.isSet("gateway.s3_root") && !config.isSet("gateway.dav_root") &&
      !config.isSet("gateway.hdfs_root") && !config.isSet("gateway.sftp_root"))
    return fail(Errc::kInvalid, config.require("gateway.views").error().message +
                                    "; or set gateway.redis_views, gateway.s3_root, "
                                    "gateway.dav_root, gateway.hdfs_root or gateway.sftp_root");
  Plan plan;
  if (views) TRY(planViews(config, plan));
  if (config.isSet("gateway.ldap_servers")) TRY(planLdap(env, config, plan));
  if (config.isSet("gateway.kerberos_keytab")) TRY(planKerberos(env, config, plan));
  if (config.isSet("gateway.s3_root")) TRY(planS3(env, config, plan));
  if (config.isSet("gateway.dav_root")) TRY(planDav(env, config, plan));
  if (config.isSet("gateway.hdfs_root")) TRY(planHdfs(env, config, plan));
  if (config.isSet("gateway.sftp_root")) TRY(planSftp(env, config, plan));
  if (config.isSet("gateway.website_listen") || config.isSet("gateway.website_domain") ||
      config.isSet("gateway.website_certificate"))
    TRY(planWebsites(config, plan));
  plan.accessLog = config.text("gateway.access_log");
  if (!plan.accessLog.empty()) TRY(AccessLog::check(plan.accessLog));
  plan.usageNames = static_cast<size_t>(config.integer("gateway.usage_names"));
  plan.drainDelay = config.duration("gateway.drain_delay");
  plan.drainTime = config.duration("gateway.drain_time");
  return plan;
}

// The servers of all protocols. `plan` and `accessLog` must outlive them. `accessLog` may be null.
class Servers {
 public:
  Servers(Env& env, client::Filesystem& fs, Plan& plan, AccessLog* accessLog)
      : plan_(plan),
        fs_(fs),
        env_(env),
        accessLog_(accessLog),
        usage_(env.metrics, plan.usageNames),
        views_(env, fs, plan.httpViews, plan.token),
        http_(env, plan.httpAt,
              wholeBodies(env.reactor, {.admit = std::bind_front(&Service::admit, &views_),
                                        .answer = std::bind_front(&Service::answer, &views_)})),
        redis_(env, fs, plan.token),
        s3Http_(
            env, plan.s3Port.at, [this](HttpConnection& http) { return s3_->serve(http); },
            plan.s3Port.acceptor()),
        websiteHttp_(
            env, plan.websitePort.at,
            [this](HttpConnection& http) { return s3_->serveWebsite(http); },
            plan.websitePort.acceptor()),
        davHttp_(
            env, plan.davPort.at, [this](HttpConnection& http) { return dav_->serve(http); },
            plan.davPort.acceptor()),
        hdfsHttp_(
            env, plan.hdfsPort.at, [this](HttpConnection& http) { return hdfs_->serve(http); },
            plan.hdfsPort.acceptor()) {
    if (plan.s3Keys) s3_.emplace(env, fs, plan.s3, *plan.s3Keys);
    if (plan.davUsers) dav_.emplace(env, fs, plan.davRoot, std::move(*plan.davUsers));
    if (plan.hdfsUsers) hdfs_.emplace(env, fs, plan.hdfs, std::move(*plan.hdfsUsers));
    if (plan.sftpUsers)
      sftp_.emplace(env, fs, plan.sftp, std::move(*plan.sftpUsers),
                    std::bind_front(&Servers::reportSftp, this));
    s3Http_.observe({"x-amz-request-id", std::bind_front(&Servers::report, this, "s3")});
    websiteHttp_.observe({"x-amz-request-id", std::bind_front(&Servers::report, this, "website")});
    davHttp_.observe({"X-Request-Id", std::bind_front(&Servers::report, this, "dav")});
    hdfsHttp_.observe({"X-Request-Id", std::bind_front(&Servers::report, this, "hdfs")});
    if (plan.kerberos) {
      davHttp_.allowLongAuthorization(share::kMostNegotiateBytes);
      hdfsHttp_.allowLongAuthorization(share::kMostNegotiateBytes);
    }
  }

  // Returns the addresses that are served, in the order HTTP, Redis, S3, WebDAV, websites, WebHDFS,
  // SFTP.
  Task<Result<std::string>> start() {
    std::string addresses;
    if (!plan_.httpViews.empty()) {
      CO_TRY(co_await views_.open());
      CO_TRY(http_.start());
      addresses += " " + Endpoint{plan_.httpAt.host, http_.port()}.text();
    }
    if (!plan_.redisViews.empty()) {
      auto at = co_await redis_.start(plan_.redisAt, plan_.redisViews);
      CO_TRY(at);
      addresses += " " + at->text();
    }
    if (s3_) {
      CO_TRY(co_await s3_->open());
      CO_TRY(s3Http_.start());
      s3_->startDeliveries();
      if (plan_.s3SweepPause != 0s) s3_->startSweeps(plan_.s3SweepPause);
      addresses += " " + Endpoint{plan_.s3Port.at.host, s3Http_.port()}.text();
    }
    if (dav_) {
      CO_TRY(co_await dav_->open());
      CO_TRY(davHttp_.start());
      addresses += " " + Endpoint{plan_.davPort.at.host, davHttp_.port()}.text();
    }
    if (plan_.websites) {
      CO_TRY(websiteHttp_.start());
      addresses += " " + Endpoint{plan_.websitePort.at.host, websiteHttp_.port()}.text();
    }
    if (hdfs_) {
      CO_TRY(co_await hdfs_->open());
      CO_TRY(hdfsHttp_.start(hdfs::kMostConnections));
      addresses += " " + Endpoint{plan_.hdfsPort.at.host, hdfsHttp_.port()}.text();
    }
    if (sftp_) {
      CO_TRY(co_await sftp_->start());
      addresses += " " + Endpoint{plan_.sftp.at.host, sftp_->port()}.text();
    }
    co_return addresses.erase(0, 1);
  }

  Result<void> health() {
    TRY(fs_.health());
    if (dav_) TRY(dav_->health());
    if (hdfs_) TRY(hdfs_->health());
    if (sftp_) TRY(sftp_->health());
    return s3_ ? s3_->health() : Result<void>{};
  }

  // Redis is served until close(): its protocol cannot ask a client to leave.
  Task<void> drain() {
    if (plan_.drainTime == 0s) co_return;
    TaskScope ports(env_.reactor);
    for (HttpServer* server : {&http_, &s3Http_, &websiteHttp_, &davHttp_, &hdfsHttp_})
      if (server->port() != 0) ports.spawn(drainPort(*server));
    if (sftp_) ports.spawn(drainPort(*sftp_));
    co_await ports.join();
  }

  Task<void> close() {
    if (s3_) s3_->stop();
    co_await s3Http_.close();
    co_await websiteHttp_.close();
    if (s3_) co_await s3_->close();
    co_await davHttp_.close();
    if (dav_) co_await dav_->close();
    co_await hdfsHttp_.close();
    if (hdfs_) co_await hdfs_->close();
    if (sftp_) co_await sftp_->close();
    co_await redis_.close();
    co_await http_.close();
    co_await views_.close();
  }

 private:
  Task<void> drainPort(auto& server) {
    const TimePoint deadline = env_.reactor.now() + plan_.drainTime;
    if (const size_t left = co_await server.drain(deadline); left != 0)
      env_.log.warning("gateway.drain_time has passed: closing the remaining connections",
                       {{"port", server.port()}, {"connections", left}});
    const bool endsContainer = Daemon::pid() == 1;
    while (endsContainer && env_.reactor.now() < deadline && hasUnsentData(server.port()))
      co_await sleepFor(env_.reactor, 100ms);
  }

  void report(std::string_view protocol, const HttpConnection& http) {
    usage_.count(protocol, http.record());
    if (accessLog_) accessLog_->add(accessLine(protocol, http, env_.reactor.clock()));
  }

  void reportSftp(const RequestOrigin& origin, const RequestRecord& record) {
    usage_.count("sftp", record);
    if (accessLog_) accessLog_->add(accessLine("sftp", origin, record, env_.reactor.clock()));
  }

  const Plan& plan_;
  client::Filesystem& fs_;
  Env& env_;
  AccessLog* const accessLog_;
  UsageMetrics usage_;
  Service views_;
  HttpServer http_;
  RedisServer redis_;
  std::optional<s3::Service> s3_;
  HttpServer s3Http_, websiteHttp_;
  std::optional<dav::Service> dav_;
  HttpServer davHttp_;
  std::optional<hdfs::Service> hdfs_;
  HttpServer hdfsHttp_;
  std::optional<sftp::Server> sftp_;
};

// Gives the current start or stop this much time from now on, whatever the unit's timeout is.
void extendUnitTimeout(Duration time) {
  notifyServiceManager("EXTEND_TIMEOUT_USEC=" + std::to_string(time / 1us));
}

Task<Result<int>> serve(Daemon& daemon, client::Filesystem& fs, Plan& plan, AccessLog* accessLog,
                        Event& drained) {
  Servers servers(daemon.env(), fs, plan, accessLog);
  auto addresses = co_await servers.start();
  if (addresses) {
    daemon.setHealth([&servers] { return servers.health(); });
    daemon.ready(*addresses);
    co_await daemon.stopping().wait();
    daemon.setHealth({});
    extendUnitTimeout(plan.longestDrain() + 2 * kCloseTime);
    co_await sleepFor(daemon.env().reactor, plan.drainDelay);
    co_await servers.drain();
  }
  drained.set();
  co_await servers.close();
  CO_TRY(addresses);
  co_return 0;
}

// The mount cannot be canceled, and may overwrite a plain disk cache for minutes. Nothing is served
// yet, and the next start overwrites the rest.
Task<void> exitIfMounting(Daemon& daemon, const bool& mounting) {
  co_await daemon.stopping().wait();
  if (mounting) std::_Exit(0);
}

// Bounds the shutdown, so that unreachable servers cannot keep the daemon from exiting.
Task<void> endInTime(Daemon& daemon, client::Filesystem& fs, Duration drainTime, Event& drained,
                     Event& ended) {
  co_await daemon.stopping().wait();
  co_await drained.waitFor(drainTime);
  if (co_await ended.waitFor(kCloseTime)) co_return;
  daemon.env().log.warning("the shutdown takes too long: failing the remaining requests");
  co_await fs.abandon();
}

// Under systemd, secrets often lie in /etc, where the unit cannot write.
Result<std::unique_ptr<LastSession>> openLastSession(const std::string& besideSecrets) {
  auto last = LastSession::open(besideSecrets);
  if (last || stateDirectory().empty()) return last;
  return LastSession::open(stateDirectory() + "/gateway.session");
}

Task<Result<int>> run(Daemon& daemon) {
  auto plan = readPlan(daemon.env(), daemon.config());
  CO_TRY(plan);
  auto servers = parseEndpoints(daemon.config().text("gateway.mds"));
  CO_TRY(servers);
  client::Options options;
  options.mds = plan->s3.mds = *servers;
  auto near = client::parseLocation(daemon.config().text("gateway.read_near"), Daemon::hostName());
  CO_TRY(near);
  options.readNear = *near;
  const bool onlyViews = plan->s3.root.empty() && plan->davRoot.empty() &&
                         plan->hdfs.root.empty() && plan->sftp.root.empty();
  CO_TRY(configureCaches(daemon.config(), onlyViews, options));
  if (options.diskCacheKeys) extendUnitTimeout(1h);  // to overwrite a cache that was plain
  if (onlyViews) {
    options.readaheadBytes = 2 * kMiB;
    options.access.when = client::AccessPolicy::When::kNever;
  }
  auto last = openLastSession(plan->sessionFile);
  if (last) {
    options.replaces = (*last)->predecessor();
    options.onSession = [&last](SessionId id) { (*last)->record(id, Daemon::pid()); };
  } else {
    daemon.env().log.info("a restart after a crash will wait for the old session to expire",
                          {{"reason", last.error().text()}});
  }
  bool mounting = true;
  TaskScope watch(daemon.env().reactor);
  watch.spawn(exitIfMounting(daemon, mounting));
  auto fs = co_await client::Filesystem::mount(
      daemon.env(), options,
      {.mountPoint = "cairn-gateway", .host = Daemon::hostName(), .pid = Daemon::pid()});
  mounting = false;
  if (!fs) {
    daemon.stopping().set();
    co_await watch.join();
    co_return fail(fs.error());
  }
  CacheProbe probe(daemon.env().metrics, **fs);
  Event drained(daemon.env().reactor), ended(daemon.env().reactor);
  watch.spawn(endInTime(daemon, **fs, plan->longestDrain(), drained, ended));
  std::unique_ptr<AccessLog> accessLog;
  if (!plan->accessLog.empty())
    accessLog = std::make_unique<AccessLog>(daemon.env(), plan->accessLog);
  auto served = co_await serve(daemon, **fs, *plan, accessLog.get(), drained);
  daemon.stopping().set();  // also if the start has failed
  auto flushed = co_await (*fs)->unmount();
  ended.set();
  co_await watch.join();
  if (accessLog) co_await accessLog->close();  // last, so that a hung disk cannot keep the session
  CO_TRY(served);
  CO_TRY(flushed);
  co_return served;
}

}  // namespace
}  // namespace cairn::gateway

int main(int argc, char** argv) {
  using namespace cairn;
  DaemonSpec spec;
  spec.program = "cairn-gateway";
  spec.description =
      "Serves files over S3, WebDAV, WebHDFS and SFTP, time series over HTTP, and keys to Redis "
      "clients.";
  spec.section = "gateway";
  spec.settings = gatewaySettings();
  return runDaemon(argc, argv, spec, gateway::run);
}
