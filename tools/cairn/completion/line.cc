#include "tools/cairn/completion/line.h"

#include <CLI/CLI.hpp>
#include <cstdlib>

namespace cairn::tools::completion {

namespace {

const CLI::App* commandNamed(const CLI::App& parent, const std::string& name) {
  for (const CLI::App* command : commandsOf(parent))
    if (command->check_name(name)) return command;
  return nullptr;
}

// The argument that takes the positional value number `index`, counted from 0.
const CLI::Option* positional(const CLI::App& command, size_t index) {
  for (const CLI::Option* option : optionsOf(command))
    if (option->get_positional() && (index-- == 0 || option->get_items_expected_max() > 1))
      return option;
  return nullptr;
}

}  // namespace

// For CLI11, an option group is a command without a name.
std::vector<const CLI::Option*> optionsOf(const CLI::App& command) {
  auto options = command.get_options();
  for (const CLI::App* group : command.get_subcommands({}))
    if (group->get_name().empty())
      std::ranges::copy(optionsOf(*group), std::back_inserter(options));
  return options;
}

std::vector<const CLI::App*> commandsOf(const CLI::App& command) {
  return command.get_subcommands([](const CLI::App* sub) { return !sub->get_name().empty(); });
}

Line lineOf(std::string_view text) {
  Line line;
  std::string word;
  bool begun = false, escaped = false;  // `begun`: the word has a character or a quote
  char quote = 0;
  const auto endWord = [&] {
    if (!std::exchange(begun, false)) return;
    if (!std::exchange(line.redirecting, false)) line.words.push_back(word);
    word.clear();
  };
  for (const char c : text) {
    if (std::exchange(escaped, false)) {
      if (c == '\n') continue;
      if (quote != 0 && !std::string_view("\"\\$`").contains(c)) word += '\\';
      word += c;
    } else if (c == '\\' && quote != '\'') {
      escaped = true;
      continue;
    } else if (quote != 0 ? c == quote : c == '\'' || c == '"') {
      quote = quote != 0 ? '\0' : c;
    } else if (quote == 0 && std::string_view(" \t\n<>").contains(c)) {
      const bool redirects = c == '<' || c == '>';
      // The 2 of "2>" is no argument.
      if (redirects && word.size() == 1 && std::string_view("012&").contains(word[0]))
        line.redirecting = true;
      endWord();
      line.redirecting |= redirects;
      continue;
    } else {
      word += c;
    }
    begun = true;
  }
  line.words.push_back(word);
  line.quoting = quote != 0 || escaped;
  return line;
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
    cursor.takesCommand = positionals == 0 && !commandsOf(*cursor.command).empty();
    cursor.takesOption = cursor.argument == nullptr && !cursor.takesCommand && !optionsEnded;
  }
  return cursor;
}

}  // namespace cairn::tools::completion
