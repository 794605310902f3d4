// A collection of JSON documents as a view. See cairn-documents(7).
#pragma once

#include "client/core/credentials.h"
#include "client/views/engine.h"

namespace cairn::client::views::documents {

// `directory` is the view's directory, and `state` is its hidden subdirectory `.cairn`. `env` and
// `fs` outlive the engine.
std::unique_ptr<Engine> makeEngine(Env& env, Filesystem& fs, InodeId directory, InodeId state,
                                   Maker owner, GroupsOf groupsOf);

}  // namespace cairn::client::views::documents
