// Lets a writer find out whether another client has written the same file. One reactor thread.
#pragma once

#include <cstdint>

namespace cairn::client {

class Handle;

// Returns a number that grows when this client notices that another client has written the file. No
// server is asked, so call getattr() first. Requires: `handle` is not a file inside a view.
uint64_t foreignWrites(const Handle& handle);

}  // namespace cairn::client
