// `cairn proof create` and `extract`.
#include "tools/cairn/proof.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/long_paths.h"
#include "tools/cairn/output.h"
#include "tools/cairn/proof/snapshot_plan.h"
#include "tools/cairn/snapshot_transfer.h"
#include "tools/cairn/view.h"
#include "tools/cairn/whole_file.h"

namespace cairn::tools::proof {

namespace {

struct CreateOptions {
  Target target;
  std::string source;
  std::optional<std::string> manifest, since;
  bool json = false;
};

struct ExtractOptions {
  std::string manifest, path;
  bool absent = false;
};

template <class T>
Result<T> load(const std::string& path, Result<T> (*read)(std::istream&)) {
  std::ifstream in(path, std::ios::binary);
  if (!in) return fail(errnoError(errno, quotedName(path)));
  auto parsed = read(in);
  if (!parsed) parsed.error().message.insert(0, quotedName(path) + ": ");
  return parsed;
}

bool namesSnapshot(const std::string& source) {
  std::error_code ignored;
  return source.find('@', source.rfind('/') + 1) != source.npos &&
         !std::filesystem::is_directory(source, ignored);
}

Result<Manifest> loadBase(const CreateOptions& o) {
  if (!o.since) return Manifest();
  if (!namesSnapshot(o.source))
    return fail(Errc::kInvalid,
                quotedName(o.source) + ": --since needs a snapshot; write DIR@NAME");
  auto base = loadManifest(*o.since);
  if (base && !base->origin)
    return fail(Errc::kInvalid,
                quotedName(*o.since) + " was not made from DIR@NAME; leave out --since");
  return base;
}

Result<void> checkNewManifest(const std::string& path, const std::string& directory) {
  std::error_code ignored;
  const std::string parent =
      resolvedLongPath(std::filesystem::absolute(path, ignored).parent_path());
  if ((parent + '/')
          .starts_with((std::filesystem::path(resolvedLongPath(directory)) / "").string()))
    return fail(Errc::kInvalid,
                quotedName(path) + " would change the directory that it describes; put it outside");
  return WholeFile(path).open(WholeFile::IfExists::kFail);
}

// Replaces the `changed` parts of `manifest` with those of `directory`, and stores the result.
Result<void> update(const CreateOptions& o, Manifest& manifest, const std::string& directory,
                    const Subtrees& changed) {
  if (o.manifest) TRY(checkNewManifest(*o.manifest, directory));  // before hours of reading
  // --since joins entries that were read on different mounts, so all must show a view in one form.
  auto read = scan(directory, changed, manifest.origin ? isRawView : DirectoryPicker());
  TRY(read);
  if (!read->picked.empty())
    return fail(Errc::kNotSupported,
                quotedName(*read->picked.begin()) +
                    " is a view, which this mount does not show; mount without " +
                    "-o noviews, or hash the stored files by naming " + quotedName(directory));
  std::erase_if(manifest.listing, [&](const auto& entry) { return changed.contains(entry.first); });
  manifest.listing.merge(read->listing);
  manifest.root = rootOf(manifest.listing);
  if (o.manifest) {
    WholeFile file(*o.manifest);
    TRY(file.open(WholeFile::IfExists::kFail));
    TRY(file.append(textOf(manifest)));
    TRY(file.finish());
  }
  if (o.json)
    printJson({{"root", audit::hexOf(manifest.root)},
               {"entries", manifest.listing.size()},
               {"files_read", read->files},
               {"bytes_read", read->bytes}});
  else
    std::cout << audit::hexOf(manifest.root) << '\n';
  return {};
}

int create(const CreateOptions& o) {
  auto manifest = loadBase(o);
  if (!manifest) return exitCodeOf(fail(manifest.error()));
  std::string directory = o.source;
  Subtrees changed{{kTop}};
  if (namesSnapshot(o.source)) {
    const std::optional<Origin> base = manifest->origin;
    const int code = transfer::runOnSnapshot(
        o.target, o.source, [&](transfer::Site& site, const transfer::Request& request) {
          directory = request.dir.path + "/.snap/" + request.name;
          return planSnapshot(site, request.dir, request.name, base, manifest->origin.emplace(),
                              changed);
        });
    if (code != 0) return code;
  }
  return exitCodeOf(update(o, *manifest, directory, changed));
}

Result<void> extract(const ExtractOptions& o) {
  auto manifest = loadManifest(o.manifest);
  TRY(manifest);
  const auto entry = manifest->listing.find(o.path);
  const bool exists = entry != manifest->listing.end();
  const std::string path = quotedName(o.path);
  for (size_t end = o.path.find('/'); end != o.path.npos; end = o.path.find('/', end + 1))
    if (const auto above = manifest->listing.find(o.path.substr(0, end));
        above != manifest->listing.end() && above->second.kind == Kind::kSymlink)
      return fail(Errc::kInvalid, path + " leads through a symbolic link; give the real path");
  if (exists && o.absent)
    return fail(Errc::kExists, path + " is in the manifest, so it cannot be proved absent");
  if (!exists && !o.absent)
    return fail(
        Errc::kNotFound,
        path + " is not in the manifest; give the path from the top of the tree, or add --absent");
  if (exists && entry->second.kind != Kind::kFile)
    return fail(Errc::kInvalid,
                path + " is not a regular file; name a file, or pass on the whole manifest");
  std::cout << textOf(prove(manifest->listing, o.path));
  return {};
}

}  // namespace

Result<Manifest> loadManifest(const std::string& path) {
  return load(path, readManifest);
}

Result<Proof> loadProof(const std::string& path) {
  return load(path, readProof);
}

std::string pathArgument(const std::string& text) {
  if (auto path = listedPath(text)) return *path;
  throw CLI::ValidationError(quotedName(text) +
                             ": give a relative path from the top of the tree, without \"..\"");
}

void addProofCommand(CLI::App& app, int& exitCode) {
  auto* group = app.add_subcommand("proof", "Prove what a directory or a snapshot contains");
  group->require_subcommand(1);

  auto c = std::make_shared<CreateOptions>();
  auto* command =
      group->add_subcommand("create", "Print the Merkle root of a tree, and write its manifest");
  addTargetOptions(*command, c->target);
  command->add_option("TREE", c->source, "Any directory, or a snapshot as DIR@NAME")->required();
  command->add_option("MANIFEST", c->manifest, "New file for the hashes of all entries");
  command
      ->add_option("--since", c->since, "Read only the changes since the snapshot of this manifest")
      ->type_name("OLDER");
  command->add_flag("--json", c->json, "Print JSON");
  command->callback([c, &exitCode] { exitCode = create(*c); });

  auto e = std::make_shared<ExtractOptions>();
  command = group->add_subcommand("extract", "Print the proof for one file of a manifest");
  command->add_option("MANIFEST", e->manifest, "File from cairn proof create")->required();
  command->add_option("NAME", e->path, "Path from the top of the tree")
      ->required()
      ->transform(pathArgument);
  command->add_flag("--absent", e->absent, "Prove that the tree has no such path");
  command->callback([e, &exitCode] { exitCode = exitCodeOf(extract(*e)); });
}

}  // namespace cairn::tools::proof
