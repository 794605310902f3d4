#include "tools/gateway/s3/credentials.h"

#include <algorithm>

#include "common/logging/log.h"
#include "common/reactor/reactor.h"
#include "tools/gateway/http_input.h"
#include "tools/gateway/s3/text.h"
#include "tools/gateway/secret_file.h"

namespace cairn::s3 {

namespace {

constexpr size_t kMinSecretBytes = 16, kMaxAccountNameBytes = 60;

struct Section {
  size_t line = 0;
  std::string id = {};
  Account account = {};
  std::vector<std::string> given = {};  // the names of its settings
};

Result<void> setOption(Section& section, std::string_view line) {
  const size_t equals = line.find('=');
  if (equals == line.npos) return fail(Errc::kInvalid, "expected [NAME] or SETTING = VALUE");
  const std::string name = gateway::lowerCase(gateway::withoutBlanks(line.substr(0, equals)));
  const std::string value(gateway::withoutBlanks(line.substr(equals + 1)));
  if (std::ranges::count(section.given, name) != 0)
    return fail(Errc::kInvalid, name + " is given twice; start a new [NAME] for another key");
  section.given.push_back(name);
  if (name == "aws_access_key_id" || name == "aws_secret_access_key") {
    if (value.find_first_of(" \t\"'") != value.npos)
      return fail(Errc::kInvalid, "write " + name + " without quotes, spaces or a comment");
    (name == "aws_access_key_id" ? section.id : section.account.secret) = value;
  } else if (name == "buckets") {
    for (const std::string& one : split(value, ',')) {
      const std::string_view bucket = gateway::withoutBlanks(one);
      if (bucket.empty() || bucket.find_first_of("*/\"") != bucket.npos)
        return fail(Errc::kInvalid, "write buckets = NAME, NAME; leave the line out to allow all");
      section.account.buckets.emplace_back(bucket);
    }
  } else if (name == "read_only" || name == "bypass_governance") {
    bool& flag = name == "read_only" ? section.account.readOnly : section.account.bypassGovernance;
    flag = gateway::lowerCase(value) == "true";
    if (!flag && gateway::lowerCase(value) != "false")
      return fail(Errc::kInvalid, name + " must be true or false");
  } else if (name != "region" && name != "endpoint_url") {  // these two are for clients
    // Ignoring a misspelt restriction would give the key more rights.
    return fail(Errc::kInvalid,
                "unknown setting; use aws_access_key_id, aws_secret_access_key, buckets, "
                "read_only or bypass_governance");
  }
  return {};
}

Result<void> addSection(Accounts& accounts, Section& section) {
  if (section.account.name.empty() || section.account.name.size() > kMaxAccountNameBytes)
    return fail(Errc::kInvalid, "the name in brackets must have 1 to 60 bytes");
  if (section.id.empty() || section.id != percentEncoded(section.id))
    return fail(Errc::kInvalid, "this section needs an aws_access_key_id of letters and digits");
  if (section.account.secret.size() < kMinSecretBytes)
    return fail(Errc::kInvalid, "this section needs an aws_secret_access_key of 16 bytes or more");
  if (!accounts.emplace(section.id, std::move(section.account)).second)
    return fail(Errc::kInvalid, "an earlier section has the same aws_access_key_id");
  return {};
}

}  // namespace

bool Account::mayUse(std::string_view bucket) const {
  return buckets.empty() || std::ranges::count(buckets, bucket) != 0;
}

Result<Accounts> parseAccounts(std::string_view text) {
  const auto atLine = [](size_t line, const std::string& reason) {
    return fail(Errc::kInvalid, "line " + std::to_string(line) + ": " + reason);
  };
  if (text.contains('\0')) return fail(Errc::kInvalid, "the file is not UTF-8; save it as UTF-8");
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  std::vector<Section> sections;
  size_t number = 0;
  for (std::string& whole : split(text, text.contains('\n') ? '\n' : '\r')) {
    ++number;
    while (whole.ends_with('\r')) whole.pop_back();
    const std::string_view line = gateway::withoutBlanks(whole);
    if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
    if (line.starts_with('[') && line.ends_with(']'))
      sections.emplace_back(number).account.name = line.substr(1, line.size() - 2);
    else if (sections.empty())
      return atLine(number, "expected a section such as [default]");
    else if (auto set = setOption(sections.back(), line); !set)
      return atLine(number, set.error().message);
  }
  Accounts accounts;
  for (Section& section : sections)
    if (auto added = addSection(accounts, section); !added)
      return atLine(section.line, added.error().message);
  return accounts;
}

Result<Credentials> Credentials::load(Env& env, std::string path) {
  TRY(gateway::ensureSecretFile(path, "gateway.s3_keys",
                                "[default]\naws_access_key_id = CAIRN" + gateway::randomHex(16) +
                                    "\naws_secret_access_key = " + gateway::randomHex(48) + "\n"));
  Credentials credentials(env, std::move(path));
  TRY(credentials.read());
  return credentials;
}

Result<void> Credentials::read() {
  readAt_ = env_.reactor.now();
  auto text = gateway::readSecretFile(path_);
  TRY(text);
  auto parsed = parseAccounts(*text);
  if (!parsed) return fail(Errc::kInvalid, path_ + ": " + parsed.error().message);
  accounts_ = std::move(*parsed);
  return {};
}

const Accounts& Credentials::accounts() {
  if (env_.reactor.now() - readAt_ < 1s) return accounts_;
  auto reading = read();
  if (!reading && (lastReading_ || lastReading_.error().message != reading.error().message))
    env_.log.error("the previous S3 keys stay in use", {{"reason", reading.error().message}});
  lastReading_ = std::move(reading);
  return accounts_;
}

Result<void> Credentials::health() {
  accounts();
  return lastReading_;
}

}  // namespace cairn::s3
