// From the JSON of a schema to its rules.
#include <algorithm>

#include "client/views/documents/json_text.h"
#include "client/views/documents/schema.h"
#include "client/views/documents/schema_reference.h"
#include "client/views/documents/schema_rule.h"

namespace cairn::client::views::documents {

namespace {

// ECMA 262 writes \u00e9 where RE2 writes \x{00e9}.
std::string inRe2Syntax(std::string_view pattern) {
  std::string out;
  for (size_t at = 0; at < pattern.size(); ++at) {
    if (pattern.substr(at).starts_with("\\u") && at + 6 <= pattern.size()) {
      out += "\\x{" + std::string(pattern.substr(at + 2, 4)) + "}";
      at += 5;
      continue;
    }
    out += pattern[at];
    if (pattern[at] == '\\' && at + 1 < pattern.size()) out += pattern[++at];
  }
  return out;
}

// Goes on after a problem, and reports the first one.
class SchemaCompiler {
  using Value = Json::Value;
  using Type = Json::Type;

 public:
  Result<std::shared_ptr<const SchemaRule>> run(Value root) {
    identified_.emplace("", root);
    const SchemaRule* top = compile(root, "", "the schema");
    while (!references_.empty()) {
      auto [rule, uri] = std::move(references_.back());
      references_.pop_back();
      rule->ref = target(uri);
    }
    if (!problem_.empty()) return fail(Errc::kInvalid, problem_);
    return std::shared_ptr<const SchemaRule>(rules_, top);
  }

 private:
  bool expect(bool holds, std::string_view subject, std::string_view demand) {
    if (!holds && problem_.empty()) problem_ = quotedExcerpt(subject) + " " + std::string(demand);
    return holds;
  }

  const SchemaRule* target(const std::string& uri) {
    const size_t hash = std::min(uri.find('#'), uri.size());
    const std::string base = uri.substr(0, hash);
    std::optional<Value> found;
    if (auto whole = identified_.find(uri); whole != identified_.end())
      found = whole->second;
    else if (auto document = identified_.find(base); document != identified_.end())
      found = followPointer(document->second, std::string_view(uri).substr(hash + 1));
    expect(found.has_value(), uri,
           "is not in this file: $ref loads no other file, so copy the target into 'definitions'");
    return found ? compile(*found, base, uri) : nullptr;
  }

  const SchemaRule* compile(Value source, std::string base, std::string_view subject) {
    auto [entry, isNew] = rules_->try_emplace(source.id());
    SchemaRule& rule = entry->second;
    if (!isNew) return &rule;
    if (!source.is(Type::kObject)) {
      expect(source.is(Type::kBoolean), subject, "must be an object or a boolean");
      rule.refusesAll = !source.isTrue();
      return &rule;
    }
    // Draft 7 ignores the siblings of "$ref". They are compiled because they can be its target.
    const auto ref = source.find("$ref"), id = source.find("$id");
    if (id && (!ref || source.id() == 0)) {
      base = resolveUri(base, string(*id));
      identified_.emplace(base, source);
    }
    if (ref) references_.emplace_back(&rule, resolveUri(base, string(*ref)));
    for (Value keyword : source) {
      takeAssertion(keyword, rule);
      takeSubschemas(keyword, base, rule);
    }
    return &rule;
  }

  void takeAssertion(Value v, SchemaRule& rule) {
    const std::string_view k = v.key();
    if (k == "$schema") checkDraft(string(v));
    if (k == "type") rule.type = types(v);
    if (k == "const") rule.choices.push_back({canonical(v)});
    if (k == "enum" && expect(v.is(Type::kArray), k, "must be an array")) {
      rule.choices.emplace_back();
      for (Value choice : v) rule.choices.back().insert(canonical(choice));
    }
    if (k == "minimum") rule.minimum = number(v);
    if (k == "maximum") rule.maximum = number(v);
    if (k == "exclusiveMinimum") rule.exclusiveMinimum = number(v);
    if (k == "exclusiveMaximum") rule.exclusiveMaximum = number(v);
    if (k == "multipleOf") {
      rule.multipleOf = number(v);
      expect(rule.multipleOf->canDivide(), k, "must be above 0 and have at most 18 digits");
    }
    if (k == "minLength") rule.length.min = count(v);
    if (k == "maxLength") rule.length.max = count(v);
    if (k == "pattern") rule.pattern = pattern(string(v));
    if (k == "minItems") rule.itemCount.min = count(v);
    if (k == "maxItems") rule.itemCount.max = count(v);
    if (k == "uniqueItems" && expect(v.is(Type::kBoolean), k, "must be true or false"))
      rule.uniqueItems = v.isTrue();
    if (k == "minProperties") rule.propertyCount.min = count(v);
    if (k == "maxProperties") rule.propertyCount.max = count(v);
    if (k == "required") rule.required = names(v);
  }

