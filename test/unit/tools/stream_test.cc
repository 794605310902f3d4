#include "tools/cairn/transfer/stream.h"

#include <doctest/doctest.h>

#include <vector>

namespace cairn::tools::transfer {
namespace {

const std::vector<Step> kSampleSteps = {
    {.kind = Step::kSnapshot, .name = "b", .data = "id"},
    {.kind = Step::kBase, .name = "a", .data = "older"},
    {.kind = Step::kMake, .node = 7, .parent = 3, .name = "\xff\n", .rdev = 9, .stat = {0100000}},
    {.kind = Step::kWrite, .node = 7, .data = "hello", .offset = 5 * kGiB},
    {.kind = Step::kPunch, .node = 7, .offset = 4096, .length = 8192},
    {.kind = Step::kXattr, .node = 7, .name = "user.a/b"},
    {.kind = Step::kFinish, .node = 7, .stat = {0104755, 1, 2, 3, -4}, .atimeNs = 5},
    {.kind = Step::kEnd}};

std::string streamOf(const std::vector<Step>& steps, bool withFlags = false) {
  StreamEncoder encoder(withFlags);
  std::string bytes;
  for (const Step& step : steps) bytes += encoder.add(step);
  return bytes;
}

Result<std::vector<Step>> stepsOf(std::string_view bytes) {
  StreamDecoder decoder;
  std::vector<Step> steps;
  for (const char byte : bytes) {
    decoder.feed({&byte, 1});
    auto step = decoder.next();
    TRY(step);
    if (*step) steps.push_back(**step);
  }
  TRY(decoder.finish());
  return steps;
}

TEST_CASE("a snapshot stream gives back its steps, and any cut or flipped bit fails") {
  const std::string whole = streamOf(kSampleSteps);
  CHECK(stepsOf(whole).value() == kSampleSteps);
  CHECK(!stepsOf(whole + whole));
  for (size_t bit = 0; bit < 8 * whole.size(); ++bit) {
    std::string damaged = whole;
    damaged[bit / 8] ^= static_cast<char>(1 << bit % 8);
    CHECK(!stepsOf(damaged));
    CHECK(!stepsOf(whole.substr(0, bit / 8)));
  }
}

TEST_CASE("a snapshot stream that lacks a whole step fails") {
  StreamEncoder encoder;
  const std::string start = encoder.add(kSampleSteps[0]);
  encoder.add(kSampleSteps[1]);
  CHECK(stepsOf(start + encoder.add({})).error().code == Errc::kCorrupt);
  CHECK(stepsOf(streamOf({Step()})).error().code == Errc::kBadMessage);
}

TEST_CASE("flags are declared only in version 2, and only before the steps") {
  std::vector<Step> steps = kSampleSteps;
  steps.insert(steps.begin() + 2, {{.kind = Step::kKeep},
                                   {.kind = Step::kLift, .node = 3, .flags = 2},
                                   {.kind = Step::kProtect, .node = 7, .flags = 3}});
  CHECK(stepsOf(streamOf(steps, true)).value() == steps);
  CHECK(stepsOf(streamOf(steps, false)).error().code == Errc::kBadMessage);
  std::swap(steps[4], steps[5]);
  CHECK(stepsOf(streamOf(steps, true)).error().code == Errc::kBadMessage);
  CHECK(!decodeStep(encodeStep({.kind = Step::kProtect, .flags = 4})));
}

TEST_CASE("a step cannot refer to anything outside of its tree or file") {
  for (const std::string& name :
       std::vector<std::string>{"", ".", "..", ".snap", "a/b", {"a\0b", 3}, std::string(256, 'a')})
    CHECK(!decodeStep(encodeStep({.kind = Step::kFind, .name = name})));
  CHECK(!decodeStep(encodeStep({.kind = Step::kShare})));
  CHECK(!decodeStep(encodeStep({.kind = Step::kPunch, .offset = 2, .length = UINT64_MAX})));
}

}  // namespace
}  // namespace cairn::tools::transfer
