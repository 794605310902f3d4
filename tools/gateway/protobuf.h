// Includes the protozero library, for parsing protobuf messages from peers. By default, protozero
// fails an assertion if a field has the wrong type. The macro below makes it throw an exception
// instead, as it does for any other malformed input.
#pragma once

#define protozero_assert(x) ((x) ? void() : throw ::protozero::exception())

#include <protozero/exception.hpp>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>
