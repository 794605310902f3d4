// One key in etcd, through its JSON gateway (/v3/kv). A swap compares whole values: before etcd
// 3.4.32, revisions could differ between its members (etcd-io/etcd#14211).
#include <nlohmann/json.hpp>
#include <sstream>

#include "common/base/text.h"
#include "common/net/http_transfer.h"
#include "common/reactor/reactor.h"
#include "mds/group/arbiter.h"

namespace cairn::mds {
namespace {

using nlohmann::json;

class EtcdArbiter final : public Arbiter {
 public:
  EtcdArbiter(Env& env, EtcdOptions options, std::vector<std::string> urls)
      : env_(env), options_(std::move(options)), urls_(std::move(urls)) {}

  Task<Result<std::string>> read() override { return ask("range", key().dump(), ""); }

  Task<Result<std::string>> swap(std::string expected, std::string wanted) override {
    json test = key(), change = key(), request;
    test["target"] = expected.empty() ? "CREATE" : "VALUE";
    if (expected.empty())
      test["create_revision"] = 0;
    else
      test["value"] = toBase64(expected);
    if (!wanted.empty()) change["value"] = toBase64(wanted);
    request["compare"][0] = test;
    request["success"][0][wanted.empty() ? "request_delete_range" : "request_put"] = change;
    request["failure"][0]["request_range"] = key();
    return ask("txn", request.dump(), std::move(wanted));
  }

  [[nodiscard]] std::string place() const override { return "etcd's key " + options_.key; }

 private:
  // Without a majority, etcd itself would give up only after 7 s.
  static constexpr long kTimeoutMs = 1000;

  [[nodiscard]] json key() const { return {{"key", toBase64(options_.key)}}; }

  static std::string withoutLogin(std::string url) {
    const size_t start = url.find("://") + 3, at = url.rfind('@');
    return at == url.npos ? url : url.erase(start, at + 1 - start);
  }

  // Tries each URL once, beginning with the one that answered last.
  Task<Result<std::string>> ask(std::string method, std::string request, std::string wanted) {
    Result<std::string> value;
    for (size_t tried = 0; tried < urls_.size(); ++tried) {
      const std::string& url = urls_[current_];
      co_await offloaded(
          env_.reactor, [&] { value = post(url + "/v3/kv/" + method, request); },
          Blocks::kElsewhere);
      if (value) value = valueIn(*value, wanted);
      if (value) break;
      value.error().message = "etcd at " + withoutLogin(url) + ": " + value.error().message;
      current_ = (current_ + 1) % urls_.size();
    }
    co_return value;
  }

  // Blocks.
  [[nodiscard]] Result<std::string> post(const std::string& url, const std::string& body) const {
    std::string answer;
    HttpTransfer http;
    http.prepare(url, options_.caFile);
    http.collect(answer);
    http.set(CURLOPT_POSTFIELDS, body.c_str());
    http.set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
    http.set(CURLOPT_PROXY, "");  // ignore the environment's http_proxy
    http.set(CURLOPT_TIMEOUT_MS, kTimeoutMs);
    if (!options_.certFile.empty()) http.set(CURLOPT_SSLCERT, options_.certFile.c_str());
    if (!options_.keyFile.empty()) http.set(CURLOPT_SSLKEY, options_.keyFile.c_str());
    if (const CURLcode code = http.perform(); code != CURLE_OK)
      return fail(Errc::kUnavailable, http.reason(code));
    return answer;
  }

  // The gateway leaves out fields that are false or empty.
  static Result<std::string> valueIn(const std::string& text, const std::string& wanted) try {
    const json answer = json::parse(text);
    if (!answer.contains("header"))
      return fail(Errc::kUnavailable, answer.at("message").get<std::string>());
    if (answer.value("succeeded", false)) return wanted;
    const json& range =
        answer.contains("responses") ? answer.at("responses").at(0).at("response_range") : answer;
    if (!range.contains("kvs")) return "";
    if (auto value = fromBase64(range.at("kvs").at(0).at("value").get<std::string>()))
      return *value;
    return fail(Errc::kUnavailable, "the value is not base64");
  } catch (const json::exception&) {
    return fail(Errc::kUnavailable, "unexpected answer \"" + printable(text.substr(0, 120)) +
                                        "\"; check mds.etcd, and etcd's enable-grpc-gateway");
  }

  Env& env_;
  const EtcdOptions options_;
  const std::vector<std::string> urls_;
  size_t current_ = 0;
};

}  // namespace

Result<std::unique_ptr<Arbiter>> makeEtcdArbiter(Env& env, EtcdOptions options) {
  std::vector<std::string> urls;
  std::istringstream list(options.urls + ",");
  for (std::string url; std::getline(list >> std::ws, url, ',');) {
    url.erase(url.find_last_not_of("/ ") + 1);
    if (!url.starts_with("http://") && !url.starts_with("https://"))
      return fail(Errc::kInvalid,  // without the text, which can hold a password
                  "mds.etcd: entry " + std::to_string(urls.size() + 1) +
                      " is not a URL; write http://HOST:PORT or https://HOST:PORT");
    urls.push_back(std::move(url));
  }
  return std::make_unique<EtcdArbiter>(env, std::move(options), std::move(urls));
}

}  // namespace cairn::mds
