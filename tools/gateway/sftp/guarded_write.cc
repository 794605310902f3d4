// If the client's packet size leaves no room for data, libssh queues empty packets for ever. It
// does not reveal that size, and a closed socket does not end its loop. The loop calls only one
// callback, the log. So that callback counts the packets, and jumps out of the loop.
#include "tools/gateway/sftp/guarded_write.h"

#include <libssh/callbacks.h>

#include <csetjmp>

namespace cairn::sftp {

namespace {

constexpr size_t kLeastPacketBytes = 256;

struct PacketBudget {
  size_t left = 0;
  std::jmp_buf exhausted = {};
};

// libssh logs this line between two packets. There, its stack frames own no memory and no lock.
void countPacket(int, const char*, const char* line, void* state) {
  auto* budget = static_cast<PacketBudget*>(state);
  if (budget != nullptr &&
      std::string_view(line).starts_with("channel_write_common: ssh_channel_write wrote") &&
      budget->left-- == 0)
    std::longjmp(budget->exhausted, 1);
}

}  // namespace

int guardedWrite(decltype(::ssh_channel_write) writer, ssh_channel channel,
                 std::string_view bytes) {
  PacketBudget budget{.left = bytes.size() / kLeastPacketBytes + 1};
  // These settings apply only to this thread.
  ::ssh_set_log_callback(countPacket);
  ::ssh_set_log_userdata(&budget);
  ::ssh_set_log_level(SSH_LOG_PACKET);
  volatile int sent = SSH_ERROR;
  if (setjmp(budget.exhausted) == 0)
    sent = writer(channel, bytes.data(), static_cast<uint32_t>(bytes.size()));
  ::ssh_set_log_level(SSH_LOG_NOLOG);
  ::ssh_set_log_userdata(nullptr);
  return sent;
}

}  // namespace cairn::sftp
