// Opens and renames files of a *collection*, which is a directory of JSON documents. One reactor
// thread. The collection must outlive the files that are opened here.
#pragma once

#include "client/views/documents/collection.h"
#include "client/views/engine.h"

namespace cairn::client::views::documents {

inline constexpr const char* kAllName = ".all.jsonl";
inline constexpr const char* kBatchName = ".batch";

// Opens a document or a rules file (schema or settings).
Task<Result<OpenedItem>> openDocument(Collection& collection, OpenRequest request);
// Opens `.merge/NAME`. The JSON written to this file is applied to the document NAME as a merge
// patch (RFC 7396). A missing document is created.
std::shared_ptr<OpenItem> openMerge(Collection& collection, const OpenRequest& request,
                                    const Credentials& user);
std::shared_ptr<OpenItem> openAllLines(Collection& collection, const OpenRequest& request,
                                       const Credentials& user);

// Requires: the source or the target (or both) is a document or a rules file.
Task<Result<void>> renameDocument(Collection& collection, RenameRequest request);
// Commits all files of the directory `request.from` to the collection as one batch. Then removes
// that directory with its files.
Task<Result<void>> commitBatch(Collection& collection, RenameRequest request);

}  // namespace cairn::client::views::documents
