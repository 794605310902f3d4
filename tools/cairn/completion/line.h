// Finds the place of the cursor in an unfinished command line of `cairn`. Runs no command.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace cairn::tools::completion {

struct Line {
  // Without quotes and redirections. The last word is the one at the cursor, and may be empty.
  std::vector<std::string> words;
  bool quoting = false;      // the cursor is inside a quote, or after a backslash
  bool redirecting = false;  // the last word is the file of a redirection
};
// Splits as a shell does, but expands nothing.
Line lineOf(std::string_view text);
// Expands a leading "~/".
std::string atHome(const std::string& path);

struct Cursor {
  const CLI::App* command = nullptr;
  std::string path;  // of the command, like "pool set"
  // The option or positional argument whose value is at the cursor; null if there is none.
  const CLI::Option* argument = nullptr;
  bool takesOption = false, takesCommand = false;  // one of their names can stand at the cursor
  std::string head, typed;                         // see README.md
  std::map<std::string, std::string> given;        // earlier values, by names like --data or DIR

  // If `typed` has one of the `separators`, moves the text through the last one to `head`.
  // Returns the moved text without that separator.
  std::string advance(std::string_view separators);
};
// Includes those in the command's option groups.
std::vector<const CLI::Option*> optionsOf(const CLI::App& command);
std::vector<const CLI::App*> commandsOf(const CLI::App& command);

// `words` begins with the program. `app` must outlive the result.
Cursor locate(const CLI::App& app, const std::vector<std::string>& words);

}  // namespace cairn::tools::completion
