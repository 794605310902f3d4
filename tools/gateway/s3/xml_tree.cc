#include "tools/gateway/s3/xml_tree.h"

#include <algorithm>

namespace cairn::s3 {

namespace {

Outcome<void> checkElement(pugi::xml_node element, std::string_view rule,
                           const XmlGrammar& grammar) {
  const auto allowed = grammar.find(rule);
  const auto allows = [&](std::string_view name) {
    return allowed != grammar.end() && std::ranges::count(allowed->second, name) != 0;
  };
  const auto cannotHave = [element](const std::string& what) {
    return refuse(kMalformedXml, element.name() + (" cannot have " + what));
  };
  for (const pugi::xml_node child : element.children()) {
    if (child.type() != pugi::node_element) {
      const std::string_view text = child.value();
      if (allowed != grammar.end() && text.find_first_not_of(" \t\r\n") != text.npos)
        return cannotHave("text outside of its elements");
      continue;
    }
    const std::string name = child.name();
    if (!allows(name) && !allows(name + "*")) return cannotHave("the element " + name);
    if (allows(name) && child.next_sibling(name.c_str())) return cannotHave("a second " + name);
    TRY(checkElement(child, name, grammar));
  }
  return {};
}

}  // namespace

Outcome<pugi::xml_node> rootElement(pugi::xml_document& document, std::string_view body) {
  // pugixml would end a text at a zero byte, and so turn one key into another.
  for (size_t at = 0; (at = body.find("&#", at)) != body.npos; at += 2)
    if (body.substr(std::min(body.find_first_not_of("x0", at + 2), body.size())).starts_with(';'))
      return refuse(kMalformedXml, "the body has a zero byte");
  // parse_ws_pcdata keeps a key that consists of blanks.
  const auto parsed =
      document.load_buffer(body.data(), body.size(), pugi::parse_default | pugi::parse_ws_pcdata);
  if (!parsed)
    return refuse(kMalformedXml, std::string("the body is not XML: ") + parsed.description());
  return document.document_element();
}

// Comments and CDATA sections cut a text into several nodes.
std::string textOf(pugi::xml_node element) {
  std::string text;
  for (const pugi::xml_node piece : element.children()) text += piece.value();
  return text;
}

std::string textOf(pugi::xml_node parent, const char* name) {
  return textOf(parent.child(name));
}

Outcome<pugi::xml_node> rootElement(pugi::xml_document& document, std::string_view body,
                                    const XmlGrammar& grammar) {
  auto root = rootElement(document, body);
  TRY(root);
  TRY(checkElement(*root, "", grammar));
  return root;
}

}  // namespace cairn::s3
