"""The kinds of client. Each function makes one request on a Session."""
import re
import time
from contextlib import suppress
from dataclasses import dataclass
from typing import Callable

from drivers import LISTENER_LOST, DatabaseError
from machine import wait_for

SCHEMA = """
GRANT CREATE ON SCHEMA public TO owner;
CREATE SCHEMA second AUTHORIZATION owner;
SET ROLE owner;
CREATE TABLE item AS SELECT id, 10 * id AS price FROM generate_series(1, 9) id;
ALTER TABLE item ADD PRIMARY KEY (id);
CREATE MATERIALIZED VIEW total AS SELECT sum(price) AS price FROM item;
CREATE TABLE basket (item int);
-- No unique index, so that a repeated write shows.
CREATE TABLE entry (id bigint CHECK (id > 0));
CREATE INDEX ON entry (id);
CREATE TABLE day_total (day int, price int) PARTITION BY LIST (day);
DO $$ BEGIN FOR i IN 1..210 LOOP EXECUTE format(
  'CREATE TABLE day%1$s PARTITION OF day_total FOR VALUES IN (%1$s)', i);
END LOOP; END $$;
INSERT INTO day_total VALUES (1, 10);
CREATE TABLE document AS SELECT id AS tenant FROM item;
ALTER TABLE document ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON document
  USING (tenant::text = current_setting('app.tenant'));
CREATE TABLE payment (id bigint);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO entry (id) VALUES (NEW.id);
  PERFORM pg_catalog.set_config('audit.last', NEW.id::pg_catalog.text, false);
  RETURN NEW;
END $$;
CREATE TRIGGER audit AFTER INSERT ON payment
  FOR EACH ROW EXECUTE FUNCTION audit();
-- These exist in two schemas, and their values show which one was used.
CREATE TABLE edition AS SELECT 1 AS edition;
CREATE TABLE receipt (edition int DEFAULT 1);
CREATE TABLE second.edition AS SELECT 2 AS edition;
CREATE TABLE second.receipt (edition int DEFAULT 2);
GRANT USAGE ON SCHEMA second TO PUBLIC;
GRANT SELECT ON ALL TABLES IN SCHEMA public, second TO PUBLIC;
GRANT INSERT ON entry, payment, receipt, second.receipt TO PUBLIC;
"""
# This user logs in again only when one of its connections was closed.
LONG_LIVED_USER = "service"
# These have their own search_path. The others get the database's, with its
# traps, and so does everything that pgweir runs on their connections.
FRIENDLY_USERS = ("admin", "analyst", "app", "owner")
# The judge finds the reads with this column in the servers' logs, which does
# not affect their routing. They read no table that the clients write.
PROBE = " AS probe "
LOOKUP = f"SELECT price{PROBE}FROM item WHERE id = $1"
INSERT = "INSERT INTO entry (id) VALUES ($1)"
CHECK_VIOLATION = "23514"


def qualified(sql):
    """Rewrites a client's statement so that it springs no trap."""
    sql = sql.replace(" = ", " OPERATOR(pg_catalog.=) ")
    return re.sub(r"\b(count\(|set_config\(|text\b)", r"pg_catalog.\1", sql)


def look_up(session, method="query"):
    item = session.turn % 9 + 1
    session.expect([10 * item], method, LOOKUP, item)


def insert(session, method="query"):
    row = session.new_row()
    session.call(method, INSERT, row)
    return row


def read_latest(session):
    """Reads the last write that the mode of causal_reads makes visible."""
    if row := session.latest_visible_row():
        session.expect([1], "query",
                       "SELECT count(*) FROM entry WHERE id = $1", row)


def single_read(session):
    look_up(session)
    read_latest(session)


def single_write(session):
    session.acknowledge(insert(session))
    read_latest(session)


def partitioned_read(session):
    session.expect([10], "query",
                   f"SELECT price{PROBE}FROM day_total WHERE day = 1")


def housekeeping(session):
    """As Prisma does in its mode for PgBouncer, with a BEGIN of its own."""
    # It keeps a driver from preparing statements that DEALLOCATE removes.
    comment = f" /* {session.turn} */"
    session.call("query", "BEGIN" + comment)
    session.call("query", "DEALLOCATE ALL" + comment)
    try:
        session.expect([10], "query", LOOKUP + comment, 1)
    finally:
        session.call("query", "COMMIT" + comment)


def reading_transaction(session, mode=""):
    session.call("begin", mode)
    look_up(session)
    session.midpoint()
    read_latest(session)
    session.call("commit")


def sometimes_writing(session, mode=""):
    """Its first read is that of reading_transaction, as with an ORM."""
    session.call("begin", mode)
    look_up(session)
    session.expect([450], "query", "SELECT price FROM total")
    session.expect([0], "query", "SELECT count(*) FROM basket")
    writes = session.midpoint() or session.turn % 3 == 0
    rows = [insert(session)] if writes else []
    session.call("commit")
    session.acknowledge(*rows)


def report(session):
    session.call("begin", "")
    for _ in range(4):
        session.expect([10], "query", f"SELECT price{PROBE}"
                       "FROM item, pg_sleep(0.5) WHERE id = 1")
    rows = [insert(session)] if session.turn % 2 == 0 else []
    session.call("commit")
    session.acknowledge(*rows)


