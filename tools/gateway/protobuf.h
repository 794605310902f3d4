// Parsing of protobuf messages from peers. A field of the wrong type throws an exception, like any
// other malformed input, instead of failing an assertion.
#pragma once

#define protozero_assert(x) ((x) ? void() : throw ::protozero::exception())

#include <protozero/exception.hpp>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>
