#include "client/fuse/jobs.h"

#include <doctest/doctest.h>

TEST_CASE("jobs: a control group names its job") {
  using cairn::client::jobIn;
  const std::string id = "0123456789ab" + std::string(52, 'f');
  const std::pair<std::string, std::string> cases[] = {
      {"/system.slice/slurmstepd.scope/job_47/step_0/user/task_0", "slurm:47"},
      {"/kubepods/burstable/pod12-ab/" + id, "pod:12-ab"},
      {"/../kubepods.slice/kubepods-pod12_ab.slice/cri-containerd-" + id + ".scope", "pod:12-ab"},
      {"/system.slice/docker-" + id + ".scope/init.scope", "container:0123456789ab"},
      {"/docker/" + id, "container:0123456789ab"},
      {"/lxc.payload.web/system.slice/cron.service", "container:web"},
      {"/lxc/101/ns", "container:101"},
      {"/user.slice/user@1000.service/app.slice/backup.service/a", "unit:backup.service"},
      {"/system.slice/slurmd.service", "unit:slurmd.service"},
      {"/job_1/pod:x", "cgroup:/job_1/pod:x"}};
  for (const auto& [path, job] : cases) CHECK(jobIn("0::" + path + "\n") == job);
  CHECK(jobIn("4:memory:/slurm/uid_5/job_9/step_0\n0::/system.slice/slurmd.service\n") ==
        "slurm:9");
  CHECK(jobIn("").empty());
}
