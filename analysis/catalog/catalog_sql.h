// pgweir's catalog queries. They run with search_path = pg_catalog. Every user-defined object has
// an OID of at least 16384. The patterns have no backslashes, so standard_conforming_strings does
// not matter.
#pragma once

#include <string_view>

// A condition on pg_proc: the function can be called as t.f for every table t, and is not written
// in C. The types are record, "any", anyelement, anynonarray, and the last two as anycompatible.
#define WEIR_TAKES_ANY_ROW                                                                         \
  "oid >= 16384 AND proargtypes[0] IN (2249, 2276, 2283, 2776, 5077, 5079) AND pronargs - pronargdefaults <= 1 AND prolang NOT IN (12, 13)"

namespace weir::lb::sql {

// Follows "WITH want (kind, name, obj) AS (...)". Returns one row for each object with a wanted OID
// or name; catalog_query.h explains the kinds and the columns. It looks one step deep, by indexes
// only, so its cost does not depend on the size of the catalog, except for kind 'a'.
//
// A "bound" overload is a dependency of its argument's type, and not of its name, because only a
// value of that type selects it. A literal would be ambiguous, or select its sibling. Those are:
// - an operator between two values of an enum or composite type, if text has one of that name;
// - PostGIS's variant of a function for topogeometry, such as ST_SRID(). That type needs the
// primary
//   anyway. For another type, every read of it would start to depend on such functions.
inline constexpr std::string_view kObjects = R"(, bound (kind, obj, type) AS (
  SELECT 'o', p.oid, t.oid FROM want w CROSS JOIN LATERAL (
      SELECT oid FROM pg_operator WHERE w.kind = 'o' AND oprname = w.name::name AND oid >= 16384
      UNION ALL SELECT objid FROM pg_depend WHERE w.kind IN ('t', 'c') AND refclassid = 1247 AND classid = 2617
        AND refobjid = ANY (w.obj || ARRAY(SELECT oid FROM pg_type WHERE typname = w.name::name))) x (obj)
    JOIN pg_operator p ON p.oid = x.obj JOIN pg_type t ON t.oid = p.oprleft
    WHERE p.oprright = t.oid AND t.oid >= 16384 AND (p.oprresult < 16384 OR p.oprresult = t.oid)
      AND (t.typtype = 'e' OR (SELECT relkind = 'c' FROM pg_class WHERE oid = t.typrelid))
      AND EXISTS (SELECT FROM pg_operator WHERE oprname = p.oprname AND oprleft = 25 AND oprright = 25 AND oid < 16384)
      AND NOT EXISTS (SELECT FROM pg_cast WHERE oid >= 16384 AND casttarget = t.oid AND castcontext = 'i')
  UNION SELECT 'f', p.oid, t.oid FROM want w CROSS JOIN LATERAL (
      SELECT oid FROM pg_proc WHERE w.kind = 'f' AND proname = w.name::name AND proargtypes[0] >= 16384
      UNION ALL SELECT objid FROM pg_depend WHERE w.kind IN ('t', 'c') AND refclassid = 1247 AND classid = 1255
        AND refobjid = ANY (ARRAY(SELECT oid FROM pg_type WHERE typname = 'topogeometry'))) x (obj)
    JOIN pg_proc p ON p.oid = x.obj JOIN pg_type t ON t.oid = p.proargtypes[0]
    WHERE t.typname = 'topogeometry' AND p.pronargdefaults = 0
      AND EXISTS (SELECT FROM pg_depend WHERE classid = 1255 AND objid = p.oid AND deptype = 'e')
      AND EXISTS (SELECT FROM pg_proc s WHERE s.proname = p.proname AND s.proargtypes[0] <> t.oid
        AND (s.proargtypes::oid[])[1:] = (p.proargtypes::oid[])[1:])
), any_row AS MATERIALIZED (
  SELECT proname FROM pg_proc WHERE )" WEIR_TAKES_ANY_ROW R"(
), object (kind, obj, asked) AS (
  SELECT kind, obj, NULL::text FROM want WHERE obj <> 0
  UNION ALL SELECT w.kind, c.oid, w.name FROM want w JOIN pg_class c ON c.relname = w.name::name
    WHERE w.kind IN ('r', 'w') AND w.obj = 0 AND c.relpersistence <> 't'
  UNION ALL SELECT w.kind, p.oid, w.name FROM want w JOIN pg_proc p ON p.proname = w.name::name
    WHERE w.kind = 'f' AND w.obj = 0 AND p.oid NOT IN (SELECT obj FROM bound WHERE kind = 'f')
  UNION ALL SELECT w.kind, o.oid, w.name FROM want w JOIN pg_operator o ON o.oprname = w.name::name
    WHERE w.kind = 'o' AND w.obj = 0 AND o.oid NOT IN (SELECT obj FROM bound WHERE kind = 'o')
  UNION ALL SELECT w.kind, t.oid, w.name FROM want w JOIN pg_type t ON t.typname = w.name::name
    WHERE w.kind = 't' AND w.obj = 0
)
SELECT o.kind, o.obj, o.asked, d.name, n.nspname, d.class, (
  WITH tree (text, written) AS (
    SELECT concat(w.ev_action, w.ev_qual), o.kind = 'w' FROM pg_rewrite w
      WHERE w.ev_class = o.obj AND d.class NOT LIKE 'm%' AND (o.kind = 'w' OR (o.kind = 'r' AND w.ev_type = '1'))
    UNION ALL SELECT concat(p.polqual, CASE WHEN o.kind = 'w' THEN p.polwithcheck END), false FROM pg_policy p
      WHERE p.polrelid = o.obj AND d.class LIKE '__t' AND (o.kind = 'w' OR (o.kind = 'r' AND p.polcmd IN ('r', '*')))
    UNION ALL SELECT adbin::text, false FROM pg_attrdef WHERE o.kind = 'w' AND adrelid = o.obj
    UNION ALL SELECT conbin::text, false FROM pg_constraint WHERE o.kind = 'w' AND conrelid = o.obj
    UNION ALL SELECT concat(indexprs, indpred), false FROM pg_index WHERE o.kind = 'w' AND indrelid = o.obj
    UNION ALL SELECT tgqual::text, false FROM pg_trigger WHERE o.kind = 'w' AND tgrelid = o.obj
    UNION ALL SELECT partexprs::text, false FROM pg_partitioned_table WHERE o.kind = 'w' AND partrelid = o.obj
    UNION ALL SELECT t.typdefaultbin::text, false FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
      WHERE o.kind = 'w' AND a.attrelid = o.obj AND a.atttypid >= 16384
    UNION ALL SELECT conbin::text, false FROM pg_constraint WHERE o.kind = 't' AND contypid = o.obj
    UNION ALL SELECT b.text, b.text ~ ':commandType [2-5] ' FROM pg_proc p
      CROSS JOIN LATERAL concat(p.proargdefaults, CASE WHEN p.prosrc = '' THEN to_jsonb(p) ->> 'prosqlbody' END) b (text)
      WHERE o.kind = 'f' AND p.oid = o.obj
    UNION ALL SELECT ev_action::text, false FROM pg_rewrite WHERE o.kind = 'a' AND oid >= 16384
    UNION ALL SELECT concat(polqual, polwithcheck), false FROM pg_policy WHERE o.kind = 'a'
    UNION ALL SELECT adbin::text, false FROM pg_attrdef WHERE o.kind = 'a' AND strpos(adbin, ':funcid 2078 ') > 0
  ), edge (kind, obj) AS (
    SELECT CASE WHEN m[1] = 'relid' THEN k WHEN m[1] = 'opno' THEN 'o' WHEN m[1] = 'resulttype' THEN 't' ELSE 'f' END, m[2]::oid
      FROM tree t CROSS JOIN LATERAL regexp_matches(
        -- current_setting() of a constant with a dot (byte 46) reads a parameter that pgweir replays.
        -- set_config() of a constant gets a line of its own, with the bytes of the name.
        regexp_replace(t.text, ':funcid (?:2078 [^{]*[{]CONST [^[}]*[[]|(?:2077|3294) [^{]*[{]CONST [^[}]*[[] (?:-?[0-9]+ ){4}(?:-?[0-9]+ )*46 )', '', 'g'),
        ':(funcid|opfuncid|aggfnoid|winfnoid|relid|opno|resulttype) ([0-9]+)', 'g') m
      CROSS JOIN LATERAL unnest(CASE WHEN t.written THEN '{r,w}' ELSE '{r}' END::text[]) k
      WHERE o.kind <> 'a' OR m[1] <> 'relid'
    UNION SELECT o.kind, inhrelid FROM pg_inherits WHERE o.kind IN ('r', 'w') AND inhparent = o.obj
    UNION SELECT 'p', inhparent FROM pg_inherits WHERE o.kind IN ('r', 'w', 'p') AND inhrelid = o.obj
    UNION SELECT CASE o.kind WHEN 'w' THEN 't' ELSE 'c' END, atttypid FROM pg_attribute
      WHERE o.kind IN ('r', 'w') AND attrelid = o.obj AND atttypid >= 16384
    UNION SELECT 'f', tgfoid FROM pg_trigger WHERE o.kind = 'w' AND tgrelid = o.obj AND tgfoid >= 16384
    UNION SELECT 'w', tgconstrrelid FROM pg_trigger WHERE o.kind = 'w' AND tgrelid = o.obj AND tgfoid BETWEEN 1646 AND 1653
      AND tgfoid NOT IN (1648, 1649) -- foreign keys with CASCADE, SET NULL or SET DEFAULT
    UNION SELECT 'f', a.amproc FROM pg_index i JOIN pg_opclass c ON c.oid = ANY (i.indclass)
      JOIN pg_amproc a ON a.amprocfamily = c.opcfamily JOIN pg_proc p ON p.oid = a.amproc
      WHERE o.kind = 'w' AND i.indrelid = o.obj AND c.oid >= 16384 AND p.prolang NOT IN (12, 13)
    UNION SELECT 'f', oprcode FROM pg_operator WHERE o.kind = 'o' AND oid = o.obj
    UNION SELECT 't', unnest(coalesce(proallargtypes, proargtypes::oid[]) || prorettype) FROM pg_proc
      WHERE o.kind = 'f' AND oid = o.obj
    UNION SELECT 'f', unnest(ARRAY[aggtransfn, aggfinalfn, aggcombinefn, aggserialfn, aggdeserialfn, aggmtransfn,
        aggminvtransfn, aggmfinalfn]) FROM pg_aggregate WHERE o.kind = 'f' AND aggfnoid = o.obj
    UNION SELECT o.kind, unnest(ARRAY[t.typelem, t.typbasetype] || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid)
        || ARRAY(SELECT rngsubtype FROM pg_range WHERE rngtypid = t.oid))
      FROM pg_type t WHERE o.kind IN ('t', 'c') AND t.oid = o.obj
    UNION SELECT 'f', c.castfunc FROM pg_cast c JOIN pg_proc p ON p.oid = c.castfunc
      WHERE c.oid >= 16384 AND (p.provolatile = 'v' OR p.prolang NOT IN (12, 13)) AND CASE
        -- A cast needs a value of its source type, and is found from there. But no edge leads to a
        -- built-in type, or to an array, multirange or table row that a statement builds.
        WHEN o.kind IN ('t', 'c') THEN c.castsource = o.obj OR (c.casttarget = o.obj AND EXISTS (
          SELECT FROM pg_type s WHERE s.oid = c.castsource AND (s.oid < 16384 OR s.typelem <> 0 OR s.typtype = 'm'
            OR (SELECT relkind <> 'c' FROM pg_class WHERE oid = s.typrelid))))
        WHEN o.kind IN ('r', 'w') AND c.castsource < 16384 AND c.casttarget < 16384
          THEN EXISTS (SELECT FROM pg_attribute WHERE attrelid = o.obj AND atttypid IN (c.castsource, c.casttarget)) END
    UNION SELECT b.kind, b.obj FROM bound b WHERE o.kind IN ('t', 'c') AND b.type = o.obj AND NOT EXISTS (
      SELECT FROM pg_operator x JOIN pg_proc p ON p.oid = x.oprcode
      WHERE b.kind = 'o' AND x.oid = b.obj AND p.provolatile = 'i' AND p.prolang IN (12, 13))
    UNION SELECT 'f', evtfoid FROM pg_event_trigger WHERE o.kind = 'e' AND evtenabled <> 'D' AND evtevent <> 'login'
    UNION SELECT 'f', refobjid FROM pg_depend WHERE o.kind = 'a' AND refclassid = 'pg_proc'::regclass AND refobjid >= 16384
      AND classid IN ('pg_trigger'::regclass, 'pg_attrdef'::regclass, 'pg_constraint'::regclass, 'pg_class'::regclass, 'pg_type'::regclass)
  ), line (text) AS (
    SELECT kind || obj FROM edge WHERE obj >= 16384
    UNION ALL SELECT 'F' || p.proname FROM edge e JOIN pg_proc p ON p.oid = e.obj WHERE e.kind = 'f' AND e.obj < 16384
    UNION ALL SELECT concat('R', c.relnamespace::regnamespace, '.', c.relname) FROM edge e JOIN pg_class c ON c.oid = e.obj
      WHERE e.kind = 'r' AND e.obj < 16384
    UNION ALL SELECT 'K' || replace(p.proname, chr(10), ' ') FROM pg_class c
      JOIN pg_depend x ON x.refclassid = 'pg_type'::regclass AND x.refobjid = c.reltype AND x.classid = 'pg_proc'::regclass
      JOIN pg_proc p ON p.oid = x.objid
      WHERE o.kind IN ('r', 'w', 'p') AND c.oid = o.obj AND p.proargtypes[0] = c.reltype AND p.pronargs - p.pronargdefaults <= 1
    UNION ALL SELECT 'K' || replace(proname, chr(10), ' ') FROM any_row WHERE o.kind IN ('r', 'w')
    UNION SELECT 'S' || m[1] FROM tree, regexp_matches(text, ':funcid 2078 [^{]*[{]CONST [^[}]*[[] (?:-?[0-9]+ ){4}([-0-9 ]*)', 'g') m
    UNION SELECT 'C' || m[1] FROM tree, regexp_matches(text, ':funcid (?:2077|3294) [^{]*[{]CONST [^[}]*[[] (?:-?[0-9]+ ){4}([-0-9 ]*)', 'g') m
    UNION SELECT '!clock' FROM tree WHERE text ~ 'SQLVALUEFUNCTION :op [0-8] '
    -- TABLESAMPLE, or text that may be 'now' and is cast to a date or time, or an array or range of them
    UNION SELECT '!varies' FROM tree WHERE text ~ ':tsmhandler |:resulttype (1082|1083|1114|1115|118[2-5]|1266|1270|390[89]|391[0-3]|453[3-5]|615[235]) :resultcollid [0-9]+ :coerceformat '
    UNION SELECT '!varies' FROM tree, regexp_matches(text, ':resulttype ([0-9]{5,}) :resultcollid [0-9]+ :coerceformat ', 'g') m
      JOIN pg_type t ON t.oid = m[1]::oid WHERE t.typcategory IN ('A', 'C', 'D', 'R')
    UNION SELECT '!setting' FROM tree WHERE text ~ ':funcid (2077|3294) |SQLVALUEFUNCTION :op (9|1[0-24]) '
    UNION SELECT '!primary' FROM tree WHERE text ~ ':rowMarks [(]|:hasForUpdate true'
    UNION SELECT '!nextval' FROM pg_attribute WHERE o.kind = 'w' AND attrelid = o.obj AND attidentity <> ''
    UNION SELECT '!path' FROM pg_proc WHERE o.kind = 'f' AND oid = o.obj AND proconfig::text ~ 'search_path'
  ) SELECT string_agg(text, chr(10)) FROM line WHERE o.obj >= 16384 OR o.kind IN ('a', 'e')
), d.source, d.arguments
FROM object o CROSS JOIN LATERAL (
  SELECT relname, relnamespace, concat(relkind, relpersistence, relrowsecurity), NULL, NULL FROM pg_class
    WHERE o.kind IN ('r', 'w', 'p') AND oid = o.obj
  UNION ALL SELECT proname, pronamespace,
      concat(prokind, provolatile, CASE WHEN prorettype IN (2279, 3838) THEN 't' WHEN proretset THEN 's' ELSE '-' END,
        (SELECT lanname FROM pg_language l WHERE l.oid = prolang)),
      CASE WHEN oid >= 16384 THEN coalesce(probin, prosrc) END,
      concat(array_to_string(proargnames, chr(10)), repeat(chr(10), pronargs - coalesce(cardinality(proargnames), 0)))
    FROM pg_proc WHERE o.kind = 'f' AND oid = o.obj
  UNION ALL SELECT oprname, oprnamespace, '', NULL, NULL FROM pg_operator WHERE o.kind = 'o' AND oid = o.obj
  UNION ALL SELECT typname, typnamespace, '', NULL, NULL FROM pg_type WHERE o.kind IN ('t', 'c') AND oid = o.obj
  UNION ALL SELECT '', 11, '', NULL, NULL WHERE o.kind IN ('a', 'e')
) d (name, namespace, class, source, arguments)
JOIN pg_namespace n ON n.oid = d.namespace
WHERE o.asked IS NULL OR n.nspname !~ '^pg_(toast_)?temp_'
UNION ALL SELECT 'end', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL)";

