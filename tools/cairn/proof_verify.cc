// `cairn verify`. It trusts only the root on its command line, and talks to no server.
#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/output.h"
#include "tools/cairn/proof.h"
#include "tools/cairn/proof/scan.h"

namespace cairn::tools::proof {

namespace {

// An empty string means that the option was not given.
struct VerifyOptions {
  Digest root{};
  std::string path, proof, manifest, name, absent;
  bool json = false;
};

// Returns the verified statement as a sentence.
Result<std::string> verifyProof(const VerifyOptions& o, nlohmann::json& report) {
  auto proof = loadProof(o.proof);
  TRY(proof);
  const std::string file = quotedName(o.proof), subject = quotedName(proof->path);
  if (!holds(*proof, o.root))
    return fail(Errc::kCorrupt,
                file + " does not lead to this root: it belongs to another tree, or was changed");
  const std::string& wanted = o.absent.empty() ? o.name : o.absent;
  if (!wanted.empty() && wanted != proof->path)
    return fail(Errc::kInvalid, file + " is about " + subject + ", not " + quotedName(wanted));
  if (proof->content.has_value() != o.absent.empty())
    return fail(Errc::kInvalid, file + " proves that " + subject +
                                    (proof->content ? " is in the tree" : " is not in the tree"));
  setName(report, "name", proof->path);
  if (!proof->content) return subject + " is not in the tree";
  auto digest = digestOfFile(o.path);
  TRY(digest);
  if (*digest != *proof->content)
    return fail(Errc::kCorrupt, quotedName(o.path) + " differs from " + subject + " in the tree");
  return quotedName(o.path) + " has the content of " + subject + " in the tree";
}

void reportChanges(const VerifyOptions& o, const Listing& expected, const Listing& found,
                   nlohmann::json& report) {
  std::map<std::string, std::pair<char, const char*>> changes;
  for (const auto& [path, entry] : expected)
    if (const auto other = found.find(path); other == found.end())
      changes[path] = {'-', "removed"};
    else if (other->second != entry)
      changes[path] = {'M', "modified"};
  for (const auto& [path, entry] : found)
    if (!expected.contains(path)) changes[path] = {'+', "added"};
  auto& list = report["changes"] = nlohmann::json::array();
  for (const auto& [path, change] : changes)
    if (o.json)
      setName(list.emplace_back(nlohmann::json{{"change", change.second}}), "path", path);
    else
      std::cout << change.first << ' ' << shownName(path) << '\n';
}

Result<std::string> verifyTree(const VerifyOptions& o, nlohmann::json& report) {
  Result<Manifest> manifest;
  if (!o.manifest.empty()) {
    manifest = loadManifest(o.manifest);
    TRY(manifest);
    if (manifest->root != o.root)
      return fail(Errc::kCorrupt,
                  quotedName(o.manifest) + " has another root; use the manifest of this tree");
  }
  auto read = scan(o.path);
  if (!read && read.error().code == Errc::kNotDirectory)
    read.error().message += "; a single file needs --proof";
  TRY(read);
  if (!o.manifest.empty()) reportChanges(o, manifest->listing, read->listing, report);
  if (o.manifest.empty() ? rootOf(read->listing) != o.root : read->listing != manifest->listing)
    return fail(Errc::kCorrupt,
                quotedName(o.path) + " does not match the root" +
                    (o.manifest.empty() ? "; --manifest lists the differences" : ""));
  return quotedName(o.path) + " matches the root";
}

Result<void> verify(const VerifyOptions& o) {
  nlohmann::json report;
  auto statement = o.proof.empty() ? verifyTree(o, report) : verifyProof(o, report);
  report["verified"] = statement.has_value();
  if (o.json)
    printJson(report);
  else if (statement)
    std::cout << "verified: " << *statement << '\n';
  TRY(statement);
  return {};
}

}  // namespace

void addVerifyCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<VerifyOptions>();
  auto* c =
      app.add_subcommand("verify", "Check a file or a directory against a Merkle root, offline");
  const auto setRoot = [o](const std::string& text) {
    const auto root = parseDigest(text);
    if (!root)
      throw CLI::ValidationError(
          "--root", "expected the 64 hexadecimal digits that cairn proof create prints");
    o->root = *root;
  };
  auto* path =
      c->add_option("PATH", o->path, "Directory; with --proof, a file or - for standard input");
  c->add_option_function<std::string>("--root", setRoot, "The root, from a source that you trust")
      ->type_name("HASH")
      ->required();
  auto* file =
      c->add_option("--proof", o->proof, "Output of cairn proof extract")->type_name("FILE");
  auto* name = c->add_option("--name", o->name, "The path that the file must have in the tree")
                   ->type_name("NAME")
                   ->transform(pathArgument)
                   ->needs(file);
  c->add_option("--absent", o->absent, "Check that the tree has no such path")
      ->type_name("NAME")
      ->transform(pathArgument)
      ->needs(file)
      ->excludes(path)
      ->excludes(name);
  c->add_option("--manifest", o->manifest, "List the entries that differ from this manifest")
      ->type_name("FILE")
      ->excludes(file);
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, file, &exitCode] {
    if (*file && o->proof.empty()) throw CLI::ValidationError("--proof", "the name is empty");
    if (o->path.empty() && o->absent.empty()) throw CLI::RequiredError("PATH");
    exitCode = exitCodeOf(verify(*o));
  });
}

}  // namespace cairn::tools::proof
