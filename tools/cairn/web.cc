// `cairn web`: a read-only web page of the cluster. See cairn-web(7) and web/README.md.
#include <CLI/CLI.hpp>
#include <csignal>
#include <iostream>
#include <memory>
#include <optional>

#include "common/daemon/daemon.h"
#include "tools/cairn/command.h"
#include "tools/cairn/web/monitor.h"
#include "tools/cairn/web/routes.h"
#include "tools/gateway/http_server.h"
#include "tools/gateway/token.h"
#include "tools/tls/acceptor.h"

namespace cairn::tools {

namespace {

struct WebOptions {
  Target target;
  std::string listen = "127.0.0.1:7780";
  std::optional<std::string> token, certificate, privateKey;
};

struct WebPlan {
  Endpoint at;
  std::vector<Endpoint> servers;
  web::Access access;
  std::optional<tls::Acceptor> tls;
};

Result<WebPlan> planWeb(const WebOptions& o) {
  WebPlan plan;
  auto at = parseEndpoint(o.listen);
  if (!at) return fail(Errc::kInvalid, "--listen: " + at.error().message);
  plan.at = *at;
  plan.access.loopback = gateway::isLoopback(at->host);
  if (!plan.access.loopback && !(o.token && o.certificate))
    return fail(Errc::kInvalid, "--listen: other machines can connect to " + o.listen +
                                    ", so the page needs a token and TLS; give --token, "
                                    "--certificate and --private-key, or use 127.0.0.1");
  auto servers = o.target.endpoints();
  TRY(servers);
  plan.servers = std::move(*servers);
  if (o.certificate) {
    auto tls = tls::Acceptor::withCertificate({*o.certificate, *o.privateKey});
    TRY(tls);
    plan.tls = std::move(*tls);
  }
  if (o.token) {
    auto token = gateway::loadToken(*o.token, "--token");
    TRY(token);
    plan.access.token = std::move(*token);
  }
  return plan;
}

std::string pageUrl(const WebPlan& plan, uint16_t port) {
  const bool wildcard = plan.at.host == "0.0.0.0" || plan.at.host == "::";
  const Endpoint at{wildcard ? Daemon::hostName() : plan.at.host, port};
  return (plan.tls ? "https://" : "http://") + at.text() + "/";
}

Task<Result<void>> serveWeb(Env& env, UringReactor& reactor, const WebOptions& o) {
  auto plan = planWeb(o);
  CO_TRY(plan);
  web::Monitor monitor(env, plan->servers);
  gateway::HttpServer server(
      env, plan->at,
      [&](gateway::HttpConnection& http) { return web::serve(http, plan->access, monitor); },
      plan->tls ? &*plan->tls : nullptr);
  auto started = server.start();
  if (started) {
    monitor.start();
    std::cout << pageUrl(*plan, server.port()) << "\n";
    if (o.token) std::cout << "The page asks for the token in " << *o.token << "\n";
    std::cout << std::flush;
    notifyServiceManager("READY=1");
    // Like the daemons, the server outlives its terminal.
    while (co_await reactor.nextSignal() == SIGHUP) continue;
  }
  co_await monitor.close();
  co_await server.close();
  if (!started) co_return fail(started.error().code, "--listen: " + started.error().message);
  co_return Result<void>{};
}

}  // namespace

void addWebCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("web", "Serve a web page that shows the cluster");
  auto o = std::make_shared<WebOptions>();
  addTargetOptions(*c, o->target);
  c->add_option("--listen", o->listen, "Address of the page (default: " + o->listen + ")")
      ->type_name("ADDR");
  // An unset variable in a script must not turn the protection off.
  auto addFile = [c](const char* name, std::optional<std::string>& path, const char* help) {
    return c->add_option(name, path, help)->type_name("FILE")->check([](const std::string& given) {
      return given.empty() ? "the value is empty; give the path of a file" : "";
    });
  };
  addFile("--token", o->token, "Ask viewers for the token in this file; created if missing");
  auto* certificate = addFile("--certificate", o->certificate, "Serve HTTPS with this PEM file");
  auto* key = addFile("--private-key", o->privateKey, "PEM file with the certificate's key");
  certificate->needs(key);
  key->needs(certificate);
  c->callback([o, &exitCode] {
    UringReactor::adoptSignals();
    exitCode =
        runInWorld([&](Env& env, UringReactor& reactor) { return serveWeb(env, reactor, *o); },
                   o->target.keyFile());
  });
}

}  // namespace cairn::tools
