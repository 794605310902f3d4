#include "mds/server/inspect.h"

#include "mds/server/data_directory.h"
#include "mds/state/record_text.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

Result<size_t> inspectMetadata(Env& env, const std::string& directory,
                               const std::function<void(const std::string&)>& print,
                               const std::string& database) {
  auto locked = DataDirectory::open(directory);
  TRY(locked);
  if (locked->fresh())
    return fail(Errc::kNotFound,
                directory + ": holds no metadata; name the directory that mds.data is set to");
  auto kv = env.kv.open(env.reactor, directory + "/" + database,
                        {.createIfMissing = false, .readOnly = true});
  TRY(kv);
  size_t records = 0, problems = 0;
  auto problem = [&](const std::string& text) {
    print("problem: " + text);
    ++problems;
  };
  {
    auto it = (*kv)->iterate();
    for (it->seek(""); it->valid(); it->next(), ++records) {
      if (auto line = recordText(it->key(), it->value()))
        print(*line);
      else
        problem(line.error().text());
    }
    if (auto status = it->status(); !status) problem(status.error().text());
  }
  // Every record that cannot be read would break several invariants.
  if (problems == 0) {
    auto machine = StateMachine::open(std::move(*kv));
    for (const std::string& text :
         machine ? (*machine)->verify() : std::vector{machine.error().text()})
      problem(text);
  }
  print(std::to_string(records) + " records, " + std::to_string(problems) + " problems");
  return problems;
}

}  // namespace cairn::mds
