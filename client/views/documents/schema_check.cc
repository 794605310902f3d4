// Checks a document against the rules of a schema.
#include <algorithm>

#include "client/views/documents/json_text.h"
#include "client/views/documents/schema.h"
#include "client/views/documents/schema_rule.h"

namespace cairn::client::views::documents {

namespace {

// A function that returns false has set reason_, and path_ as seen from its value. Reasons quote
// no values of the document, because the list of refusals can have more readers than the document.
class SchemaCheck {
  using Value = Json::Value;
  using Type = Json::Type;

 public:
  explicit SchemaCheck(const Json& document)
      : document_(document),
        stepsLeft_(kFreeSteps + kStepsPerValue * (document.valueCount() +
                                                  document.textBytes() / kUnitsPerStep)) {}

  std::optional<std::string> run(const SchemaRule& root) {
    const bool good = fits(&root, document_.root());
    if (stepsLeft_ == 0) return "the check takes too many steps: look for a loop of $ref";
    if (good) return std::nullopt;
    return "at " + (path_.empty() ? "the top level" : path_) + ": " + reason_;
  }

 private:
  // References can loop, or multiply the work at each level.
  static constexpr uint64_t kFreeSteps = 100'000, kStepsPerValue = 200;
  static constexpr uint64_t kUnitsPerStep = 4;  // bytes that are read, or keys that are compared
  static constexpr size_t kMaxNesting = 8 * kMaxJsonDepth;

  bool refuse(std::string reason) {
    reason_ = std::move(reason);
    path_.clear();
    return false;
  }

  bool failedAt(std::string_view step) {
    path_ = "/" + std::string(step.substr(0, 80)) + path_;
    return false;
  }

  static std::string listed(const SchemaRule::Names& names) {
    std::string text;
    for (const std::string& name : names) {
      if (text.size() > 120) return text + " or another listed value";
      text += (text.empty() ? "" : " or ") + name.substr(0, 80);
    }
    return text;
  }

  // False if the budget is used up.
  bool spend(uint64_t units) {
    stepsLeft_ -= std::min(stepsLeft_, 1 + units / kUnitsPerStep);
    return stepsLeft_ != 0;
  }

  std::string canonicalText(Value v) {
    std::string text = canonical(v);
    spend(text.size());
    return text;
  }

  bool matches(const RE2& pattern, std::string_view text) {
    return spend(text.size()) && RE2::PartialMatch({text.data(), text.size()}, pattern);
  }

  bool fits(SchemaRule::Ptr rule, Value v) {
    if (rule == nullptr) return true;
    if (nesting_ == kMaxNesting) stepsLeft_ = 0;
    if (!spend(v.text().size() + v.size())) return false;
    ++nesting_;
    const bool good = rule->ref != nullptr ? fits(rule->ref, v) : fitsKeywords(*rule, v);
    --nesting_;
    return good;
  }

  bool fitsKeywords(const SchemaRule& r, Value v) {
    return fitsKind(r, v) && (!v.is(Type::kNumber) || fitsNumber(r, Decimal(v.text()))) &&
           (!v.is(Type::kString) || fitsString(r, v.text())) &&
           (!v.is(Type::kArray) || fitsArray(r, v)) && (!v.is(Type::kObject) || fitsObject(r, v)) &&
           fitsCombinations(r, v);
  }

  bool fitsKind(const SchemaRule& r, Value v) {
    if (r.refusesAll) return refuse("the schema allows no value here");
    const std::string_view type = kTypeNames[static_cast<size_t>(v.type())];
    if (!r.type.empty() && !r.type.contains(type) &&
        !(v.is(Type::kNumber) && r.type.contains("integer") && Decimal(v.text()).isInteger()))
      return refuse("the type must be " + listed(r.type) + ", not " + std::string(type));
    for (const auto& choices : r.choices)
      if (!choices.contains(canonicalText(v)))
        return refuse("the value must be " + listed(choices));
    return true;
  }

