// What the catalogue knows of the names that a text uses: are they all harmless for a standby, and
// what is still to be found out. Depends on the text, the search path, the catalogue epoch and the
// policy alone, so the result may be kept for as long as these stay.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/cacheability.h"
#include "analysis/object_lists.h"
#include "analysis/reason.h"
#include "analysis/table_set.h"
#include "common/shmem/views/catalog_view.h"
#include "parser/facts.h"

namespace weir::lb {

struct ResolveInput {
  std::string_view database;
  // Schemas in the order searched, "$user" replaced by the user's name; pg_catalog only if listed
  // explicitly.
  std::span<const std::string> search_path;
  bool search_path_known = false;
  // client_encoding is not the database's: names outside ASCII are then not what the catalogue
  // would be asked for.
  bool foreign_encoding = false;
};

// Plain: every name is known to be harmless on any node. Doubt: one is not, for `reason`. Unknown:
// no doubt among what is known, but `missing` must be looked up first; until then the text goes to
// the primary.
enum class Verdict : std::uint8_t { Plain, Doubt, Unknown };

// A name to look up, as catalog_query takes it.
struct Missing {
  shmem::FactKind kind = shmem::FactKind::Relation;
  std::string name;
  auto operator<=>(const Missing&) const = default;
};

// How a text uses a name; the last two have no name. DDL would fire the EventTriggers.
enum class NameUse : std::uint8_t {
  Read,
  Written,
  Function,
  Operator,
  Type,
  EventTriggers,
  AnyRelation
};

// A use of a name of which it is not known yet whether it runs code that may change the session's
// state.
struct Unverified {
  NameUse use = NameUse::Read;
  parser::Name name;
  bool guessed = false; // it is no surprise if there is no such object
  bool operator==(const Unverified&) const = default;
};

struct Resolved {
  Verdict verdict = Verdict::Unknown;
  Reason reason = Reason::CatalogPending; // PlainRead, the first doubt, or CatalogPending
  // Names that the catalogue has not been asked for yet, each once; also those that matter for
  // effects only.
  std::vector<Missing> missing;

  // What running the text on the primary may do to the session's state beyond what the text tells:
  // a user-defined (or unknown) function, operator or type, a view, a trigger, a default ... runs
  // code of the user's.
  bool user_functions = false;
  // What the code behind the known names may do. Its custom() includes the text itself.
  parser::CodeEffects code;
  // That code may write tables.
  bool writing_code = false;
  // A session-level advisory lock may be taken.
  bool session_locks = false;
  // Names of which the above is not known yet; ask `verify` again when `missing` has been found
  // out.
  std::vector<Unverified> unverified;

  // Something looks names up when it runs, or shows what is visible: it may meet a temporary object
  // that the text does not name.
  bool late_names = false;

  // The time of the transaction may be told by what runs with it, a view say, and not by the text.
  bool tells_time = false;
  // Parsing it does not lock all relations that it reads.
  bool locks_late = false;

  // It may read relations that it does not name: through a view, a function, a parent's children.
  bool reads_beyond = false;
  // The same, leaving out the system catalogs and the built-in functions that read them.
  bool reaches_user_code = false;
  // It may write relations that it does not name, if it is not a plain read: through a function, a
  // trigger, a rule, a cascading foreign key, a parent's children; or that is not known yet.
  bool writes_beyond = false;

  // For causal reads. A PREPARE counts like its statement, and an EXECUTE only for its arguments.
  TableSet reads = {};
  TableSet writes = {};
  // Not empty if the text could be Plain, but for code that sets these custom parameters locally.
  std::vector<std::string> only_locals = {};
  // Its result may depend on DDL or privileges even if it reads no table.
  bool uses_user_objects = false;

  // It may show what its connection has (pg_prepared_statements, say) without naming that.
  bool shows_session = false;

  // The connection may keep something that a reset leaves there.
  bool outlives_reset = false;

  // The text itself takes a transaction-level advisory lock. In a function, that counts as
  // Effect::ChangesTransaction.
  bool transaction_locks = false;

  // What its names alone say: see lb::cacheability().
  Cacheability cacheability = {};
};

Resolved resolve(const parser::StatementFacts& facts, const ResolveInput& input,
                 const ObjectLists& policy, const shmem::CatalogView& catalog);
class JudgementSource;
Resolved resolve(const parser::StatementFacts& facts, const ObjectLists& policy,
                 JudgementSource& source);

// Harmless: runs PostgreSQL's own code only. Opaque: may change the session's state in ways that
// nobody sees.
enum class Verification : std::uint8_t { Harmless, Opaque, Unknown };

struct Verified {
  Verification effect = Verification::Unknown;
  // Unknown although the catalogue has been asked: nobody has such a thing (any more)
  bool absent = false;
  bool writes = false;
  parser::CodeEffects code = {};
  bool operator==(const Verified&) const = default;
};

// Whether a use that was unverified when it was sent has turned out harmless. Unknown: MISSING has
// what to look up.
Verified verify(const Unverified& use, const ResolveInput& input, const ObjectLists& policy,
                const shmem::CatalogView& catalog, std::vector<Missing>* missing = nullptr);

} // namespace weir::lb
