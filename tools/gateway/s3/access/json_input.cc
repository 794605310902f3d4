#include "tools/gateway/s3/access/json_input.h"

#include <set>

namespace cairn::s3 {

namespace {

// A pass of its own, because Json::parse() with a callback can take quadratic time.
class StrictSyntax final : public nlohmann::json_sax<Json> {
 public:
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const string_t&) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return true; }
  bool start_array(size_t size) override { return start_object(size); }
  bool end_array() override { return end_object(); }

  bool start_object(size_t) override {
    constexpr size_t kDeepest = 32;
    names_.emplace_back();
    return names_.size() <= kDeepest || stop("the JSON is nested too deeply");
  }
  bool end_object() override {
    names_.pop_back();
    return true;
  }
  bool key(string_t& name) override {
    return names_.back().insert(name).second ||
           stop("an object has the name \"" + name + "\" twice; merge the two values");
  }
  bool parse_error(size_t, const std::string&, const Json::exception& error) override {
    const std::string text = error.what();
    return stop("invalid JSON:" + text.substr(text.find(']') + 1));
  }

  std::string problem;

 private:
  bool stop(std::string reason) {
    problem = std::move(reason);
    return false;
  }
  std::vector<std::set<std::string>> names_;  // of each open object or array
};

}  // namespace

Result<Json> parseJsonObject(std::string_view text) {
  if (text.contains('\0')) return fail(Errc::kInvalid, "the text is not UTF-8; save it as UTF-8");
  if (StrictSyntax syntax; !Json::sax_parse(text, &syntax))
    return fail(Errc::kInvalid, syntax.problem);
  Json parsed = Json::parse(text);
  if (!parsed.is_object()) return fail(Errc::kInvalid, "expected a JSON object");
  return parsed;
}

const Json& memberOf(const Json& object, std::string_view name) {
  static const Json kNull;
  const auto found = object.find(name);
  return found == object.end() ? kNull : *found;
}

std::string stringIn(const Json& object, const std::string& name) {
  const Json& value = memberOf(object, name);
  return value.is_string() ? value.get<std::string>() : "";
}

std::vector<std::string> textsOf(const Json& value) {
  if (value.is_object()) return {};
  std::vector<std::string> texts;
  for (const Json& one : value) {  // a single value acts as an array of one
    if (one.is_structured() || one.is_null()) return {};
    texts.push_back(one.is_string() ? one.get<std::string>() : one.dump());
  }
  return texts;
}

}  // namespace cairn::s3
