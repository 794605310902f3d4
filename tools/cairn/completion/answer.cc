#include "tools/cairn/completion/answer.h"

#include <CLI/CLI.hpp>
#include <set>

#include "common/base/text.h"
#include "tools/cairn/completion/values.h"

namespace cairn::tools::completion {

namespace {

// CLI11 hides the options and commands whose group is empty.
Offer offerAt(Cursor& cursor) {
  Offer offer;
  if (cursor.takesOption)
    for (const CLI::Option* option : optionsOf(*cursor.command))
      if (option->nonpositional() && !option->get_group().empty())
        offer.candidates.push_back({option->get_name(), option->get_description()});
  if (cursor.takesCommand)
    for (const CLI::App* sub : commandsOf(*cursor.command))
      if (!sub->get_group().empty() && sub->get_name().starts_with(cursor.typed))
        offer.candidates.push_back({sub->get_name(), sub->get_description()});
  // `cairn cache` takes a command or a path.
  if (!offer.candidates.empty() || cursor.argument == nullptr) return offer;
  offer = valuesAt(cursor);
  // Such a name would be taken for an option, or for a home directory.
  std::erase_if(offer.candidates, [](const Candidate& candidate) {
    return candidate.text.starts_with('-') || candidate.text.starts_with('~');
  });
  return offer;
}

bool needsNoQuotes(std::string_view text) {
  return percentEncoded(text, "@:=+,/") == text;
}

}  // namespace

std::string answer(const CLI::App& app, const Line& line) {
  Cursor cursor = locate(app, line.words);
  const auto plain = [](const std::string& text) { return printable(text) == text; };
  if (!plain(line.words.back())) return "words\t\t\n";
  if (line.redirecting) return "files\t\t" + line.words.back() + "\n";
  const Offer offer = offerAt(cursor);
  std::string out = std::string(offer.kind) + "\t" + cursor.head + "\t" + cursor.typed + "\n";
  std::set<std::string> seen{""};
  for (const auto& [text, description] : offer.candidates) {
    if (!text.starts_with(cursor.typed) || !plain(text) || !seen.insert(text).second) continue;
    // The script for bash quotes as if no quote were open.
    if (line.quoting && !needsNoQuotes(text.substr(cursor.typed.size()))) continue;
    out += text + "\t" + printable(description) + "\n";
  }
  return out;
}

}  // namespace cairn::tools::completion