  void takeSubschemas(Value v, const std::string& base, SchemaRule& rule) {
    const std::string_view k = v.key();
    auto one = [&](Value member) { return compile(member, base, member.key()); };
    auto several = [&] {
      std::vector<SchemaRule::Ptr> all;
      if (expect(v.is(Type::kArray) && v.size() != 0, k, "must be an array of schemas"))
        for (Value element : v) all.push_back(compile(element, base, k));
      return all;
    };
    auto isObject = [&] { return expect(v.is(Type::kObject), k, "must be an object"); };
    if (k == "items" && v.is(Type::kArray)) rule.tuple = several();
    if (k == "items" && !v.is(Type::kArray)) rule.items = one(v);
    if (k == "additionalItems") rule.additionalItems = one(v);
    if (k == "contains") rule.contains = one(v);
    if (k == "additionalProperties") rule.additionalProperties = one(v);
    if (k == "propertyNames") rule.propertyNames = one(v);
    if (k == "not") rule.notRule = one(v);
    if (k == "if") rule.ifRule = one(v);
    if (k == "then") rule.thenRule = one(v);
    if (k == "else") rule.elseRule = one(v);
    if (k == "allOf") rule.allOf = several();
    if (k == "anyOf") rule.anyOf = several();
    if (k == "oneOf") rule.oneOf = several();
    if (k == "definitions" && isObject())
      for (Value member : v) one(member);
    if (k == "properties" && isObject())
      for (Value member : v) rule.properties.emplace(member.key(), one(member));
    if (k == "patternProperties" && isObject())
      for (Value member : v) {
        auto compiled = pattern(member.key());
        rule.patternProperties.emplace_back(std::move(compiled), one(member));
      }
    if (k == "dependencies" && isObject()) {
      for (Value member : v) {
        // An array of names means the same as a schema that requires them.
        if (member.is(Type::kArray)) (*rules_)[member.id()].required = names(member);
        rule.dependencies.emplace(member.key(), one(member));
      }
    }
  }

  // The keywords of a later draft would be ignored, and wrong documents would pass.
  void checkDraft(std::string_view uri) {
    expect(!uri.contains("/draft") || uri.contains("/draft-07/") || uri.contains("/draft-06/"), uri,
           "is not supported: use http://json-schema.org/draft-07/schema#");
  }

  std::string_view string(Value v) {
    expect(v.is(Type::kString), v.key(), "must be a string");
    return v.text();
  }

  Decimal number(Value v) {
    return Decimal(expect(v.is(Type::kNumber), v.key(), "must be a number") ? v.text() : "0");
  }

  uint64_t count(Value v) {
    const auto value = number(v).toUnsigned();
    expect(value.has_value(), v.key(), "must be an integer that is not negative");
    return value.value_or(0);
  }

  SchemaRule::Names names(Value v) {
    SchemaRule::Names all;
    bool strings = v.is(Type::kArray);
    for (Value name : v) {
      strings = strings && name.is(Type::kString);
      all.emplace(name.text());
    }
    expect(strings, v.key(), "must be an array of strings");
    return all;
  }

  SchemaRule::Names types(Value v) {
    auto all = v.is(Type::kString) ? SchemaRule::Names{std::string(v.text())} : names(v);
    expect(!all.empty(), v.key(), "must name a type");
    for (const std::string& name : all)
      expect(name == "integer" || std::ranges::count(kTypeNames, name) != 0, name,
             "is not a type: use null, boolean, integer, number, string, array or object");
    return all;
  }

  std::unique_ptr<RE2> pattern(std::string_view source) {
    constexpr size_t kMaxPatterns = 500;
    if (!expect(++patterns_ <= kMaxPatterns, source, "exceeds the limit of 500 patterns"))
      return nullptr;
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(512 << 10);
    auto compiled = std::make_unique<RE2>(inRe2Syntax(source), options);
    expect(compiled->ok(), source,
           "is not a pattern of RE2, which has no look-around and no back-references: " +
               compiled->error());
    return compiled;
  }

  using Rules = std::map<uint32_t, SchemaRule>;  // by Json::Value::id()
  const std::shared_ptr<Rules> rules_ = std::make_shared<Rules>();
  std::map<std::string, Value> identified_;                      // by "$id"
  std::vector<std::pair<SchemaRule*, std::string>> references_;  // not resolved yet
  size_t patterns_ = 0;
  std::string problem_;
};

}  // namespace

Result<Schema> Schema::compile(const Json& source) {
  auto root = SchemaCompiler().run(source.root());
  TRY(root);
  return Schema(std::move(*root));
}

}  // namespace cairn::client::views::documents
