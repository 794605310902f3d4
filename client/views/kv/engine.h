// A key-value view: each key is a file. See cairn-kv(7).
#pragma once

#include "client/views/engine.h"

namespace cairn::client::views::kv {

// `state`: the hidden directory of the view. `env` and `fs` outlive the engine.
std::unique_ptr<Engine> makeEngine(Env& env, Filesystem& fs, InodeId state, Maker owner);

}  // namespace cairn::client::views::kv
