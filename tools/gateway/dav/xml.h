// XML with namespaces. One user's properties appear in the listings of others, so the parser
// accepts only what can be written back as well-formed XML. Pure; any thread.
#pragma once

#include <map>
#include <vector>

#include "tools/gateway/dav/names.h"

namespace cairn::dav {

inline constexpr const char* kDav = "DAV:";

struct Name {
  std::string space, local;
  auto operator<=>(const Name&) const = default;
};

// An element, or a piece of text if it has no name.
struct Node {
  Name name = {};
  std::map<Name, std::string> attributes = {};
  std::vector<Node> children = {};
  std::string text = {};  // for an element: the text directly inside it

  [[nodiscard]] bool isElement() const { return !name.local.empty(); }
  // These two take a name in the namespace kDav.
  [[nodiscard]] bool is(std::string_view local) const;
  [[nodiscard]] const Node* child(std::string_view local) const;
  // The node as a part of a document().
  [[nodiscard]] std::string xml() const;
};

// Parses a document whose root is `root` in kDav. Expands no entities of a DTD. Errors: 400.
Outcome<Node> parseXml(std::string_view text, std::string_view root);

// These write elements of kDav, with the prefix D. `content` is XML.
std::string tag(const std::string& name, const std::string& content = "");
std::string documentStart(const std::string& root);
std::string document(const std::string& root, const std::string& content);

}  // namespace cairn::dav
