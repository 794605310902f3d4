#include <doctest/doctest.h>

#include <utility>

#include "tools/cairn/watch/translate.h"

namespace cairn::tools::watch {
namespace {

struct Watched {
  Position p{"", "/top/in", {}, {}, {}};

  void record(const char* op, const char* path, const char* newPath = "", const char* detail = "") {
    audit::Record r;
    r.number = ++p.mark.number;
    r.ino = 7;
    r.op = op;
    r.path = path;
    r.newPath = newPath;
    r.detail = detail;
    translate(r, p);
  }
  void closeAll() {
    for (auto& [path, file] : p.pending) file.state = PendingFile::State::kClosed;
  }
  std::string events() {
    finishPending(p);
    std::string text;
    for (const Change& c : std::exchange(p.undelivered, {})) text += c.kind + " " + c.path + ";";
    return text;
  }
};

TEST_CASE_FIXTURE(Watched, "watch: a write after the look for closes defers the event") {
  record("create", "/top/in/f");
  closeAll();
  record("write", "/top/in/f");
  CHECK(events() == "created /f;");
  closeAll();
  CHECK(events() == "written /f;");
  CHECK(p.pending.empty());
}

TEST_CASE_FIXTURE(Watched, "watch: open files move with their directory, and no others") {
  for (const char* path : {"/top/in/d/f", "/top/in/d.x", "/top/in/dd"}) record("write", path);
  closeAll();
  record("rename", "/top/in/d", "/top/in/e");
  CHECK(events() == "moved /e;written /d.x;written /dd;written /e/f;");
}

TEST_CASE_FIXTURE(Watched, "watch: a file that has left is not reported as written") {
  for (const char* path : {"/top/in/a", "/top/in/b", "/top/in/c"}) record("write", path);
  closeAll();
  record("unlink", "/top/in/a");
  record("rename", "/top/in/b", "/top/inner");
  record("rename", "/top", "/other");
  CHECK(events() == "removed /a;moved-out /b;moved-out ;");
}

TEST_CASE_FIXTURE(Watched, "watch: an exchange gives both names new contents") {
  record("rename", "/top/in/a", "/top/in/b", "exchanged with #17");
  CHECK(events() == "moved-in /b;moved-in /a;");
  CHECK(p.pending.at("/a").cause.ino == 17);
  CHECK(p.pending.at("/b").cause.ino == 7);
}

TEST_CASE_FIXTURE(Watched, "watch: a rename between two names of one file is no change") {
  record("rename", "/top/in/a", "/top/in/b", "replaces #7");
  CHECK(events() == "");
}

TEST_CASE_FIXTURE(Watched, "watch: a new link waits for the writers of the old name") {
  record("write", "/top/in/a");
  p.pending.at("/a").sessions = {5};
  record("link", "/top/in/a", "/top/in/b");
  record("unlink", "/top/in/a");
  CHECK(p.pending.at("/b").sessions.contains(5));
}

TEST_CASE_FIXTURE(Watched, "watch: a file that WebDAV replaces is only written") {
  record("link", "#7", "/top/in/.cairn-dav-7");
  record("rename", "/top/in/.cairn-dav-7", "/top/in/f", "replaces #6");
  closeAll();
  CHECK(events() == "written /f;");
}

TEST_CASE_FIXTURE(Watched, "watch: a tree that WebHDFS deletes is removed under its own name") {
  record("rename", "/top/in/d", "/top/in/.hdfs-deleting-1f-d");
  record("unlink", "/top/in/.hdfs-deleting-1f-d/f");
  record("rmdir", "/top/in/.hdfs-deleting-1f-d");
  CHECK(events() == "removed /d;");
}

TEST_CASE_FIXTURE(Watched, "watch: the root hides internal names") {
  p.directory = "";
  for (const char* path : {"/.volumes/a", "/v/.cairn", "/b/.cairn-s3/c", "/#7", "#9/a", "/.cairns"})
    record("create", path);
  record("chmod", "/");
  CHECK(events() == "created /.cairns;attributes ;");
}

}  // namespace
}  // namespace cairn::tools::watch
