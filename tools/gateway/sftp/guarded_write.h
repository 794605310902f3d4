// Protects the reactor from a client that announces a tiny maximum size for SSH packets.
#pragma once

#include <libssh/libssh.h>

#include <string_view>

namespace cairn::sftp {

// Calls `writer`, and returns its result. Returns SSH_ERROR if `writer` cuts `bytes` into packets
// of less than about 256 bytes; the caller must then end the connection. Any thread.
int guardedWrite(decltype(::ssh_channel_write) writer, ssh_channel channel, std::string_view bytes);

}  // namespace cairn::sftp
