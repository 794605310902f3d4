#include "osd/bucket/s3_settings.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <ranges>

#include "common/base/text.h"

namespace cairn::osd {

namespace {

std::string_view stripped(std::string_view text, std::string_view margin = " \t\r") {
  const size_t first = text.find_first_not_of(margin);
  if (first == text.npos) return {};
  return text.substr(first, text.find_last_not_of(margin) - first + 1);
}

std::string regionOfHost(std::string_view host) {
  const std::string dotted = "." + std::string(host);
  for (const std::string_view before : {".s3.dualstack.", ".s3."}) {
    const size_t at = dotted.rfind(before);
    if (at == dotted.npos) continue;
    const std::string rest = dotted.substr(at + before.size());
    const std::string label = rest.substr(0, rest.find('.'));
    if (std::ranges::count(rest, '.') >= 2 && label.contains('-')) return label;
  }
  return "us-east-1";
}

void setCredential(S3Credentials& to, std::string name, std::string_view value) {
  for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  if (name == "aws_access_key_id") to.keyId = value;
  if (name == "aws_secret_access_key") to.secret = value;
  if (name == "aws_session_token") to.token = value;
  if (name == "region") to.region = value;
  if (name == "ca_bundle") to.caFile = value;
}

}  // namespace

Result<BucketUrl> parseBucketUrl(std::string url) {
  if (url.contains('@'))
    return fail(Errc::kInvalid,
                "the URL of a bucket must not contain '@'; put the key into the credentials file");
  while (url.ends_with('/')) url.pop_back();
  if (!url.starts_with("https://") && !url.starts_with("http://"))
    return fail(Errc::kInvalid, quotedName(url) +
                                    " is not the URL of a bucket; write https://HOST/BUCKET, for "
                                    "example https://s3.eu-central-1.amazonaws.com/my-bucket");
  const std::string rest = url.substr(url.find("//") + 2) + "/";
  const std::string host = rest.substr(0, rest.find('/')), path = rest.substr(host.size());
  // Services disagree on how to sign any other path.
  if (host.empty() || percentEncoded(host, ":[]") != host || percentEncoded(path, "/") != path ||
      path.contains("//") || path.contains("/./") || path.contains("/../"))
    return fail(Errc::kInvalid, quotedName(url) +
                                    ": each part of a bucket's URL must be a name of "
                                    "letters, digits and the characters -_.~");
  return BucketUrl{std::move(url), regionOfHost(host)};
}

Result<S3Credentials> parseS3Credentials(std::string_view text, const std::string& path) {
  if (text.contains('\0'))
    return fail(Errc::kInvalid, path + ": the file is binary or in UTF-16; save it as UTF-8");
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  std::map<std::string_view, S3Credentials> profiles;
  std::string_view profile = "default";
  size_t number = 0;
  for (const auto part : std::views::split(text, text.contains('\n') ? '\n' : '\r')) {
    ++number;
    const std::string_view line = stripped(std::string_view(part.begin(), part.end()));
    if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
    if (line.starts_with('[')) {
      profile = stripped(line, "[] ");
      continue;
    }
    const size_t equals = line.find('=');
    if (equals == line.npos)
      return fail(Errc::kInvalid, path + ":" + std::to_string(number) +
                                      ": expected NAME = VALUE, as in ~/.aws/credentials");
    setCredential(profiles[profile], std::string(stripped(line.substr(0, equals))),
                  stripped(line.substr(equals + 1), " \t\"'"));
  }
  if (profiles.size() > 1 && !profiles.contains("default"))
    return fail(Errc::kInvalid, path + " has several profiles; name the right one [default]");
  const S3Credentials& found =
      profiles.size() == 1 ? profiles.begin()->second : profiles["default"];
  if (found.keyId.empty() || found.secret.empty())
    return fail(Errc::kInvalid, path +
                                    " needs the lines `aws_access_key_id = ID` and "
                                    "`aws_secret_access_key = SECRET`");
  return found;
}

}  // namespace cairn::osd
