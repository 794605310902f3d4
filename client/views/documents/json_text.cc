#include "client/views/documents/json_text.h"

#include <algorithm>
#include <map>
#include <vector>

#include "client/views/documents/decimal.h"
#include "client/views/kv/feed_text.h"

namespace cairn::client::views::documents {

namespace {

constexpr std::string_view kJsonSpace = " \t\r\n";

// Appends the comma and the key that precede a child.
void beginChild(Json::Value child, bool inObject, std::string& out) {
  if (out.back() != '{' && out.back() != '[') out += ',';
  if (inObject) out += kv::jsonString(child.key()) + ":";
}

void appendValue(Json::Value value, bool normalize, std::string& out) {
  if (value.is(Json::Type::kString)) {
    out += kv::jsonString(value.text());
  } else if (value.is(Json::Type::kNumber) && normalize) {
    out += Decimal(value.text()).text();
  } else if (!value.isContainer()) {
    out += value.text();
  } else {
    const bool object = value.is(Json::Type::kObject);
    auto append = [&](Json::Value child) {
      beginChild(child, object, out);
      appendValue(child, normalize, out);
    };
    out += object ? '{' : '[';
    if (object && normalize) {
      std::map<std::string_view, Json::Value> sorted;
      for (Json::Value member : value) sorted.emplace(member.key(), member);
      for (const auto& [key, member] : sorted) append(member);
    } else {
      for (Json::Value child : value) append(child);
    }
    out += object ? '}' : ']';
  }
}

void appendMerged(std::optional<Json::Value> target, Json::Value patch, std::string& out) {
  if (!patch.is(Json::Type::kObject)) return appendValue(patch, false, out);
  std::map<std::string_view, Json::Value> unused;
  for (Json::Value change : patch) unused.emplace(change.key(), change);
  auto apply = [&out](std::optional<Json::Value> old, Json::Value change) {
    if (change.is(Json::Type::kNull)) return;
    beginChild(change, true, out);
    appendMerged(old, change, out);
  };
  out += '{';
  if (target && target->is(Json::Type::kObject)) {
    for (Json::Value member : *target) {
      if (auto change = unused.extract(member.key())) {
        apply(member, change.mapped());
      } else {
        beginChild(member, true, out);
        appendValue(member, false, out);
      }
    }
  }
  for (Json::Value change : patch)
    if (unused.contains(change.key())) apply(std::nullopt, change);
  out += '}';
}

}  // namespace

bool isBlank(std::string_view text) {
  return text.find_first_not_of(kJsonSpace) == std::string_view::npos;
}

std::string quotedExcerpt(std::string_view text) {
  constexpr size_t kExcerptBytes = 80;
  return "'" + std::string(text.substr(0, kExcerptBytes)) +
         (text.size() > kExcerptBytes ? "...'" : "'");
}

std::string serialize(Json::Value value) {
  std::string out;
  appendValue(value, false, out);
  return out;
}

std::string canonical(Json::Value value) {
  std::string out;
  appendValue(value, true, out);
  return out;
}

std::string asOneLine(std::string_view text) {
  std::string out;
  out.reserve(text.size() + 1);
  bool inString = false, escaped = false;
  for (char c : text) {
    if (inString || static_cast<unsigned char>(c) > ' ') out += c;
    if (c == '"' && !escaped) inString = !inString;
    escaped = c == '\\' && !escaped;
  }
  out += '\n';
  return out;
}

std::string mergePatch(std::optional<Json::Value> target, Json::Value patch) {
  std::string out;
  appendMerged(target, patch, out);
  return out;
}

}  // namespace cairn::client::views::documents
