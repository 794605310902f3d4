// The commands `cairn proof` and `cairn verify`. See cairn-proof(7).
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/proof/formats.h"

namespace cairn::tools::proof {

void addProofCommand(CLI::App& app, int& exitCode);
void addVerifyCommand(CLI::App& app, int& exitCode);

// These two read a file. Their error messages begin with the file's name.
Result<Manifest> loadManifest(const std::string& path);
Result<Proof> loadProof(const std::string& path);

// Converts a command's argument with listedPath(). Throws a usage error of CLI11 on failure.
std::string pathArgument(const std::string& text);

}  // namespace cairn::tools::proof
