#include "tools/gateway/s3/access/public_block.h"

#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

constexpr std::pair<const char*, bool PublicBlock::*> kBlockFlags[] = {
    {"BlockPublicAcls", &PublicBlock::blockAcls},
    {"IgnorePublicAcls", &PublicBlock::ignoreAcls},
    {"BlockPublicPolicy", &PublicBlock::blockPolicy},
    {"RestrictPublicBuckets", &PublicBlock::restrictBucket}};

}  // namespace

Outcome<PublicBlock> PublicBlock::parse(std::string_view xml) {
  XmlGrammar grammar;
  for (const auto& [name, flag] : kBlockFlags) grammar[""].push_back(name);
  pugi::xml_document document;
  auto root = rootElement(document, xml, grammar);
  TRY(root);
  PublicBlock block;
  for (const auto& [name, flag] : kBlockFlags) {
    const std::string value = gateway::lowerCase(textOf(*root, name));
    if (root->child(name) && value != "true" && value != "false")
      return refuse(kMalformedXml, std::string(name) + " must be true or false");
    block.*flag = value == "true";
  }
  return block;
}

std::string PublicBlock::document() const {
  Xml xml("PublicAccessBlockConfiguration");
  for (const auto& [name, flag] : kBlockFlags) xml.add(name, this->*flag ? "true" : "false");
  return xml.finish();
}

}  // namespace cairn::s3
