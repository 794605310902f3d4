// A plugin of GCC that refuses the coroutines which GCC 16 would miscompile. It inspects each
// coroutine after GCC has rewritten it, and changes no code. Each section explains one fault.

// clang-format off
#define INCLUDE_ALGORITHM
#define INCLUDE_MAP
#define INCLUDE_SET
#define INCLUDE_VECTOR
#include <gcc-plugin.h>
#include <tree.h>
#include <cp/cp-tree.h>
#include <context.h>
#include <diagnostic-core.h>
#include <fold-const.h>
#include <gimple.h>
#include <gimple-iterator.h>
#include <gimple-walk.h>
#include <tree-pass.h>
// clang-format on

// GCC loads no plugin without this symbol. Apache 2.0 is compatible with GCC's license.
int plugin_is_GPL_compatible;

namespace {

const char* nameOf(tree node) {
  return node && VAR_P(node) && DECL_NAME(node) ? IDENTIFIER_POINTER(DECL_NAME(node)) : "";
}

// GCC *promotes* the awaiters and temporaries of a statement with a co_await to variables in the
// coroutine's frame, with names like T003 and Aw0. An empty class, such as an allocator, has no
// effect.
bool isPromoted(tree node) {
  const char* name = nameOf(node);
  if (strchr(name, '_')) return false;
  if (startswith(name, "Aw")) return ISDIGIT(name[2]);
  return name[0] == 'T' && ISDIGIT(name[1]) && !is_empty_class(TREE_TYPE(node));
}

bool initializesPromoted(tree node) {
  return (TREE_CODE(node) == INIT_EXPR || TREE_CODE(node) == MODIFY_EXPR) &&
         isPromoted(TREE_OPERAND(node, 0));
}

// --- Conditions. GCC often initializes a promoted variable before the ?:, && or || that guards it.
// For example, `co_return a && co_await b` awaits b even if a is false.

struct Branch {
  std::set<tree> used, initialized;
};

tree visitBranch(tree* node, int*, void* data) {
  auto& branch = *static_cast<Branch*>(data);
  if (isPromoted(*node)) branch.used.insert(*node);
  if (initializesPromoted(*node)) branch.initialized.insert(TREE_OPERAND(*node, 0));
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

void checkBranches(tree node, Coroutine& coroutine) {
  for (int i = 1; i < TREE_OPERAND_LENGTH(node); ++i) {
    Branch branch;
    cp_walk_tree_without_duplicates(&TREE_OPERAND(node, i), visitBranch, &branch);
    for (tree variable : branch.used)
      if (!branch.initialized.contains(variable) && coroutine.initialized.erase(variable) != 0)
        error_at(coroutine.where,
                 "GCC would evaluate a part of this %<co_await%> statement before its condition; "
                 "use an %<if%>, or a variable for the conditional part");
  }
}

// --- Alignment. The frame ignores `alignas` on a variable, and is itself only as aligned as `new`
// makes it. Parameters and the promise are variables too.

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

// --- Moves. GCC initializes promoted variables first, even within braces or captures. For example,
// `co_await f({s.size(), g(std::move(s))})` takes the size of an empty string.

tree withoutWrappers(tree node) {
  while (CONVERT_EXPR_P(node) || INDIRECT_REF_P(node) || TREE_CODE(node) == ADDR_EXPR ||
         TREE_CODE(node) == NON_LVALUE_EXPR || TREE_CODE(node) == VIEW_CONVERT_EXPR)
    node = TREE_OPERAND(node, 0);
  return node;
}

bool calls(tree node, const char* name) {
  tree callee = TREE_CODE(node) == CALL_EXPR ? cp_get_callee_fndecl_nofold(node) : NULL_TREE;
  return callee && id_equal(DECL_NAME(callee), name);
}

// Collects the objects that a constructor takes as rvalues. With optimisation, GCC has often
// replaced the call of std::move by a cast.
tree collectMoved(tree* node, int*, void* data) {
  if (TREE_CODE(*node) != AGGR_INIT_EXPR || !AGGR_INIT_VIA_CTOR_P(*node)) return NULL_TREE;
  tree parameter = TYPE_ARG_TYPES(TREE_TYPE(TREE_TYPE(AGGR_INIT_EXPR_FN(*node))));
  for (int i = 0; parameter && i < aggr_init_expr_nargs(*node); ++i) {
    tree type = TREE_VALUE(std::exchange(parameter, TREE_CHAIN(parameter)));
    if (!TYPE_REF_P(type) || !TYPE_REF_IS_RVALUE(type)) continue;
    tree object = withoutWrappers(AGGR_INIT_EXPR_ARG(*node, i));
    if ((calls(object, "move") || calls(object, "forward")) && call_expr_nargs(object) == 1)
      object = withoutWrappers(CALL_EXPR_ARG(object, 0));
    if (!isPromoted(object)) static_cast<std::vector<tree>*>(data)->push_back(object);
  }
  return NULL_TREE;
}

// Stops the walk at the first use of an object that an earlier promoted variable has moved from.
tree findUseOfMoved(tree* node, int* descend, void* data) {
  auto& moved = *static_cast<std::vector<tree>*>(data);
  for (tree object : moved)
    if (TREE_CODE(object) == TREE_CODE(*node) &&
        operand_equal_p(object, *node, OEP_MATCH_SIDE_EFFECTS))
      return *node;
  const auto search = [](tree part, std::vector<tree>& known) {
    return cp_walk_tree_without_duplicates(&part, findUseOfMoved, &known);
  };
  tree use = NULL_TREE;
  if (TREE_CODE(*node) == COND_EXPR || TREE_CODE(*node) == IF_STMT) {  // only one branch runs
    use = search(TREE_OPERAND(*node, 0), moved);
    std::vector<tree> otherwise = moved;
    if (!use) use = search(TREE_OPERAND(*node, 1), moved);
    if (!use) use = search(TREE_OPERAND(*node, 2), otherwise);
    for (tree object : otherwise)
      if (!std::count(moved.begin(), moved.end(), object)) moved.push_back(object);
  } else if (TREE_CODE(*node) == INIT_EXPR || TREE_CODE(*node) == MODIFY_EXPR) {
    use = search(TREE_OPERAND(*node, 1), moved);  // the target may have been moved from
    if (initializesPromoted(*node))
      cp_walk_tree_without_duplicates(&TREE_OPERAND(*node, 1), collectMoved, &moved);
  } else if (calls(*node, "operator=")) {
    use = search(CALL_EXPR_ARG(*node, 1), moved);
  } else {
    return NULL_TREE;
  }
  *descend = 0;
  return use;
}

void checkMoves(tree block, location_t where) {
  bool promotes = false;
  for (tree v = BIND_EXPR_VARS(block); v; v = DECL_CHAIN(v)) promotes |= isPromoted(v);
  std::vector<tree> moved;
  if (promotes && cp_walk_tree(&BIND_EXPR_BODY(block), findUseOfMoved, &moved, nullptr))
    error_at(where,
             "GCC would move from an object before this %<co_await%> statement uses it; "
             "put the use into a statement of its own");
}

// --- The stack. GCC leaves some temporaries on the stack, which a suspension discards. Two are
// `a` in `a << co_await b`, and the string in `Pair p{std::string(s).size(), co_await b}`.
// Such temporaries appear only in GIMPLE, whose statements still have the order of the source.

struct StackUse {
  unsigned suspensions = 0;
  std::map<tree, unsigned> lastSeen;  // by variable: the value of `suspensions` at that time
};

tree visitOperand(tree* node, int*, void* data) {
  const auto& walk = *static_cast<walk_stmt_info*>(data);
  auto& stack = *static_cast<StackUse*>(walk.info);
  if (TREE_CODE(*node) != SSA_NAME && (!VAR_P(*node) || is_global_var(*node))) return NULL_TREE;
  // One variable holds the coroutine that runs next. Empty arguments share one, and so do equal
  // pointers to a member function.
  if (strcmp(nameOf(*node), "_Coro_actor_continue") == 0 || is_empty_type(TREE_TYPE(*node)) ||
      TYPE_PTRMEMFUNC_P(TREE_TYPE(*node)))
    return NULL_TREE;
  const auto [seen, first] = stack.lastSeen.try_emplace(*node, stack.suspensions);
  const bool overwritten = gimple_get_lhs(walk.stmt) == *node && !gimple_clobber_p(walk.stmt);
  if (std::exchange(seen->second, stack.suspensions) != stack.suspensions && !overwritten)
    error_at(gimple_location(walk.stmt),
             "GCC would lose a temporary of this statement during its %<co_await%>; "
             "await into a variable first");
  return NULL_TREE;
}

tree visitStatement(gimple_stmt_iterator* at, bool*, walk_stmt_info* walk) {
  auto& stack = *static_cast<StackUse*>(walk->info);
  walk->stmt = gsi_stmt(*at);
  if (gimple_call_internal_p(walk->stmt, IFN_CO_YIELD)) ++stack.suspensions;
  return NULL_TREE;
}

class StackCheck : public gimple_opt_pass {
 public:
  StackCheck() : gimple_opt_pass({.type = GIMPLE_PASS, .name = "*await_guard"}, g) {}
  bool gate(function* f) override { return f->coroutine_component; }
  unsigned execute(function* f) override {
    StackUse stack;
    walk_stmt_info walk{};
    walk.info = &stack;
    walk_gimple_seq(gimple_body(f->decl), visitStatement, visitOperand, &walk);
    return 0;
  }
};

// --- The hooks.

tree visitCoroutine(tree* node, int*, void* data) {
  auto& coroutine = *static_cast<Coroutine*>(data);
  if (EXPR_HAS_LOCATION(*node)) coroutine.where = EXPR_LOCATION(*node);
  if (initializesPromoted(*node)) coroutine.initialized.insert(TREE_OPERAND(*node, 0));
  if (hasBranches(*node)) checkBranches(*node, coroutine);
  if (TREE_CODE(*node) != BIND_EXPR) return NULL_TREE;
  checkAlignments(*node);
  checkMoves(*node, coroutine.where);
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
  register_pass_info pass{new StackCheck, "lower", 1, PASS_POS_INSERT_BEFORE};
  register_callback(plugin->base_name, PLUGIN_PASS_MANAGER_SETUP, nullptr, &pass);
  return 0;
}
