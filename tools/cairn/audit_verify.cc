// `cairn audit verify`. The MDS only hands out bytes: this program checks them, and asks the OSDs
// for their seals itself.
#include <unistd.h>

#include <charconv>
#include <filesystem>
#include <iostream>
#include <set>

#include "common/audit/files.h"
#include "common/audit/verifier.h"
#include "common/base/text.h"
#include "common/kv/kv.h"
#include "common/kv/rekey.h"
#include "tools/cairn/audit_query.h"
#include "tools/cairn/osd_calls.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace {

class AuditCheck {
 public:
  explicit AuditCheck(const AuditArguments& a)
      : arguments_(a), verifier_(std::max<uint64_t>(a.from, 1)) {}

  Result<void> takeArguments() {
    if (!arguments_.restoredAt.empty()) {
      auto timeUs = auditTimeUs("--restored-at", arguments_.restoredAt);
      TRY(timeUs);
      verifier_.acceptRestore(*timeUs);
    }
    for (const std::string& name : arguments_.seals) {
      uint64_t number = 0;
      const std::string_view rest =
          std::from_chars(name.data(), name.data() + name.size(), number).ptr;
      if (number == 0 || !rest.starts_with(':') || rest.size() != 1 + 2 * sizeof(audit::Digest))
        return fail(Errc::kInvalid,
                    "--seal: '" + name +
                        "' is not a seal; give NUMBER:HASH as cairn audit verify prints it");
      verifier_.expect("you", number, name);
      oldestTyped_ = std::min(oldestTyped_, number);
    }
    return {};
  }

  // Queries the OSDs first: a seal that they receive later would be missing from the listed files.
  Task<Result<void>> ofCluster(Env& env, MdsConnection& mds) {
    CO_TRY(co_await askOsds(env, mds));
    auto reply = co_await askAudit(mds, [](auto request) { request.setSeal(); });
    if (!reply && !reply.error().retryable()) {
      problems_.push_back("the newest records cannot be sealed: " + reply.error().message);
      reply = co_await askAudit(mds, [](auto request) { request.setStatus(); });
    }
    CO_TRY(reply);
    auto status = reply->body<schema::MdsReply>().getAudit();
    if (status.getLast() == 0)
      co_return fail(Errc::kNotFound, "the cluster has no audit trail; set mds.audit = true");
    if (!status.getOn()) notes_.emplace_back("the trail is off: new changes are not recorded");
    expect("the metadata server", auditBytes(status.getSeal()));
    auto files = status.getFiles();
    const bool progress = ::isatty(STDERR_FILENO) != 0;
    for (uint32_t i = 0; i < files.size(); ++i) {
      if (i + 1 < files.size() && files[i + 1].getFirst() <= arguments_.from) continue;
      if (progress) std::cerr << "file " << i + 1 << " of " << files.size() << "\r";
      auto bytes = co_await fetch(mds, files[i].getFirst(), files[i].getBytes());
      if (!bytes && bytes.error().retryable()) co_return fail(bytes.error());
      add(files[i].getFirst(), bytes);
    }
    if (progress) std::cerr << "\033[K";
    co_return report();
  }

  Result<void> ofDirectory() {
    std::error_code ec;
    std::set<uint64_t> firsts;
    for (const auto& entry : std::filesystem::directory_iterator(arguments_.directory, ec))
      if (auto first = audit::firstInFile(entry.path().filename().string())) firsts.insert(*first);
    if (ec) return fail(errnoError(ec.value(), quotedName(arguments_.directory)));
    if (firsts.empty())
      return fail(Errc::kNotFound,
                  arguments_.directory +
                      " has no files *.trail; they are in the directory audit of mds.data");
    Result<std::optional<DiskKeys>> given;
    if (!arguments_.diskKey.empty()) given = DiskKeys::read(arguments_.diskKey);
    TRY(given);
    const DiskKeys* keys = *given ? &**given : nullptr;
    const auto host = makeLevelKvFactory(nullptr, keys);
    for (auto file = firsts.begin(); file != firsts.end(); ++file) {
      if (std::next(file) != firsts.end() && *std::next(file) <= arguments_.from) continue;
      const std::string path = arguments_.directory + "/" + audit::fileName(*file);
      TRY(checkFileKey(host->files(), path, keys));
      const uint64_t bytes =
          std::min(audit::sizeOfFile(host->secretFiles(), path).value_or(0), kMostBytes);
      add(*file, audit::readPart(host->secretFiles(), path, 0, bytes));
    }
    if (arguments_.seals.empty())
      notes_.emplace_back("without --seal, a copy that lacks its newest blocks looks whole");
    return report();
  }

 private:
  // Size limit for one file. The MDS writes smaller files, so a larger one is reported as damaged.
  static constexpr uint64_t kMostBytes = 64 * kMiB;

