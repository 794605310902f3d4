#include "tools/gateway/s3/xml_body.h"

#include <pugixml.hpp>

#include "tools/gateway/http_input.h"

namespace cairn::s3 {

namespace {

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
std::string textOf(pugi::xml_node parent, const char* name) {
  std::string text;
  for (const pugi::xml_node piece : parent.child(name).children()) text += piece.value();
  return text;
}

}  // namespace

Outcome<Deletions> parseDeletions(std::string_view body) {
  constexpr size_t kMostDeletions = 1000;
  pugi::xml_document document;
  auto root = rootElement(document, body);
  TRY(root);
  Deletions deletions{.entries = {}, .quiet = gateway::lowerCase(textOf(*root, "Quiet")) == "true"};
  for (const pugi::xml_node object : root->children("Object")) {
    if (object.child("Size") || object.child("LastModifiedTime"))
      return refuse(kNotImplemented, "the only supported condition of a deletion is the ETag");
    deletions.entries.push_back(
        {textOf(object, "Key"), textOf(object, "VersionId"), textOf(object, "ETag")});
    if (deletions.entries.back().key.empty()) return refuse(kMalformedXml, "an Object has no Key");
  }
  if (deletions.entries.empty() || deletions.entries.size() > kMostDeletions)
    return refuse(kMalformedXml, "the body must have 1 to 1000 Object elements");
  return deletions;
}

Outcome<std::vector<ChosenPart>> parseChosenParts(std::string_view body) {
  pugi::xml_document document;
  auto root = rootElement(document, body);
  TRY(root);
  std::vector<ChosenPart> parts;
  for (const pugi::xml_node part : root->children("Part")) {
    const auto number = gateway::wholeNumber(textOf(part, "PartNumber"));
    if (!number) return refuse(kMalformedXml, "a Part has no PartNumber");
    if (!parts.empty() && *number <= parts.back().number)
      return refuse(kInvalidPartOrder, "the parts must be listed in ascending order");
    parts.push_back({*number, textOf(part, "ETag")});
    std::erase(parts.back().etag, '"');
  }
  if (parts.empty()) return refuse(kMalformedXml, "the body must have at least one Part element");
  return parts;
}

}  // namespace cairn::s3
