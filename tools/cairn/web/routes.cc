#include "tools/cairn/web/routes.h"

#include <string_view>
#include <utility>

#include "common/net/network.h"
#include "tools/cairn/web/monitor.h"
#include "tools/cairn/web/page.h"
#include "tools/gateway/http_server.h"
#include "tools/gateway/token.h"

namespace cairn::tools::web {

namespace {

using gateway::HttpAnswer;

// With the last two directives, the browser refuses to parse any string as HTML.
constexpr const char* kContentPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

// A foreign site can point its own name at 127.0.0.1 (DNS rebinding), but the browser then sends
// that name. Any port passes, because a tunnel may change it.
bool namesLoopback(std::string_view hostField) {
  const std::string host = gateway::lowerCase(hostField);
  auto at = parseEndpoint(host);
  if (!at) at = parseEndpoint(host + ":80");
  return at && gateway::isLoopback(at->host);
}

HttpAnswer healthAnswer(const std::string& query, const Report& report) {
  if (!query.empty() && query != "strict")
    return {400, "the query is unknown; use /health or /health?strict\n"};
  const bool serving = report.answered && report.health != "unavailable";
  const bool good = query.empty() ? serving : !report.needsAttention;
  return {good ? 200 : 503, report.health + "\n"};
}

HttpAnswer route(const gateway::HttpHead& head, const Access& access, const Report& report) {
  if (access.loopback && !namesLoopback(head.field("host")))
    return {403, "the Host header does not name a loopback address; use localhost or 127.0.0.1\n"};
  if (head.method != "GET" && head.method != "HEAD")
    return {405, "the page is read-only; use GET or HEAD\n"};
  if (head.path == "/health") return healthAnswer(head.query, report);
  if (head.path == "/api/cluster") {
    if (!access.token.empty() && !gateway::admits(head.field("authorization"), access.token))
      return {401,
              "the header 'Authorization: Bearer TOKEN' is missing or wrong; the token is in the "
              "file that --token names\n"};
    return {report.answered ? 200 : 503, report.json, "application/json"};
  }
  for (const PageFile& file : pageFiles())
    if (file.path == head.path) return {200, std::string(file.content), std::string(file.type)};
  return {404, "there is no such path; use /, /api/cluster or /health\n"};
}

}  // namespace

Task<void> serve(gateway::HttpConnection& http, const Access& access, Monitor& monitor) {
  co_await monitor.warmUp();
  HttpAnswer answer = route(http.head(), access, monitor.report());
  gateway::HttpFields fields = {{"Content-Type", answer.type},
                                {"Cache-Control", "no-store"},
                                {"Content-Security-Policy", kContentPolicy},
                                {"Cross-Origin-Resource-Policy", "same-origin"},
                                {"X-Content-Type-Options", "nosniff"}};
  if (answer.status == 401) fields.push_back({"WWW-Authenticate", "Bearer"});
  if (answer.status == 405) fields.push_back({"Allow", "GET, HEAD"});
  co_await http.reply(answer.status, std::move(fields), std::move(answer.body));
}

}  // namespace cairn::tools::web