def import_with_savepoints(session):
    """Skips each row that fails, and trusts a commit that returns."""
    session.call("begin", "")
    look_up(session)
    accepted = []
    # Some imports are empty. Otherwise pgweir would rightly start
    # them all on the primary, unless other clients share their child.
    for position in range(4 if session.turn % 3 else 0):
        if position == 3:
            session.midpoint()
        row = -1 if position == 1 else session.new_row()
        try:
            session.call("query", "SAVEPOINT one")
            session.call("query", INSERT, row)
            session.call("query", "RELEASE one")
            accepted.append(row)
        except DatabaseError as error:
            if error.sqlstate != CHECK_VIOLATION:
                session.report(error)
            with suppress(DatabaseError):
                session.call("query", "ROLLBACK TO one")
    session.call("commit")
    session.acknowledge(*accepted)


def tenant(session):
    number = session.turn % 9 + 1
    session.call("begin", "")
    session.call("query", "SELECT set_config('app.tenant', $1::text, true)",
                 number)
    session.expect([number], "query", f"SELECT tenant{PROBE}FROM document")
    writes = session.midpoint() or session.turn % 3 == 0
    rows = [insert(session)] if writes else []
    session.expect([number], "query", "SELECT tenant FROM document")
    session.call("commit")
    session.acknowledge(*rows)


def prepared(session):
    look_up(session, "prepared")
    if session.turn % 2 == 0:
        session.acknowledge(insert(session, "prepared"))


def audited(session):
    """After the trigger has run, pgweir must query the session's state."""
    row = session.new_row()
    session.call("query", "INSERT INTO payment VALUES ($1)", row)
    session.acknowledge(row)


def long_lived_read(session):
    look_up(session, "prepared")
    session.note_editions(
        session.call("prepared", "SELECT edition FROM edition"))


def long_lived_transaction(session):
    """All its statements must use the same search_path."""
    read = "SELECT edition FROM edition"
    session.call("begin", "")
    look_up(session)
    editions = session.call("query", read)
    writes = session.midpoint() or session.turn % 3 == 0
    editions += session.call("query", read)
    rows = []
    if writes:
        editions += session.call(
            "query", "INSERT INTO receipt DEFAULT VALUES RETURNING edition")
        rows.append(insert(session))
    session.call("commit")
    session.acknowledge(*rows)
    session.note_editions(editions)


def write_rows(session, method, sql):
    rows = [session.new_row() for _ in range(3)]
    session.call(method, sql, *rows)
    session.acknowledge(*rows)
    read_latest(session)


def cursor(session):
    session.call("begin", "READ ONLY")
    session.call("query", "DECLARE export CURSOR FOR "
                 f"SELECT id{PROBE}FROM item ORDER BY id")
    session.expect([1, 2, 3, 4], "query", "FETCH 4 FROM export")
    session.midpoint()
    session.expect([5, 6, 7, 8, 9], "query", "FETCH 9 FROM export")
    session.call("commit")


def listen(session):
    def has_arrived():
        received = session.call("notifications")
        if LISTENER_LOST in received:  # as bad as a lost connection
            raise DatabaseError("01000", "notifications may have been lost")
        return session.turn in received

    if session.turn_on_connection == 1:
        session.call("query", f"LISTEN {session.name}")
    session.call("query", f"NOTIFY {session.name}, '{session.turn}'")
    wait_for("the notification", has_arrived)


def short_connection(session):
    single_read(session)
    if session.turn % 3 == 0:
        session.acknowledge(insert(session))
    session.disconnect()
    time.sleep(0.2)  # a login costs as much as many requests


@dataclass(frozen=True)
class Client:
    request: Callable
    user: str = "app"
    splits: bool = True  # its probes normally run on standbys
    may_write: bool = False  # they are in a transaction without READ ONLY
    holds: bool = False  # it calls Session.midpoint() in each request
    pin: str = ""  # its reason in SHOW PINS
    keeps_state: bool = False  # a server has some of it between requests

    @property
    def is_long_lived(self):
        return self.user == LONG_LIVED_USER


CLIENTS = {
    "read": Client(single_read),
    "write": Client(single_write, splits=False),
    "reading": Client(reading_transaction, may_write=True, holds=True),
    "read_only": Client(lambda s: reading_transaction(s, "READ ONLY"),
                        holds=True),
    "sometimes_writing": Client(sometimes_writing, may_write=True, holds=True),
    # lib/pq begins every transaction like this.
    "read_write": Client(lambda s: sometimes_writing(s, "READ WRITE"),
                         may_write=True, holds=True),
    "report": Client(report, user="analyst", may_write=True),
    "savepoints": Client(import_with_savepoints, may_write=True, holds=True),
    "tenant": Client(tenant, may_write=True, holds=True),
    "prepared": Client(prepared),
    "partitioned": Client(partitioned_read),
    "housekeeping": Client(housekeeping, may_write=True),
    "pipeline": Client(lambda s: write_rows(s, "pipeline", INSERT),
                       splits=False),
    "copy": Client(
        lambda s: write_rows(s, "copy", "COPY entry (id) FROM STDIN"),
        splits=False),
    "cursor": Client(cursor, holds=True),
    "listen": Client(listen, splits=False, pin="listen", keeps_state=True),
    "short_connection": Client(short_connection),
    "audited": Client(audited, "guest", splits=False, keeps_state=True),
    "guest_tenant": Client(tenant, "guest", may_write=True, holds=True),
    "long_lived_read": Client(long_lived_read, LONG_LIVED_USER),
    "long_lived": Client(long_lived_transaction, LONG_LIVED_USER,
                         may_write=True, holds=True),
}
# During each event, a user that has never logged in starts this client.
FIRST_LOGIN = single_read
