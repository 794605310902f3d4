@0xb3a1c0de00000031;
# `cairn top --by` (common/load/README.md): the bodies of Activity.load, MdsRequest.load and MdsReply.load.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::schema");

enum LoadBy { user @0; process @1; job @2; file @3; dir @4; }

struct LoadCounts {
  requests @0 :UInt64;
  metadata @1 :UInt64;      # a part of `requests`
  readBytes @2 :UInt64;
  writtenBytes @3 :UInt64;
  latencyNs @4 :UInt64;     # the sum over all requests
}

struct LoadTable {
  # LoadKey in common/load/table.h describes `id`, `uid` and `name`.
  struct Row { id @0 :UInt64; uid @1 :UInt32; name @2 :Data; counts @3 :LoadCounts; }
  rows @0 :List(Row);
  others @1 :LoadCounts;    # the sum of the rows that did not fit
}

struct LoadReport {
  # The requests that a mount has answered since its previous report.
  periodMs @0 :UInt32;
  tables @1 :List(LoadTable);  # in the order of LoadBy; each table counts every request
}

struct LoadRequest {
  # Each request starts or extends the watch.
  by @0 :LoadBy;
  from @1 :UInt64;          # LoadPage.next of the previous reply; 0: send no reports
  pathsOf @2 :List(UInt64); # at most 100 inodes
}

struct LoadPage {
  struct Report {
    session @0 :UInt64;
    host @1 :Text;
    mount @2 :Text;
    periodMs @3 :UInt32;
    attributed @4 :Bool;    # false: the client sent no LoadReport, and `table.others` has its totals
    table @5 :LoadTable;
  }
  watch @0 :Int64;          # identifies the watch; `next` is valid only within one watch
  reports @1 :List(Report);
  next @2 :UInt64;
  more @3 :Bool;            # further reports are ready
  beatMs @4 :UInt32;        # the time between two reports of a client
  clients @5 :UInt32;       # if `from` is 0: the number of sessions
  paths @6 :List(Data);     # for `pathsOf`; "#INODE" stands for a name that was not found
}
