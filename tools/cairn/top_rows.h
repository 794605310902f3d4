// Merges the load reports of one interval into the rows of `cairn top --by`. Any thread.
#pragma once

#include <set>
#include <vector>

#include "common/base/units.h"
#include "common/load/table.h"

namespace cairn::tools {

struct TopRow {
  enum class Kind : uint8_t { kNamed, kUnknown, kUnattributed, kOthers };
  [[nodiscard]] double meanLatencyMs() const {
    return rates.requests == 0 ? 0 : rates.latencyNs / 1e6 / rates.requests;
  }
  Kind kind = Kind::kOthers;
  LoadKey key;  // kUnattributed: `name` is the client's mount point or title
  LoadCounts rates = {};
  std::set<std::string> hosts = {};
};

class TopRows {
 public:
  void add(schema::LoadPage::Report::Reader report);
  // The number of clients that have reported.
  [[nodiscard]] size_t clients() const { return clients_.size(); }
  // The first `most` rows in the order of --sort, followed by up to two rows that sum up the rest:
  // one for the kind kUnattributed, and one for all other kinds.
  // `beat`: the time between two reports of a client.
  [[nodiscard]] std::vector<TopRow> ranked(schema::LoadBy by, const std::string& sort, size_t most,
                                           Duration interval, Duration beat) const;

 private:
  struct Client {
    std::string host, mount;
    double seconds = 0;  // that its reports cover
    LoadTable attributed, unattributed;
  };
  std::map<uint64_t, Client> clients_;  // by session
};

}  // namespace cairn::tools
