#include "client/views/documents/rules.h"

#include <xxhash.h>

#include "client/views/documents/decimal.h"
#include "client/views/documents/json_text.h"
#include "client/views/kv/names.h"
#include "common/base/units.h"

namespace cairn::client::views::documents {

namespace {

constexpr size_t kMaxRulesBytes = 1 * kMiB, kMaxIndexedFields = 32, kMaxTerms = 1000;

bool isFieldName(Json::Value v) {
  return v.is(Json::Type::kString) && !v.text().empty() && v.text().size() <= kMaxNameBytes &&
         kv::fileNameOf(v.text()) == v.text();
}

Result<Settings> parseSettings(Json::Value root) {
  if (!root.is(Json::Type::kObject))
    return fail(Errc::kInvalid, R"(the settings must be an object, such as {"index": ["status"]})");
  Settings settings;
  for (Json::Value v : root) {
    auto wrong = [&v](const char* why) {
      return fail(Errc::kInvalid, quotedExcerpt(v.key()) + " " + why);
    };
    if (v.key() == "index") {
      if (!v.is(Json::Type::kArray) || v.size() > kMaxIndexedFields)
        return wrong("must be an array of at most 32 fields");
      for (Json::Value field : v) {
        if (!isFieldName(field)) return wrong("must name fields such as status or customer.city");
        settings.index.emplace(field.text());
      }
    } else if (v.key() == "key") {
      if (!isFieldName(v)) return wrong("must name a field, such as id");
      settings.key = v.text();
    } else if (v.key() == "ttl") {
      settings.ttlMs = kv::parseTtlMs(v.text()).value_or(0);
      if (settings.ttlMs == 0) return wrong("must be seconds, or a time such as 90min, 12h or 7d");
    } else if (v.key() == "strict") {
      if (!v.is(Json::Type::kBoolean)) return wrong("must be true or false");
      settings.strict = v.isTrue();
    } else {
      return wrong("is not a setting: use index, key, strict or ttl");
    }
  }
  return settings;
}

// `path`: the part of `field` that leads from `value` to the scalars.
void collectTerms(Json::Value value, std::string_view path, const std::string& field,
                  Strings& terms) {
  if (terms.size() > kMaxTerms) return;
  if (!value.isContainer() && path.empty()) terms.insert(field + "/" + valueName(value));
  for (Json::Value child : value) {
    if (value.is(Json::Type::kArray)) {
      collectTerms(child, path, field, terms);
    } else if (!path.empty() && path.starts_with(child.key())) {
      const std::string_view rest = path.substr(child.key().size());
      if (rest.empty() || rest.starts_with('.'))
        collectTerms(child, rest.substr(rest.empty() ? 0 : 1), field, terms);
    }
  }
}

}  // namespace

std::string valueName(Json::Value scalar) {
  std::string name = scalar.is(Json::Type::kNumber) ? Decimal(scalar.text()).text()
                                                    : kv::fileNameOf(scalar.text());
  if (name.empty()) return "%25";  // the name of no other string
  if (name.size() <= kMaxNameBytes) return name;
  size_t cut = 200;
  while ((name[cut] & 0xc0) == 0x80) --cut;
  return name.substr(0, cut) + "~" + std::to_string(XXH3_64bits(name.data(), name.size()));
}

Result<void> Rules::load(std::string_view name, std::string_view text) {
  if (text.size() > kMaxRulesBytes) return fail(Errc::kTooBig, "the file is larger than 1 MiB");
  const auto json = Json::parse(text.empty() ? "{}" : text);
  if (!json) return fail(Errc::kInvalid, json.error().reason);
  if (name == kSettingsName) {
    auto parsed = parseSettings(json->root());
    TRY(parsed);
    settings = std::move(*parsed);
  } else if (text.empty()) {
    schema.reset();
  } else {
    auto compiled = Schema::compile(*json);
    TRY(compiled);
    schema = std::move(*compiled);
  }
  return {};
}

std::expected<Findings, JsonError> Rules::examine(std::string_view text) const {
  const auto json = Json::parse(text);
  if (!json) return std::unexpected(json.error());
  Findings findings{text.size(), asOneLine(text).size(), {}, {}};
  for (const std::string& field : settings.index)
    collectTerms(json->root(), field, field, findings.terms);
  if (findings.terms.size() > kMaxTerms)
    findings.misfit = "the indexed fields have more than 1000 values: index fewer fields";
  else if (const auto violation = schema ? schema->violation(*json) : std::nullopt)
    findings.misfit = "does not fit .schema.json: " + *violation;
  return findings;
}

}  // namespace cairn::client::views::documents
