#include "tools/cairn/completion/line.h"

#include <CLI/CLI.hpp>
#include <cstdlib>

namespace cairn::tools::completion {

namespace {

const CLI::App* commandNamed(const CLI::App& parent, const std::string& name) {
  const auto found = parent.get_subcommands([&](const CLI::App* c) { return c->check_name(name); });
  return found.empty() ? nullptr : found.front();
}

// The argument that takes the positional value number `index`, counted from 0.
const CLI::Option* positional(const CLI::App& command, size_t index) {
  for (const CLI::Option* option : command.get_options())
    if (option->get_positional() && (index-- == 0 || option->get_items_expected_max() > 1))
      return option;
  return nullptr;
}

}  // namespace

std::vector<std::string> wordsOf(std::string_view line) {
  std::vector<std::string> words(1);
  bool begun = false;  // the last word has a character or a quote
  char quote = 0;
  for (size_t at = 0; at < line.size(); ++at) {
    const char c = line[at];
    if (c == '\\' && quote != '\'') {
      if (++at == line.size() || line[at] == '\n') continue;
      if (quote != 0 && !std::string_view("\"\\$`").contains(line[at])) words.back() += c;
      words.back() += line[at];
    } else if (quote != 0 ? c == quote : c == '\'' || c == '"') {
      quote = quote != 0 ? '\0' : c;
    } else if (quote == 0 && std::string_view(" \t\n").contains(c)) {
      if (std::exchange(begun, false)) words.emplace_back();
      continue;
    } else {
      words.back() += c;
    }
    begun = true;
  }
  return words;
}

std::string atHome(const std::string& path) {
  const char* home = std::getenv("HOME");
  return home != nullptr && path.starts_with("~/") ? home + path.substr(1) : path;
}

std::string Cursor::advance(std::string_view separators) {
  const size_t at = typed.find_last_of(separators);
  if (at == std::string::npos) return {};
  std::string moved = typed.substr(0, at);
  head += typed.substr(0, at + 1);
  typed.erase(0, at + 1);
  return moved;
}

Cursor locate(const CLI::App& app, const std::vector<std::string>& words) {
  Cursor cursor;
  cursor.command = &app;
  cursor.typed = words.back();
  size_t positionals = 0;
  bool optionsEnded = false;
  const CLI::Option* waiting = nullptr;  // an option whose value is the next word
  for (size_t i = 1; i + 1 < words.size(); ++i) {
    const std::string& word = words[i];
    const bool isOption = !optionsEnded && word.size() > 1 && word.starts_with('-');
    if (waiting != nullptr && !(isOption && waiting->get_items_expected_min() == 0)) {
      cursor.given[std::exchange(waiting, nullptr)->get_name()] = word;
    } else if (isOption) {
      optionsEnded = word == "--";
      const size_t equals = word.find('=');
      waiting = cursor.command->get_option_no_throw(word.substr(0, equals));
      if (waiting != nullptr && equals != std::string::npos)
        cursor.given[std::exchange(waiting, nullptr)->get_name()] = word.substr(equals + 1);
      if (waiting != nullptr && waiting->get_items_expected_max() == 0) waiting = nullptr;
    } else if (const CLI::App* sub =
                   positionals == 0 ? commandNamed(*cursor.command, word) : nullptr) {
      cursor.command = sub;
      cursor.path += (cursor.path.empty() ? "" : " ") + sub->get_name();
    } else if (const CLI::Option* argument = positional(*cursor.command, positionals++)) {
      cursor.given[argument->get_name()] = word;
    }
  }
  const bool isOption = !optionsEnded && cursor.typed.starts_with('-');
  if (waiting != nullptr && !(isOption && waiting->get_items_expected_min() == 0)) {
    cursor.argument = waiting;
  } else if (const size_t equals = cursor.typed.find('=');
             isOption && equals != std::string::npos) {
    cursor.argument = cursor.command->get_option_no_throw(cursor.typed.substr(0, equals));
    cursor.head = cursor.typed.substr(0, equals + 1);
    cursor.typed.erase(0, equals + 1);
  } else if (isOption) {
    cursor.takesOption = true;
  } else {
    cursor.argument = positional(*cursor.command, positionals);
    cursor.takesCommand = positionals == 0 && !cursor.command->get_subcommands({}).empty();
    cursor.takesOption = cursor.argument == nullptr && !cursor.takesCommand && !optionsEnded;
  }
  return cursor;
}

}  // namespace cairn::tools::completion
