#include "tools/cairn/watch/receiver.h"

#include <fcntl.h>

#include <cstdio>

#include "common/base/owned_fd.h"
#include "tools/cairn/spawn.h"
#include "tools/cairn/webhook.h"

namespace cairn::tools::watch {
namespace {

Result<void> printMessage(const Change&, const std::string& message) {
  if (std::puts(message.c_str()) >= 0 && std::fflush(stdout) == 0) return {};
  return fail(Errc::kIo, errnoError(errno, "standard output").message);
}

// Names travel in the environment, so the shell never parses them.
Result<void> runCommand(const Options& o, const Change& c, const std::string& message) {
  const OwnedFd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  const int code = runAndWait({"env", "CAIRN_EVENT=" + c.kind, "CAIRN_PATH=" + o.directory + c.path,
                               "CAIRN_FROM=" + (c.kind == kMoved ? o.directory + c.from : ""),
                               "CAIRN_JSON=" + message, "/bin/sh", "-c", o.exec},
                              input.fd);
  if (code == 0) return {};
  return fail(Errc::kUnavailable, "the command ended with status " + std::to_string(code));
}

}  // namespace

Result<Receiver> makeReceiver(const Options& o) {
  if (!o.exec.empty()) return std::bind_front(runCommand, std::cref(o));
  if (o.webhook.empty()) return printMessage;
  const auto webhook = openWebhook(o.webhook, o.tokenFile, o.caFile);
  TRY(webhook);
  return [post = *webhook](const Change&, const std::string& message) { return post(message); };
}

}  // namespace cairn::tools::watch
