// The encoding of a SessionSnapshot.
#pragma once

#include "child/state/session_snapshot.h"
#include "common/base/record.h"

namespace weir::child {

// Append new members at the end: see record.h.
BOOST_DESCRIBE_STRUCT(PairFacts, (),
                      (from_primary, parameters, defaults_known, search_path, serializable_default,
                       unusual_isolation, has_login_trigger, checked_change, fingerprint, timeouts,
                       repeatable_default, read_only_default))
BOOST_DESCRIBE_STRUCT(PreparedUnder, (), (state, catalog, local))
BOOST_DESCRIBE_STRUCT(SessionState::Entry, (),
                      (parameter, replay, literal, has_literal, is_reset, stamp))
BOOST_DESCRIBE_STRUCT(SessionState::Saved, (),
                      (startup, entries, in_packets, version, startup_stamp, reset_stamp,
                       discard_stamp))
BOOST_DESCRIBE_STRUCT(SessionSnapshot::Statement, (),
                      (name, parse_message, under, generation, settings, shape, by_sql,
                       prepare_text, has_facts))
// The first 15 members have one-byte tags, so they are those that most clients have.
BOOST_DESCRIBE_STRUCT(SessionSnapshot, (),
                      (user, database, application_name, peer, peer_port, connected_epoch,
                       cancel_pid, cancel_secret, number, pool_mode, state, told, statements,
                       redirect_unit, reader_node, server_database, server_user, fixed, secret_from,
                       secret, client_key, generation, transactions_kept, reads_kept,
                       asks_sequences, pair, last_write, serial, check_deferred, nextval_connection,
                       unread_tables, last_read_us, last_read_node, last_read_server, awaited_lsn,
                       settings_read, settings_set, on_standby_port, standby_only, has_converted,
                       may_lack_settings, saved_settings))

} // namespace weir::child
