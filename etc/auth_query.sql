-- A least-privilege password lookup for auth_query. Run it as a superuser on the primary, in the
-- database that auth_dbname names, and then give pgweir_auth a password.
--
--   auth_user = 'pgweir_auth'
--   auth_dbname = 'postgres'
--   auth_query = 'SELECT * FROM pgweir_auth.lookup($1)'
BEGIN;
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE ROLE pgweir_auth LOGIN;
CREATE SCHEMA pgweir_auth;

-- Remove "AND NOT rolsuper" if superusers must log in through pgweir.
-- pgweir's own roles connect directly to the servers, and are not for clients.
CREATE FUNCTION pgweir_auth.lookup(login name) RETURNS TABLE (username name, password text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  RETURN QUERY
  SELECT rolname, CASE WHEN rolvaliduntil < now() THEN NULL ELSE rolpassword END
  FROM pg_authid
  WHERE rolname = login AND rolcanlogin AND NOT rolsuper
    AND rolname NOT IN ('pgweir', 'pgweir_auth', 'pgweir_rejoin');
END
$$;

REVOKE ALL ON FUNCTION pgweir_auth.lookup(name) FROM PUBLIC;
GRANT USAGE ON SCHEMA pgweir_auth TO pgweir_auth;
GRANT EXECUTE ON FUNCTION pgweir_auth.lookup(name) TO pgweir_auth;

COMMIT;