// The custom parameters that the database's code reads or sets, as text or as the bytes of a
// constant. The OIDs are those of current_setting() and set_config().
inline constexpr std::string_view kSettingNames = R"(WITH tree (text) AS (
  SELECT ev_action::text FROM pg_rewrite WHERE oid >= 16384
  UNION ALL SELECT concat(polqual, polwithcheck) FROM pg_policy
  UNION ALL SELECT adbin::text FROM pg_attrdef
  UNION ALL SELECT conbin::text FROM pg_constraint WHERE oid >= 16384
  UNION ALL SELECT tgqual::text FROM pg_trigger
  UNION ALL SELECT typdefaultbin::text FROM pg_type WHERE typtype = 'd'
  UNION ALL SELECT concat(proargdefaults, CASE WHEN prosrc = '' THEN to_jsonb(p) ->> 'prosqlbody' END)
    FROM pg_proc p WHERE oid >= 16384
)
SELECT 'bytes', m[1] FROM tree,
    regexp_matches(text, ':funcid (?:2077|2078|3294) [^{]*[{]CONST [^[}]*[[] (?:-?[0-9]+ ){4}([-0-9 ]*)', 'g') m
  WHERE strpos(text, ':funcid 207') > 0 OR strpos(text, ':funcid 3294') > 0
