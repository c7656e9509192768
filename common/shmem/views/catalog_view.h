// The read-only look-up of catalogue facts that routing is given. Facts are found out over a
// service connection on the primary and kept in shared memory for all children (catalog_facts.h).
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::shmem {

enum class FactKind : std::uint8_t {
  Relation,
  Function,
  Operator,
  Type,
  PlainTable, // says as much as Relation about reading, and nothing about writing
};

// What using an object may run, through any number of views, functions, triggers and cascades.
// Lists have one name on each line.
struct Reach {
  bool known = false; // otherwise anything is possible
  bool reads_anywhere = false;
  std::uint32_t effects = 0; // the bits of parser::CodeEffects
  std::string_view parameters = {};
  // A partition or child table appears under the name of its root.
  std::string_view tables_read = {};
  std::string_view tables_written = {};
  std::string_view custom = {}; // the bytes of parser::CustomSettings; empty if it has none
  std::string_view locals = {};
};

// Stands before and after each name in a list of schemas. No identifier can contain it.
inline constexpr char kSchemaSeparator = '\0';

// What is known of the objects of one name in one schema, or in each of several.
struct SchemaFact {
  // One name, or a list that begins with kSchemaSeparator. A list has no system schema.
  std::string_view schema;
  // Reading, calling, applying or naming it is harmless on a standby, whatever it runs or reads
  // itself. Not set for what is PostgreSQL's own: that is told by its name.
  bool plain = false;
  // Relation: the triggers, rules, defaults, checks and indexes that a write runs leave the session
  // unchanged.
  bool plain_to_write = false;
  bool builtin = false; // lies in pg_catalog or information_schema with an oid below 16384
  // The same use changes nothing of the session's state, on whichever node.
  bool quiet = false;
  // It looks names up when it runs (a function's body that is text), and so may meet temporary
  // objects.
  bool late = false;
  // Schemas, one a line, with any of which on the search path it is not plain, since a name that a
  // function's body looks up may then mean something else. In front of each stands 'q', or 'n' if
  // it is not quiet then either.
  std::string_view path_doubts = {};
  // Relation: reading it reads no other relation and calls no user-defined function.
  bool reads_itself = false;
  // Relation: a write to it changes no other.
  bool writes_itself = false;
  // Relation: no default in what a write to it may write draws from a sequence or asks what was
  // drawn.
  bool draws_nothing = false;
  // The time of the transaction, or who runs it, may be told by whatever it runs: now() in a view,
  // say.
  bool tells_time = false;
  // It reads relations that are locked only when it is planned or run: children, or those that a
  // function names.
  bool locks_late = false;
  // Its result may change although no table has, for another reason than the time: it runs
  // random(), say, or a function that is declared VOLATILE.
  bool varies = false;
  Reach on_use = {};
  Reach on_write = {}; // of a relation
  // Relation: the functions f for which t.f is a call.
  std::string_view row_functions = {};
  // Another object that keeps it from being plain, such as "function public.f".
  std::string_view cause = {};
};

enum class Known : std::uint8_t { Unknown, Yes };

struct CatalogAnswer {
  Known known = Known::Unknown; // Unknown: not looked up yet in this database (or out of date)
  // every schema (but pg_temp_*) that has an object of that name; empty: none has
  std::vector<SchemaFact> schemas;
};

class CatalogView {
public:
  virtual ~CatalogView() = default;
  // All objects of kind KIND named NAME in DATABASE, over all schemas. The views live until the
  // next call.
  virtual CatalogAnswer find(std::string_view database, FactKind kind,
                             std::string_view name) const = 0;
};

} // namespace weir::shmem
