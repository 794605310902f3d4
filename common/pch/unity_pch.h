// The precompiled header of unity builds: the headers that many units include.
// Other builds use common_pch.h, so they fail if a source needs one of these headers but does not
// include it.
#pragma once

#include "common/pch/common_pch.h"
// The headers below form a separate block, because common_pch.h must come first.
#include <atomic>
#include <charconv>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <nlohmann/json.hpp>
#include <numeric>
#include <ranges>
#include <set>
#include <unordered_set>
#include <variant>

#include "common/base/codec.h"
#include "common/base/env.h"
#include "common/base/interval_set.h"
#include "common/base/text.h"
#include "common/cluster/cluster_map.h"
#include "common/cluster/mds_clients.h"
#include "common/config/config.h"
#include "common/disk/disk.h"
#include "common/kv/kv.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "common/reactor/pulse.h"
#include "common/reactor/sync.h"
#include "common/schema/mds.capnp.h"
#include "common/wire/rpc.h"
