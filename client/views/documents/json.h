// A JSON text (RFC 8259), checked and parsed. In memory, each value takes 8 bytes plus its text.
// Numbers are kept as text, so they lose no digits. A Json is immutable, so any thread may read it.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::client::views::documents {

inline constexpr size_t kMaxDocumentBytes = size_t{64} << 20;
inline constexpr size_t kMaxJsonDepth = 100;

struct JsonError {
  std::string reason;
  bool incomplete = false;  // true if appending more bytes could make the text valid
};

class Json {
 public:
  enum class Type : uint8_t { kNull, kBoolean, kNumber, kString, kArray, kObject };
  class Value;

  // Refuses invalid JSON. Also refuses a byte-order mark, encodings other than UTF-8, a key that
  // occurs twice in one object, and a text that exceeds kMaxDocumentBytes or kMaxJsonDepth.
  static std::expected<Json, JsonError> parse(std::string_view text);

  // Values are valid until the Json is moved or destroyed.
  [[nodiscard]] Value root() const;
  [[nodiscard]] size_t valueCount() const { return nodes_.size(); }
  [[nodiscard]] size_t textBytes() const { return texts_.size(); }

 private:
  class Builder;
  // Nodes are stored in the order of the text. Each member of an object is stored as a string node
  // for the key, followed by the value. A *container* is an array or an object.
  struct Node {
    uint32_t type : 3;
    uint32_t size : 29;  // scalar: length of its text; container: number of children
    uint32_t place;      // scalar: offset in texts_; container: index after its last descendant
  };
  std::deque<Node> nodes_;
  std::string texts_;
};

class Json::Value {
 public:
  Value(const Json& json, uint32_t index) : json_(&json), index_(index) {}

  [[nodiscard]] Type type() const { return static_cast<Type>(node().type); }
  [[nodiscard]] bool is(Type wanted) const { return type() == wanted; }
  [[nodiscard]] bool isContainer() const { return type() >= Type::kArray; }
  [[nodiscard]] bool isTrue() const { return is(Type::kBoolean) && text() == "true"; }
  // Returns the content of a string, or the literal of any other scalar. Empty for a container.
  [[nodiscard]] std::string_view text() const;
  // The number of children.
  [[nodiscard]] size_t size() const { return isContainer() ? node().size : 0; }
  // The key under which this value is stored, as a string value. Requires: this value is a child of
  // an object.
  [[nodiscard]] Value keyValue() const { return {*json_, index_ - 1}; }
  [[nodiscard]] std::string_view key() const { return keyValue().text(); }
  // Returns the child with the key `wanted`, by linear search. Returns nullopt if the key is absent
  // or this value is not an object.
  [[nodiscard]] std::optional<Value> find(std::string_view wanted) const;
  // A number that identifies the value within its Json.
  [[nodiscard]] uint32_t id() const { return index_; }

  // Iterates over the children of an array or object.
  struct Iterator {
    const Json* json;
    uint32_t index, keyNodes;
    Value operator*() const { return {*json, index + keyNodes}; }
    void operator++() { index = (**this).behind(); }
    bool operator==(const Iterator& other) const { return index == other.index; }
  };
  [[nodiscard]] Iterator begin() const { return {json_, index_ + 1, is(Type::kObject) ? 1u : 0u}; }
  [[nodiscard]] Iterator end() const { return {json_, behind(), 0}; }

 private:
  [[nodiscard]] const Node& node() const { return json_->nodes_[index_]; }
  [[nodiscard]] uint32_t behind() const { return isContainer() ? node().place : index_ + 1; }
  const Json* json_;
  uint32_t index_;
};

inline Json::Value Json::root() const {
  return {*this, 0};
}

}  // namespace cairn::client::views::documents
