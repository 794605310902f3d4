#include "tools/cairn/transfer/view_states.h"

#include "client/views/state_directory.h"
#include "client/views/views.h"

namespace cairn::tools::transfer {

Task<Result<void>> ViewStates::close() {
  for (const auto& [view, state] : std::exchange(doomed_, {})) {
    client::AttrChange change;
    change.caller = client::ownCaller();
    change.mode = client::views::kClosedStateMode;
    CO_TRY(co_await site_.fs.setattr(state, change));
    closed_.insert(view);
  }
  co_return {};
}

Task<Result<client::Attr>> ViewStates::make(InodeId view, std::string mark) {
  const client::Caller& caller = client::ownCaller();
  const bool replaces = closed_.erase(view) != 0;
  std::string name = kViewStateName;
  if (replaces) name += "." + std::to_string(site_.env.random.next());
  auto made = co_await site_.fs.mkdir(view, name, client::views::kClosedStateMode, ownMaker());
  CO_TRY(made);
  if (replaces) CO_TRY(co_await site_.fs.rename(view, name, view, kViewStateName, 0, caller));
  if (!mark.empty())
    CO_TRY(
        co_await site_.fs.setxattr(view, std::string(client::kViewMark), mark, 0, false, caller));
  co_return made;
}

Task<Result<void>> ViewStates::dropOld(InodeId view) {
  if (closed_.erase(view) == 0) co_return {};
  co_return co_await site_.fs.rmdir(view, kViewStateName, client::ownCaller());
}

Task<Result<void>> ViewStates::dissolve(InodeId view) {
  if (!hasOld(view)) co_return {};
  const client::Caller& caller = client::ownCaller();
  CO_TRY(co_await site_.fs.removexattr(view, std::string(client::kViewMark), caller));
  (void)co_await site_.fs.removexattr(kRootInode, viewRecord(view), caller);  // see removeEntry()
  co_return co_await dropOld(view);
}

}  // namespace cairn::tools::transfer
