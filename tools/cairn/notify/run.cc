// The loop of `cairn notify`: asks the MDS for its alerts, and sends the messages that are due.
#include <algorithm>
#include <csignal>
#include <thread>

#include "tools/cairn/notify/receivers.h"

namespace cairn::tools::notify {
namespace {

// The cluster's state at the last poll.
class Poller {
 public:
  // `options` must outlive this object.
  Poller(const Options& options, const std::string& servers) : o_(options), cluster_(servers) {}

  // Each call connects anew, so it also finds a replaced key file. A failure becomes an alert.
  Result<void> poll() {
    Result<void> answered = fail(Errc::kIo, "cairn notify cannot ask the cluster; see its log");
    runWithMds(o_.target, [&](MdsConnection& mds) { return ask(mds, answered); });
    if (answered)
      failingSince_.reset();
    else
      noteFailure(answered.error());
    std::erase_if(alerts_, [this](const HistoryEvent& a) {
      return std::ranges::any_of(o_.ignored, [&](const std::string& name) {
        return name == a.kind || name == a.kind + ":" + a.subject;
      });
    });
    return answered;
  }

  [[nodiscard]] const std::vector<HistoryEvent>& alerts() const { return alerts_; }
  [[nodiscard]] bool complete() const { return complete_; }
  [[nodiscard]] Message message(News news) const {
    return {o_.name.empty() ? cluster_ : o_.name, health_, std::move(news), o_.test};
  }

 private:
  // The outcome goes to `answered`, because runWithMds() would print the error of each poll.
  Task<Result<void>> ask(MdsConnection& mds, Result<void>& answered) {
    answered = noteAnswer(co_await mds.ask([](auto request) { request.setAlerts(); }));
    co_return Result<void>{};
  }

  Result<void> noteAnswer(const Result<InMessage>& answer) {
    TRY(answer);
    const auto reply = answer->body<schema::MdsReply>();
    if (!reply.isAlerts()) return fail(unreadableAnswer());
    const auto list = reply.getAlerts();
    cluster_ = std::string(list.getCluster()).substr(0, 8);
    health_ = list.getHealth();
    complete_ = list.getMore() == 0;
    alerts_.clear();
    for (auto alert : list.getAlerts()) alerts_.push_back(HistoryEvent::read(alert));
    return {};
  }

  void noteFailure(const Error& error) {
    const Duration now = std::chrono::system_clock::now().time_since_epoch();
    const Duration since = std::min(failingSince_.value_or(now), now);
    failingSince_ = since;
    health_ = "unreachable";
    complete_ = false;
    alerts_ = {HistoryEvent{.kind = kUnreachable,
                            .text = error.message.empty() ? error.text() : error.message,
                            .timeNs = since.count(),
                            .lastedSec = static_cast<uint32_t>((now - since) / 1s)}};
  }

  const Options& o_;
  std::string cluster_, health_;
  std::vector<HistoryEvent> alerts_;
  bool complete_ = false;
  std::optional<Duration> failingSince_;  // Unix time
};

bool deliver(const Receiver& receiver, const Message& message) {
  const auto sent = receiver.send(message);
  if (!sent)
    printError(Error(sent.error().code,
                     receiver.name + " did not take the message: " + sent.error().message));
  return sent.has_value();
}

int sendTest(Poller& poller, const std::vector<Receiver>& receivers) {
  int code = exitCodeOf(poller.poll());
  for (const Receiver& receiver : receivers)
    if (!deliver(receiver, poller.message({.lasting = poller.alerts()}))) code = 1;
  return code;
}

[[noreturn]] void serve(const Options& o, Poller& poller, const std::vector<Receiver>& receivers) {
  std::vector<Tracker> trackers(receivers.size(), Tracker(o.delay, o.repeat));
  while (true) {
    (void)poller.poll();
    const TimePoint now = std::chrono::steady_clock::now();
    for (size_t i = 0; i < receivers.size(); ++i) {
      trackers[i].observe(now, poller.alerts(), poller.complete());
      const auto news = trackers[i].due();
      if (!news) continue;
      if (deliver(receivers[i], poller.message(*news)))
        trackers[i].delivered(*news);
      else
        trackers[i].failed(std::chrono::steady_clock::now());
    }
    std::this_thread::sleep_for(std::clamp<Duration>(o.delay / 12, 200ms, 5s));
  }
}

}  // namespace

int run(const Options& o) {
  const auto receivers = makeReceivers(o);
  if (!receivers) {
    printError(receivers.error());
    return 2;
  }
  const auto servers = o.target.endpoints();
  if (!servers) return exitCodeOf(fail(servers.error()));
  // A closed output must not silence the other receivers. Unlike SIG_IGN, a handler is not
  // inherited by commands.
  if (receivers->size() > 1) std::signal(SIGPIPE, [](int) {});
  Poller poller(o, endpointsText(*servers));
  if (o.test) return sendTest(poller, *receivers);
  serve(o, poller, *receivers);
}

}  // namespace cairn::tools::notify
