// A local file of secrets that the administrator may edit while the gateway runs. `T` is its parsed
// content. One reactor thread.
#pragma once

#include "common/base/env.h"
#include "common/crypto/secret_file.h"
#include "common/logging/log.h"
#include "common/reactor/reactor.h"

namespace cairn::gateway {

template <class T>
class ReloadedFile {
 public:
  using Parser = Result<T> (*)(std::string_view);
  // `complaint` is logged when the file becomes invalid. `env` must outlive the object.
  ReloadedFile(Env& env, std::string path, Parser parse, const char* complaint)
      : env_(env), path_(std::move(path)), parse_(parse), complaint_(complaint) {}

  // Errors: kAccess if other users can read the file; kInvalid.
  Result<void> read() {
    readAt_ = env_.reactor.now();
    auto text = readSecretFile(path_);
    TRY(text);
    auto parsed = parse_(*text);
    if (!parsed) return fail(Errc::kInvalid, path_ + ": " + parsed.error().message);
    content_ = std::move(*parsed);
    return {};
  }

  // Reads the file again if it was last read more than a second ago. If the file has become
  // invalid, the previous content stays in use and health() fails.
  const T& content() {
    if (env_.reactor.now() - readAt_ >= 1s) (void)health();
    return content_;
  }

  // Always reads the file again, so that a tool can check the file that it has just written.
  Result<void> health() {
    auto reading = read();
    if (!reading && (lastReading_ || lastReading_.error().message != reading.error().message))
      env_.log.error(complaint_, {{"reason", reading.error().message}});
    return lastReading_ = std::move(reading);
  }

 private:
  Env& env_;
  std::string path_;
  Parser parse_;
  const char* complaint_;
  T content_;
  TimePoint readAt_;
  Result<void> lastReading_;
};

}  // namespace cairn::gateway
