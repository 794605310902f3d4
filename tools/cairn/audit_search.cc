// `cairn audit search` and `cairn audit export`.
#include <pwd.h>

#include <cstdio>
#include <map>

#include "common/audit/json.h"
#include "common/audit/sink.h"
#include "common/base/text.h"
#include "tools/cairn/audit_query.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace {

class AuditReader {
 public:
  AuditReader(const AuditArguments& a, audit::Query query, bool exporting)
      : arguments_(a),
        query_(std::move(query)),
        exporting_(exporting),
        next_(a.from),
        left_(a.limit == 0 ? UINT64_MAX : a.limit) {}

  Task<Result<void>> run(Env& env, MdsConnection& mds, audit::Destination to) {
    audit::Sink sink(env, to);
    bool answered = false, damaged = false;
    while (left_ != 0) {
      auto reply = co_await nextPage(mds);
      if (!reply && reply.error().retryable() && arguments_.follow && answered) {
        co_await sleepFor(env.reactor, 1s);  // the server restarts
        continue;
      }
      CO_TRY(reply);
      auto page = reply->body<schema::MdsReply>().getAudit();
      if (!std::exchange(answered, true) && !page.getOn())
        printError(
            Error(Errc::kInvalid,
                  "the audit trail is off, so new changes are not recorded; set mds.audit = true"));
      for (auto text : page.getProblems()) printError(Error(Errc::kCorrupt, text));
      damaged = damaged || page.getProblems().size() != 0;
      if (to.text.empty())
        CO_TRY(print(auditBytes(page.getData())));
      else
        CO_TRY(co_await sink.send(std::string(auditBytes(page.getData()))));
      next_ = page.getNext();
      if (page.getEnd() && !arguments_.follow) break;
      if (page.getEnd()) co_await sleepFor(env.reactor, 250ms);
    }
    if (damaged)
      co_return fail(Errc::kCorrupt,
                     "records may be missing from the result; see: cairn audit verify");
    co_return Result<void>{};
  }

 private:
  Task<Result<InMessage>> nextPage(MdsConnection& mds) {
    while (true) {
      auto reply = co_await askAudit(mds, [this](auto request) { fill(request.initSearch()); });
      if (!reply || !arguments_.follow || mds.connections() == checkedConnection_) co_return reply;
      CO_TRY(co_await goBackToRestore(mds));
    }
  }

  // A restore reuses the numbers of lost records, beginning with the record of the restore.
  Task<Result<void>> goBackToRestore(MdsConnection& mds) {
    const uint64_t connection = mds.connections();
    auto newest = co_await findAuditRecord(mds, [](auto) {});
    CO_TRY(newest);
    if (checkedConnection_ != 0) {
      auto restore = co_await findAuditRecord(mds, [this](auto s) {
        s.initOps(1).set(0, std::string(audit::kRestoreOp));
        s.setSinceNs((checkedUs_ + 1) * 1000);
        s.setOldestFirst(true);
      });
      CO_TRY(restore);
      if (restore->number != 0) next_ = std::min(next_, restore->number);
    }
    checkedConnection_ = connection;
    checkedUs_ = newest->timeUs;
    co_return Result<void>{};
  }

  void fill(schema::AuditRequest::Search::Builder s) const {
    s.setPath({reinterpret_cast<const kj::byte*>(query_.path.data()), query_.path.size()});
    s.setUid(query_.uid);
    s.setHost(query_.host);
    auto ops = s.initOps(static_cast<uint32_t>(query_.ops.size()));
    for (uint32_t i = 0; i < ops.size(); ++i) ops.set(i, query_.ops[i]);
    s.setIno(query_.ino);
    if (query_.sinceUs != INT64_MIN) s.setSinceNs(query_.sinceUs * 1000);
    if (query_.untilUs != INT64_MAX) s.setUntilNs(query_.untilUs * 1000);
    s.setOldestFirst(exporting_);
    s.setFrom(next_);
    s.setLimit(static_cast<uint32_t>(std::min<uint64_t>(left_, UINT32_MAX)));
  }

  Result<void> print(std::string_view run) {
    auto records = audit::decodeRun(run);
    TRY(records);
    std::string out;
    for (const audit::Record& r : *records) {
      if (!exporting_ && r.op == audit::kSealOp && query_.ops.empty()) continue;
      out += exporting_        ? audit::ecsJson(r)
             : arguments_.json ? audit::flatJson(r, userName(r.uid))
                               : line(r);
      out += '\n';
      --left_;
    }
    if (std::fwrite(out.data(), 1, out.size(), stdout) != out.size() || std::fflush(stdout) != 0)
      return fail(errnoError(errno, "standard output"));
    return {};
  }

  const std::string& userName(uint32_t uid) {
    auto [name, isNew] = users_.try_emplace(uid);
    if (isNew && uid != audit::kUnknownId) {
      const passwd* entry = ::getpwuid(uid);
      name->second = entry != nullptr ? entry->pw_name : std::to_string(uid);
    }
    return name->second;
  }

  // Names are always quoted, so that a file name cannot pass for another field or line.
  std::string line(const audit::Record& r) {
    std::string text = timeText(r.timeUs * 1000);
    auto column = [&text](std::string value, size_t width) {
      if (value.empty()) value = "-";
      value.resize(std::max(value.size(), width), ' ');
      text += "  " + value;
    };
    const bool switched = r.loginUid != audit::kUnknownId && r.loginUid != r.uid;
    column(userName(r.uid) + (switched ? "(" + userName(r.loginUid) + ")" : ""), 8);
    const std::string mount = r.mount.empty() ? "" : ":" + quotedName(r.mount);
    column(printable(r.host.empty() ? r.address : r.host) + mount, 20);
    column(r.pid == 0 ? "" : printable(r.process) + "[" + std::to_string(r.pid) + "]", 14);
    column(printable(r.op), 8);
    if (!r.path.empty()) text += "  " + quotedName(r.path);
    if (!r.newPath.empty()) text += " -> " + quotedName(r.newPath);
    if (!r.detail.empty()) text += "  (" + quotedWords(audit::detailText(r)) + ")";
    if (!r.key.empty()) text += "  key " + printable(r.key);
    if (r.outcome != Errc::kOk) text.append("  FAILED: ").append(errcName(r.outcome));
    return text.erase(text.find_last_not_of(' ') + 1);
  }

  const AuditArguments& arguments_;
  const audit::Query query_;
  const bool exporting_;
  uint64_t next_, left_;
  // The connection of the last check for a restore, and the time of the newest record then.
  uint64_t checkedConnection_ = 0;
  int64_t checkedUs_ = 0;
  std::map<uint32_t, std::string> users_;
};

}  // namespace

int searchAudit(AuditArguments arguments, bool exporting) {
  auto query = auditQueryOf(arguments);
  auto to = audit::Destination::parse(arguments.to);
  if (!query || !to) {
    printError(query ? to.error() : query.error());
    return 2;
  }
  AuditReader reader(arguments, std::move(*query), exporting);
  return withAuditServer(arguments.target,
                         [&](Env& env, MdsConnection& mds) { return reader.run(env, mds, *to); });
}

}  // namespace cairn::tools
