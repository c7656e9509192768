#include "analysis/catalog/reachability.h"

#include <deque>

#include "analysis/builtin.h"
#include "analysis/catalog/function_effects.h"
#include "analysis/table_name.h"
#include "parser/names.h"
#include "parser/settings/setting_names.h"

namespace weir::lb {
namespace {

using parser::CodeEffects;
using parser::Effect;

class Traversal {
public:
  Traversal(const CatalogObjects& catalog, std::span<const ObjectId> roots)
      : catalog_(catalog), roots_(roots) {}

  Reachable run() {
    home_ = common_schema();
    for (const ObjectId root : roots_) enqueue(root, kAlways);
    while (!queue_.empty()) {
      for (; !queue_.empty(); queue_.pop_front()) {
        callers_ = queue_.front().callers;
        visit(queue_.front().id, queue_.front().condition);
      }
      callers_ = {};
      source_ = {};
      for (const std::string& function : out_.row_functions) {
        if (fields_.contains(parser::field_hash(function)))
          follow_name(ObjectKind::Function, {{}, function}, kAnyPath, true);
      }
    }
    if (out_.cause.empty()) out_.cause = folding_function_;
    return std::move(out_);
  }

private:
  // The schema that must be on the search path for an object to be reached, or one of these two.
  using Condition = std::string_view;
  static constexpr Condition kAlways = "";
  static constexpr Condition kAnyPath = "\n"; // a function has set the path for all that it calls

  // The functions through which an object is reached, including itself.
  struct Callers {
    bool are_listed = false;     // one is in session_safe_function_list
    std::uint32_t immutable = 0; // the OID of the first IMMUTABLE one
    bool any = false;
  };
  struct Step {
    ObjectId id;
    Condition condition;
    Callers callers;
  };

  // Empty if the roots are in several schemas.
  std::string_view common_schema() const {
    std::string_view schema;
    for (const ObjectId root : roots_) {
      const auto object = catalog_.by_id.find(root);
      if (object == catalog_.by_id.end()) return {};
      if (!schema.empty() && schema != object->second.schema) return {};
      schema = object->second.schema;
    }
    return schema;
  }

  void enqueue(ObjectId id, Condition condition) {
    ++out_.steps;
    if (seen_.emplace(id, condition, callers_.are_listed, callers_.immutable != 0).second)
      queue_.push_back({id, condition, callers_});
  }

  const CatalogObject* find(ObjectId id) {
    const auto object = catalog_.by_id.find(id);
    if (object != catalog_.by_id.end()) {
      out_.requests.insert(object->second.request);
      return &object->second;
    }
    // If the request was answered, the object has been dropped meanwhile.
    if (!catalog_.answers.contains({id})) out_.missing.insert({id});
    return nullptr;
  }

  bool is_root(const CatalogObject& object) const {
    return std::ranges::any_of(roots_, [&](ObjectId root) { return root.oid == object.id.oid; });
  }

  void add(CodeEffects code, Condition condition, const std::string& cause) {
    if (callers_.are_listed) code = excused(code);
    out_.code.add(code);
    if (code.has(Effect::AnyRelation)) enqueue({ObjectKind::AnyRelation, 1}, condition);
    if (code.has(Effect::RunsDdl)) enqueue({ObjectKind::EventTriggers, 1}, condition);
    if (code.has(Effect::WritesAnywhere)) out_.writes_others = true;
    if (!code.has(Effect::NeedsPrimary) && code.is_quiet()) return;
    if (out_.cause.empty()) out_.cause = cause;
    if (condition == kAlways || condition == kAnyPath) {
      out_.plain = false;
      out_.quiet &= code.is_quiet();
    } else {
      out_.path_doubts.try_emplace(std::string(condition), true).first->second &= code.is_quiet();
    }
  }

