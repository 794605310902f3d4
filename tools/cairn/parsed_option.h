// Adds a command-line option whose value a function parses.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "tools/tierd/rule_text.h"

namespace cairn::tools {

// `parse` returns a Result. Its value is stored in `to`, and its error is a usage error.
template <class T, class Parse>
CLI::Option* addParsed(CLI::App& command, const char* name, const char* type, T& to, Parse parse,
                       const char* help) {
  auto store = [=, &to](const std::string& text) {
    auto value = parse(text);
    if (!value) throw CLI::ValidationError(name, value.error().message);
    to = *value;
  };
  return command.add_option_function<std::string>(name, store, help)->type_name(type);
}

// Refuses the unit "m": a user may mean months, and would get minutes.
inline Result<uint32_t> parseSeconds(const std::string& text) {
  const auto time = tiering::parseAge(text);
  if (time && *time >= 1s && !text.ends_with('m')) return static_cast<uint32_t>(*time / 1s);
  return fail(Errc::kInvalid, "give a time from 1s to 100y, with s, min, h, d, w or y");
}

}  // namespace cairn::tools
