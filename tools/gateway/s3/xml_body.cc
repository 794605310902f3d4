#include "tools/gateway/s3/xml_body.h"

#include "tools/gateway/http_input.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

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

Outcome<void> checkPrivateAcl(std::string_view body) {
  pugi::xml_document document;
  auto root = rootElement(document, body);
  TRY(root);
  const pugi::xml_node grant = root->child("AccessControlList").child("Grant");
  if (textOf(grant.child("Grantee"), "ID") != "cairn" ||
      textOf(grant, "Permission") != "FULL_CONTROL" || grant.next_sibling("Grant"))
    return refuse(kNotImplemented,
                  "the only supported ACL is private; use a bucket policy, see cairn-s3-access(7)");
  return {};
}

}  // namespace cairn::s3
