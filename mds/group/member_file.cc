#include "mds/group/member_file.h"

#include "common/audit/files.h"
#include "common/crc/crc32c.h"
#include "mds/state/codec.h"

namespace cairn::mds {

MemberFile MemberFile::ofFounder(Random& random, Uuid cluster, std::string address,
                                 LogIndex applied) {
  MemberFile file{random.next(), {}, 1, LogPosition{applied.value, 0}};
  GroupRecord& record = file.record;
  record.cluster = cluster;
  record.group = random.next();
  record.leader = record.nextId++;
  record.members.push_back({record.leader, file.token, std::move(address), true});
  return file;
}

Result<MemberFile> MemberFile::load(leveldb::Env& files, const std::string& directory) {
  const std::string path = directory + "/member";
  auto bytes = audit::readPart(files, path, 0, 64 * kKiB);
  TRY(bytes);
  Decoder summed(*bytes);
  const uint64_t sum = summed.fixed64();
  const std::string_view body = summed.rest();
  Decoder in(body);
  MemberFile file;
  file.token = in.fixed64();
  file.generation = in.varint();
  if (in.u8() != 0) file.newLog = LogPosition{in.varint(), in.varint()};
  auto record = GroupRecord::decode(in.bytes());
  if (!in.done() || sum != crc32c(asBytes(body)))
    return fail(Errc::kCorrupt, path + ": is damaged");
  TRY(record);
  file.record = std::move(*record);
  return file;
}

Result<void> MemberFile::save(leveldb::Env& files, const std::string& directory) const {
  Encoder out;
  out.fixed64(token).varint(generation).u8(newLog ? 1 : 0);
  if (newLog) out.varint(newLog->index).varint(newLog->epoch);
  const std::string body = out.bytes(record.encode()).take();
  return audit::replaceFile(files, directory + "/member",
                            Encoder().fixed64(crc32c(asBytes(body))).take() + body);
}

}  // namespace cairn::mds
