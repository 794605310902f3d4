// The *rules* of a collection (a directory of JSON documents) are its schema and its settings. This
// header holds the rules, and checks a document against them. Pure.
#pragma once

#include <set>
#include <string>

#include "client/views/documents/schema.h"

namespace cairn::client::views::documents {

inline constexpr const char* kSchemaName = ".schema.json";
inline constexpr const char* kSettingsName = ".settings.json";

inline bool isRulesName(std::string_view name) {
  return name == kSchemaName || name == kSettingsName;
}
// A file whose name begins with '.' or '#' is not a document, because editors use such names for
// lock files and automatic saves.
inline bool isDocumentName(std::string_view name) {
  return name.ends_with(".json") && !name.starts_with('.') && !name.starts_with('#') &&
         !name.contains('/');
}

using Strings = std::set<std::string, std::less<>>;

// The keys of .settings.json, see cairn-documents(7).
struct Settings {
  Strings index;
  std::string key = "id";
  uint64_t ttlMs = 0;  // 0: documents never expire
  bool strict = false;
};

struct Findings {
  // `fileBytes` is the size of the document's file. `lineBytes` is the document's size as a line of
  // .all.jsonl, the file that shows all documents of the collection.
  uint64_t fileBytes = 0, lineBytes = 0;
  // The document's index entries. Each has the form "FIELD/VALUE", and means that the document is
  // listed in the directory .by/FIELD/VALUE.
  Strings terms;
  std::string misfit;  // the first broken rule; empty if the document fits
};

struct Rules {
  // A number that changes whenever the schema file or the settings file changes. 0 if neither file
  // has ever existed.
  uint64_t id = 0;
  std::optional<Schema> schema;
  Settings settings;

  // Loads `text` as the content of the file `name`, which is kSchemaName or kSettingsName. Pass an
  // empty `text` if the file is absent. Errors: kInvalid, with a message that says what is wrong;
  // kTooBig if `text` exceeds 1 MiB.
  Result<void> load(std::string_view name, std::string_view text);

  [[nodiscard]] std::expected<Findings, JsonError> examine(std::string_view text) const;
};

// Returns the name of the index directory for this value: the VALUE in .by/FIELD/VALUE.
std::string valueName(Json::Value scalar);

}  // namespace cairn::client::views::documents
