// Answers HTTP requests for the views that the gateway's configuration names. One reactor thread.
// Call close() before the object is destroyed.
#pragma once

#include <map>
#include <string>

#include "client/views/timeseries/database.h"
#include "common/metrics/metrics.h"
#include "tools/gateway/http_server.h"
#include "tools/gateway/remote_write.h"
#include "tools/gateway/served_view.h"

namespace cairn::gateway {

// Parses "NAME=PATH[,NAME=PATH...]". NAME is the first component of a URL's path, and PATH is the
// view's path in the filesystem.
Result<std::map<std::string, std::string>> parseViews(const std::string& text);

// Parses the address in gateway.listen. kInvalid if other machines could connect to it.
Result<Endpoint> parseLoopback(const std::string& text);

class Service {
 public:
  // `env` and `fs` must outlive the service.
  Service(Env& env, client::Filesystem& fs, std::map<std::string, std::string> views,
          std::string token);

  // Opens the views, so that a wrong path is reported at startup.
  Task<Result<void>> open();
  // Checks the request's token. Returns an answer with status 0 if the request may proceed;
  // otherwise returns the refusal to send.
  [[nodiscard]] HttpAnswer admit(const HttpHead& head) const;
  Task<HttpAnswer> answer(HttpHead head, std::string body);
  Task<void> close();

 private:
  Task<Result<HttpAnswer>> read(timeseries::Database& database, std::string body);

  Env& env_;
  const std::string token_;
  OpMetrics &writes_, &reads_, &texts_;
  std::map<std::string, ServedView<timeseries::Database>, std::less<>> views_;
  Semaphore readers_;
};

}  // namespace cairn::gateway