  void add(uint64_t first, const Result<std::string>& bytes) {
    if (bytes)
      verifier_.addFile(first, *bytes);
    else
      problems_.push_back(bytes.error().message);
  }

  void expect(const std::string& holder, std::string_view seals) {
    for (size_t at = 0; at < seals.size(); at += audit::Seal::kBytes)
      if (auto seal = audit::Seal::decode(seals.substr(at, audit::Seal::kBytes)))
        verifier_.expect(holder, seal->number, seal->name(), seal->timeUs);
  }

  Task<Result<void>> askOsds(Env& env, MdsConnection& mds) {
    auto reply = co_await mds.ask([](schema::MdsRequest::Builder b) { b.setMap(0); });
    CO_TRY(reply);
    const ClusterMap map = ClusterMap::read(reply->body<schema::MdsReply>().getMap().getMap());
    OsdCalls calls(env);
    for (const auto& [id, osd] : map.osds) {
      const std::string name = "osd." + std::to_string(id.value);
      OutMessage request;
      request.body<schema::OsdRequest>().setSeals();
      auto answer = co_await calls.ask(osd, std::move(request), osd.up ? 5s : 1s);
      if (!answer) {
        notes_.push_back("the seals of " + name + " were not compared: " + answer.error().message);
        continue;
      }
      const std::string_view seals = auditBytes(answer->body<schema::OsdReply>().getSeals());
      if (!seals.empty()) ++witnesses_;
      expect(name, seals);
    }
    co_await calls.close();
    co_return Result<void>{};
  }

  // The newest file grows meanwhile: only `size` bytes count.
  static Task<Result<std::string>> fetch(MdsConnection& mds, uint64_t first, uint64_t size) {
    std::string bytes;
    while (bytes.size() < std::min(size, kMostBytes)) {
      auto reply = co_await askAudit(mds, [&](auto request) {
        request.initRead().setName(audit::fileName(first));
        request.getRead().setOffset(bytes.size());
      });
      CO_TRY(reply);
      const std::string_view part =
          auditBytes(reply->body<schema::MdsReply>().getAudit().getData());
      if (part.empty()) break;
      bytes += part.substr(0, size - bytes.size());
    }
    co_return bytes;
  }

  Result<void> report() {
    const audit::Verdict v = verifier_.finish();
    problems_.insert(problems_.end(), v.problems.begin(), v.problems.end());
    if (oldestTyped_ < v.first)
      problems_.push_back("your seal of record " + std::to_string(oldestTyped_) +
                          " cannot be compared: the check begins at record " +
                          std::to_string(v.first));
    if (!v.expiredSeal.empty())
      notes_.push_back(
          v.expiredSeal +
          " is older than the first record: check that the trail begins when it should");
    if (v.unsealed != 0)
      notes_.push_back("the newest " + std::to_string(v.unsealed) + " records are not sealed yet");
    const std::string seal = v.newestSeal ? v.newestSeal->name() : "";
    if (arguments_.json) {
      printJson({{"whole", problems_.empty()},
                 {"first", v.first},
                 {"last", v.last},
                 {"records", v.records},
                 {"seals", v.seals},
                 {"unsealed", v.unsealed},
                 {"osds_compared", witnesses_},
                 {"seal", seal},
                 {"problems", problems_},
                 {"notes", notes_}});
    } else {
      if (v.records != 0)
        std::cout << "checked  " << audit::recordsText(v.first, v.last) << ", "
                  << timeText(v.oldestUs * 1000) << " to " << timeText(v.newestUs * 1000) << "\n";
      std::cout << "seals    " << v.seals << "; OSDs compared: " << witnesses_ << "\n";
      if (!seal.empty()) std::cout << "newest   " << seal << "\n";
      for (const std::string& text : notes_) std::cout << "note     " << printable(text) << "\n";
      for (const std::string& text : problems_) std::cout << "PROBLEM  " << printable(text) << "\n";
      if (problems_.empty()) std::cout << "The audit trail is whole.\n";
    }
    std::cout.flush();
    if (problems_.empty()) return {};
    return fail(Errc::kCorrupt,
                "the audit trail is not whole; put its files back from a copy, or check the rest "
                "with --from");
  }

  const AuditArguments& arguments_;
  audit::Verifier verifier_;
  std::vector<std::string> problems_, notes_;
  uint64_t oldestTyped_ = UINT64_MAX;
  size_t witnesses_ = 0;
};

}  // namespace

int verifyAudit(const AuditArguments& arguments) {
  AuditCheck check(arguments);
  if (auto typed = check.takeArguments(); !typed) {
    printError(typed.error());
    return 2;
  }
  if (arguments.directory.empty())
    return withAuditServer(arguments.target,
                           [&](Env& env, MdsConnection& mds) { return check.ofCluster(env, mds); });
  auto whole = check.ofDirectory();
  if (!whole) printError(whole.error());
  return whole ? 0 : 1;
}

}  // namespace cairn::tools
