#include "child/routing/reached_code.h"

#include <algorithm>
#include <utility>

#include "common/wire/encode.h"

namespace weir::child {
namespace {

constexpr std::size_t kMostKnown = 1000;
constexpr std::size_t kMostSilent = 10000;
constexpr std::size_t kMaxSilentWords = 16U << 10U;

// Only until the Sync: nobody's operators stand in for PostgreSQL's own, and no plan is compiled
// for a question of a moment.
constexpr std::string_view kQuestionSettings =
    "SELECT pg_catalog.set_config('search_path', 'pg_catalog', true), pg_catalog.set_config('jit', 'off', true), "
    "pg_catalog.set_config('statement_timeout', '10s', true)";

// From each text to those behind its words; what stands between quotation marks is one, too. A C
// function that may change something is named as 'c', unless it comes with an extension that is
// known to keep nothing in its session; PostgreSQL's own functions have oids below 16384. A
// function that takes a row can be written like a column of it, and an operator is named by no
// word: both count where they could be meant.
constexpr std::string_view kReached = R"(WITH RECURSIVE code (language, text) AS (
  SELECT '' COLLATE "C", w COLLATE "C" FROM (VALUES ($1::text), ('pg_cast')) v (w)
  UNION
  SELECT s.language COLLATE "C", s.text COLLATE "C" FROM code c
  CROSS JOIN LATERAL (
    SELECT DISTINCT w FROM (
      SELECT regexp_split_to_table(concat(c.text, ' ', lower(c.text)), E'[\x01-#%-/:-@[-^`{-\x7f]+')
      UNION ALL SELECT regexp_split_to_table(c.text, '"')
      UNION ALL SELECT p.proname FROM pg_operator o JOIN pg_proc p ON p.oid = o.oprcode JOIN pg_language l ON l.oid = p.prolang
        WHERE o.oid >= 16384 AND (p.provolatile = 'v' OR l.lanname NOT IN ('c', 'internal')) AND strpos(c.text, o.oprname) > 0) s (w)
    WHERE octet_length(w) BETWEEN 1 AND 63) u (word)
  CROSS JOIN LATERAL (
    SELECT CASE WHEN l.lanname IN ('sql', 'plpgsql', 'internal') THEN ''
        WHEN p.provolatile <> 'v' AND l.lanname = 'c' THEN ''
        WHEN EXISTS (SELECT FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid
          WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.refclassid = 'pg_extension'::regclass AND d.deptype = 'e'
            AND e.extname IN ('btree_gin', 'btree_gist', 'citext', 'cube', 'earthdistance', 'fuzzystrmatch', 'hstore', 'intarray', 'ltree',
              'pgcrypto', 'pg_trgm', 'postgis', 'unaccent', 'uuid-ossp', 'vector')) THEN ''
        ELSE 'c' END,
      CASE WHEN p.prosrc = '' AND p.prokind IN ('f', 'p') THEN pg_get_functiondef(p.oid)
        ELSE concat(p.prosrc, ' ', pg_get_expr(p.proargdefaults, 0), ' ',
          (SELECT concat_ws(' ', a.aggtransfn, a.aggfinalfn) FROM pg_aggregate a WHERE a.aggfnoid = p.oid), ' ',
          (SELECT string_agg(concat('"', y.typname, '"'), ' ') FROM pg_type y WHERE y.oid >= 16384 AND y.oid = ANY (COALESCE(p.proallargtypes, p.proargtypes::oid[]) || p.prorettype))) END
    FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang WHERE p.proname = u.word::name AND p.oid >= 16384
    UNION ALL SELECT '', k.text FROM (
      SELECT oid, relkind, relispartition FROM pg_class WHERE relname = u.word::name
      UNION ALL SELECT oid, relkind, relispartition FROM pg_class WHERE u.word = 'pg_any_relation' AND relkind IN ('r', 'p', 'v', 'm', 'f')
    ) r CROSS JOIN LATERAL (
      SELECT replace(pg_get_triggerdef(t.oid), ' EXECUTE ', ' ') FROM pg_trigger t WHERE t.tgrelid = r.oid AND NOT t.tgisinternal
      UNION ALL SELECT pg_get_expr(d.adbin, d.adrelid) FROM pg_attrdef d WHERE d.adrelid = r.oid
      UNION ALL SELECT pg_get_ruledef(w.oid) FROM pg_rewrite w WHERE w.ev_class = r.oid
      UNION ALL SELECT concat(pg_get_expr(y.polqual, y.polrelid), ' ', pg_get_expr(y.polwithcheck, y.polrelid))
        FROM pg_policy y WHERE y.polrelid = r.oid
      UNION ALL SELECT pg_get_constraintdef(k.oid) FROM pg_constraint k WHERE k.conrelid = r.oid AND k.contype = 'c'
      UNION ALL SELECT pg_get_indexdef(i.indexrelid) FROM pg_index i WHERE i.indrelid = r.oid AND (i.indexprs IS NOT NULL OR i.indpred IS NOT NULL)
      UNION ALL SELECT pg_get_partkeydef(r.oid) WHERE r.relkind = 'p'
      UNION ALL SELECT pg_get_partition_constraintdef(r.oid) WHERE r.relispartition
      UNION ALL SELECT concat('"', y.typname, '"') FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
        WHERE a.attrelid = r.oid AND y.oid >= 16384
      UNION ALL SELECT p.proname FROM pg_index i JOIN pg_opclass o ON o.oid = ANY (i.indclass) JOIN pg_amproc m ON m.amprocfamily = o.opcfamily
        JOIN pg_proc p ON p.oid = m.amproc JOIN pg_language l ON l.oid = p.prolang
        WHERE i.indrelid = r.oid AND p.oid >= 16384 AND l.lanname NOT IN ('c', 'internal')
      UNION ALL SELECT x.relname FROM pg_inherits i JOIN pg_class x ON x.oid = i.inhrelid WHERE i.inhparent = r.oid
      UNION ALL SELECT x.relname FROM pg_constraint k JOIN pg_class x ON x.oid = k.conrelid WHERE k.confrelid = r.oid
    ) k (text) WHERE r.oid >= 16384
    UNION ALL SELECT '', p.proname FROM pg_proc p JOIN pg_type t ON t.oid = p.proargtypes[0]
      WHERE u.word = 'pg_any_relation' AND p.oid >= 16384 AND t.typrelid <> 0
    UNION ALL SELECT '', k.text FROM pg_type t CROSS JOIN LATERAL (
      SELECT pg_get_constraintdef(k.oid) FROM pg_constraint k WHERE k.contypid = t.oid
      UNION ALL SELECT pg_get_expr(t.typdefaultbin, 0)
      UNION ALL SELECT concat('"', p.proname, '"') FROM pg_proc p WHERE p.proargtypes[0] = t.oid AND p.oid >= 16384 AND t.typrelid <> 0
      UNION ALL SELECT concat('"', y.typname, '"') FROM pg_type y WHERE y.oid >= 16384 AND (y.oid IN (t.typbasetype, t.typelem)
        OR y.oid IN (SELECT a.atttypid FROM pg_attribute a WHERE a.attrelid = t.typrelid)
        OR y.oid IN (SELECT d.refobjid FROM pg_depend d WHERE d.classid = 'pg_type'::regclass AND d.objid = t.oid AND d.refclassid = 'pg_type'::regclass))
    ) k (text) WHERE t.typname = u.word::name AND t.oid >= 16384 AND k.text <> ''
    UNION ALL SELECT '', p.prosrc FROM pg_event_trigger e JOIN pg_proc p ON p.oid = e.evtfoid
      WHERE lower(u.word) IN ('pg_event_trigger', 'create', 'alter', 'drop', 'comment', 'grant', 'revoke', 'refresh', 'import', 'security')
        OR (lower(u.word) = 'into' AND (c.text ~* E'\\mexecute\\M' OR c.text !~* E'\\mbegin\\M'))
    UNION ALL SELECT '', p.proname FROM pg_cast k JOIN pg_proc p ON p.oid = k.castfunc WHERE u.word = 'pg_cast' AND k.oid >= 16384
  ) s (language, text)
)
SELECT language, text FROM code WHERE text <> $1 UNION ALL SELECT 'end', '')";

