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

// Removes quotes and backslashes as a shell does, but expands nothing. The last word is the one at
// the cursor, and may be empty. Its quote may still be open.
std::vector<std::string> wordsOf(std::string_view line);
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
// `words` begins with the program. `app` must outlive the result.
Cursor locate(const CLI::App& app, const std::vector<std::string>& words);

}  // namespace cairn::tools::completion
