#include "tools/cairn/notify/receivers.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cstdio>

#include "common/base/owned_fd.h"
#include "tools/cairn/spawn.h"
#include "tools/cairn/webhook.h"

namespace cairn::tools::notify {
namespace {

// The input is a file, not a pipe, so a program that does not read it cannot block this process.
Result<void> runWithInput(std::vector<std::string> argv, const std::string& input) {
  constexpr int kTimedOut = 124;  // timeout(1)
  const OwnedFd file(::memfd_create("message", MFD_CLOEXEC));
  if (file.fd < 0 || ::pwrite(file.fd, input.data(), input.size(), 0) != std::ssize(input))
    return fail(errnoError(errno, "the message"));
  argv.insert(argv.begin(), {"timeout", "-k", "5", "30"});
  const int code = runAndWait(argv, file.fd);
  if (code == 0) return {};
  return fail(Errc::kUnavailable, code == kTimedOut
                                      ? "it did not end in time"
                                      : "it ended with status " + std::to_string(code));
}

Result<void> print(const Options& o, const Message& m) {
  const std::string text = o.json ? m.json() : m.text() + "\n";
  if (std::fputs(text.c_str(), stdout) >= 0 && std::fflush(stdout) == 0) return {};
  return fail(errnoError(errno, "write"));
}

// sendmail adds the sender and the date. A user's PATH usually lacks its directory.
Result<void> mail(const std::string& address, const Message& m) {
  return runWithInput(
      {"/bin/sh", "-c", R"(PATH=$PATH:/usr/sbin; exec sendmail -i -- "$1")", "sh", address},
      "To: " + address + "\nSubject: " + m.subject() +
          "\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n"
          "Content-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n" +
          m.text());
}

Result<void> execute(const Options& o, const Message& m) {
  return runWithInput(
      {"env", "CAIRN_SUBJECT=" + m.subject(), "CAIRN_HEALTH=" + m.health, "/bin/sh", "-c", o.exec},
      o.json ? m.json() : m.text());
}

}  // namespace

Result<std::vector<Receiver>> makeReceivers(const Options& o) {
  std::vector<Receiver> all = {{"standard output", std::bind_front(print, std::cref(o))}};
  for (const std::string& address : o.mail)
    all.push_back({"sendmail for " + address, std::bind_front(mail, address)});
  const auto url = o.webhookFile.empty() ? o.webhook : readSecretLine(o.webhookFile, "the URL");
  TRY(url);
  if (!url->empty()) {
    const auto post = openWebhook(*url, o.tokenFile, o.caFile);
    TRY(post);
    all.push_back({"the webhook", [send = *post](const Message& m) { return send(m.json()); }});
  } else if (!o.tokenFile.empty() || !o.caFile.empty()) {
    return fail(Errc::kInvalid, "--token-file and --ca-file need --webhook or --webhook-file");
  }
  if (!o.exec.empty()) all.push_back({"the command", std::bind_front(execute, std::cref(o))});
  return all;
}

}  // namespace cairn::tools::notify