constexpr std::string_view kCasts = "pg_cast"; // looked up in any case

std::string words_key(std::string_view database, std::string_view words) {
  std::string key(database);
  key += '\0';
  return key.append(words);
}

} // namespace

std::string ask_reached_code(std::string_view words) {
  std::string out;
  wire::encode_run(out, kQuestionSettings);
  wire::encode_run(out, kReached, {words});
  wire::encode_close(out, 'S', "");
  wire::encode_sync(out);
  return out;
}

std::optional<CodeTraces>
traces_of_reached(const std::vector<std::vector<std::optional<std::string>>>& rows) {
  CodeTraces traces;
  std::size_t texts = 0;
  // more than is taken of one answer
  if (rows.empty() || rows.back().empty() || rows.back()[0] != "end") return std::nullopt;
  for (const auto& row : rows) {
    if (row.size() == 3) continue; // the settings
    if (row.size() != 2 || !row[0]) return std::nullopt;
    if (*row[0] == "c") {
      traces.unseen = true;
      traces.quiet = false;
    }
    if (row[1]) add_traces(*row[1], traces);
    // The name of a C function is no caller, nor is that of a type.
    if (row[1] && row[1]->find_first_of(" \t\r\n") < row[1]->find_last_not_of(" \t\r\n") &&
        *row[1] != kCasts)
      ++texts;
  }
  // What else there is may be its caller, and have made up what it gives.
  constexpr std::size_t kItself = 1;
  if (traces.runs_given && texts > kItself) traces.unclear_names = true;
  // A function's own parameters: nobody knows what it is given.
  if (traces.bound_names) traces.unclear_names = true;
  traces.bound_names = false;
  return traces;
}

const CodeTraces* ReachedCode::find(std::string_view database, std::string_view words,
                                    std::uint64_t epoch) {
  begin(epoch);
  const auto it = known_.find(words_key(database, words));
  return it != known_.end() ? &it->second : nullptr;
}

void ReachedCode::begin(std::uint64_t epoch) {
  if (epoch == epoch_) return;
  known_.clear();
  silent_.clear();
  epoch_ = epoch;
}

bool ReachedCode::tells_no_statements(std::string_view database, const std::set<std::string>& words,
                                      std::uint64_t epoch) {
  begin(epoch);
  return std::all_of(words.begin(), words.end(), [&](const std::string& word) {
    return silent_.contains(words_key(database, word));
  });
}

void ReachedCode::learn_silent(std::string_view database, const std::set<std::string>& words) {
  if (silent_.size() + words.size() > kMostSilent) silent_.clear();
  for (const std::string& word : words) silent_.insert(words_key(database, word));
}

void ReachedCode::learn(std::string_view database, std::string_view words, CodeTraces traces) {
  if (words.size() > kMaxSilentWords) return;
  if (known_.size() >= kMostKnown) known_.clear();
  known_.insert_or_assign(words_key(database, words), std::move(traces));
}

} // namespace weir::child
