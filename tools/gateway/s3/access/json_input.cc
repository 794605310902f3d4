#include "tools/gateway/s3/access/json_input.h"

#include <set>

namespace cairn::s3 {

Result<Json> parseJsonObject(std::string_view text) {
  constexpr int kDeepest = 32;
  if (text.contains('\0')) return fail(Errc::kInvalid, "the text is not UTF-8; save it as UTF-8");
  std::string problem;
  std::vector<std::set<std::string>> names;  // of each open object
  const auto watch = [&](int depth, Json::parse_event_t event, const Json& value) {
    if (depth > kDeepest) problem = "the JSON is nested too deeply";
    if (event == Json::parse_event_t::object_start) names.emplace_back();
    if (event == Json::parse_event_t::object_end) names.pop_back();
    if (event == Json::parse_event_t::key && !names.back().insert(value).second)
      problem = "an object has the name " + value.dump() + " twice; merge the two values";
    return true;
  };
  try {
    Json parsed = Json::parse(text, watch);
    if (!parsed.is_object()) problem = "expected a JSON object";
    if (problem.empty()) return parsed;
  } catch (const Json::exception& error) {
    problem = error.what();
    problem.replace(0, problem.find(']') + 1, "invalid JSON:");
  }
  return fail(Errc::kInvalid, problem);
}

const Json& memberOf(const Json& object, const std::string& name) {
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
