// The tags of objects and buckets. Pure; any thread.
#pragma once

#include <map>
#include <string>

#include "tools/gateway/s3/fault.h"
#include "tools/gateway/s3/text.h"

namespace pugi {
class xml_node;
}

namespace cairn::s3 {

using Tags = std::map<std::string, std::string>;

inline constexpr size_t kMostObjectTags = 10, kMostBucketTags = 50;

// Returns "KEY=VALUE&KEY=VALUE", percent-encoded. Tags are stored in this form, and the header
// x-amz-tagging uses the same form.
std::string encodeTags(const Tags& tags);
// These three fail with kInvalidTag for more than `most` tags, a repeated key, or a key or value
// that is too long.
Outcome<Tags> decodeTags(std::string_view text, size_t most);
Outcome<Tags> parseTagging(std::string_view body, size_t most);
Outcome<Tags> tagsIn(const pugi::xml_node& parent, size_t most);

// Adds one Tag element for each tag.
void addTags(Xml& xml, const Tags& tags);

}  // namespace cairn::s3
