// Extended attributes. Their values and the list of their names are cached under the inode's lease.
#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "client/core/mds_ops.h"
#include "client/core/totals.h"

namespace cairn::client {

using Request = schema::MdsRequest::Builder;

// `key` is the attribute's name, or empty for the list.
Task<Result<std::string>> MdsOps::queryXattr(InodeId ino, std::string key, Session::Fill fill) {
  if (const NameCache::Xattr* known = names_.xattr(ino, key)) {
    if (!*known) co_return fail(Errc::kNoAttribute);
    co_return **known;
  }
  const uint64_t since = leases_.since(ino);
  const auto reply = co_await session_.query(std::move(fill));
  const Result<std::string> value = reply ? decode(*reply, readDataReply) : fail(reply.error());
  // The reply grants no lease, so the lease must be older than the request.
  if (since == leases_.since(ino) && (value || value.error().code == Errc::kNoAttribute))
    names_.learnXattr(ino, key, value ? NameCache::Xattr(*value) : std::nullopt);
  co_return value;
}

// The MDS counts only while it is asked, so a count ends with its caller.
Task<Result<std::string>> MdsOps::totals(InodeId dir) {
  for (uint64_t resume = 0; !co_await unwanted();) {
    const auto reply = co_await session_.query([&](Request r) {
      r.initTotals().setDir(dir.value);
      r.getTotals().setResume(resume);
    });
    CO_TRY(reply);
    const auto json = decode(*reply, [&](const InMessage& m) -> Result<std::string> {
      const auto body = m.body<schema::MdsReply>();
      if (!body.isTotals()) return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
      const auto sums = body.getTotals();
      resume = sums.getResume();
      return R"({"files":)" + std::to_string(sums.getFiles()) + R"(,"directories":)" +
             std::to_string(sums.getDirectories()) + R"(,"apparent_bytes":)" +
             std::to_string(sums.getApparentBytes()) + R"(,"stored_bytes":)" +
             std::to_string(sums.getStoredBytes()) + R"(,"changed_ns":)" +
             std::to_string(sums.getChangedNs()) + "}";
    });
    if (!json || resume == 0) co_return json;
  }
  co_return fail(Errc::kCanceled, "the calling process was killed");
}

Task<Result<std::string>> MdsOps::getxattr(InodeId ino, std::string name) {
  if (name == kTotalsXattr) co_return co_await totals(ino);
  if (name.empty()) co_return fail(Errc::kInvalid, "the name of an extended attribute is empty");
  auto value = co_await queryXattr(ino, name, [&](Request r) {
    auto q = r.initGetxattr();
    q.setIno(ino.value);
    q.setName(bytes(name));
  });
  CO_TRY(value);
  co_return users().xattr(name, std::move(*value));
}

Task<Result<std::vector<std::string>>> MdsOps::listxattr(InodeId ino) {
  auto data = co_await queryXattr(ino, {}, [ino](Request r) { r.setListxattr(ino.value); });
  CO_TRY(data);
  std::vector<std::string> names;
  for (size_t at = 0; at < data->size();) {
    size_t zero = data->find('\0', at);
    if (zero == std::string::npos)
      co_return fail(Errc::kBadMessage, "an extended attribute's name is truncated");
    names.push_back(data->substr(at, zero - at));
    at = zero + 1;
  }
  co_return names;
}

Task<Result<void>> MdsOps::setxattr(InodeId ino, std::string name, std::string value,
                                    uint32_t flags, bool dropSgid, Caller caller) {
  value = users().xattr(name, std::move(value));
  NameCache::Change changing(names_, ino);
  CO_TRY(co_await session_.mutate(
      [&](Request r) {
        writeCaller(caller, r.initCaller());
        auto m = r.initMutate().initSetxattr();
        m.setIno(ino.value);
        m.setName(bytes(name));
        m.setValue(bytes(value));
        m.setFlags(flags);
        m.setDropSgid(dropSgid);
      },
      Repeat::kNever));
  co_return Result<void>{};
}

Task<Result<void>> MdsOps::removexattr(InodeId ino, std::string name, Caller caller) {
  NameCache::Change changing(names_, ino);
  CO_TRY(co_await session_.mutate(
      [&](Request r) {
        writeCaller(caller, r.initCaller());
        auto m = r.initMutate().initRemovexattr();
        m.setIno(ino.value);
        m.setName(bytes(name));
      },
      Repeat::kNever));
  co_return Result<void>{};
}

}  // namespace cairn::client