  void visit(ObjectId id, Condition condition) {
    const CatalogObject* object = find(id);
    if (object == nullptr) return;
    if (object->builtin) return visit_builtin(*object, condition);
    const bool function = id.kind == ObjectKind::Function;
    if (object->own_search_path && condition == kAlways) condition = kAnyPath;
    out_.names.insert(object->name);
    follow_callers(*object);
    CodeEffects code = object->body.code;
    if (!is_root(*object)) code.remove(Effect::SetsPassedName); // see add_passed_names()
    source_ = object->source;
    add(code, condition,
        is_root(*object)
            ? ""
            : (function ? "function " : "relation ") + object->schema + '.' + object->name);
    out_.tells_time |= object->body.now_like;
    out_.varies |= object->varies;
    out_.reads_others |= function;
    out_.late_names |= object->reads_anywhere;
    if (object->reads_anywhere || id.kind == ObjectKind::AnyRelation) out_.reads.add_all();
    out_.locks_late |= object->reads_anywhere || id.kind == ObjectKind::AnyRelation;
    if (id.kind == ObjectKind::Read || id.kind == ObjectKind::Written) visit_relation(*object);
    for (const ObjectId dependency : object->dependencies) add_dependency(dependency, condition);
    for (const std::string& name : object->builtin_functions) add_builtin(name, false, condition);
    for (const parser::Name& name : object->system_relations) add_system_relation(name, condition);
    visit_body(object->body, object->own_search_path ? kAnyPath : condition);
  }

  void follow_callers(const CatalogObject& object) {
    callers_.any |= object.id.kind == ObjectKind::Function;
    callers_.are_listed |= object.body.code.has(Effect::Excused);
    if (object.is_immutable && callers_.immutable == 0) callers_.immutable = object.id.oid;
    if (!object.reads_setting || callers_.immutable == 0) return;
    out_.code.add(Effect::FoldsSetting);
    out_.varies = true;
    const CatalogObject& function = catalog_.by_id.at({ObjectKind::Function, callers_.immutable});
    if (!is_root(function)) folding_function_ = "function " + function.schema + '.' + function.name;
  }

  // The callee sets the parameter that its caller names.
  void add_passed_names(const CatalogObject& callee) {
    if (!callee.body.code.has(Effect::SetsPassedName)) return;
    const std::vector<std::string> names = parser::passed_names(source_, callee.name);
    for (const std::string& name : names) out_.code.add_parameter(name);
    const bool is_computed =
        names.empty() || std::ranges::any_of(names, [](auto& name) { return name[0] == '$'; });
    if (is_computed) out_.code.add(Effect::SetsUnknownName);
  }

  // The callee may run the strings of its caller.
  void add_passed_sql(const CatalogObject& callee, Condition condition) {
    if (callee.body.code.has(Effect::OutlivesReset, Effect::Excused))
      add(parser::settings_in_sql_strings(source_), condition,
          "function " + callee.schema + '.' + callee.name);
  }

  void add_dependency(ObjectId dependency, Condition condition) {
    if (dependency.kind != ObjectKind::Parent) enqueue(dependency, condition);
    // No parser sees the argument of crosstab() in a view.
    const CatalogObject* callee =
        dependency.kind == ObjectKind::Function ? find(dependency) : nullptr;
    if (callee != nullptr) add_passed_names(*callee);
    if (callee != nullptr && parser::runs_query_text(callee->name))
      add(CodeEffects::of(Effect::AnyRelation), condition, "");
  }

  void visit_relation(const CatalogObject& relation) {
    const bool written = relation.id.kind == ObjectKind::Written;
    (written ? out_.writes_others : out_.reads_others) |= !is_root(relation);
    const bool is_child =
        std::ranges::count(relation.dependencies, ObjectKind::Parent, &ObjectId::kind) > 0;
    out_.locks_late |= callers_.any || (is_child && !is_root(relation));
    add_family(relation, written);
  }

  // A parent shows the rows of its children, so the whole family has one name.
  void add_family(const CatalogObject& relation, bool written) {
    std::set<ObjectId> ancestors;
    for (std::vector family{&relation}; !family.empty();) {
      const CatalogObject* member = family.back();
      family.pop_back();
      out_.names.insert(member->name);
      out_.row_functions.insert(member->row_functions.begin(), member->row_functions.end());
      bool top = true;
      for (const ObjectId parent : member->dependencies) {
        if (parent.kind != ObjectKind::Parent) continue;
        top = false;
        if (const CatalogObject* found = find(parent); found && ancestors.insert(parent).second)
          family.push_back(found);
      }
      if (top && relation.relation_kind != 'v')
        (written ? out_.writes : out_.reads)
            .add(member->schema == home_ ? member->name : table_in_schema(member->name, {}));
    }
  }

