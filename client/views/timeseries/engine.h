// The engine of time series views: shows a timeseries::Database as files.
#pragma once

#include "client/views/engine.h"

namespace cairn::client::views {

// `directory` is the view's directory, and `state` is its hidden subdirectory `.cairn`. New files
// belong to `owner`.
std::unique_ptr<Engine> makeTimeSeries(Env& env, Filesystem& fs, InodeId directory, InodeId state,
                                       Maker owner);

}  // namespace cairn::client::views
