-- Creates the schema "trap" in the current database. Run it as a superuser.
--
-- The schema hides every operator of pg_catalog, and many of its types and functions, from a session
-- with search_path = trap, pg_catalog. A statement that uses one of them without its schema fails,
-- and the server's log then has the words "is only a shell". A database's owner could make such
-- objects run code instead.
--
-- They have OIDs below 16384, so pgweir takes them for built-in objects. Otherwise they would change
-- how it routes the statements of all other sessions.
BEGIN;
SET LOCAL search_path = pg_catalog, pg_temp;
CREATE SCHEMA trap;
GRANT USAGE ON SCHEMA trap TO PUBLIC;

CREATE TEMP TABLE operators ON COMMIT DROP AS
  SELECT * FROM pg_operator WHERE oprnamespace = 'pg_catalog'::regnamespace;
UPDATE operators o
  SET oid = 15000 + (SELECT count(*) FROM operators WHERE oid < o.oid), oprnamespace = 'trap'::regnamespace,
    oprcode = 0, oprcom = 0, oprnegate = 0;
INSERT INTO pg_operator SELECT * FROM operators;

CREATE TEMP TABLE types ON COMMIT DROP AS
  SELECT * FROM pg_type WHERE typnamespace = 'pg_catalog'::regnamespace
    AND typname IN ('bool', 'int4', 'int8', 'name', 'oid', 'pg_lsn', 'regclass', 'text');
UPDATE types t
  SET oid = 15000 + (SELECT count(*) FROM types WHERE oid < t.oid), typnamespace = 'trap'::regnamespace,
    typisdefined = false, typarray = 0;
INSERT INTO pg_type SELECT * FROM types;

CREATE TEMP TABLE functions ON COMMIT DROP AS
  SELECT * FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND prosqlbody IS NULL
    AND proname ~ '^(current_setting|set_config|host|to_hex|txid_.*|has_.*_privilege|pg_(is_|has_|current_wal_|last_wal_).*)$';
UPDATE functions f
  SET oid = 15000 + (SELECT count(*) FROM functions WHERE oid < f.oid), pronamespace = 'trap'::regnamespace,
    prolang = (SELECT oid FROM pg_language WHERE lanname = 'plpgsql'), proacl = NULL,
    prosrc = format('BEGIN RAISE ''function trap.%s is only a shell''; END', proname);
INSERT INTO pg_proc SELECT * FROM functions;
COMMIT;