UNION SELECT 'text', m[1] FROM pg_proc,
    regexp_matches(lower(prosrc), '(?:''|(?:set|session|show) +"?)([a-z_][a-z0-9_]*(?:[.][a-z_][a-z0-9_]*)+)', 'g') m
  WHERE oid >= 16384 AND prosrc ~* 'current_setting|set_config|(set|session|show) +"?[a-z0-9_]+[.]')";

// Which rows there are, and by which transaction each was written.
inline constexpr std::string_view kFingerprint =
    R"(SET LOCAL jit = off; SET LOCAL statement_timeout = '10s';
WITH temp (relid) AS (SELECT oid FROM pg_class WHERE relpersistence = 't'),
lines (kind, id, written) AS (
  SELECT 1, oid, xmin FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relpersistence <> 't' AND oid >= 16384
  UNION ALL SELECT 2, oid, xmin FROM pg_proc WHERE oid >= 16384
  UNION ALL SELECT 3, oid, xmin FROM pg_type WHERE oid >= 16384 AND typtype <> 'c' AND typelem = 0
  UNION ALL SELECT 4, oid, xmin FROM pg_operator WHERE oid >= 16384
  UNION ALL SELECT 5, oid, xmin FROM pg_cast WHERE oid >= 16384
  UNION ALL SELECT 6, oid, xmin FROM pg_rewrite WHERE oid >= 16384 AND ev_class NOT IN (SELECT relid FROM temp)
  UNION ALL SELECT 7, oid, xmin FROM pg_policy
  UNION ALL SELECT 8, oid, xmin FROM pg_trigger WHERE tgrelid NOT IN (SELECT relid FROM temp)
  UNION ALL SELECT 9, oid, xmin FROM pg_attrdef WHERE adrelid NOT IN (SELECT relid FROM temp)
  UNION ALL SELECT 10, oid, xmin FROM pg_constraint WHERE oid >= 16384 AND conrelid NOT IN (SELECT relid FROM temp)
  UNION ALL SELECT 11, oid, xmin FROM pg_event_trigger
  UNION ALL SELECT 12, oid, xmin FROM pg_namespace WHERE nspname !~ '^pg_(toast_)?temp_'
  UNION ALL SELECT 13, inhrelid, xmin FROM pg_inherits WHERE inhrelid NOT IN (SELECT relid FROM temp)
)
SELECT concat(count(*), '/', sum(hashtext(concat(kind, ':', id, ':', written))::bigint)) FROM lines)";

} // namespace weir::lb::sql