  void visit_builtin(const CatalogObject& object, Condition condition) {
    if (object.id.kind == ObjectKind::Function) add_builtin(object.name, true, condition);
    if (object.id.kind == ObjectKind::Read)
      add_system_relation({object.schema, object.name}, condition);
    if (object.id.kind == ObjectKind::Type)
      out_.late_names |= builtin_type(object.name) == BuiltinType::ObjectName;
    if (object.id.kind != ObjectKind::Written) return;
    // An UPDATE of pg_settings is a SET.
    add(CodeEffects::of(Effect::NeedsPrimary, Effect::ChangesSession, Effect::WritesAnywhere),
        condition, "relation " + object.name);
  }

  void add_builtin(const std::string& function, bool analyzed, Condition condition) {
    add(builtin_effects(function, analyzed), condition, "function " + function);
    out_.tells_time |= parser::is_now_like(function);
    out_.varies |= is_random(function);
    if (!looks_names_up(function)) return;
    out_.late_names = true;
    out_.reads.add_all();
  }

  void add_system_relation(const parser::Name& name, Condition condition) {
    CodeEffects code;
    if (!system_relation_is_plain(name.schema, name.name)) code.add(Effect::NeedsPrimary);
    if (name.name == "pg_prepared_statements") code.add(Effect::ListsStatements);
    add(code, condition, "relation " + name.schema + '.' + name.name);
    out_.late_names = out_.reads_others = true;
    out_.reads.add_all();
  }

  void visit_body(const parser::Statement& body, Condition condition) {
    fields_.insert(body.fields.begin(), body.fields.end());
    const auto follow = [&](ObjectKind kind, const std::vector<parser::Name>& names) {
      for (const parser::Name& name : names) follow_name(kind, name, condition, body.guessed);
    };
    follow(ObjectKind::Read, body.relations);
    follow(ObjectKind::Written, body.written_relations);
    follow(ObjectKind::Function, body.functions);
    for (const parser::Name& name : body.possible_calls)
      follow_name(ObjectKind::Function, name, condition, true);
    follow(ObjectKind::Operator, body.operators);
    follow(ObjectKind::Type, body.types);
  }

  void follow_name(ObjectKind kind, const parser::Name& name, Condition condition, bool guessed) {
    if (kind == ObjectKind::Type && builtin_type(name.name) == BuiltinType::Ordinary) return;
    // A temporary table, or its row type, hides other objects.
    out_.late_names |=
        name.schema.empty() && kind != ObjectKind::Function && kind != ObjectKind::Operator;
    out_.names.insert(name.name);
    const CatalogRequest request{{kind, 0}, name.name};
    const auto answer = catalog_.answers.find(request);
    if (answer == catalog_.answers.end()) {
      out_.missing.insert(request);
      return;
    }
    out_.requests.insert(request);
    bool found = false;
    for (const ObjectId id : answer->second) {
      const CatalogObject& object = catalog_.by_id.at(id);
      if (!name.schema.empty() && name.schema != object.schema) continue;
      found = true;
      add_passed_names(object);
      add_passed_sql(object, condition);
      const bool certain =
          !name.schema.empty() || object.schema == "pg_catalog" || condition == kAnyPath;
      const bool listable = object.schema.find('\n') == std::string::npos;
      enqueue(id, certain ? condition : listable ? Condition(object.schema) : kAnyPath);
    }
    if (!found && !guessed) add_absent(kind, name, condition);
  }

  // It is temporary, or the code creates it, or the code fails.
  void add_absent(ObjectKind kind, const parser::Name& name, Condition condition) {
    CodeEffects code;
    if (kind == ObjectKind::Read) out_.reads.add(table_in_schema(name.name, {}));
    if (kind == ObjectKind::Written) out_.writes.add(table_in_schema(name.name, {}));
    if (kind == ObjectKind::Written ||
        (kind == ObjectKind::Function && !is_newer_syntax(name.name)))
      code.add(Effect::NeedsPrimary);
    if (kind == ObjectKind::Function && name.schema.starts_with("pg_temp"))
      code = CodeEffects::unknown_sql();
    add(code, condition, name.name + ", which is not in the catalog");
  }

  const CatalogObjects& catalog_;
  std::span<const ObjectId> roots_;
  std::string_view home_; // the schema of the roots
  std::set<std::tuple<ObjectId, Condition, bool, bool>> seen_;
  std::deque<Step> queue_;
  Callers callers_;         // of the object that is being visited
  std::string_view source_; // of the same
  std::string folding_function_;
  std::set<std::uint32_t> fields_;
  Reachable out_;
};

} // namespace

Reachable reachable_from(const CatalogObjects& catalog, std::span<const ObjectId> roots) {
  return Traversal(catalog, roots).run();
}

} // namespace weir::lb
