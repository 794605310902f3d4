// The precompiled header: includes common to all tests.
#pragma once

#include <doctest/doctest.h>

#include "common/pch/common_pch.h"