  bool fitsNumber(const SchemaRule& r, const Decimal& n) {
    auto mustBe = [this](std::string relation, const Decimal& limit) {
      return refuse("the number must be " + relation + " " + limit.text());
    };
    if (r.minimum && n < *r.minimum) return mustBe("at least", *r.minimum);
    if (r.maximum && n > *r.maximum) return mustBe("at most", *r.maximum);
    if (r.exclusiveMinimum && n <= *r.exclusiveMinimum) return mustBe("above", *r.exclusiveMinimum);
    if (r.exclusiveMaximum && n >= *r.exclusiveMaximum) return mustBe("below", *r.exclusiveMaximum);
    return !r.multipleOf || n.isMultipleOf(*r.multipleOf) || mustBe("a multiple of", *r.multipleOf);
  }

  bool fitsCount(SchemaRule::Count allowed, uint64_t count, const char* things) {
    if (count >= allowed.min && count <= allowed.max) return true;
    return refuse(std::string("the number of ") + things + " must be " +
                  (count < allowed.min ? "at least " + std::to_string(allowed.min)
                                       : "at most " + std::to_string(allowed.max)) +
                  ", not " + std::to_string(count));
  }

  bool fitsString(const SchemaRule& r, std::string_view text) {
    auto beginsCharacter = [](char c) { return (c & 0xc0) != 0x80; };
    if ((r.length.min != 0 || r.length.max < text.size()) &&
        !fitsCount(r.length, std::ranges::count_if(text, beginsCharacter), "characters"))
      return false;
    return !r.pattern || matches(*r.pattern, text) ||
           refuse("the string must match the pattern " + quotedExcerpt(r.pattern->pattern()));
  }

  bool fitsArray(const SchemaRule& r, Value array) {
    if (!fitsCount(r.itemCount, array.size(), "items")) return false;
    SchemaRule::Names seen;
    bool contained = r.contains == nullptr;
    size_t index = 0;
    for (Value item : array) {
      SchemaRule::Ptr rule = r.items;
      if (r.tuple) rule = index < r.tuple->size() ? (*r.tuple)[index] : r.additionalItems;
      if (!fits(rule, item)) return failedAt(std::to_string(index));
      if (r.uniqueItems && !seen.insert(canonicalText(item)).second)
        return refuse("the items must be unique, and item " + std::to_string(index) + " is not");
      contained = contained || fits(r.contains, item);
      ++index;
    }
    return contained || refuse("no item fits the schema in 'contains'");
  }

  bool fitsObject(const SchemaRule& r, Value object) {
    if (!fitsCount(r.propertyCount, object.size(), "properties")) return false;
    for (const std::string& name : r.required)
      if (!spend(object.size() / 4) || !object.find(name))
        return refuse("the property " + quotedExcerpt(name) + " is required");
    for (Value member : object) {
      if (!fitsMember(r, member)) return failedAt(member.key());
      const auto dependency = r.dependencies.find(member.key());
      if (dependency != r.dependencies.end() && !fits(dependency->second, object)) return false;
    }
    return true;
  }

  bool fitsMember(const SchemaRule& r, Value member) {
    if (!fits(r.propertyNames, member.keyValue())) return refuse("in the name: " + reason_);
    const auto property = r.properties.find(member.key());
    bool declared = property != r.properties.end();
    if (declared && !fits(property->second, member)) return false;
    for (const auto& [pattern, rule] : r.patternProperties) {
      if (!matches(*pattern, member.key())) continue;
      if (!fits(rule, member)) return false;
      declared = true;
    }
    return declared || fits(r.additionalProperties, member);
  }

  bool fitsCombinations(const SchemaRule& r, Value v) {
    auto good = [&](SchemaRule::Ptr rule) { return fits(rule, v); };
    if (!std::ranges::all_of(r.allOf, good)) return false;
    if (!r.anyOf.empty() && !std::ranges::any_of(r.anyOf, good))
      return refuse("the value fits no schema in 'anyOf'");
    if (const auto count = std::ranges::count_if(r.oneOf, good); !r.oneOf.empty() && count != 1)
      return refuse("the value must fit 1 schema in 'oneOf', not " + std::to_string(count));
    if (r.notRule != nullptr && good(r.notRule))
      return refuse("the value must not fit the schema in 'not'");
    return r.ifRule == nullptr || good(good(r.ifRule) ? r.thenRule : r.elseRule);
  }

  const Json& document_;
  uint64_t stepsLeft_;
  size_t nesting_ = 0;
  std::string reason_, path_;
};

}  // namespace

std::optional<std::string> Schema::violation(const Json& document) const {
  return SchemaCheck(document).run(*root_);
}

}  // namespace cairn::client::views::documents
