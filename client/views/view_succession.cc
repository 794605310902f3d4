// Passes the loaded views to the mount's successor; see client/core/succession.h. The engines are
// not passed on. To them a reload is like the death of the mount between two system calls.
#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "client/views/mounted_views.h"
#include "common/base/text.h"

namespace cairn::client::views {

Result<void> MountedViews::settle() {
  // Such a file has state in its engine: a draft, an incomplete line, or an old version.
  if (!open_.empty())
    return fail(Errc::kBusy, "a program has the file " +
                                 quotedName(open_.begin()->second->place.path) + " of a view open");
  return below_->succession().settle();
}

// The places of retired views are left out.
void MountedViews::save(schema::Handover::Builder out, const Handles& handles) const {
  below_->succession().save(out, handles);
  std::unordered_map<const View*, std::vector<InodeId>> known;
  for (const auto& [ino, place] : places_) known[place.view.get()].push_back(ino);
  auto views = out.initViews(static_cast<uint32_t>(views_.size()));
  for (uint32_t i = 0; const auto& [directory, view] : views_) {
    auto saved = views[i++];
    saved.setDirectory(directory.value);
    saved.setKind(bytes(view->kind));
    saved.setState(view->state.value);
    // Without an engine: the successor may know the kind.
    saved.setOutdated(view->stateRemoved || view->provisional || !view->engine);
    saved.setTimeline(view->timeline);
    saved.setUid(view->owner.uid);
    saved.setGid(view->owner.gid);
    const std::vector<InodeId>& inodes = known[view.get()];
    auto places = saved.initPlaces(static_cast<uint32_t>(inodes.size()));
    for (uint32_t k = 0; InodeId ino : inodes) savePlace(ino, places[k++]);
  }
}

void MountedViews::savePlace(InodeId ino, schema::Handover::View::Place::Builder out) const {
  const Place& place = places_.at(ino);
  out.setIno(ino.value);
  out.setPath(bytes(place.path));
  out.setCreated(place.created);
  out.setDirectory(place.item.directory);
  out.setTakesInput(place.item.takesInput);
  out.setPermanent(place.item.permanent);
  out.setSize(place.item.size);
  out.setMtimeNs(place.item.mtimeNs);
  out.setVersion(place.item.version);
  if (!place.item.file) return;
  ServerAttr file;
  static_cast<Attr&>(file) = *place.item.file;
  file.blocks = file.blocks512 / (kBlockSize / 512);
  writeAttr(file, out.initFile());
}

Handles MountedViews::restore(schema::Handover::Reader in) {
  Handles handles = below_->succession().restore(in);
  for (auto saved : in.getViews()) {
    const InodeId directory{saved.getDirectory()};
    const auto view =
        std::make_shared<View>(env_.reactor, crashNotes(), directory, text(saved.getKind()));
    view->state = InodeId{saved.getState()};
    view->stateRemoved = saved.getOutdated();
    view->timeline = saved.getTimeline();
    view->owner = {.uid = saved.getUid(), .gid = saved.getGid()};
    if (view->state) startEngine(*view);
    views_[directory] = view;
    if (!view->engine) continue;
    for (auto p : saved.getPlaces()) {
      Item item{.directory = p.getDirectory(),
                .takesInput = p.getTakesInput(),
                .size = p.getSize(),
                .mtimeNs = p.getMtimeNs(),
                .version = p.getVersion(),
                .permanent = p.getPermanent()};
      if (p.hasFile()) item.file = readAttr(p.getFile());
      if (item.directory) view->cached.insert(InodeId{p.getIno()});
      places_[InodeId{p.getIno()}] = {view, text(p.getPath()), item, p.getCreated()};
      noteStored(InodeId{p.getIno()});
    }
  }
  return handles;
}

void MountedViews::noteStored(InodeId ino) {
  if (crashNotes() != nullptr && !isDerived(ino))
    storedNotes_.try_emplace(ino, crashNotes(),
                             CrashFact{.kind = CrashFact::Kind::kViewFile, .ino = ino});
}

// The kernel may name a view or its files without a new lookup. Such a request must not bypass the
// engine.
Handles MountedViews::recover(schema::Handover::Reader settings, std::span<const CrashFact> facts) {
  for (const CrashFact& fact : facts) {
    if (fact.kind == CrashFact::Kind::kViewFile) noteStored(fact.ino);
    if (fact.kind != CrashFact::Kind::kView) continue;
    views_[fact.ino] = std::make_shared<View>(env_.reactor, crashNotes(), fact.ino, "");
    views_[fact.ino]->stateRemoved = true;
  }
  return below_->succession().recover(settings, facts);
}

}  // namespace cairn::client::views
