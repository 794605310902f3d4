// What the gateway answers: the requests to the views that its configuration names. One reactor
// thread; close() before it dies.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/views/timeseries/database.h"
#include "tools/gateway/http_server.h"
#include "tools/gateway/remote_write.h"

namespace cairn::gateway {

// "NAME=PATH[,NAME=PATH...]": the first part of a URL's path, and where the view lies in the
// filesystem.
Result<std::map<std::string, std::string>> parseViews(const std::string& text);

// The address of gateway.listen. kInvalid: other machines could connect to it.
Result<Endpoint> parseLoopback(const std::string& text);

class Service {
 public:
  // All outlive it.
  Service(Env& env, client::Filesystem& fs, std::map<std::string, std::string> views,
          std::string token);

  // Opens the views, so that a wrong path is told at the start.
  Task<Result<void>> open();
  // Status 0: the request may go on.
  [[nodiscard]] HttpAnswer admit(const HttpHead& head) const;
  Task<HttpAnswer> answer(HttpHead head, std::string body);
  Task<void> close();

 private:
  struct View {
    std::string path;
    timeseries::Database* database = nullptr;  // null: to be opened
  };
  Task<Result<timeseries::Database*>> databaseOf(View& view);
  Task<Result<HttpAnswer>> read(timeseries::Database& database, std::string body);

  Env& env_;
  client::Filesystem& fs_;
  const std::string token_;
  std::map<std::string, View, std::less<>> views_;
  // Also those of removed views: requests may still use them.
  std::vector<std::unique_ptr<timeseries::Database>> databases_;
  AsyncMutex opening_;
  Semaphore readers_;
};

}  // namespace cairn::gateway
