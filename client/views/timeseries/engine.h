// The engine of time series views: shows a timeseries::Database as files.
#pragma once

#include "client/views/engine.h"

namespace cairn::client::views {

// `directory`: the view's; `state`: `.cairn` in it; `owner`: of the files that the engine makes.
std::unique_ptr<Engine> makeTimeSeries(Env& env, Filesystem& fs, InodeId directory, InodeId state,
                                       Maker owner);

}  // namespace cairn::client::views
