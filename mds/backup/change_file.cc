#include "mds/backup/change_file.h"

#include <xxhash.h>
#include <zstd.h>

#include <algorithm>
#include <charconv>
#include <cinttypes>
#include <cstdio>

#include "common/base/assert.h"
#include "common/base/units.h"
#include "common/schema/mds.capnp.h"
#include "leveldb/env.h"
#include "mds/server/flat_message.h"
#include "mds/state/codec.h"

namespace cairn::mds {
namespace {

constexpr std::string_view kChangeMagic = "CairnCh1";
constexpr size_t kChangeHeaderBytes = 24;  // magic, sum, size
constexpr uint64_t kMaxChangeBlockBytes = kGiB;

// Users choose some bytes of a command, but do not know the file's name. So they cannot forge a
// block inside a block.
uint64_t changeSum(std::string_view body, std::string_view name) {
  return XXH3_64bits_withSeed(body.data(), body.size(), XXH3_64bits(name.data(), name.size()));
}

WallNs timeOfCommand(Bytes command) {
  return FlatReader(command).root<schema::Command>().getTimeNs();
}

// Returns the bodies of the intact blocks, also of those after damaged bytes.
std::vector<std::string_view> intactBlocks(std::string_view rest, std::string_view name) {
  std::vector<std::string_view> bodies;
  for (size_t at = rest.find(kChangeMagic); at != rest.npos; at = rest.find(kChangeMagic)) {
    rest.remove_prefix(at);
    if (rest.size() < kChangeHeaderBytes) break;
    Decoder in(rest.substr(kChangeMagic.size()));
    const uint64_t sum = in.fixed64();
    const std::string_view body = rest.substr(kChangeHeaderBytes, in.fixed64());
    const bool intact = sum == changeSum(body, name);
    if (intact) bodies.push_back(body);
    rest.remove_prefix(intact ? kChangeHeaderBytes + body.size() : 1);
  }
  return bodies;
}

// Empty if `frame` is invalid.
std::string unpackCommands(std::string_view frame) {
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > kMaxChangeBlockBytes) return {};  // includes the error values
  std::string commands(size, '\0');
  if (ZSTD_decompress(commands.data(), size, frame.data(), frame.size()) != size) return {};
  return commands;
}

}  // namespace

std::string changeFileName(Uuid cluster, LogIndex first, uint64_t random) {
  char name[64];
  std::snprintf(name, sizeof name, "%08" PRIx64 "-%016" PRIx64 "-%016" PRIx64 ".changes",
                cluster.hi >> 32, first.value, random);
  return name;
}

std::optional<LogIndex> endOfChangeFile(std::string_view name, Uuid cluster) {
  constexpr size_t kFirstAt = 9, kRandomAt = 26;
  if (name.size() < kRandomAt) return std::nullopt;
  uint64_t first = 0, random = 0;
  std::from_chars(name.begin() + kFirstAt, name.end(), first, 16);
  std::from_chars(name.begin() + kRandomAt, name.end(), random, 16);
  if (name != changeFileName(cluster, LogIndex(first), random)) return std::nullopt;
  return LogIndex(first + kCommandsPerChangeFile);
}

CommandMark markOfCommand(LogIndex index, Bytes command) {
  return {index, FlatReader(command).root<schema::Command>().getRandom()};
}

void ChangeBlock::add(Bytes command) {
  if (count++ == 0) time = timeOfCommand(command);
  commands += Encoder().varint(command.size()).take();
  commands += asText(command);
}

std::string ChangeBlock::encode(std::string_view name) const {
  std::string frame(ZSTD_compressBound(commands.size()), '\0');
  const size_t size =
      ZSTD_compress(frame.data(), frame.size(), commands.data(), commands.size(), 1);
  CAIRN_ASSERT(ZSTD_isError(size) == 0, "the buffer has room for any result");
  frame.resize(size);
  Encoder out;
  out.varint(before.index.value).fixed64(before.random).fixed64(static_cast<uint64_t>(time));
  const std::string body = out.varint(count).bytes(frame).take();
  return std::string(kChangeMagic) +
         Encoder().fixed64(changeSum(body, name)).fixed64(body.size()).take() + body;
}

ChangeChain::ChangeChain(const DumpInfo& dump, WallNs until, VisitCommand visit)
    : dump_(dump), until_(until), visit_(std::move(visit)), end_(dump.last), time_(dump.time) {}

// Also reads the files that end before the dump: after a restore, they can be the latest ones.
Result<void> ChangeChain::followFiles(leveldb::Env& files, const std::string& directory) {
  std::vector<std::string> names;
  if (const auto listed = files.GetChildren(directory, &names); !listed.ok())
    unreadable_.push_back(listed.ToString());
  std::ranges::sort(names);
  for (const std::string& name : names) {
    const auto end = endOfChangeFile(name, dump_.cluster);
    if (!end) continue;
    const bool needed = *end > end_.index;
    std::string bytes;
    const auto read = leveldb::ReadFileToString(&files, directory + "/" + name, &bytes);
    if (needed && !read.ok()) unreadable_.push_back(read.ToString());
    size_t intact = 0;
    for (const std::string_view body : intactBlocks(bytes, name)) {
      TRY(followBlock(body));
      intact += kChangeHeaderBytes + body.size();
    }
    if (needed && intact != bytes.size()) damaged_.push_back(name);
  }
  return {};
}

Result<void> ChangeChain::followBlock(std::string_view body) {
  Decoder header(body);
  CommandMark before{LogIndex(header.varint()), header.fixed64()};
  see(static_cast<WallNs>(header.fixed64()));
  const uint64_t count = header.varint();
  if (before.index > end_.index || before.index.value + count <= end_.index.value) return {};
  const std::string commands = unpackCommands(header.bytes());
  for (Decoder in(commands); !in.done();) {
    const Bytes command = asBytes(in.bytes());
    if (in.failed()) break;
    TRY(offer(before, command));
    before = markOfCommand(LogIndex(before.index.value + 1), command);
  }
  return {};
}

Result<void> ChangeChain::offer(CommandMark before, Bytes command) {
  const WallNs time = timeOfCommand(command);
  see(time);
  if (before != end_ || before.random == 0 || time > until_) return {};
  const LogIndex index(end_.index.value + 1);
  TRY(visit_(index, command));
  end_ = markOfCommand(index, command);
  time_ = std::max(dump_.time, time);
  return {};
}

void ChangeChain::see(WallNs time) {
  if (time <= until_) latestSeen_ = std::max(latestSeen_, time);
}

}  // namespace cairn::mds
