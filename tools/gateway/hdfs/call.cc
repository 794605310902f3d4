#include "tools/gateway/hdfs/call.h"

#include <unistd.h>

namespace cairn::hdfs {

std::string jsonText(const Json& value) {
  return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

Reply jsonReply(std::string text) {
  return {200, {{"Content-Type", "application/json"}}, std::move(text)};
}

Reply jsonReply(const char* key, Json value) {
  return jsonReply(jsonText({{key, std::move(value)}}));
}

Task<Outcome<Resource>> Call::existing() {
  auto found = co_await tree.find(request.path);
  // Some clients recognize the failure by these words.
  if (found && !found->attr) co_return kFileNotFound("File does not exist: " + request.path);
  co_return found;
}

Task<Outcome<Resource>> Call::existingFile() {
  auto found = co_await existing();
  if (found && found->isDirectory())
    co_return kFileNotFound(shown(request.path) + " is a directory, not a file");
  co_return found;
}

Task<Outcome<Resource>> Call::owned() {
  auto found = co_await existing();
  CO_TRY(found);
  CO_TRY(checkChangeable(*found));
  if (!tree.owns(*found->attr))
    co_return kAccessDenied(tree.user.name + " does not own " + shown(request.path));
  co_return found;
}

Reply Call::redirect(gateway::HttpFields moreParameters) const {
  Request next{request.path, std::move(moreParameters)};
  next.parameters.push_back({"data", "true"});
  for (gateway::HttpField& pass : signIn.forSecondStep(sender, request))
    next.parameters.push_back(std::move(pass));
  for (const gateway::HttpField& given : request.parameters) next.parameters.push_back(given);
  const std::string url =
      (tls ? "https://" : "http://") + std::string(http.head().field("host")) + next.url();
  if (request.flag("noredirect")) return jsonReply("Location", url);
  return Reply{307, {{"Location", url}}};
}

NewMode NewMode::of(const Request& request, uint32_t defaultMode) {
  const auto masked = request.mode("permission");
  if (!masked) return {defaultMode, defaultMode & ~022u};
  return {*masked | request.mode("unmaskedpermission").value_or(0), *masked};
}

NewMode NewMode::forParents() const {
  const auto searchable = [](uint32_t mode) { return 0700 | (mode & 077) | (mode & 044) >> 2; };
  return {searchable(unmasked), searchable(masked)};
}

client::Maker NewMode::maker(const Tree& tree) const {
  client::Maker maker = tree.maker();
  maker.umask = ~masked & 0777;
  return maker;
}

// Goes down from the nearest existing directory. Many tasks of a job make the same one at once.
Task<Outcome<Resource>> ensureDirectory(Tree& tree, std::string path, NewMode mode) {
  auto at = co_await tree.find(path);
  while (at && !at->attr) at = co_await tree.find(share::parentOf(at->path));
  while (at && at->isDirectory() && at->path != path) {
    at = at->child(share::nameOf(path.substr(0, path.find('/', at->path.size() + 1))));
    CO_TRY(co_await tree.may(X_OK, *at->parent, share::parentOf(at->path)));
    CO_TRY(co_await tree.mayWrite(*at));
    const NewMode own = at->path == path ? mode : mode.forParents();
    auto made = co_await tree.fs.mkdir(at->parent->ino, at->name(), own.unmasked, own.maker(tree));
    if (!made && made.error().code != Errc::kExists) co_return fail(made.error());
    if (made)
      at->attr = *made;
    else
      at = co_await tree.find(at->path);
  }
  CO_TRY(at);
  CO_TRY(at->exists());
  if (!at->isDirectory()) co_return kParentIsFile(shown(at->path) + " is not a directory");
  co_return at;
}

Task<Outcome<void>> checkParent(Tree& tree, const Resource& resource) {
  if (resource.parent) co_return Outcome<void>{};
  auto parent = co_await tree.find(share::parentOf(resource.path));
  CO_TRY(parent);
  const Exception exception =
      parent->attr && !parent->isDirectory() ? kParentIsFile : kFileNotFound;
  co_return exception("there is no directory " + shown(parent->path));
}

}  // namespace cairn::hdfs
