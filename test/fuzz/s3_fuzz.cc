// Arbitrary bytes as the head of an S3 request, as an XML body, as a record, as a file of keys,
// as a part table, and as the trailer of an encrypted file.
#include "common/base/assert.h"
#include "tools/gateway/s3/events/queue.h"
#include "tools/gateway/s3/events/rules.h"
#include "tools/gateway/s3/lifecycle.h"
#include "tools/gateway/s3/part_table.h"
#include "tools/gateway/s3/routes.h"
#include "tools/gateway/s3/xml_body.h"

using namespace cairn;

namespace {

void readTrailer(std::string_view text) {
  const auto last = [text](size_t bytes) {
    return text.substr(text.size() - std::min(bytes, text.size()));
  };
  auto footer = s3::ssec::Footer::decode(last(s3::ssec::kFooterBytes), text.size());
  if (!footer) return;
  const s3::CustomerKey key{std::string(kSecretBytes, 'k')};
  footer->envelope = s3::ssec::Envelope::of(key, footer->envelope.salt);  // passes the key's check
  const auto contents =
      s3::ssec::openTrailer(key, *footer, last(footer->trailerBytes), text.size());
  CAIRN_ASSERT(!contents, "a trailer's mac cannot be guessed");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  (void)s3::parseDeletions(text);
  (void)s3::parseChosenParts(text);
  (void)s3::checkPrivateAcl(text);
  (void)s3::parseAccounts(text);
  (void)s3::Record::decode(text);
  (void)s3::parseTagging(text, s3::kMostObjectTags);
  (void)s3::parseVersioning(text);
  (void)s3::parseLockConfiguration(text);
  (void)s3::parseLegalHold(text);
  (void)s3::parseIsoDate(text);
  (void)s3::Retention::parse(text, 0);
  (void)s3::Versioning::decode(text);
  (void)s3::EventRules::parse(text);
  (void)s3::decodeEvent(text);
  readTrailer(text);
  if (const auto parts = s3::PartTable::decode(text, "e", 12); parts.count() != 0) {
    const auto last = parts.range(parts.count());
    CAIRN_ASSERT(last.offset + last.length == 12, "the parts cover their object");
    (void)parts.checksum(parts.count());
  }
  if (const auto rules = s3::Lifecycle::parse(text)) {
    const auto again = s3::Lifecycle::parse(rules->document());
    CAIRN_ASSERT(again && again->document() == rules->document(), "rules are stored unchanged");
  }
  const auto head = gateway::parseHttpHead(text);
  if (!head) return 0;
  auto request = s3::Request::parse(*head, "d");
  if (!request) return 0;
  const s3::Accounts accounts{{{"K", {.name = "k", .secret = "secret"}}}, {}};
  const auto sender = s3::authenticate(*request, accounts, 0);
  CAIRN_ASSERT(!sender || sender->account.anonymous(), "a signature cannot be guessed");
  (void)s3::routeOf(*request, sender.has_value());
  (void)s3::CustomerKey::ofRequest(*request, s3::kKeyHeaders);
  if (const auto range = s3::parseRange(request->header("range"), 100); range && *range)
    CAIRN_ASSERT((*range)->length <= 100 - (*range)->offset, "a range lies inside its object");
  if (const auto record = s3::Record::ofRequest(*request))
    CAIRN_ASSERT(s3::Record::decode(record->encode()).has_value(), "a record can be read back");
  return 0;
}
