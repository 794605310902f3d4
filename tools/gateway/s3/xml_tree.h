// Helpers for the parsers of XML bodies. Pure; any thread.
#pragma once

#include <map>
#include <pugixml.hpp>
#include <string>
#include <vector>

#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

// Parses `body` into `document`. Errors: kMalformedXml.
Outcome<pugi::xml_node> rootElement(pugi::xml_document& document, std::string_view body);

// The children that each element may have; "" stands for the root. A child may occur once, or many
// times if its name ends in '*'. An element that is not a key of this map may hold only text.
using XmlGrammar = std::map<std::string_view, std::vector<std::string_view>>;

// Like the function above, but also refuses anything that `grammar` does not allow. Use it for
// settings. For example, if a lifecycle rule's misspelled filter were ignored, the rule would
// delete every object.
Outcome<pugi::xml_node> rootElement(pugi::xml_document& document, std::string_view body,
                                    const XmlGrammar& grammar);

std::string textOf(pugi::xml_node element);
// The text of the child `name`. Empty if there is no such child.
std::string textOf(pugi::xml_node parent, const char* name);

}  // namespace cairn::s3
