// Checks that a peer may send a request and that every field is readable. The check runs before the
// request is written to the log as a command, because the command cannot be taken out of the log
// again. Pure; any thread.
#pragma once

#include <string_view>

#include "common/base/result.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/mds.capnp.h"
#include "common/schema/rpc.capnp.h"
// clang-format on

namespace cairn::mds {

inline constexpr size_t kMaxReaddirEntries = 4096;
inline constexpr size_t kMaxReplyBytes = 512u << 10;  // approximate limit of a readdir reply
inline constexpr size_t kMaxPathBytes = 4096;
inline constexpr uint32_t kMaxChunksAsked = 1024;
inline constexpr size_t kChunksListed = 4096;     // chunks per page of a chunk list
inline constexpr uint32_t kMaxLeaked = 10'000;    // chunks per removeLeaked request
inline constexpr uint32_t kMaxOsdsAtOnce = 4096;  // per osdMaintenance request
inline constexpr uint32_t kMaxAccesses = 1024;
inline constexpr uint32_t kMaxAnsweredRanges = 1024;
inline constexpr uint32_t kMaxGroupChanges = 16384;
inline constexpr size_t kMaxCommandBytes = 1u << 20;
inline constexpr size_t kMaxLabelBytes = 1024;  // addresses, host names, mount points
inline constexpr size_t kMaxPoolNameBytes = 64;
// The MDS numbers its grants of leases with *serials*. After a reconnect, a client sends a
// *reclaim*, which lists what the client holds and the highest serial that it has seen. The reclaim
// is refused if that serial is kSerialsEnd or higher. Genuine serials are lower: the first serial
// is the MDS's start time in nanoseconds since 1970, and the MDS counts up from there.
inline constexpr uint64_t kSerialsEnd = uint64_t{1} << 63;

// Errors: kPermission if `role` may not send the request, or if only the MDS itself may issue it;
// kInvalid; kNameTooLong; kTooBig if the request exceeds a limit. Throws kj::Exception if the
// message is damaged.
Result<void> admit(schema::MdsRequest::Reader request, schema::Hello::Role role);

// "lookup", "make", …: for metrics and logs.
std::string_view operationName(schema::MdsRequest::Reader request);

}  // namespace cairn::mds
