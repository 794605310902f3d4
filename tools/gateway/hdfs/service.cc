#include "tools/gateway/hdfs/service.h"

#include "common/base/text.h"
#include "common/metrics/metrics.h"
#include "tools/gateway/hdfs/call.h"
#include "tools/gateway/share/negotiate.h"

namespace cairn::hdfs {

namespace {

struct Operation {
  std::string_view name, method;
  Answer (*run)(Call&);
};

constexpr Operation kOperations[] = {{"append", "POST", appendToFile},
                                     {"canceldelegationtoken", "PUT", cancelToken},
                                     {"checkaccess", "GET", checkAccess},
                                     {"create", "PUT", createFile},
                                     {"createsnapshot", "PUT", createSnapshot},
                                     {"delete", "DELETE", deletePath},
                                     {"deletesnapshot", "DELETE", deleteSnapshot},
                                     {"get_block_locations", "GET", locatedBlocks},
                                     {"getcontentsummary", "GET", contentSummary},
                                     {"getdelegationtoken", "GET", getToken},
                                     {"getfileblocklocations", "GET", blockLocations},
                                     {"getfilechecksum", "GET", fileChecksum},
                                     {"getfilelinkstatus", "GET", fileStatus},
                                     {"getfilestatus", "GET", fileStatus},
                                     {"gethomedirectory", "GET", homeDirectory},
                                     {"getserverdefaults", "GET", serverDefaults},
                                     {"getstatus", "GET", spaceStatus},
                                     {"gettrashroot", "GET", trashRoot},
                                     {"gettrashroots", "GET", trashRoots},
                                     {"getxattrs", "GET", getXattrs},
                                     {"liststatus", "GET", listStatus},
                                     {"liststatus_batch", "GET", listBatch},
                                     {"listxattrs", "GET", listXattrs},
                                     {"mkdirs", "PUT", makeDirectories},
                                     {"open", "GET", openFile},
                                     {"removexattr", "PUT", removeXattr},
                                     {"rename", "PUT", renamePath},
                                     {"renewdelegationtoken", "PUT", renewToken},
                                     {"setowner", "PUT", setOwner},
                                     {"setpermission", "PUT", setPermission},
                                     {"setreplication", "PUT", setReplication},
                                     {"settimes", "PUT", setTimes},
                                     {"setxattr", "PUT", setXattr},
                                     {"truncate", "POST", truncateFile}};

std::string shortName(const Exception& exception) {
  const std::string name = exception.javaClass;
  return name.substr(name.find_last_of(".$") + 1);
}

Reply exceptionReply(const Fault& fault) {
  const Exception exception = exceptionOf(fault);
  Reply reply = jsonReply("RemoteException", {{"exception", shortName(exception)},
                                              {"javaClassName", exception.javaClass},
                                              {"message", fault.message}});
  reply.status = exception.status;
  if (reply.status == 401) reply.fields.push_back({"WWW-Authenticate", R"(Basic realm="Cairn")"});
  return reply;
}

}  // namespace

Service::Service(Env& env, client::Filesystem& fs, const Options& options, share::Users users)
    : env_(env),
      fs_(fs),
      root_{options.root, "gateway.hdfs_root"},
      tls_(options.tls),
      tokenLifetime_(options.tokenLifetime),
      users_(std::move(users)),
      signIn_(env, fs, users_, options.tls, options.trustNames),
      owners_(env.reactor, users_),
      listings_(env.reactor),
      closes_(env.reactor),
      refused_(env.metrics.counter("hdfs_sign_ins_refused",
                                   "WebHDFS requests without a valid name and password")) {}

Task<void> Service::close() {
  co_await closes_.join();
}

Answer Service::answer(gateway::HttpConnection& http) {
  const gateway::HttpHead& head = http.head();
  auto request = Request::parse(head.path, head.query);
  CO_TRY(request);
  auto sender = co_await signIn_.senderOf(http, *request);
  http.record().login = users_.knownName(head.field("authorization"));
  // With Kerberos, a client first asks without a ticket.
  const bool kerberos = users_.kerberos() != nullptr;
  if (!sender && !(kerberos && sender.error().status == 401 && head.field("authorization").empty()))
    ++refused_;
  CO_TRY(sender);
  http.authenticated();
  http.record().account = sender->user.name;
  sender = co_await signIn_.actAs(*sender, request->text("doas"));
  CO_TRY(sender);
  const share::User& user = sender->user;
  http.record().account = user.name;
  // Hadoop's AuthenticatedURL signs in with this method, at the URL of its coming request.
  if (kerberos && head.method == "OPTIONS") co_return Reply{};

  const std::string name = gateway::lowerCase(request->text("op"));
  const Operation* operation = std::ranges::find(kOperations, name, &Operation::name);
  if (operation == std::end(kOperations))
    co_return kUnsupported("Cairn does not support op=" + request->text("op") +
                           "; see cairn-hadoop(7)");
  http.record().operation = name;
  if (operation->method != head.method)
    co_return kIllegalArgument(name + " needs the method " + std::string(operation->method));
  const bool changes = head.method != "GET" && !name.ends_with("delegationtoken");
  if (changes && user.readOnly)
    co_return kAccessDenied(user.name + " may only read; the file gateway.hdfs_users decides that");

  OpTimer timer(env_.metrics.op("hdfs_" + name), env_.reactor.clock());
  Call call{{env_, http, Tree(fs_, closes_, root_, user, changes)},
            owners_,
            listings_,
            signIn_,
            *sender,
            std::move(*request),
            tls_,
            tokenLifetime_};
  auto reply = co_await operation->run(call);
  if (reply || reply.error().status < 500 || reply.error().code == Errc::kNoAttribute)
    timer.ok();
  else  // the query can hold a token, and is never logged
    env_.log.warning("a WebHDFS request failed",
                     {{"op", name}, {"path", head.path}, {"reason", reply.error().message}});
  // Clients repeat a request after RetriableException, and some after any status of 500 or more.
  if (!reply && call.appending && reply.error().status >= 500)
    co_return kRefused(
        "the append has failed, and the gateway's log has the cause; a part of the data may be "
        "stored, so check the file before you append again");
  co_return reply;
}

Task<void> Service::serve(gateway::HttpConnection& http) {
  share::setCommonFields(env_, http);
  auto reply = co_await answer(http);
  if (!reply) http.record().error = shortName(exceptionOf(reply.error()));
  if (!reply && !http.replying()) reply = exceptionReply(reply.error());
  if (reply && reply->status == 401) share::offerNegotiate(users_, http.head(), reply->fields);
  // A fault in the middle of a reply ends the connection, so the client sees a short body.
  if (reply) co_await share::finishReply(http, std::move(*reply));
}

}  // namespace cairn::hdfs
