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
    for (const CLI::Option* option : cursor.command->get_options())
      if (option->nonpositional() && !option->get_group().empty())
        offer.candidates.push_back({option->get_name(), option->get_description()});
  if (cursor.takesCommand)
    for (const CLI::App* sub : cursor.command->get_subcommands({}))
      if (!sub->get_group().empty() && sub->get_name().starts_with(cursor.typed))
        offer.candidates.push_back({sub->get_name(), sub->get_description()});
  // `cairn cache` takes a command or a path.
  return offer.candidates.empty() && cursor.argument != nullptr ? valuesAt(cursor) : offer;
}

}  // namespace

std::string answer(const CLI::App& app, const std::vector<std::string>& words) {
  Cursor cursor = locate(app, words);
  const auto plain = [](const std::string& text) { return printable(text) == text; };
  if (!plain(words.back())) return "words\t\t\n";
  const Offer offer = offerAt(cursor);
  std::string out = std::string(offer.kind) + "\t" + cursor.head + "\t" + cursor.typed + "\n";
  std::set<std::string> seen{""};
  for (const auto& [text, description] : offer.candidates)
    if (text.starts_with(cursor.typed) && plain(text) && seen.insert(text).second)
      out += text + "\t" + printable(description) + "\n";
  return out;
}

}  // namespace cairn::tools::completion
