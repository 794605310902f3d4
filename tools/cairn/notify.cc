#include "tools/cairn/notify.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "common/config/config.h"
#include "tools/cairn/parsed_option.h"

namespace cairn::tools::notify {

void addCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("notify", "Send a message when a problem begins, lasts and ends");
  auto o = std::make_shared<Options>();
  addTargetOptions(*c, o->target);
  const auto add = [c](const char* flag, const char* type, auto& value, const char* help) {
    // An unset shell variable must not turn off a receiver.
    const auto given = [](const std::string& text) { return text.empty() ? "it is empty" : ""; };
    return c->add_option(flag, value, help)->type_name(type)->allow_extra_args(false)->check(given);
  };
  const auto fitsMailHeader = [](const std::string& text) {
    const auto plain = [](char letter) { return letter >= ' ' && letter <= '~'; };
    return std::ranges::all_of(text, plain) ? "" : "use only printable ASCII characters";
  };
  add("--mail", "ADDRESS", o->mail, "Send mail with sendmail; may be repeated")
      ->check(fitsMailHeader);
  auto* hook = add("--webhook", "URL", o->webhook, "POST each message as JSON");
  add("--webhook-file", "FILE", o->webhookFile, "The same, with a secret URL from this file")
      ->excludes(hook);
  add("--token-file", "FILE", o->tokenFile, "Bearer token for the webhook");
  add("--ca-file", "FILE", o->caFile, "Certificate authorities for the webhook")
      ->check(CLI::Validator(CLI::ExistingFile).description(""));
  add("--exec", "CMD", o->exec, "Run this with each message as its input");
  c->add_flag("--json", o->json, "Give JSON to the command and to standard output");
  add("--name", "NAME", o->name, "The cluster's name in messages")->check(fitsMailHeader);
  addParsed(*c, "--delay", "TIME", o->delay, parseDuration, "Hide shorter problems (default 1min)");
  addParsed(*c, "--repeat", "TIME", o->repeat, parseDuration,
            "Remind of lasting problems (default 24h; 0s: never)");
  add("--ignore", "KIND[:SUBJECT]", o->ignored, "Do not report these alerts; may be repeated");
  c->add_flag("--test", o->test, "Send one message now, and exit");
  c->callback([o, &exitCode] { exitCode = run(*o); });
}

}  // namespace cairn::tools::notify
