// A plugin of GCC that refuses the coroutines which GCC 16 would miscompile.
//
// GCC keeps the awaiters and temporaries of a statement with a co_await in the coroutine's frame.
// It often initializes them before the ?:, && or || that guards them. For example,
// `co_return a && co_await b` awaits b even if a is false. The plugin inspects each coroutine after
// that rewriting, and reports such a variable if a branch uses it, but has not initialized it.
//
// The frame also ignores `alignas` on a variable, and is itself only as aligned as `new` makes it.
// The plugin reports the variables that need more.

// clang-format off
#define INCLUDE_SET
#include <gcc-plugin.h>
#include <tree.h>
#include <cp/cp-tree.h>
#include <diagnostic-core.h>
// clang-format on

// GCC loads no plugin without this symbol. Apache 2.0 is compatible with GCC's license.
int plugin_is_GPL_compatible;

namespace {

const char* nameOf(tree node) {
  return node && VAR_P(node) && DECL_NAME(node) ? IDENTIFIER_POINTER(DECL_NAME(node)) : "";
}

// GCC names these variables like T003 and Aw0. An empty class, such as an allocator, has no effect.
bool isPromoted(tree node) {
  const char* name = nameOf(node);
  if (strchr(name, '_')) return false;
  if (startswith(name, "Aw")) return ISDIGIT(name[2]);
  return name[0] == 'T' && ISDIGIT(name[1]) && !is_empty_class(TREE_TYPE(node));
}

void noteInitialization(tree node, std::set<tree>& initialized) {
  if (TREE_CODE(node) != INIT_EXPR && TREE_CODE(node) != MODIFY_EXPR) return;
  if (isPromoted(TREE_OPERAND(node, 0))) initialized.insert(TREE_OPERAND(node, 0));
}

struct Branch {
  std::set<tree> used, initialized;
};

tree visitBranch(tree* node, int*, void* data) {
  auto& branch = *static_cast<Branch*>(data);
  if (isPromoted(*node)) branch.used.insert(*node);
  noteInitialization(*node, branch.initialized);
  return NULL_TREE;
}

struct Coroutine {
  location_t where;            // of the last expression that had a location
  std::set<tree> initialized;  // before the node that is being visited
};

bool hasBranches(tree node) {
  const tree_code code = TREE_CODE(node);
  // A "_guard" says whether a destructor must run.
  return (code == COND_EXPR || code == TRUTH_ANDIF_EXPR || code == TRUTH_ORIF_EXPR) &&
         !strstr(nameOf(TREE_OPERAND(node, 0)), "_guard");
}

void checkAlignments(tree block) {
  for (tree v = BIND_EXPR_VARS(block); v; v = DECL_CHAIN(v)) {
    if (!VAR_P(v) || TREE_STATIC(v)) continue;
    const unsigned ofType = TYPE_ALIGN(TREE_TYPE(v));
    if (ofType > malloc_alignment() || (DECL_USER_ALIGN(v) && DECL_ALIGN(v) > ofType))
      error_at(
          DECL_SOURCE_LOCATION(v),
          "GCC would misalign this variable of a coroutine; use an ordinary function, or the heap");
  }
}

tree visitCoroutine(tree* node, int*, void* data) {
  auto& coroutine = *static_cast<Coroutine*>(data);
  if (EXPR_HAS_LOCATION(*node)) coroutine.where = EXPR_LOCATION(*node);
  noteInitialization(*node, coroutine.initialized);
  if (TREE_CODE(*node) == BIND_EXPR) checkAlignments(*node);
  if (!hasBranches(*node)) return NULL_TREE;
  for (int i = 1; i < TREE_OPERAND_LENGTH(*node); ++i) {
    Branch branch;
    cp_walk_tree_without_duplicates(&TREE_OPERAND(*node, i), visitBranch, &branch);
    for (tree variable : branch.used)
      if (!branch.initialized.contains(variable) && coroutine.initialized.erase(variable) != 0)
        error_at(coroutine.where,
                 "GCC would evaluate a part of this %<co_await%> statement before its condition; "
                 "use an %<if%>, or a variable for the conditional part");
  }
  return NULL_TREE;
}

void checkFunction(void* event, void*) {
  tree function = static_cast<tree>(event);
  if (!DECL_COROUTINE_P(function)) return;
  Coroutine coroutine{DECL_SOURCE_LOCATION(function), {}};
  // The "actor" is the function into which GCC has moved the body.
  if (DECL_ACTOR_FN(function) && !DECL_RAMP_FN(function)) function = DECL_ACTOR_FN(function);
  if (DECL_SAVED_TREE(function))
    cp_walk_tree_without_duplicates(&DECL_SAVED_TREE(function), visitCoroutine, &coroutine);
}

}  // namespace

int plugin_init(plugin_name_args* plugin, plugin_gcc_version*) {
  register_callback(plugin->base_name, PLUGIN_PRE_GENERICIZE, checkFunction, nullptr);
  return 0;
}
