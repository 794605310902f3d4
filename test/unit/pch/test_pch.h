// The precompiled header. It includes the headers that all tests need.
#pragma once

#include <doctest/doctest.h>

#include "common/pch/common_pch.h"
