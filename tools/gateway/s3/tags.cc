#include "tools/gateway/s3/tags.h"

#include <algorithm>

#include "common/base/text.h"
#include "tools/gateway/s3/request.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

bool fitsTag(std::string_view text, ptrdiff_t mostCharacters) {
  const auto beginsCharacter = [](unsigned char byte) { return (byte & 0xc0) != 0x80; };
  return closestUtf8(text) == text &&
         std::ranges::none_of(text, [](unsigned char byte) { return byte < ' '; }) &&
         std::ranges::count_if(text, beginsCharacter) <= mostCharacters;
}

Outcome<Tags> checkedTags(const HttpFields& pairs, size_t most) {
  if (pairs.size() > most)
    return refuse(kInvalidTag, "there may be at most " + std::to_string(most) + " tags");
  Tags tags;
  for (const auto& [key, value] : pairs) {
    if (key.empty() || !fitsTag(key, 128) || !fitsTag(value, 256))
      return refuse(kInvalidTag,
                    "a tag has a key of 1 to 128 printable characters, and a value of at most 256");
    if (!tags.emplace(key, value).second)
      return refuse(kInvalidTag, "two tags have the key " + quotedName(key));
  }
  return tags;
}

}  // namespace

std::string encodeTags(const Tags& tags) {
  std::string out;
  for (const auto& [key, value] : tags)
    out += (out.empty() ? "" : "&") + percentEncoded(key) + "=" + percentEncoded(value);
  return out;
}

Outcome<Tags> decodeTags(std::string_view text, size_t most) {
  auto parsed = parseTarget("", text);
  if (!parsed) return refuse(kInvalidTag, "tags have the form KEY=VALUE&..., percent-encoded");
  return checkedTags(parsed->query, most);
}

Outcome<Tags> tagsIn(const pugi::xml_node& parent, size_t most) {
  HttpFields pairs;
  for (const pugi::xml_node tag : parent.children("Tag"))
    pairs.push_back({textOf(tag, "Key"), textOf(tag, "Value")});
  return checkedTags(pairs, most);
}

Outcome<Tags> parseTagging(std::string_view body, size_t most) {
  pugi::xml_document document;
  auto root = rootElement(document, body,
                          {{"", {"TagSet"}}, {"TagSet", {"Tag*"}}, {"Tag", {"Key", "Value"}}});
  TRY(root);
  if (!root->child("TagSet")) return refuse(kMalformedXml, "the body has no TagSet");
  return tagsIn(root->child("TagSet"), most);
}

void addTags(Xml& xml, const Tags& tags) {
  for (const auto& [key, value] : tags) xml.open("Tag").add("Key", key).add("Value", value).close();
}

}  // namespace cairn::s3
