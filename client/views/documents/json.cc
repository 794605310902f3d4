#include "client/views/documents/json.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "client/views/documents/json_text.h"

namespace cairn::client::views::documents {

// Takes the events of nlohmann's parser, which fixes the names of the functions.
class Json::Builder {
 public:
  explicit Builder(size_t textBytes) : textBytes_(textBytes) {}

  bool null() { return scalar(Type::kNull, "null"); }
  bool boolean(bool value) { return scalar(Type::kBoolean, value ? "true" : "false"); }
  bool number_integer(int64_t value) { return scalar(Type::kNumber, std::to_string(value)); }
  bool number_unsigned(uint64_t value) { return scalar(Type::kNumber, std::to_string(value)); }
  bool number_float(double, const std::string& literal) { return scalar(Type::kNumber, literal); }
  bool string(std::string& value) { return scalar(Type::kString, value); }
  bool binary(nlohmann::json::binary_t&) { return false; }
  bool start_array(size_t) { return open(Type::kArray); }
  bool start_object(size_t) { return open(Type::kObject); }

  bool key(std::string& name) {
    add(Type::kString, name);
    return true;
  }

  bool end_array() {
    close();
    return true;
  }

  bool end_object() {
    keys_.clear();
    for (Value member : close()) keys_.push_back(member.key());
    std::sort(keys_.begin(), keys_.end());
    const auto twice = std::adjacent_find(keys_.begin(), keys_.end());
    if (twice == keys_.end()) return true;
    error.reason = "duplicate key " + quotedExcerpt(*twice) + ": keep one of its values";
    return false;
  }

  bool parse_error(size_t position, const std::string&, const nlohmann::json::exception& cause) {
    constexpr size_t kMaxReasonBytes = 240;  // the message quotes a token of any length
    std::string_view message = cause.what();
    message.remove_prefix(message.find("] ") + 2);
    error.reason = message.substr(0, kMaxReasonBytes);
    if (message.contains("ill-formed UTF-8")) error.reason += "; save the text as UTF-8";
    error.incomplete = position > textBytes_;
    return false;
  }

  Json json;
  JsonError error;

 private:
  void add(Type type, std::string_view text) {
    json.nodes_.push_back({static_cast<uint32_t>(type), static_cast<uint32_t>(text.size()),
                           static_cast<uint32_t>(json.texts_.size())});
    json.texts_ += text;
  }

  bool scalar(Type type, std::string_view text) {
    if (!open_.empty()) ++json.nodes_[open_.back()].size;
    add(type, text);
    return true;
  }

  bool open(Type type) {
    if (open_.size() == kMaxJsonDepth) {
      error.reason = "arrays and objects are nested more than 100 levels deep";
      return false;
    }
    scalar(type, {});
    open_.push_back(static_cast<uint32_t>(json.nodes_.size() - 1));
    return true;
  }

  Value close() {
    const uint32_t index = open_.back();
    open_.pop_back();
    json.nodes_[index].place = static_cast<uint32_t>(json.nodes_.size());
    return {json, index};
  }

  const size_t textBytes_;
  std::vector<uint32_t> open_;
  std::vector<std::string_view> keys_;
};

namespace {

// The parser skips a byte-order mark and takes a zero byte for the end of the text.
const char* encodingProblem(std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF"))
    return "the text begins with a byte-order mark: save it as UTF-8 without one";
  if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF") ||
      text.substr(0, 2).contains('\0'))
    return "the text looks like UTF-16 or UTF-32: save it as UTF-8, or convert it with iconv";
  if (text.contains('\0')) return "the text contains a zero byte: write it as \\u0000 in a string";
  return nullptr;
}

}  // namespace

std::expected<Json, JsonError> Json::parse(std::string_view text) {
  if (text.size() > kMaxDocumentBytes)
    return std::unexpected(JsonError{"the text is larger than 64 MiB: split it"});
  if (const char* problem = encodingProblem(text)) return std::unexpected(JsonError{problem});
  if (isBlank(text))
    return std::unexpected(JsonError{"the text is empty: write a JSON value, such as {}", true});
  Builder builder(text.size());
  if (!nlohmann::json::sax_parse(text.data(), text.data() + text.size(), &builder))
    return std::unexpected(std::move(builder.error));
  return std::move(builder.json);
}

std::string_view Json::Value::text() const {
  if (isContainer()) return {};
  return std::string_view(json_->texts_).substr(node().place, node().size);
}

std::optional<Json::Value> Json::Value::find(std::string_view wanted) const {
  if (!is(Type::kObject)) return std::nullopt;
  for (Value member : *this)
    if (member.key() == wanted) return member;
  return std::nullopt;
}

}  // namespace cairn::client::views::documents
