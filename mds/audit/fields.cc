#include "mds/audit/fields.h"

#include <capnp/dynamic.h>

#include "common/schema/tiering.capnp.h"
#include "mds/state/codec.h"

namespace cairn::mds {
namespace {

using capnp::DynamicValue;

std::string hyphenated(kj::StringPtr name) {
  std::string text;
  for (char c : name) {
    const bool upper = c >= 'A' && c <= 'Z';
    if (upper) text += '-';
    text += upper ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return text;
}

std::string valueText(const DynamicValue::Reader& value, uint64_t& ino);

// Defaults are left out, so that a field that is added to the schema changes no old text.
std::string structText(capnp::DynamicStruct::Reader fields, uint64_t& ino) {
  std::string text;
  for (auto field : fields.getSchema().getFields()) {
    const bool inUnion =
        field.getProto().getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT;
    if (!fields.has(field, inUnion ? capnp::HasMode::NON_NULL : capnp::HasMode::NON_DEFAULT))
      continue;
    const std::string name = hyphenated(field.getProto().getName());
    if (name.ends_with("secret")) continue;
    if ((name == "ino" || name == "dir") && field.getType().isUInt64())
      ino = fields.get(field).as<uint64_t>();
    else
      text += (text.empty() ? "" : " ") + name + "=" + valueText(fields.get(field), ino);
  }
  return text;
}

std::string valueText(const DynamicValue::Reader& value, uint64_t& ino) {
  switch (value.getType()) {
    case DynamicValue::VOID:
      return "true";
    case DynamicValue::ANY_POINTER:
      return "";
    case DynamicValue::TEXT:
    case DynamicValue::DATA: {
      const auto bytes = value.as<capnp::Data>().asChars();
      return {bytes.begin(), bytes.end()};
    }
    case DynamicValue::STRUCT:
      return "(" + structText(value.as<capnp::DynamicStruct>(), ino) + ")";
    case DynamicValue::LIST: {
      std::string text;
      for (auto element : value.as<capnp::DynamicList>())
        text += (text.empty() ? "" : ",") + valueText(element, ino);
      return text;
    }
    default:
      return kj::str(value).cStr();
  }
}

CommandFields fieldsOfUnion(capnp::DynamicStruct::Reader command) {
  CommandFields out;
  KJ_IF_MAYBE (member, command.which()) {
    const DynamicValue::Reader value = command.get(*member);
    out.op = hyphenated(member->getProto().getName());
    out.detail = value.getType() == DynamicValue::STRUCT
                     ? structText(value.as<capnp::DynamicStruct>(), out.ino)
                     : valueText(value, out.ino);
  }
  return out;
}

}  // namespace

CommandFields fieldsOf(schema::Mutation::Reader mutation) {
  if (!mutation.isTier()) return fieldsOfUnion(mutation);
  CommandFields fields = fieldsOfUnion(mutation.getTier().getAs<schema::TierCommand>());
  fields.op.insert(0, "tier-");
  return fields;
}

// The bytes are described in mds/ops/acl.h.
std::string aclText(std::string_view value) {
  constexpr uint64_t kUsers = 0x03, kGroups = 0x0c, kMask = 0x10, kWithId = 0x0a;
  std::string text;
  for (size_t at = 4; at + 8 <= value.size(); at += 8) {
    const uint64_t entry = Decoder(value.substr(at)).fixed64();
    if (!text.empty()) text += ',';
    text += entry & kUsers ? "u:" : entry & kGroups ? "g:" : entry & kMask ? "m:" : "o:";
    if (entry & kWithId) text += std::to_string(entry >> 32);
    const uint64_t may = entry >> 16;
    text.append({':', may & 4 ? 'r' : '-', may & 2 ? 'w' : '-', may & 1 ? 'x' : '-'});
  }
  return text.empty() ? "none" : text;
}

}  // namespace cairn::mds
